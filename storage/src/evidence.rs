//! Durable, bounded storage of equivocation evidence in the consensus log's database.

use crate::error::StorageError;
use crate::instance::Instance;
use crate::keys;
use borsh::{BorshDeserialize, BorshSerialize};
use rocksdb::WriteBatch;
use witan_types::codec::bounded_bytes;
use witan_types::{Epoch, GroupId, PublicKey, Signature, ValidatorIndex, Wire};

/// The column family of evidence, keyed by group, epoch, validator and kind of conflict.
pub(crate) const EVIDENCE: &str = "evidence";

/// The maximum number of evidence records against one validator in one epoch of a group. Within this limit, only the
/// first record of each kind of conflict is kept.
pub const MAX_EVIDENCE_OF_ONE: usize = 8;
/// The maximum total number of evidence records. Later evidence is only counted and logged.
pub const MAX_EVIDENCE: usize = 1_024;
/// The maximum length of a conflict's name, in bytes.
const MAX_CONFLICT_BYTES: usize = 128;
/// The maximum length of a stored signed message, in bytes. Real messages name blocks by hash, and are far shorter.
pub const MAX_EVIDENCE_MESSAGE_BYTES: usize = 64 * 1024;

/// A message with a validator's signature.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct SignedMessage {
    /// The exact bytes that were signed, including the domain separation prefix.
    #[borsh(deserialize_with = "bounded_bytes::<MAX_EVIDENCE_MESSAGE_BYTES, _>")]
    pub message: Vec<u8>,
    /// The Ed25519 signature of `message`, to be verified by the ZIP-215 rules.
    pub signature: Signature,
}

/// Two conflicting messages that an honest validator would never both sign. Anyone can verify them with `key`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoredEvidence {
    /// The group in which the messages were signed.
    pub group: GroupId,
    /// The epoch in which the messages were signed.
    pub epoch: Epoch,
    /// The signer's index in the group's committee.
    pub validator: ValidatorIndex,
    /// The kind of conflict, such as "two votes in a round".
    pub conflict: String,
    /// The signer's public key.
    pub key: PublicKey,
    /// The first message.
    pub first: SignedMessage,
    /// The message that conflicts with the first.
    pub second: SignedMessage,
    /// The time at which this node saw the second message, in Unix milliseconds by its own clock.
    pub seen_ms: u64,
}

/// The key of an evidence record. Records are listed in key order.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct EvidencePlace {
    /// The group in which the validator equivocated.
    pub group: GroupId,
    /// The epoch in which the validator equivocated.
    pub epoch: Epoch,
    /// The validator's index in the group's committee.
    pub validator: ValidatorIndex,
    /// The kind of conflict.
    pub conflict: String,
}

fn encode_key(place: &EvidencePlace) -> Vec<u8> {
    let EvidencePlace { group, epoch, validator, conflict } = place;
    keys::join(*group, &[&epoch.0.to_be_bytes(), &validator.0.to_be_bytes(), conflict.as_bytes()])
}

fn decode_key(bytes: &[u8]) -> Option<EvidencePlace> {
    let (group, rest) = bytes.split_first_chunk()?;
    let (epoch, rest) = rest.split_first_chunk()?;
    let (validator, conflict) = rest.split_first_chunk()?;
    Some(EvidencePlace {
        group: GroupId(u32::from_be_bytes(*group)),
        epoch: Epoch(u64::from_be_bytes(*epoch)),
        validator: ValidatorIndex(u16::from_be_bytes(*validator)),
        conflict: std::str::from_utf8(conflict).ok()?.to_owned(),
    })
}

/// The fields of an evidence record that are not in its database key.
#[derive(BorshSerialize, BorshDeserialize)]
struct EvidenceValue {
    key: PublicKey,
    first: SignedMessage,
    second: SignedMessage,
    seen_ms: u64,
}

impl Wire for EvidenceValue {
    const MAX_BYTES: usize = 2 * (MAX_EVIDENCE_MESSAGE_BYTES + 128) + 64;
}

impl StoredEvidence {
    fn place(&self) -> EvidencePlace {
        let StoredEvidence { group, epoch, validator, conflict, .. } = self;
        EvidencePlace { group: *group, epoch: *epoch, validator: *validator, conflict: conflict.clone() }
    }

    fn fits(&self) -> bool {
        let fits = |signed: &SignedMessage| signed.message.len() <= MAX_EVIDENCE_MESSAGE_BYTES;
        self.conflict.len() <= MAX_CONFLICT_BYTES && fits(&self.first) && fits(&self.second)
    }
}

/// Adds evidence records to `batch`. Skips a record if it is too large, if a record with the same database key already
/// exists, or if it would exceed `MAX_EVIDENCE` or `MAX_EVIDENCE_OF_ONE`.
pub(crate) fn put(
    instance: &Instance,
    batch: &mut WriteBatch,
    evidence: Vec<StoredEvidence>,
) -> Result<(), StorageError> {
    let mut known: Vec<EvidencePlace> = Vec::new();
    if !evidence.is_empty() {
        known.extend(read(instance, None, MAX_EVIDENCE)?.iter().map(StoredEvidence::place));
    }
    for evidence in evidence.into_iter().filter(StoredEvidence::fits) {
        let place = evidence.place();
        let of_one = |it: &&EvidencePlace| {
            (it.group, it.epoch, it.validator) == (place.group, place.epoch, place.validator)
        };
        let has_room =
            known.len() < MAX_EVIDENCE && known.iter().filter(of_one).count() < MAX_EVIDENCE_OF_ONE;
        if !has_room || known.contains(&place) {
            continue;
        }
        let StoredEvidence { key, first, second, seen_ms, .. } = evidence;
        let stored = EvidenceValue { key, first, second, seen_ms };
        batch.put_cf(instance.family(EVIDENCE), encode_key(&place), stored.encode());
        known.push(place);
    }
    Ok(())
}

/// Reads up to `limit` records in key order, starting at `from`.
pub(crate) fn read(
    instance: &Instance,
    from: Option<&EvidencePlace>,
    limit: usize,
) -> Result<Vec<StoredEvidence>, StorageError> {
    let mut found = Vec::new();
    let mut iterator = instance.iterate(EVIDENCE, None);
    iterator.seek(from.map(encode_key).unwrap_or_default());
    while found.len() < limit
        && let Some((key, value)) = iterator.item()
    {
        let place = decode_key(key).ok_or_else(|| instance.malformed("evidence key"))?;
        let stored =
            EvidenceValue::decode(value).map_err(|error| instance.undecodable("evidence record", &error))?;
        let EvidencePlace { group, epoch, validator, conflict } = place;
        let EvidenceValue { key, first, second, seen_ms } = stored;
        found.push(StoredEvidence { group, epoch, validator, conflict, key, first, second, seen_ms });
        iterator.next();
    }
    instance.finish(&iterator).map(|()| found)
}

//! Committees (the validator sets of groups), quorum sizes and quorum certificates.

use crate::crypto::{PublicKey, Scheme, Signature, Signed};
use crate::ids::ValidatorIndex;
use crate::verified::{SignatureCounts, VerifiedSignatures};
use borsh::{BorshDeserialize, BorshSerialize};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::mem;
use std::sync::{Arc, Mutex, PoisonError};

/// The maximum number of validators a group may have.
pub const MAX_VALIDATORS: usize = 128;
/// A group with at least this many members is *large*. A large group avoids all-to-all messages, at some cost in
/// latency.
pub const LARGE_GROUP: usize = 16;

/// The fault model of a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum FaultModel {
    /// Arbitrary behaviour by up to `f` of `n >= 3f + 1` members.
    Byzantine,
    /// Crashes of up to `f` of `n >= 2f + 1` members, and no Byzantine behaviour.
    Crash,
    /// Crashes of up to `f` of `n >= f + 1` members, which the root group removes, and no Byzantine behaviour. One
    /// member's signature seals a block.
    #[serde(rename = "crash-failover")]
    Failover,
}

impl FaultModel {
    /// Whether members are trusted not to lie, which requires a permissioned network.
    pub fn trusts_members(self) -> bool {
        self != FaultModel::Byzantine
    }

    /// The smallest group that tolerates this many faulty members.
    pub fn members_for(self, faulty: usize) -> usize {
        let per_fault = match self {
            FaultModel::Byzantine => 3,
            FaultModel::Crash => 2,
            FaultModel::Failover => 1,
        };
        faulty.saturating_mul(per_fault).saturating_add(1)
    }
}

impl fmt::Display for FaultModel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            FaultModel::Byzantine => "byzantine",
            FaultModel::Crash => "crash",
            FaultModel::Failover => "crash-failover",
        })
    }
}

/// The validators of one group in one epoch, with the fault model that determines the quorum size.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Committee {
    keys: Arc<[PublicKey]>,
    faults: FaultModel,
    scheme: Scheme,
    /// If set, signatures are assumed valid and queued here for later verification.
    claims: Option<Claims>,
    cache: Option<VerifiedSignatures>,
}

/// A queue of signatures that are assumed valid until they are verified as one batch, which costs about half as much as
/// verifying them individually.
#[derive(Clone, Debug, Default)]
pub struct Claims(Arc<Mutex<Vec<Claimed>>>);

/// Unverified signatures, and the cache to add them to if they are valid.
type Claimed = (Vec<Signed>, Option<VerifiedSignatures>);

impl PartialEq for Claims {
    fn eq(&self, other: &Claims) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Claims {}

impl Claims {
    /// Empties the queue, and returns whether all the queued signatures are valid. If any is invalid, the caller must
    /// repeat every check that queued a signature, because those checks assumed that their signatures were valid.
    pub fn are_right(&self, scheme: Scheme) -> bool {
        let claimed = mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        // Several messages in a batch often carry the same certificate, so remove duplicate signatures before
        // verifying.
        let mut distinct: Vec<Signed> = claimed.iter().flat_map(|(items, _)| items).cloned().collect();
        distinct.sort_unstable_by_key(|item| item.signature.0);
        distinct.dedup();
        let are_valid = scheme.are_all_valid(&distinct);
        for (items, cache) in claimed.iter().filter(|_| are_valid) {
            cache.iter().for_each(|cache| cache.learn(scheme, items));
        }
        are_valid
    }

    fn defer(&self, claimed: Claimed) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(claimed);
    }
}

impl Committee {
    /// A committee of these keys, in this order.
    pub fn new(keys: Vec<PublicKey>, faults: FaultModel) -> Committee {
        Committee { keys: keys.into(), faults, scheme: Scheme::Ed25519, claims: None, cache: None }
    }

    /// Replaces the default signature scheme, Ed25519. This method exists for the simulator.
    pub fn under(mut self, scheme: Scheme) -> Committee {
        self.scheme = scheme;
        self
    }

    /// Attaches a cache. Verification skips the signatures in `cache`, and adds those that it finds valid.
    #[must_use]
    pub fn caching(self, cache: &VerifiedSignatures) -> Committee {
        Committee { cache: Some(cache.clone()), ..self }
    }

    /// Returns how many signatures were looked up in the committee's signature cache, and how many of them missed the
    /// cache and had to be verified. Both counts are zero if the committee has no cache.
    pub fn signature_counts(&self) -> SignatureCounts {
        self.cache.as_ref().map(VerifiedSignatures::counts).unwrap_or_default()
    }

    /// Returns a copy that defers verification: it accepts any member's signature, and queues it in `claims`.
    #[must_use]
    pub fn believing(&self, claims: &Claims) -> Committee {
        Committee { claims: Some(claims.clone()), ..self.clone() }
    }

    /// Returns a copy of `other` that uses this committee's [`Claims`] queue and signature cache, if any.
    #[must_use]
    pub fn believed_like_this(&self, other: &Committee) -> Committee {
        Committee { claims: self.claims.clone(), cache: self.cache.clone(), ..other.clone() }
    }

    /// Whether `signature` is the signature of member `by` on `message`.
    pub fn is_signed(&self, by: ValidatorIndex, message: &[u8], signature: &Signature) -> bool {
        let Some(key) = self.key(by) else { return false };
        self.first_invalid(vec![Signed { key: *key, message: message.to_vec(), signature: *signature }])
            .is_none()
    }

    /// Whether every share is signed by the member that it names. They are verified as one batch.
    pub fn are_signed(&self, shares: &[crate::SealShare]) -> bool {
        let item = |share: &crate::SealShare| {
            let (key, message) = (*self.key(share.validator)?, share.outcome.signing_bytes());
            Some(Signed { key, message, signature: share.signature })
        };
        shares
            .iter()
            .map(item)
            .collect::<Option<_>>()
            .is_some_and(|items| self.first_invalid(items).is_none())
    }

    /// Caches signatures that the caller knows to be valid.
    pub(crate) fn cache(&self, message: &[u8], signatures: &QuorumSignatures) {
        let item =
            |(by, signature)| Some(Signed { key: *self.key(by)?, message: message.to_vec(), signature });
        if let Some(cache) = &self.cache {
            cache.learn(self.scheme, &signatures.iter().filter_map(item).collect::<Vec<_>>());
        }
    }

    /// The index of the first invalid signature. Always `None` if verification is deferred.
    fn first_invalid(&self, items: Vec<Signed>) -> Option<usize> {
        let (indices, items): (Vec<usize>, Vec<Signed>) = match &self.cache {
            Some(cache) => cache.unknown(self.scheme, items).into_iter().unzip(),
            None => items.into_iter().enumerate().unzip(),
        };
        if let Some(claims) = &self.claims {
            claims.defer((items, self.cache.clone()));
            return None;
        }
        let invalid = self.scheme.verify_batch(&items).first().and_then(|at| indices.get(*at)).copied();
        if let Some(cache) = self.cache.as_ref().filter(|_| invalid.is_none()) {
            cache.learn(self.scheme, &items);
        }
        invalid
    }

    /// The signature scheme.
    pub fn scheme(&self) -> Scheme {
        self.scheme
    }

    /// The fault model.
    pub fn faults(&self) -> FaultModel {
        self.faults
    }

    /// Number of validators, n.
    pub fn size(&self) -> usize {
        self.keys.len()
    }

    /// Whether the group has at least [`LARGE_GROUP`] members.
    pub fn is_large(&self) -> bool {
        self.size() >= LARGE_GROUP
    }

    /// The validators' indices, in ascending order.
    pub fn validators(&self) -> impl Iterator<Item = ValidatorIndex> + use<> {
        let size = u16::try_from(self.keys.len()).unwrap_or(u16::MAX);
        (0..size).map(ValidatorIndex)
    }

    /// A validator's key, or `None` if the index is out of range.
    pub fn key(&self, validator: ValidatorIndex) -> Option<&PublicKey> {
        self.keys.get(validator.at())
    }

    /// The index of the validator with this key.
    pub fn place_of(&self, key: &PublicKey) -> Option<ValidatorIndex> {
        self.validators().find(|index| self.key(*index) == Some(key))
    }

    /// The maximum number of faulty members that the group tolerates, f.
    pub fn max_faulty(&self) -> usize {
        match self.faults {
            FaultModel::Byzantine => self.keys.len().saturating_sub(1) / 3,
            FaultModel::Crash => self.keys.len().saturating_sub(1) / 2,
            FaultModel::Failover => self.keys.len().saturating_sub(1),
        }
    }

    /// The largest number of members whose word is not enough: a claim is trusted only if more members make it. This
    /// number is `f`, or 0 if the quorum size is 1.
    pub fn max_doubted(&self) -> usize {
        self.max_faulty().min(self.quorum().saturating_sub(1))
    }

    /// The quorum size, which depends on the fault model.
    ///
    /// With Byzantine faults it is floor((n + f) / 2) + 1, which equals 2f + 1 if n = 3f + 1 and can be larger
    /// otherwise. With crash faults it is a majority. In both models, any two quorums share an honest member.
    ///
    /// With failover it is 1, because a block is decided only after all members of the view have accepted it.
    pub fn quorum(&self) -> usize {
        match self.faults {
            FaultModel::Byzantine => (self.keys.len() + self.max_faulty()) / 2 + 1,
            FaultModel::Crash => self.keys.len() / 2 + 1,
            FaultModel::Failover => 1,
        }
    }
}

/// A set of validators, as a bitmap of fixed size.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct SignerSet(u128);

impl SignerSet {
    /// Adds a validator, and returns whether the set changed. Indices from [`MAX_VALIDATORS`] up are ignored.
    pub fn insert(&mut self, validator: ValidatorIndex) -> bool {
        let bit = 1_u128.checked_shl(u32::from(validator.0)).unwrap_or(0);
        let new = bit != 0 && self.0 & bit == 0;
        self.0 |= bit;
        new
    }

    /// Whether the validator is in the set.
    pub fn contains(&self, validator: ValidatorIndex) -> bool {
        self.0 & 1_u128.checked_shl(u32::from(validator.0)).unwrap_or(0) != 0
    }

    /// The number of validators in the set.
    pub fn count(&self) -> usize {
        self.0.count_ones() as usize
    }

    /// The validators in the set, ascending.
    pub fn iter(&self) -> impl Iterator<Item = ValidatorIndex> + use<> {
        let set = *self;
        (0..128_u16).map(ValidatorIndex).filter(move |validator| set.contains(*validator))
    }
}

impl FromIterator<ValidatorIndex> for SignerSet {
    fn from_iter<I: IntoIterator<Item = ValidatorIndex>>(validators: I) -> Self {
        let mut set = SignerSet::default();
        for validator in validators {
            set.insert(validator);
        }
        set
    }
}

/// The reason why a quorum certificate is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CertificateError {
    /// Fewer signers than a quorum.
    #[error("{signers} signers, but the quorum is {quorum}")]
    NoQuorum {
        /// The number of signers.
        signers: usize,
        /// The quorum size.
        quorum: usize,
    },
    /// The numbers of signers and signatures differ.
    #[error("{signers} signers with {signatures} signatures")]
    Mismatch {
        /// The number of signers.
        signers: usize,
        /// The number of signatures.
        signatures: usize,
    },
    /// A signer is not in the committee.
    #[error("validator {0} is not a committee member")]
    NotAMember(ValidatorIndex),
    /// A signature that does not verify.
    #[error("the signature of validator {0} is invalid")]
    BadSignature(ValidatorIndex),
}

/// The signers of a quorum certificate, and their signatures in ascending order of validator index.
#[derive(Clone, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct QuorumSignatures {
    /// The validators that signed.
    pub signers: SignerSet,
    /// Their signatures, in the order of [`SignerSet::iter`].
    #[borsh(deserialize_with = "crate::codec::bounded::<MAX_VALIDATORS, _, _>")]
    pub signatures: Vec<Signature>,
}

impl QuorumSignatures {
    /// Collects the first signature of each validator. Indices from [`MAX_VALIDATORS`] up are dropped.
    pub fn collect(parts: impl IntoIterator<Item = (ValidatorIndex, Signature)>) -> QuorumSignatures {
        let mut by_index = std::collections::BTreeMap::new();
        for (validator, signature) in parts {
            if validator.at() < MAX_VALIDATORS {
                by_index.entry(validator).or_insert(signature);
            }
        }
        QuorumSignatures {
            signers: by_index.keys().copied().collect(),
            signatures: by_index.into_values().collect(),
        }
    }

    /// Each signer with its signature.
    pub fn iter(&self) -> impl Iterator<Item = (ValidatorIndex, Signature)> + '_ {
        self.signers.iter().zip(self.signatures.iter().copied())
    }

    /// Checks that a quorum of `committee` signed. `message` returns the bytes that a given validator signed.
    ///
    /// # Errors
    /// If there is no quorum, a signer is not a member, or a signature is missing, surplus or invalid.
    pub fn verify(
        &self,
        committee: &Committee,
        message: impl Fn(ValidatorIndex) -> Vec<u8>,
    ) -> Result<(), CertificateError> {
        let signers = self.signers.count();
        if signers != self.signatures.len() {
            return Err(CertificateError::Mismatch { signers, signatures: self.signatures.len() });
        }
        if signers < committee.quorum() {
            return Err(CertificateError::NoQuorum { signers, quorum: committee.quorum() });
        }
        let item = |(validator, signature)| {
            let key = committee.key(validator).ok_or(CertificateError::NotAMember(validator))?;
            Ok(Signed { key: *key, message: message(validator), signature })
        };
        let items: Vec<Signed> = self.iter().map(item).collect::<Result<_, CertificateError>>()?;
        match committee.first_invalid(items) {
            Some(invalid) => {
                let signer = self.signers.iter().nth(invalid).unwrap_or_default();
                Err(CertificateError::BadSignature(signer))
            }
            None => Ok(()),
        }
    }
}

//! Transaction batches. A block carries a batch inline, or refers to it by its [`BatchName`].

use crate::codec::{Wire, encode_onto};
use crate::committee::{CertificateError, Committee, QuorumSignatures};
use crate::crypto::{Domain, Role, SecretKey, Signature};
use crate::hash::{Hash, sha256};
use crate::identified::{IdentifiedTransaction, bounded_transactions};
use crate::ids::{ChainId, Epoch, GroupId};
use borsh::{BorshDeserialize, BorshSerialize};

/// The maximum number of transactions one batch may hold.
pub const MAX_BATCH_TRANSACTIONS: usize = 16_384;

/// A list of transactions in a payload. Both forms have the same digest, so the form does not affect the block's id.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Batch {
    /// The transactions themselves.
    Inline(
        #[borsh(deserialize_with = "bounded_transactions::<MAX_BATCH_TRANSACTIONS, _>")]
        Vec<IdentifiedTransaction>,
    ),
    /// A reference to transactions that a quorum has stored. This form is exchanged only among a group's members, and
    /// only before the block is decided.
    Named(HeldBatch),
}

impl Batch {
    /// A batch of these transactions.
    pub fn of<T: Into<IdentifiedTransaction>>(transactions: impl IntoIterator<Item = T>) -> Batch {
        Batch::Inline(transactions.into_iter().map(Into::into).collect())
    }

    /// The batch's transactions. Empty for `Batch::Named`, which only refers to transactions stored elsewhere.
    pub fn transactions(&self) -> &[IdentifiedTransaction] {
        match self {
            Batch::Inline(transactions) => transactions,
            Batch::Named(_) => &[],
        }
    }

    /// The availability certificate of a named batch; `None` for an inline batch.
    pub fn named(&self) -> Option<&HeldBatch> {
        match self {
            Batch::Inline(_) => None,
            Batch::Named(held) => Some(held),
        }
    }

    /// The batch's digest, which the payload root commits to.
    pub fn digest(&self) -> Hash {
        match self {
            Batch::Inline(transactions) => digest(&encoding(transactions)),
            Batch::Named(held) => held.name.digest,
        }
    }
}

fn encoding(transactions: &[IdentifiedTransaction]) -> Vec<u8> {
    let bytes: usize = transactions.iter().map(IdentifiedTransaction::size).sum();
    let mut encoding = Vec::with_capacity(bytes + 16);
    encode_onto(transactions, &mut encoding);
    encoding
}

/// The digest of a batch with this encoding.
fn digest(encoding: &[u8]) -> Hash {
    sha256(&[b"witan batch", encoding])
}

/// The summary of a batch that its holders sign. It omits the author, so identical batches share their signatures.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub struct BatchName {
    /// The digest of the transactions.
    pub digest: Hash,
    /// The number of transactions.
    pub transactions: u32,
    /// The total encoded size of the transactions.
    pub bytes: u32,
    /// The latest expiry of any transaction, in Unix milliseconds. No block with a later time may refer to the batch.
    pub until_ms: u64,
}

impl BatchName {
    /// Computes the summary of a batch that contains `transactions`.
    pub fn of(transactions: &[IdentifiedTransaction]) -> BatchName {
        BatchName::with_encoding(transactions).0
    }

    /// Like [`BatchName::of`], but also returns the encoded transactions.
    pub fn with_encoding(transactions: &[IdentifiedTransaction]) -> (BatchName, Vec<u8>) {
        let encoding = encoding(transactions);
        let bytes: usize = transactions.iter().map(IdentifiedTransaction::size).sum();
        let until = transactions.iter().map(|known| known.transaction.expires_at_ms).max();
        let name = BatchName {
            digest: digest(&encoding),
            transactions: u32::try_from(transactions.len()).unwrap_or(u32::MAX),
            bytes: u32::try_from(bytes).unwrap_or(u32::MAX),
            until_ms: until.unwrap_or(0),
        };
        (name, encoding)
    }

    /// The bytes that a holder signs.
    pub fn signing_bytes(&self, holders: &Holders) -> Vec<u8> {
        let Holders { chain, group, epoch } = *holders;
        Domain { chain, group, epoch, role: Role::Batch }.signing_bytes(self)
    }

    /// Signs this batch summary. The signature attests that this node has durably stored the matching transactions, and
    /// that they are well formed and validly signed.
    pub fn sign(&self, holders: &Holders, key: &SecretKey) -> Signature {
        key.sign_bytes(&self.signing_bytes(holders))
    }
}

impl Wire for BatchName {
    const MAX_BYTES: usize = 48;
}

/// Identifies the validators that store batches for each other: the members of a group in one epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Holders {
    /// The network.
    pub chain: ChainId,
    /// The group.
    pub group: GroupId,
    /// The group's epoch.
    pub epoch: Epoch,
}

/// An availability certificate: a quorum attests that it stores the batch, so an honest signer can serve it.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct HeldBatch {
    /// The signed summary of the batch: its digest, transaction count, size and expiry.
    pub name: BatchName,
    /// The signatures of the members that store the batch.
    pub held_by: QuorumSignatures,
}

impl HeldBatch {
    /// Checks that a quorum signed the batch's summary, `self.name`. `committee` must be the committee of the group and
    /// epoch in `holders`.
    ///
    /// # Errors
    /// If the signatures do not form a valid quorum certificate.
    pub fn verify(&self, holders: &Holders, committee: &Committee) -> Result<(), CertificateError> {
        let message = self.name.signing_bytes(holders);
        self.held_by.verify(committee, |_| message.clone())
    }
}

impl Wire for HeldBatch {
    const MAX_BYTES: usize = BatchName::MAX_BYTES + 32 + 64 * crate::committee::MAX_VALIDATORS;
}

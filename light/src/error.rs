//! Why something is not proved.

use witan_ledger::UnsoundEpoch;
use witan_types::{CertificateError, ChainId, Epoch, GenesisError, GroupId, Hash, Height, Key, TxId};

/// Why something is not proved.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LightError {
    /// The genesis contradicts itself.
    #[error("invalid genesis: {0}")]
    Genesis(#[from] GenesisError),
    /// About another network.
    #[error("the proof is for chain {found}, but the trusted chain is {expected}")]
    WrongChain {
        /// The chain of the genesis or checkpoint.
        expected: ChainId,
        /// The chain it names.
        found: ChainId,
    },
    /// A group of which no epoch is known.
    #[error(
        "the validators of group {0} are unknown: either genesis has no such group, or verification started \
         from a checkpoint and the group's epoch record must be verified first"
    )]
    UnknownGroup(GroupId),
    /// An epoch whose committee is not known.
    #[error("the validators of epoch {1} of group {0} are unknown: verify that epoch's record first")]
    UnknownEpoch(GroupId, Epoch),
    /// A block outside the epoch whose validators sealed it.
    #[error("block {height} of group {group} is sealed by epoch {epoch}, which {bound}")]
    OutsideEpoch {
        /// The group.
        group: GroupId,
        /// The epoch it names.
        epoch: Epoch,
        /// Its height.
        height: Height,
        /// What is known of the epoch that it breaks.
        bound: Bound,
    },
    /// A chain of epochs with one missing.
    #[error("epoch {found} of the root group does not directly follow the latest known epoch, {known}")]
    EpochSkipped {
        /// The newest one known.
        known: Epoch,
        /// The one that was to be learned.
        found: Epoch,
    },
    /// An epoch whose keys count for nothing.
    #[error("epoch {0} of the root group is older than the trusted starting epoch")]
    BeforeTheStart(Epoch),
    /// A block that is said to end an epoch, and whose seal does not.
    #[error("block {0} of the root group does not end its epoch: its seal names no next epoch")]
    NotTheEnd(Height),
    /// A record that is not the one the epoch before names.
    #[error("the previous epoch's last seal names the record {named}, but this record is {found}")]
    ForgedEpoch {
        /// Named in the seal.
        named: Hash,
        /// The hash of the record that is given.
        found: Hash,
    },
    /// A record of a known epoch that says something else.
    #[error("a different record of epoch {1} of group {0} is already known")]
    ConflictingEpoch(GroupId, Epoch),
    /// A record that makes no committee.
    #[error("the record of epoch {1} of group {0} is invalid: {2}")]
    UnsoundEpoch(GroupId, Epoch, UnsoundEpoch),
    /// Not about an epoch of the root group.
    #[error("the proof is for group {0}, but only epochs of the root group form a chain")]
    NotTheRoot(GroupId),
    /// A record that the checkpoint does not name.
    #[error(
        "the record of epoch {epoch} of group {group} has hash {found}, which does not match the checkpoint"
    )]
    NotTheCheckpoint {
        /// Its group.
        group: GroupId,
        /// Its epoch.
        epoch: Epoch,
        /// Its hash.
        found: Hash,
    },
    /// No record of an epoch.
    #[error("the proved value is not an epoch record")]
    NotAnEpoch,
    /// The root group's state holds no such epoch.
    #[error("epoch {1} of group {0} does not exist as of block {2} of the root group")]
    NoSuchEpoch(GroupId, Epoch, Height),
    /// A node keeps sending links beyond its latest epoch.
    #[error("the node sent far more than the requested {} epochs", crate::MAX_EPOCHS)]
    TooManyEpochs,
    /// No quorum signed.
    #[error("invalid seal: {0}")]
    Seal(#[from] CertificateError),
    /// Seal and header are about different blocks.
    #[error("the seal and the header are for different blocks")]
    SealOfAnotherBlock,
    /// The payload is not the one that the header commits to.
    #[error("the payload does not match the header")]
    PayloadOfAnotherBlock,
    /// The root group has no keys of users.
    #[error("the root group holds no user keys")]
    RootGroup,
    /// The group does not own the key's slot, so it can prove nothing there.
    #[error("group {0} does not own the slot of key {1:?}")]
    SlotNotOwned(GroupId, Key),
    /// The key's slot is on its way to another group.
    #[error("the slot of key {1:?} is frozen in group {0}: it is moving to another group")]
    SlotFrozen(GroupId, Key),
    /// The slot is on its way to another group.
    #[error("slot {1} is frozen in group {0}: it is moving to another group")]
    WholeSlotFrozen(GroupId, u16),
    /// The path does not lead from this key and entry to the sealed state root.
    #[error("the proof of key {0:?} does not match the sealed state root")]
    WrongPath(Key),
    /// The entries are not all that the slot holds.
    #[error("the entries of slot {0} do not match the sealed state root: one is missing, added or altered")]
    WrongSlot(u16),
    /// The path does not lead from this receipt to the sealed receipts root.
    #[error("the receipt proof of transaction {0} does not match the sealed receipts root")]
    WrongReceipt(TxId),
    /// The transaction shown is another one than the receipt's.
    #[error("the transaction is {shown}, but the receipt is for {proved}")]
    AnotherTransaction {
        /// The transaction's id.
        shown: TxId,
        /// The receipt's.
        proved: TxId,
    },
    /// The transaction shown is not its signer's.
    #[error("transaction {0} has an invalid signature")]
    NotSigned(TxId),
    /// Parts of other groups than those that took part, or of too few.
    #[error("the participants in the receipt of transaction {0} do not match those in the proof")]
    WrongParts(TxId),
    /// The group's cursor is before the decision.
    #[error("group {group} had not received the decision as of its block {height}")]
    NotHeard {
        /// Which group.
        group: GroupId,
        /// The block.
        height: Height,
    },
    /// A shard's epoch that the checkpoint retires. A node that lags can return such a proof as its latest.
    #[error(
        "epoch {1} of group {0} counts as ended before the checkpoint, so its keys are not trusted: fetch \
         the proof again, or verify history from genesis or an older checkpoint"
    )]
    RetiredEpoch(GroupId, Epoch),
    /// A recovery of the root group lacks valid approvals, or follows another block.
    #[error("the operators did not approve the recovery that starts epoch {0} of the root group")]
    UnapprovedRecovery(Epoch),
}

/// What is known of where an epoch begins and ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bound {
    /// Its first block comes after this height.
    After(Height),
    /// Its last block has this height, and is a certain one.
    Last(Height),
}

impl std::fmt::Display for Bound {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Bound::After(height) => write!(f, "begins after block {height}"),
            Bound::Last(height) => write!(f, "ended with a different block, at height {height}"),
        }
    }
}

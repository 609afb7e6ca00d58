//! What methods answer: one type an answer, written and read as JSON with camelCase names.
//!
//! Hashes and ids are `0x` hex, accounts `witan1...`, heights and counts numbers, amounts and versions decimal
//! strings, times Unix milliseconds.

mod admin;
mod bookmark;
mod chain;
mod configuration;
mod contract;
mod explain;
mod fault;
mod incarnation;
mod listing;
mod membership;
mod moves;
mod network;
mod news;
mod node;
mod proofs;
mod shard;
mod state;
mod transaction;
mod write_rules;

pub use admin::{LogFilter, PeerChange, Stopping, Voting};
pub use bookmark::{Bookmark, CheckedPositions, Generation};
pub use chain::{
    BlockPage, BlockTransactions, BlockView, FullTransaction, GenesisView, GroupEngine, SealView, TextId,
};
pub use configuration::{ApprovalView, ChangeView, ConfigurationView, TextAccount};
pub use contract::{
    CallView, ContractEvent, ContractView, EstimateItem, EstimateView, EventNews, FailedCall, QueryView,
};
pub use explain::{ExplainedGroup, Explanation, Finding};
pub use fault::{
    BadLine, CutDirection, FaultEffect, FaultKind, FaultList, FaultStaged, FaultView, FaultsCleared, Lie,
};
pub use incarnation::Incarnation;
pub use listing::{
    AccountRole, EvidencePage, EvidenceView, HistoryItem, HistoryPage, ListedTransaction, LockedKeyView,
    SignedMessageView, SimulatedState, SimulationView, TransactionPage, WriteView,
};
pub use membership::{
    ChannelView, EpochLinks, GroupMembership, HostedGroup, InDoubtPage, MembershipView, RecoveryAccepted,
    RootRecovery, SignerFault, SignerPage, SignerView, Standing, ValidatorEntry, ValidatorState,
};
pub use moves::{
    HandoffPage, HandoffView, HotKey, MoveList, MoveState, MoveView, RebalancerView, ShardChange, ShardState,
    SlotLoad,
};
pub use network::{
    ConsensusStatusView, Direction, MempoolStatus, MempoolView, NetInfo, PeerList, PeerView,
    ValidatorSetView, ValidatorView,
};
pub use news::{
    AccountTransaction, BlockNews, ConsensusNews, FollowedBlock, Last, Notification, Position, StateChange,
    StateNews, Told, TransactionNews,
};
pub use node::{GroupStatus, Health, NodeStatus, StateSyncPhase, StateSyncView, VersionView};
pub use proofs::{
    EPOCH_PROOF_FORMAT, EpochMemberView, EpochView, HexBytes, LightBlockView, OUTCOME_PROOF_FORMAT,
    RetiredEpochs, SLOT_PROOF_FORMAT, SlotView,
};
pub use shard::{KeyShardView, LockMode, LockPage, LockView, ShardList, ShardView, SlotRange};
pub use state::{
    AccountView, ManyValues, PROOF_FORMAT, ProofView, ReadPoint, ScanItem, ScanPage, StateValue, ValueView,
};
pub use transaction::{
    BatchAnswer, BatchItem, Phase, PhaseView, PreparedView, ReadView, TransactionResult, TransactionState,
    TxStatusView, WitnessView,
};
pub use write_rules::{WriteRuleList, WriteRuleView};

use crate::encoding::Encoding;

/// An answer that may hold state keys or values, which the request's `encoding` covers.
pub trait Encoded {
    /// Sets how they are written. Where one can't be written so, the object that holds it is written in hex, and says so in its
    /// `encoding`: one value that is no text costs nobody an answer.
    fn write_as(&mut self, encoding: Encoding);
}

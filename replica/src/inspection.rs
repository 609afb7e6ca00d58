//! The part of a replica's state that the host reads to serve and to schedule across shards.

use crate::faults::Mutant;
use crate::membership::Membership;
use crate::pool::Contenders;
use witan_consensus::marks::Mark;
use witan_ledger::reads::ShardState;
use witan_types::Height;
use witan_types::genesis::Parameters;

/// An opaque view of a replica for [`Host`](crate::host::Host).
#[derive(Debug)]
pub struct Inspection<'a> {
    pub(crate) ledger: ShardState<'a>,
    pub(crate) members: &'a Membership,
    /// This member's mark, if its engine runs and it takes part in consensus.
    pub(crate) mark: Option<Mark>,
    /// The highest mark that the executed blocks have reached.
    pub(crate) reached: Mark,
    /// The number of marks that a poll needs.
    pub(crate) quorum: usize,
    /// Whether the epoch can have further blocks. If not, its marks say nothing about the group.
    pub(crate) is_open: bool,
    pub(crate) sealed: Height,
    /// Whether a block is certified or executed, but not sealed. A crash-fault group certifies nothing.
    pub(crate) is_sealing: bool,
    pub(crate) parameters: &'a Parameters,
    pub(crate) contenders: &'a Contenders,
    pub(crate) mutant: Mutant,
}

impl Inspection<'_> {
    /// Whether this member knows of a block that a poll may require, and that is not executed yet.
    pub(crate) fn expects_block(&self) -> bool {
        self.mark > Some(self.reached)
    }
}

//! A shard's report to the admission window.

use crate::faults::Mutant;
use std::time::Duration;
use witan_ledger::Limits;
use witan_ledger::mempool::{Load, Loads};
use witan_types::genesis::Parameters;

/// The time that an admitted transaction should wait, with the default parameters.
const TARGET_WAIT: Duration = Duration::from_millis(1_500);
/// The number of blocks that a transaction needs without any backlog.
const UNLOADED_BLOCKS: u32 = 3;
/// The wait beyond which a backlog is old, with the default parameters.
const OLD_AFTER: Duration = Duration::from_secs(10);
/// The lifetime that clients choose by default. Not all of them extend it for slow blocks.
const USUAL_LIFETIME: Duration = Duration::from_secs(60);
/// The assumed time for a full block, unless the block time is longer.
const FULL_BLOCK_MS: u64 = 100;

/// The pending work of one shard on one node, with the limits that follow from its configuration.
#[derive(Clone, Debug)]
pub struct Backlog {
    /// The transactions in the mempool, and this node's clients' in unwritten blocks. Parked ones do not count, because
    /// they wait for something other than capacity.
    pub pending: Loads,
    /// The running total of the written transactions that this node's clients had submitted.
    pub drained: Load,
    /// The running total of all written transactions, as far as this node sees them.
    pub executed: Load,
    /// Whether this node has been unable to reach any member for a while. It then admits nothing new.
    pub is_cut_off: bool,
    /// The intended time from a transaction's admission until it counts as drained.
    pub target: Duration,
    pub(super) burst: Load,
    pub(super) members: usize,
    pub(crate) mutant: Mutant,
}

fn usual_lifetime(parameters: &Parameters) -> Duration {
    parameters.lifetime(USUAL_LIFETIME).min(USUAL_LIFETIME)
}

fn time_of_blocks(parameters: &Parameters, count: u32) -> Duration {
    Duration::from_millis(parameters.block_time_ms).saturating_mul(count)
}

impl Backlog {
    /// The wait beyond which operators should hear of a backlog. It ends before transactions usually expire.
    pub fn old_after(parameters: &Parameters) -> Duration {
        let wait = parameters.scale(OLD_AFTER).min(usual_lifetime(parameters) / 3 * 2);
        wait.max(time_of_blocks(parameters, UNLOADED_BLOCKS + 1))
    }

    /// An empty backlog of a shard with this many members.
    pub fn new(parameters: &Parameters, mempool: Limits, members: usize) -> Backlog {
        // Leaves most of a lifetime for failures.
        let longest_wait = usual_lifetime(parameters) / 4;
        let unloaded = time_of_blocks(parameters, UNLOADED_BLOCKS);
        let queueing = longest_wait.min((2 * longest_wait).saturating_sub(unloaded));
        let capacity = |it: Limits| Load { count: it.max_transactions as u64, bytes: it.max_bytes as u64 };
        let half = capacity(mempool).at_least(capacity(Limits::default())).scaled(1, 2);
        let in_time = Load { count: 0, bytes: parameters.max_block_bytes }
            .scaled(longest_wait.as_millis(), parameters.block_time_ms.max(FULL_BLOCK_MS).into());
        Backlog {
            pending: Loads::default(),
            drained: Load::default(),
            executed: Load::default(),
            is_cut_off: false,
            target: parameters.scale(TARGET_WAIT).min(queueing).saturating_add(unloaded),
            burst: Load { bytes: half.bytes.min(in_time.bytes), ..half },
            members,
            mutant: Mutant::default(),
        }
    }
}

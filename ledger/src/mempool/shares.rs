//! Per-signer and per-source accounting: who holds how much of the mempool, and who was served longest ago.

use super::{Limits, Refusal};
use crate::cost::Cost;
use std::collections::BTreeMap;
use std::net::IpAddr;
use witan_types::{Account, Lookup, NodeId};

/// One part in so many of each limit is a reserve for those who hold little.
const RESERVE_PARTS: usize = 8;
/// A lane may use the reserve while it holds no more than one part in so many of it.
const LANE_PARTS: usize = 32;
/// A signer with fewer waiting transactions than this may use the first half of the reserve, whatever its lane holds.
const FEW_OF_SIGNER: usize = 8;

/// The source that brought a transaction to this node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Origin {
    /// This node itself, or a source that is not known.
    Local,
    /// A client at this address.
    Client(IpAddr),
    /// Another node.
    Peer(NodeId),
}

/// The transactions of one cost class from one source.
pub(super) type Lane = (usize, Origin);

/// Totals of a lane's waiting transactions.
#[derive(Clone, Copy, Debug, Default)]
struct LaneShare {
    count: usize,
    bytes: usize,
    turn: u64,
}

/// Totals of a signer's waiting transactions.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SignerShare {
    pub(super) count: usize,
    pub(super) expensive: usize,
    /// Its place in the rotation: the lowest was served, or came, longest ago.
    pub(super) turn: u64,
    /// The block time until which its transactions back off; Unix milliseconds.
    pub(super) backoff_until_ms: Option<u64>,
}

/// An entry exists only while it has transactions, so the mempool's limits bound both tables.
#[derive(Clone, Debug, Default)]
pub(super) struct Shares {
    signers: Lookup<Account, SignerShare>,
    lanes: BTreeMap<Lane, LaneShare>,
    next_turn: u64,
    /// The receipt bytes of all expensive transactions.
    expensive_bytes: usize,
}

impl Limits {
    /// The limits without the reserve: above these, only sources and signers that hold little are admitted.
    #[must_use]
    pub fn unreserved(self) -> Limits {
        Limits {
            max_transactions: self.max_transactions - self.max_transactions / RESERVE_PARTS,
            max_bytes: self.max_bytes - self.max_bytes / RESERVE_PARTS,
            ..self
        }
    }
}

impl Shares {
    pub(super) fn signer(&self, signer: &Account) -> SignerShare {
        self.signers.get(signer).copied().unwrap_or_default()
    }

    pub(super) fn lane_turn(&self, lane: &Lane) -> u64 {
        self.lanes.get(lane).map_or(0, |share| share.turn)
    }

    pub(super) fn expensive_bytes(&self) -> usize {
        self.expensive_bytes
    }

    /// Checks that a transaction may use the reserve, if it needs to: with it, the mempool has this count and these bytes.
    pub(super) fn check_reserve(
        &self,
        limits: Limits,
        (count, bytes): (usize, usize),
        signer: &Account,
        lane: &Lane,
    ) -> Result<(), Refusal> {
        let open = limits.unreserved();
        let (over_count, over_bytes) =
            (count.saturating_sub(open.max_transactions), bytes.saturating_sub(open.max_bytes));
        if (over_count, over_bytes) == (0, 0) {
            return Ok(());
        }
        let is_within = |count: usize, bytes: usize, parts: usize| {
            count <= limits.max_transactions / RESERVE_PARTS / parts
                && bytes <= limits.max_bytes / RESERVE_PARTS / parts
        };
        let is_small_lane = self.lanes.get(lane).is_none_or(|it| is_within(it.count, it.bytes, LANE_PARTS));
        let is_small_signer = self.signer(signer).count < FEW_OF_SIGNER;
        let is_admitted = is_small_lane || (is_small_signer && is_within(over_count, over_bytes, 2));
        if is_admitted { Ok(()) } else { Err(Refusal::Full) }
    }

    /// Counts a transaction, and returns its signer's share. A new signer or lane joins the end of its rotation.
    pub(super) fn add(&mut self, signer: Account, origin: Origin, cost: Cost) -> SignerShare {
        let turn = self.take_turn();
        let share = self.signers.get_or_insert_with(signer, || SignerShare { turn, ..Default::default() });
        share.count += 1;
        if cost.is_expensive() {
            share.expensive += 1;
            self.expensive_bytes += cost.receipt;
        }
        let lane = self.lanes.entry((cost.class(), origin)).or_insert(LaneShare { count: 0, bytes: 0, turn });
        (lane.count, lane.bytes) = (lane.count + 1, lane.bytes + cost.bytes);
        *share
    }

    /// Counts a transaction out. Its signer and lane move to the end of their rotations.
    pub(super) fn remove(&mut self, signer: &Account, origin: Origin, cost: Cost) {
        let turn = self.take_turn();
        if let Some(share) = self.signers.get_mut(signer) {
            (share.count, share.turn) = (share.count - 1, turn);
            if cost.is_expensive() {
                share.expensive -= 1;
                self.expensive_bytes -= cost.receipt;
            }
            if share.count == 0 {
                self.signers.remove(signer);
            }
        }
        let lane = (cost.class(), origin);
        if let Some(share) = self.lanes.get_mut(&lane) {
            *share = LaneShare { count: share.count - 1, bytes: share.bytes - cost.bytes, turn };
            if share.count == 0 {
                self.lanes.remove(&lane);
            }
        }
    }

    /// Changes the cost of a transaction. Its signer keeps its turn.
    pub(super) fn reprice(&mut self, signer: Account, origin: Origin, before: Cost, after: Cost) {
        let turn = self.signer(&signer).turn;
        self.add(signer, origin, after);
        self.remove(&signer, origin, before);
        if let Some(share) = self.signers.get_mut(&signer) {
            share.turn = turn;
        }
    }

    pub(super) fn set_backoff(&mut self, signer: &Account, until_ms: Option<u64>) {
        if let Some(share) = self.signers.get_mut(signer) {
            share.backoff_until_ms = until_ms;
        }
    }

    fn take_turn(&mut self) -> u64 {
        self.next_turn += 1;
        self.next_turn
    }
}

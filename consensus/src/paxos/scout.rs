//! Phase one at the candidate: it collects promises, and recovers the blocks that earlier ballots may have chosen.

use super::faults::PlantedFault;
use super::message::Promise;
use super::rules::{self, Ballot};
use crate::planted::Planted;
use crate::replication::Point;
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_types::{Block, Height, ValidatorIndex};

/// The maximum number of accepted blocks that one acceptor may report in phase one. Truncation keeps an acceptor's log
/// far shorter than this limit.
const MAX_REPORTED: usize = 65_536;

#[derive(Clone, Debug, Default)]
struct Report {
    /// Consecutive blocks above the height `Scout::above`.
    accepted: Vec<(Ballot, Arc<Block>)>,
    chosen: Option<Point>,
    is_complete: bool,
}

/// One run of phase one. The name is from van Renesse and Altinbuken.
#[derive(Clone, Debug)]
pub(super) struct Scout {
    /// The height of the candidate's last chosen block when phase one began. Acceptors report the blocks above it.
    above: Height,
    reports: BTreeMap<ValidatorIndex, Report>,
    planted: Planted<PlantedFault>,
}

impl Scout {
    pub(super) fn new(above: Height, planted: Planted<PlantedFault>) -> Scout {
        Scout { above, reports: BTreeMap::new(), planted }
    }

    /// The height above which the next page of `member`'s accepted blocks starts, or `None` if all pages have arrived.
    pub(super) fn next_page(&self, member: ValidatorIndex) -> Option<Height> {
        let Some(report) = self.reports.get(&member) else { return Some(self.above) };
        (!report.is_complete).then_some(self.above.saturating_add(report.accepted.len() as Height))
    }

    /// Adds a page of a member's report if it is the next one expected, and returns whether it was added.
    pub(super) fn add(&mut self, from: ValidatorIndex, promise: Promise) -> bool {
        let is_next = self.next_page(from) == Some(promise.above);
        let report = self.reports.entry(from).or_default();
        if !is_next || report.accepted.len() >= MAX_REPORTED {
            return false;
        }
        report.accepted.extend(promise.accepted);
        report.chosen = Some(promise.chosen);
        report.is_complete = !promise.has_more || self.planted.is(PlantedFault::FirstPageSuffices);
        true
    }

    /// Whether a quorum has promised, counting the candidate.
    pub(super) fn has_quorum(&self, quorum: usize) -> bool {
        self.complete().count() + 1 + usize::from(self.planted.is(PlantedFault::TooFewPromises)) >= quorum
    }

    /// The highest chosen block known to each acceptor that has finished reporting.
    pub(super) fn chosen(&self) -> impl Iterator<Item = Point> {
        self.complete().filter_map(|report| report.chosen)
    }

    /// The chain that the new leader must propose above `parent`, its last chosen block. `own` lists the blocks that
    /// the leader itself has accepted above `parent`.
    pub(super) fn recover(&self, mut parent: Point, own: &[(Ballot, Arc<Block>)]) -> Vec<Arc<Block>> {
        let others = self.complete().filter(|_| !self.planted.is(PlantedFault::IgnoresReports));
        let mut by_height: BTreeMap<Height, Vec<&(Ballot, Arc<Block>)>> = BTreeMap::new();
        for proposal in others.flat_map(|report| &report.accepted).chain(own) {
            by_height.entry(proposal.1.header.height).or_default().push(proposal);
        }
        let mut chain = Vec::new();
        while let Some(reported) = by_height.get(&parent.height.saturating_add(1)) {
            let reported = reported.iter().map(|(ballot, block)| {
                let is_blind = self.planted.is(PlantedFault::IgnoresParents);
                (self.rank(*ballot), if is_blind { parent.id } else { block.header.parent }, block)
            });
            let Some(block) = rules::select(&parent.id, reported) else { break };
            parent = Point::of(block);
            chain.push(Arc::clone(block));
        }
        chain
    }

    fn rank(&self, ballot: Ballot) -> Ballot {
        if self.planted.is(PlantedFault::LowestBallotWins) {
            Ballot { round: !ballot.round, ..ballot }
        } else {
            ballot
        }
    }

    fn complete(&self) -> impl Iterator<Item = &Report> {
        self.reports.values().filter(|report| report.is_complete)
    }
}

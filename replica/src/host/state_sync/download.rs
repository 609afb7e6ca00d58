//! One attempt to fetch a snapshot: the sources, the requests in flight, and the verified parts.

use super::message::{SyncRequest, SyncResponse};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::Directory;
use witan_ledger::snapshot::{
    Head, HeadAssembler, Part, PartId, Position, RootLink, Rules, SnapshotError, SnapshotVerifier,
};
use witan_types::codec::encoded_length;
use witan_types::{Epoch, GroupId, Height, NodeId, Recovery};

/// The maximum number of peers that export the snapshot, since each reads its whole state for it.
const MAX_SOURCES: usize = 4;
/// The number of requests in flight to one source, so that it reads one part while another is in transit.
const PIPELINE: usize = 2;
/// The delay before a peer is asked again after it had nothing to give.
const RETRY_AFTER: Duration = Duration::from_millis(200);
/// The delay before a second source is asked for the head or for past blocks.
const HEDGE_AFTER: Duration = Duration::from_secs(1);
/// An attempt without any part fails when no peer has had the snapshot for this long.
const NO_SOURCE_TIMEOUT: Duration = Duration::from_secs(2);
/// The attempt also fails unless this many new bytes arrive in each period of patience.
const MIN_PROGRESS_BYTES: usize = 4 * 1024 * 1024;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Stage {
    /// Not asked yet, or its last request failed.
    #[default]
    Unknown,
    /// Exporting this snapshot or another.
    Preparing,
    Ready,
    Unavailable,
    /// It sent an invalid response, or the head of another branch.
    Faulty,
}

#[derive(Debug, Default)]
struct Source {
    stage: Stage,
    in_flight: Vec<(SyncRequest, Tick)>,
    not_before: Tick,
    /// Its head, while that lacks links. Sources do not share links, because one may follow a chain that a recovery dropped.
    head: Option<HeadAssembler>,
}

impl Source {
    fn is_active(&self) -> bool {
        matches!(self.stage, Stage::Preparing | Stage::Ready) || !self.in_flight.is_empty()
    }
}

#[derive(Debug)]
pub(super) struct Download {
    rules: Rules,
    /// The directory and sealed height of the ledger that the snapshot replaces.
    replaced: Option<(Arc<Directory>, Height)>,
    /// The acceptable heights, which narrow to one when the lead answers.
    heights: (Height, Height),
    /// The peer that chooses the height. A resumed download has none.
    lead: Option<NodeId>,
    verifier: Option<SnapshotVerifier>,
    sources: BTreeMap<NodeId, Source>,
    patience: Duration,
    /// The start of the current period of patience, and the new bytes in it.
    period: (Tick, usize),
    /// The last time at which a peer had the snapshot or might have had it.
    last_hope: Tick,
    /// The highest epoch that any source's links have reached. Only later ones count as progress.
    linked: Epoch,
    /// Whether the lead has sent a shard's head from an epoch that this node's root group has not reached. Other sources do
    /// not count, or one liar could end every attempt.
    has_unknown_epoch: bool,
    pub(super) bytes: u64,
}

impl Download {
    /// Starts a download of a snapshot above the height `above`, at a height that `lead` chooses.
    pub(super) fn new(
        now: Tick,
        rules: Rules,
        above: Height,
        lead: Option<NodeId>,
        patience: Duration,
    ) -> Download {
        let (heights, sources) = ((above.saturating_add(1), Height::MAX), BTreeMap::new());
        Download {
            rules,
            replaced: None,
            heights,
            lead,
            verifier: None,
            sources,
            patience,
            period: (now, 0),
            last_hope: now,
            linked: Epoch(1),
            has_unknown_epoch: false,
            bytes: 0,
        }
    }

    /// Continues from the parts that `verifier` has already accepted.
    pub(super) fn resuming(self, verifier: SnapshotVerifier) -> Download {
        let height = verifier.header().height;
        Download { heights: (height, height), verifier: Some(verifier), ..self }
    }

    /// Accepts only a head whose chain includes the blocks that are `sealed` here.
    pub(super) fn extending(self, directory: Arc<Directory>, sealed: Height) -> Download {
        Download { replaced: Some((directory, sealed)), ..self }
    }

    /// Whether a link leaves the root group's chain below its sealed height. Every branch verifies from genesis, so
    /// such a snapshot could undo a recovery, or release the shards of a lost branch.
    fn is_of_other_branch(&self, link: &RootLink) -> bool {
        let Some((directory, sealed)) = &self.replaced else { return false };
        let is_passed = |recovery: &Recovery| {
            directory.imposed(GroupId::ROOT, recovery.epoch).is_some_and(|it| it.recovery() == recovery)
        };
        let (last, is_known) = match link {
            RootLink::Closed(link) => {
                (&link.closing, directory.epoch(GroupId::ROOT, link.record.epoch).is_some())
            }
            RootLink::Recovered(pair) => (&pair.0, is_passed(&pair.1.certificate.recovery)),
            RootLink::Generation(pair) => (&pair.0, is_passed(pair.1.recovery())),
        };
        last.header.height < *sealed && !is_known
    }

    /// Learns the epochs of a newer directory, one of which may have sealed the head.
    pub(super) fn learn_epochs(&mut self, directory: &Directory) {
        (self.rules, self.has_unknown_epoch) = (self.rules.with_epochs(directory), false);
    }

    pub(super) fn height(&self) -> Option<Height> {
        (self.heights.0 == self.heights.1).then_some(self.heights.0)
    }

    /// Whether it cannot start before this node's root group has caught up.
    pub(super) fn awaits_root(&self) -> bool {
        self.has_unknown_epoch && self.verifier.is_none()
    }

    pub(super) fn verifier(&self) -> Option<&SnapshotVerifier> {
        self.verifier.as_ref()
    }

    /// The peers that have the snapshot.
    pub(super) fn ready(&self) -> impl Iterator<Item = NodeId> {
        self.sources.iter().filter(|(_, source)| source.stage == Stage::Ready).map(|(node, _)| *node)
    }

    /// Returns the requests to send now. `peers` host the group, in order of preference.
    pub(super) fn requests(&mut self, now: Tick, peers: &[NodeId]) -> Vec<(NodeId, SyncRequest)> {
        self.sources.retain(|node, source| peers.contains(node) || source.stage == Stage::Faulty);
        let (mut requests, is_chosen) = (Vec::new(), self.height().is_some());
        let mut candidates: Vec<NodeId> =
            peers.iter().copied().filter(|node| is_chosen || Some(*node) == self.lead).collect();
        // Peers that have answered wait behind those not asked yet, and all behind those that are already preparing.
        candidates.sort_by_key(|node| self.sources.get(node).map(|source| source.not_before));
        for node in candidates {
            while let Some(request) = self.next_request(now, node) {
                self.sources.entry(node).or_default().in_flight.push((request, now));
                requests.push((node, request));
            }
        }
        requests
    }

    fn next_request(&mut self, now: Tick, node: NodeId) -> Option<SyncRequest> {
        let active = self.sources.values().filter(|source| source.is_active()).count();
        let (group, source) = (self.rules.group(), self.sources.entry(node).or_default());
        match source.stage {
            _ if now < source.not_before => None,
            Stage::Ready if source.head.is_some() => {
                let head = source.head.as_ref().filter(|_| source.in_flight.is_empty())?;
                Some(SyncRequest::Links(self.heights.0, head.epoch()))
            }
            Stage::Ready if source.in_flight.len() < PIPELINE => {
                self.next_part(now, node).map(|id| SyncRequest::Part(group, self.heights.0, id))
            }
            Stage::Ready | Stage::Faulty => None,
            _ if !source.in_flight.is_empty() || (active >= MAX_SOURCES && !source.is_active()) => None,
            _ => Some(SyncRequest::Prepare { group, heights: self.heights }),
        }
    }

    fn next_part(&self, now: Tick, node: NodeId) -> Option<PartId> {
        let in_flight = || {
            let all = self
                .sources
                .iter()
                .flat_map(|(to, source)| source.in_flight.iter().map(move |it| (*to, *it)));
            all.filter_map(|(to, (request, since))| match request {
                SyncRequest::Part(_, _, id) => Some((to, id, since)),
                _ => None,
            })
        };
        let is_open = |wanted: &PartId| {
            let is_recent = |since: Tick| now.0.saturating_sub(since.0) < HEDGE_AFTER;
            !in_flight().any(|(to, id, since)| id == *wanted && (to == node || is_recent(since)))
        };
        let Some(verifier) = &self.verifier else { return Some(PartId::Head).filter(is_open) };
        let requested = in_flight().filter_map(|(_, id, _)| match id {
            PartId::State(position) => Some(position),
            _ => None,
        });
        let history = verifier.next_height().map(PartId::History).filter(is_open);
        history.or_else(|| next_position(verifier.gaps(), requested.collect()).map(PartId::State))
    }

    /// Handles a response, or its absence. Returns the new verified part, if any.
    ///
    /// # Errors
    /// If the response is invalid. The peer is then not asked again.
    pub(super) fn on_response(
        &mut self,
        now: Tick,
        node: NodeId,
        request: SyncRequest,
        response: Option<SyncResponse>,
    ) -> Result<Option<Part>, SnapshotError> {
        let links: &[RootLink] = match &response {
            Some(SyncResponse::Part(Part::Head(head))) => &head.links,
            Some(SyncResponse::Links(links)) => links,
            _ => &[],
        };
        if links.iter().any(|link| self.is_of_other_branch(link)) {
            // No penalty, because this node may be the lost one.
            self.sources.insert(node, Source { stage: Stage::Faulty, ..Source::default() });
        }
        let Some(source) = self.sources.get_mut(&node).filter(|source| source.stage != Stage::Faulty) else {
            return Ok(None);
        };
        source.in_flight.retain(|(open, _)| *open != request);
        let (previous, acceptable) = (source.stage, self.heights.0..=self.heights.1);
        let (stage, result) = match (request, response) {
            (SyncRequest::Part(_, _, id), Some(SyncResponse::Part(part))) if part.matches(id) => {
                self.on_part(now, node, part)
            }
            (SyncRequest::Links(_, after), Some(SyncResponse::Links(links))) => {
                (Stage::Ready, self.on_links(node, after, links))
            }
            (SyncRequest::Prepare { .. }, Some(SyncResponse::Ready(height)))
                if acceptable.contains(&height) =>
            {
                self.heights = (height, height);
                (Stage::Ready, Ok(None))
            }
            (request, response) => {
                source.not_before = Tick(now.0 + RETRY_AFTER);
                match (request, response) {
                    (SyncRequest::Prepare { .. }, Some(SyncResponse::Preparing(height)))
                        if acceptable.contains(&height) =>
                    {
                        self.heights = (height, height);
                        (Stage::Preparing, Ok(None))
                    }
                    (SyncRequest::Prepare { .. }, Some(SyncResponse::Busy)) => (Stage::Preparing, Ok(None)),
                    (_, Some(SyncResponse::Busy)) => (previous, Ok(None)),
                    (_, Some(SyncResponse::Unavailable)) => (Stage::Unavailable, Ok(None)),
                    (_, None) => (Stage::Unknown, Ok(None)),
                    (_, Some(_)) => (Stage::Faulty, Err(SnapshotError::Unexpected)),
                }
            }
        };
        let source = self.sources.entry(node).or_default();
        source.stage = if result.is_ok() { stage } else { Stage::Faulty };
        if result.is_err() {
            source.in_flight.clear();
        }
        result
    }

    fn on_part(
        &mut self,
        now: Tick,
        node: NodeId,
        part: Part,
    ) -> (Stage, Result<Option<Part>, SnapshotError>) {
        let root_head = match &part {
            Part::Head(head) if self.rules.group() == GroupId::ROOT => {
                Some(Head { block: head.block.clone(), keys: head.keys, links: Vec::new() })
            }
            _ => None,
        };
        match (self.accept(part), root_head) {
            (Err(SnapshotError::UnknownEpoch(_)), Some(head)) => {
                self.sources.values_mut().filter(|it| !it.is_active()).for_each(|it| it.head = None);
                self.sources.entry(node).or_default().head =
                    Some(HeadAssembler::new(self.rules.clone(), head));
                (Stage::Ready, Ok(None))
            }
            (Err(SnapshotError::UnknownEpoch(_)), None) => {
                self.has_unknown_epoch |= self.lead == Some(node);
                self.sources.entry(node).or_default().not_before = Tick(now.0 + RETRY_AFTER);
                (Stage::Unavailable, Ok(None))
            }
            (accepted, _) => (Stage::Ready, accepted),
        }
    }

    /// Adds links to a source's head, and returns the head once it verifies.
    fn on_links(
        &mut self,
        node: NodeId,
        after: Epoch,
        links: Vec<RootLink>,
    ) -> Result<Option<Part>, SnapshotError> {
        let source = self.sources.entry(node).or_default();
        let Some(mut head) = source.head.take_if(|head| head.epoch() == after) else { return Ok(None) };
        let bytes = encoded_length(&links);
        head.extend(links)?;
        if head.epoch() > self.linked {
            (self.linked, self.period.1) = (head.epoch(), self.period.1 + bytes);
        }
        if head.is_complete() {
            return self.accept(Part::Head(Box::new(head.finish())));
        }
        source.head = Some(head);
        Ok(None)
    }

    fn accept(&mut self, part: Part) -> Result<Option<Part>, SnapshotError> {
        let accepted = match (&mut self.verifier, &part) {
            (Some(verifier), _) => verifier.accept(part)?,
            (None, Part::Head(head)) if head.block.block.header.height == self.heights.0 => {
                self.verifier = Some(SnapshotVerifier::new(self.rules.clone(), head)?);
                self.sources.values_mut().for_each(|source| source.head = None);
                Some(part)
            }
            (None, _) => return Err(SnapshotError::Unexpected),
        };
        let bytes = accepted.as_ref().map_or(0, encoded_length);
        self.period.1 += bytes;
        self.bytes += bytes as u64;
        Ok(accepted)
    }

    /// Whether to give up, because no peer has the snapshot or they deliver too slowly. Time without any peer does not
    /// count, so that a restart or an outage of this node does not discard its progress.
    pub(super) fn has_failed(&mut self, now: Tick, peers: &[NodeId]) -> bool {
        let may_have = |node: &NodeId| {
            let stage = self.sources.get(node).map_or(Stage::Unknown, |source| source.stage);
            (self.height().is_some() || Some(*node) == self.lead)
                && !matches!(stage, Stage::Unavailable | Stage::Faulty)
        };
        if peers.is_empty() || self.verifier.is_some() || peers.iter().any(may_have) {
            self.last_hope = now;
        }
        if peers.is_empty() || self.period.1 >= MIN_PROGRESS_BYTES {
            self.period = (now, 0);
        }
        now.0.saturating_sub(self.last_hope.0) >= NO_SOURCE_TIMEOUT
            || now.0.saturating_sub(self.period.0.0) >= self.patience
    }
}

/// Chooses the start of a gap that no request covers, or else the middle of the longest unrequested stretch. Requests
/// thus sweep separate regions, and near the end they also cover for a slow source.
fn next_position(gaps: &[std::ops::Range<Position>], mut requested: Vec<Position>) -> Option<Position> {
    if let Some(free) = gaps.iter().find(|gap| !requested.iter().any(|position| gap.contains(position))) {
        return Some(free.start);
    }
    requested.sort_unstable();
    let stretches = gaps.iter().flat_map(|gap| {
        let inside = requested.iter().copied().filter(|position| gap.contains(position));
        std::iter::once(gap.start).chain(inside.clone()).zip(inside.chain([gap.end]))
    });
    let (start, end) = stretches.max_by_key(|(start, end)| end - start)?;
    (end - start >= 2).then(|| start.midpoint(end))
}

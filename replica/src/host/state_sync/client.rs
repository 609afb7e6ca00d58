//! The requesting side: polls the peers' holdings, and fetches one group's snapshot at a time.

use super::download::Download;
use super::message::{Holding, SyncRequest, SyncResponse};
use super::policy::{CAUGHT_UP, Claims, Lag, Need, SyncMode};
use crate::host::Retention;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::Directory;
use witan_ledger::snapshot::{Part, Rules, SnapshotError, SnapshotVerifier};
use witan_types::{GroupId, Height, NodeId};

/// The interval between polls of a peer's holdings while this node is behind it, and (`POLL_AT_REST`) otherwise.
const POLL_BEHIND: Duration = Duration::from_secs(1);
const POLL_AT_REST: Duration = Duration::from_secs(5);
/// Both intervals grow by their own length for every this many peers.
const PEERS_PER_INTERVAL: usize = 8;
/// The time allowed for an export and for each bit of progress. It doubles with each failed attempt, up to 32 minutes.
const FIRST_PATIENCE: Duration = Duration::from_secs(30);
const MAX_DOUBLINGS: u32 = 6;
/// The delay before a group's next attempt, in which other groups get their turn.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// Members lead all attempts but every this many, so that neither they nor other peers can prevent a sync.
const OUTSIDER_LEADS_EVERY: u32 = 4;
/// The maximum number of non-validators whose turns are remembered.
const MAX_REMEMBERED: usize = 1024;
/// The interval at which the sources are asked to keep the blocks after the snapshot.
const RETAIN_EVERY: Duration = Duration::from_secs(10);

/// Work for the host, in order.
#[derive(Debug)]
pub enum SyncAction {
    /// Sends a request. Its ID goes to [`StateSync::on_response`].
    Request(NodeId, u64, SyncRequest),
    /// Stores a verified part. A head starts a new snapshot, which replaces the stored one.
    Stage(GroupId, Part),
    /// Deletes the stored parts, for this reason.
    Discard(GroupId, &'static str),
    /// Closes the group's replica, installs the stored snapshot unless the ledger has reached it, opens the replica again,
    /// and calls [`StateSync::on_installed`].
    Install(GroupId),
    /// Passes [`Event::PeerPruned`](crate::Event::PeerPruned) to the group's replica.
    PeerPruned(GroupId, NodeId, Height),
    /// Passes [`Event::HoldBlockSync`](crate::Event::HoldBlockSync) to the group's replica.
    HoldBlockSync(GroupId, bool),
    /// Penalizes a peer for an invalid response.
    Report(NodeId, SnapshotError),
}

/// The stage of a group's state sync.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SyncPhase {
    /// The peers have pruned the next block, and the configuration forbids a snapshot.
    Blocked,
    /// The group needs a snapshot, and waits for a peer that has one or for its turn.
    Waiting,
    /// Peers are exporting the snapshot.
    Preparing,
    /// Parts are arriving.
    Downloading,
    /// The snapshot is being written to the ledger.
    Installing,
}

/// The progress of a group's state sync.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SyncProgress {
    /// The stage.
    pub phase: SyncPhase,
    /// The snapshot's height, once it is chosen.
    pub height: Option<Height>,
    /// The number of verified keys.
    pub keys: u64,
    /// The number of keys in the snapshot, according to a peer.
    pub total_keys: u64,
    /// The verified bytes that this process has received.
    pub bytes: u64,
    /// The number of peers that serve the snapshot.
    pub sources: usize,
}

#[derive(Debug)]
struct GroupSync {
    rules: Rules,
    lag: Lag,
    need: Option<Need>,
    failures: u32,
    not_before: Tick,
    holds_block_sync: bool,
    /// The height of the last snapshot that peers exported, which they are asked to keep until this node has caught up.
    retained: Option<Height>,
}

#[derive(Debug, Default)]
struct Peer {
    holdings: Vec<Holding>,
    /// The time of the last poll, and whether it is unanswered.
    polled: Option<(Tick, bool)>,
}

#[derive(Debug)]
struct Attempt {
    group: GroupId,
    /// A number that no earlier attempt had, by which their late responses are ignored.
    number: u64,
    download: Download,
    /// The reason for the attempt, and the sealed height at its start.
    cause: (Need, Height),
    is_installing: bool,
}

/// The state sync of all groups that a node hosts.
#[derive(Debug)]
pub struct StateSync {
    directory: Arc<Directory>,
    policy: (SyncMode, Retention),
    groups: BTreeMap<GroupId, GroupSync>,
    peers: BTreeMap<NodeId, Peer>,
    /// The number of attempts that each peer has led or spoiled. It outlasts the connection.
    turns: BTreeMap<NodeId, u32>,
    attempt: Option<Attempt>,
    /// The outstanding requests, each with its attempt's number.
    requests: BTreeMap<u64, (NodeId, SyncRequest, Option<u64>)>,
    last_id: u64,
    retained_at: Tick,
    actions: Vec<SyncAction>,
}

impl StateSync {
    /// Starts with each hosted group's rules and sealed height. Request IDs start above `last_id`.
    pub fn new(
        directory: Arc<Directory>,
        hosted: Vec<(Rules, Height)>,
        policy: (SyncMode, Retention),
        last_id: u64,
    ) -> StateSync {
        let (groups, peers, turns, attempt, requests, retained_at, actions) = Default::default();
        let mut sync = StateSync {
            directory,
            policy,
            groups,
            peers,
            turns,
            attempt,
            requests,
            last_id,
            retained_at,
            actions,
        };
        hosted.into_iter().for_each(|(rules, sealed)| sync.add_group(rules, sealed));
        sync
    }

    /// Whether the group has been added.
    pub fn has_group(&self, group: GroupId) -> bool {
        self.groups.contains_key(&group)
    }

    /// Adds a hosted group with its sealed height, unless it is retired.
    pub fn add_group(&mut self, rules: Rules, sealed: Height) {
        if self.directory.is_retired(rules.group()) {
            return;
        }
        // On a short chain, block sync would otherwise finish first.
        let holds_block_sync = self.policy.0 == SyncMode::Snapshot && sealed == 0;
        self.actions.extend(holds_block_sync.then(|| SyncAction::HoldBlockSync(rules.group(), true)));
        let (lag, need, failures, not_before, retained) = Default::default();
        let group = rules.group();
        self.groups
            .insert(group, GroupSync { rules, lag, need, failures, not_before, holds_block_sync, retained });
    }

    /// Adopts the root group's latest directory, whose epochs verify the shards' snapshots.
    pub fn set_directory(&mut self, directory: &Arc<Directory>) {
        if !Arc::ptr_eq(&self.directory, directory) {
            self.directory = Arc::clone(directory);
            self.groups.retain(|group, _| !directory.is_retired(*group));
            self.groups.values_mut().for_each(|state| state.rules = state.rules.with_epochs(directory));
            // The root group's head proves its own epoch.
            if let Some(attempt) = self.attempt.as_mut().filter(|it| it.group != GroupId::ROOT) {
                attempt.download.learn_epochs(directory);
            }
            let ended = self.attempt.take_if(|it| directory.is_retired(it.group) && !it.is_installing);
            self.actions.extend(ended.map(|it| SyncAction::Discard(it.group, "the shard is retired")));
        }
    }

    /// Continues the download whose stored parts `verifier` has accepted. Call it before the first tick.
    pub fn resume(&mut self, now: Tick, verifier: SnapshotVerifier) {
        let (group, number) = (verifier.header().group, self.next_id());
        match self.groups.get(&group).filter(|_| self.policy.0 != SyncMode::Blocks) {
            Some(state) => {
                let download =
                    Download::new(now, state.rules.clone(), 0, None, FIRST_PATIENCE).resuming(verifier);
                self.attempt = Some(Attempt {
                    group,
                    number,
                    download,
                    cause: (Need::Shortcut, 0),
                    is_installing: false,
                });
            }
            None => self.actions.push(SyncAction::Discard(group, "the configuration no longer asks for it")),
        }
    }

    /// Takes the queued actions.
    pub fn take_actions(&mut self) -> Vec<SyncAction> {
        std::mem::take(&mut self.actions)
    }

    /// Whether the host should call [`StateSync::tick`] several times a second. Otherwise once a second is enough.
    pub fn is_busy(&self) -> bool {
        self.attempt.is_some()
            || self.groups.values().any(|state| state.need.is_some() || state.lag.is_pruned_past())
    }

    /// Advances with the connected peers that speak this protocol and each group's sealed height.
    pub fn tick(&mut self, now: Tick, connected: &[NodeId], sealed: impl Fn(GroupId) -> Height) {
        let mut known = std::mem::take(&mut self.peers);
        self.peers = connected.iter().map(|node| (*node, known.remove(node).unwrap_or_default())).collect();
        let installing =
            self.attempt.as_ref().filter(|attempt| attempt.is_installing).map(|attempt| attempt.group);
        for (group, state) in self.groups.iter_mut().filter(|(group, _)| Some(**group) != installing) {
            let (sealed, nodes) = (sealed(*group), self.directory.nodes(*group));
            let holdings = |of_members: bool| {
                let peers = self.peers.iter().filter(|(node, _)| nodes.contains(node) == of_members);
                peers.filter_map(|(_, peer)| peer.holding(*group)).collect()
            };
            let max_faulty = self.directory.group(*group).map_or(0, |entry| entry.committee.max_doubted());
            let claims = Claims { members: holdings(true), others: holdings(false), max_faulty };
            state.need = state.lag.observe(now, sealed, &claims, self.policy);
            state.retained.take_if(|_| state.lag.gap.is_some_and(|gap| gap <= CAUGHT_UP));
            if sealed > 0 && std::mem::take(&mut state.holds_block_sync) {
                self.actions.push(SyncAction::HoldBlockSync(*group, false));
            }
        }
        self.poll_holdings(now);
        self.retain_snapshots(now);
        self.end_if_futile(now);
        if self.attempt.is_none() {
            self.begin(now);
        }
        self.advance(now);
    }

    /// Handles the response to a request, or `None` if the request failed.
    pub fn on_response(&mut self, now: Tick, id: u64, response: Option<SyncResponse>) {
        let Some((node, request, number)) = self.requests.remove(&id) else { return };
        if request == SyncRequest::Holdings {
            return self.on_holdings(node, response);
        }
        let is_current = |attempt: &&mut Attempt| Some(attempt.number) == number && !attempt.is_installing;
        let Some(attempt) = self.attempt.as_mut().filter(is_current) else { return };
        match attempt.download.on_response(now, node, request, response) {
            Ok(part) => self.actions.extend(part.map(|part| SyncAction::Stage(attempt.group, part))),
            Err(error) => {
                self.add_turn(node);
                self.actions.push(SyncAction::Report(node, error));
            }
        }
        self.advance(now);
    }

    /// Ends the install that [`SyncAction::Install`] started.
    pub fn on_installed(&mut self) {
        if let Some(state) = self.attempt.take().and_then(|attempt| self.groups.get_mut(&attempt.group)) {
            (state.need, state.failures, state.lag) = (None, 0, Lag::after_install());
        }
    }

    /// The progress of every group that needs or fetches a snapshot.
    pub fn progress(&self) -> BTreeMap<GroupId, SyncProgress> {
        let idle = |phase| SyncProgress { phase, height: None, keys: 0, total_keys: 0, bytes: 0, sources: 0 };
        let waiting = self.groups.iter().filter_map(|(group, state)| match self.policy.0 {
            SyncMode::Blocks => state.lag.is_stuck.then_some((*group, idle(SyncPhase::Blocked))),
            _ => {
                (state.need.is_some() || state.holds_block_sync).then_some((*group, idle(SyncPhase::Waiting)))
            }
        });
        let active = self.attempt.iter().map(|Attempt { group, download, is_installing, .. }| {
            let ((keys, total_keys), sources) =
                (download.verifier().map_or((0, 0), SnapshotVerifier::keys), download.ready().count());
            let phase = match (is_installing, sources) {
                (true, _) => SyncPhase::Installing,
                (false, 0) => SyncPhase::Preparing,
                (false, _) => SyncPhase::Downloading,
            };
            let (height, keys) = (download.height(), keys.min(total_keys));
            (*group, SyncProgress { phase, height, keys, total_keys, bytes: download.bytes, sources })
        });
        waiting.chain(active).collect()
    }

    /// The groups whose next block the peers have pruned, so that a snapshot will probably skip it. They have no
    /// [`StateSync::progress`] until block sync has had its chance.
    pub fn pruned_past(&self) -> BTreeSet<GroupId> {
        let may_skip = self.policy.0 != SyncMode::Blocks;
        self.groups.iter().filter(|(_, it)| may_skip && it.lag.is_pruned_past()).map(|(id, _)| *id).collect()
    }

    fn poll_holdings(&mut self, now: Tick) {
        let factor = u32::try_from(self.peers.len().div_ceil(PEERS_PER_INTERVAL)).unwrap_or(u32::MAX);
        let is_behind = |holding: &Holding| {
            let sealed = self.groups.get(&holding.group).map(|state| state.lag.sealed);
            sealed.is_some_and(|sealed| sealed == 0 || holding.sealed > sealed.saturating_add(CAUGHT_UP))
        };
        let is_due = |peer: &Peer| {
            let is_urgent = peer.holdings.is_empty() || peer.holdings.iter().any(is_behind);
            let interval = if is_urgent { POLL_BEHIND } else { POLL_AT_REST }.saturating_mul(factor);
            peer.polled.is_none_or(|(at, is_open)| !is_open && now.0.saturating_sub(at.0) >= interval)
        };
        let due: Vec<NodeId> =
            self.peers.iter().filter(|(_, peer)| is_due(peer)).map(|(node, _)| *node).collect();
        for node in due {
            self.peers.entry(node).or_default().polled = Some((now, true));
            self.request(node, SyncRequest::Holdings, None);
        }
    }

    fn on_holdings(&mut self, node: NodeId, response: Option<SyncResponse>) {
        let Some(peer) = self.peers.get_mut(&node) else { return };
        peer.polled = peer.polled.map(|(at, _)| (at, false));
        peer.holdings = match response {
            Some(SyncResponse::Holdings(holdings)) => holdings,
            // A peer that does not answer must not be counted on, for blocks or for a snapshot.
            _ => Vec::new(),
        };
        for (group, state) in &self.groups {
            let pruned =
                peer.holding(*group).filter(|holding| holding.floor > state.lag.sealed.saturating_add(1));
            self.actions.extend(pruned.map(|holding| SyncAction::PeerPruned(*group, node, holding.floor)));
        }
    }

    fn retain_snapshots(&mut self, now: Tick) {
        if now.0.saturating_sub(self.retained_at.0) < RETAIN_EVERY {
            return;
        }
        self.retained_at = now;
        let retained = self.groups.iter().filter_map(|(group, state)| Some((*group, state.retained?)));
        for (group, height) in retained.collect::<Vec<_>>() {
            for node in self.peers_ahead(group) {
                self.request(node, SyncRequest::Retain(group, height), None);
            }
        }
    }

    /// The peers that claim to be ahead in a group: members first, and among them those with the fewest turns.
    fn peers_ahead(&self, group: GroupId) -> Vec<NodeId> {
        let Some(state) = self.groups.get(&group) else { return Vec::new() };
        let is_ahead =
            |peer: &Peer| peer.holding(group).is_some_and(|holding| holding.sealed > state.lag.sealed);
        let mut peers: Vec<NodeId> =
            self.peers.iter().filter(|(_, peer)| is_ahead(peer)).map(|(node, _)| *node).collect();
        let (members, prefers_members) = (
            self.directory.nodes(group),
            !state.failures.wrapping_add(1).is_multiple_of(OUTSIDER_LEADS_EVERY),
        );
        peers.sort_by_key(|node| (members.contains(node) != prefers_members, self.turns.get(node)));
        peers
    }

    /// Starts an attempt for the group that has waited longest, and among those the lowest. A mere suspicion comes last.
    /// The root group ranks one step higher, because the shards' snapshots need its epochs.
    fn begin(&mut self, now: Tick) {
        let due = self.groups.iter().filter(|(_, state)| state.not_before <= now);
        let due = due.filter_map(|(group, state)| {
            Some((*group, state, state.need?, *self.peers_ahead(*group).first()?))
        });
        let first = due.min_by_key(|(group, state, need, _)| {
            (u8::from(*need == Need::Suspected) + u8::from(*group != GroupId::ROOT), state.not_before)
        });
        let Some((group, state, need, lead)) = first else { return };
        let (cause, patience) =
            ((need, state.lag.sealed), FIRST_PATIENCE.saturating_mul(1 << state.failures.min(MAX_DOUBLINGS)));
        // A lower snapshot would leave this node as stuck as before.
        let above = state.lag.sealed.max(state.lag.peers_floor.saturating_sub(1));
        let download = Download::new(now, state.rules.clone(), above, Some(lead), patience)
            .extending(Arc::clone(&self.directory), state.lag.sealed);
        self.add_turn(lead);
        self.attempt = Some(Attempt { group, number: self.next_id(), download, cause, is_installing: false });
    }

    /// Ends an attempt that has failed or that block sync has made unnecessary.
    fn end_if_futile(&mut self, now: Tick) {
        let Some(mut attempt) = self.attempt.take_if(|attempt| !attempt.is_installing) else { return };
        let (peers, download) = (self.peers_ahead(attempt.group), &mut attempt.download);
        let is_needed_elsewhere = attempt.group != GroupId::ROOT
            && self.groups.iter().any(|(group, state)| {
                *group != attempt.group && matches!(state.need, Some(Need::Stuck | Need::Shortcut))
            });
        let root_has_need = self.groups.get(&GroupId::ROOT).is_some_and(|root| root.need.is_some());
        let Some(state) = self.groups.get_mut(&attempt.group) else { return };
        let has_resumed = match attempt.cause {
            (Need::Shortcut, _) => false,
            (Need::Stuck, at) => state.lag.sealed > at && !state.lag.is_stuck,
            (Need::Suspected, at) => {
                state.lag.sealed > at || (is_needed_elsewhere && download.verifier().is_none())
            }
        };
        let is_overtaken = has_resumed
            || download.height().is_some_and(|height| state.lag.sealed >= height)
            || (peers.is_empty() && download.verifier().is_none());
        let reason = if is_overtaken {
            "it is no longer needed"
        } else if root_has_need && download.awaits_root() {
            state.retained = download.height();
            "the root group needs its snapshot first"
        } else if download.has_failed(now, &peers) {
            // An export that merely took too long can serve the next attempt.
            (state.failures, state.retained) = (state.failures.saturating_add(1), download.height());
            "the peers did not deliver it"
        } else {
            self.attempt = Some(attempt);
            return;
        };
        state.not_before = Tick(now.0 + RETRY_AFTER);
        self.actions.push(SyncAction::Discard(attempt.group, reason));
    }

    /// Sends the attempt's next requests, or starts the install once it is complete.
    fn advance(&mut self, now: Tick) {
        let Some(mut attempt) = self.attempt.take_if(|attempt| !attempt.is_installing) else { return };
        let Attempt { group, number, download, is_installing, .. } = &mut attempt;
        match download.verifier().filter(|verifier| verifier.is_complete()) {
            Some(verifier) => {
                let retained = Some(verifier.header().height);
                self.groups.entry(*group).and_modify(|state| state.retained = retained);
                self.actions.push(SyncAction::Install(*group));
                *is_installing = true;
            }
            None => {
                for (node, request) in download.requests(now, &self.peers_ahead(*group)) {
                    self.request(node, request, Some(*number));
                }
            }
        }
        self.attempt = Some(attempt);
    }

    fn add_turn(&mut self, node: NodeId) {
        let validators = self.directory.validators();
        if self.turns.len() >= validators.len() + MAX_REMEMBERED {
            self.turns.retain(|node, _| validators.iter().any(|validator| validator.node == *node));
        }
        let turns = self.turns.entry(node).or_default();
        *turns = turns.saturating_add(1);
    }

    fn request(&mut self, node: NodeId, request: SyncRequest, attempt: Option<u64>) {
        let id = self.next_id();
        self.requests.insert(id, (node, request, attempt));
        self.actions.push(SyncAction::Request(node, id, request));
    }

    fn next_id(&mut self) -> u64 {
        self.last_id = self.last_id.wrapping_add(1);
        self.last_id
    }
}

impl Peer {
    fn holding(&self, group: GroupId) -> Option<Holding> {
        self.holdings.iter().find(|holding| holding.group == group).copied()
    }
}

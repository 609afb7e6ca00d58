//! The client for remote groups, which this node does not host or is still catching up with.
//!
//! It queries their members in turn to submit transactions, look up their status and read state. Values and transaction
//! outcomes are accepted only with a proof against a sealed block. Claims that cannot be proved need matching answers
//! from f + 1 members; anything else is only a hint.

mod evidence;
pub(crate) mod message;
pub(crate) mod outbox;
mod queries;
mod responses;
mod retries;

pub(crate) use queries::{IncomingQuery, PendingQueries};
pub(crate) use responses::Forwarded;

use crate::os::clock::Clock;
use crate::runtime::admission::SharedWindow;
use crate::runtime::shared::Shared;
use crate::topology::Topology;
use crate::wire;
use futures::StreamExt as _;
use message::{Answer, FORWARDED_BYTES, MAX_FORWARDED, MAX_KEYS, PartStep, Query, QueryKind, TxStatus};
use outbox::Outbox;
use responses::{Responses, is_refusal};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;
use tokio::sync::mpsc::Receiver;
use witan_ledger::Directory;
use witan_ledger::{
    Limits, Origin, PortableReceipt, PortableStateProof, Refusal, SentDecision, SlotMarker, SlotState,
};
use witan_light::{LightError, Verifier};
use witan_p2p::{Misbehaviour, Network};
use witan_replica::{Admission, Eligibility};
use witan_rpc::{NotReady, RpcError};
use witan_types::action::MOVES_PROTOCOL;
use witan_types::genesis::Parameters;
use witan_types::{
    BlockId, Epoch, FaultModel, Genesis, GroupId, Header, Height, IdentifiedTransaction, Key, NodeId, TxId,
    Wire as _,
};

/// The timeout before trying the next member.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);
/// The time for which a read is retried while members are behind the latest sealed height known here.
const READ_TIMEOUT: Duration = Duration::from_secs(3);
/// The same while a member waits for its quorum. It outlasts that wait.
const UNCONFIRMED_TIMEOUT: Duration =
    Eligibility::CONFIRMATION_TIMEOUT.saturating_add(Duration::from_secs(1));
/// The delay between those retries.
const READ_RETRY: Duration = Duration::from_millis(50);
/// The maximum number of concurrent requests per member. It is below the network's limit, which replicas share.
const MAX_IN_FLIGHT: usize = 24;

/// The remote groups, with this node's outstanding requests and transactions for them.
#[derive(Debug)]
pub(crate) struct RemoteGroups {
    topology: Topology,
    /// The verifier of proofs, with the directory that it was made from.
    verifier: Mutex<(Arc<Directory>, Arc<Verifier>)>,
    network: Network,
    clock: Clock,
    started: Instant,
    window: SharedWindow,
    parameters: Parameters,
    next_member: AtomicUsize,
    queries: Arc<PendingQueries>,
    /// Limits concurrent requests to each member.
    places: Mutex<BTreeMap<NodeId, Arc<Semaphore>>>,
    /// The maximum distance from the local clock to a transaction's expiry.
    longest_ms: u64,
    kept: Mutex<Outbox>,
    /// The highest proved height of each group, after that many recoveries.
    newest: Mutex<BTreeMap<GroupId, (usize, Height)>>,
}

/// Proved values at one sealed block, in request order.
#[derive(Debug)]
pub(crate) struct RemoteRead {
    pub(crate) height: Height,
    pub(crate) block_id: BlockId,
    pub(crate) proofs: Vec<PortableStateProof>,
}

/// The status of a transaction that a remote group coordinates.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "made and consumed one by one")]
pub(crate) enum RemoteStatus {
    /// No member responded.
    Unheard,
    /// A member has a receipt from a block of which only a host can tell whether a recovery kept it.
    Unprovable,
    /// Members responded, but none knows the transaction.
    Unknown,
    /// A member has admitted it, or it is in the outbox.
    Accepted,
    /// A member reports it pending since this height, with these participants.
    Pending(Height, Vec<GroupId>),
    /// At least f + 1 members report that it expired unexecuted.
    Expired,
    /// It is decided, with a verified receipt.
    Ended(PortableReceipt),
}

/// The error for a read that has met a slot between two owners. The backend retries it for a while.
pub(crate) fn slot_moving() -> RpcError {
    RpcError::NotReady {
        reason: NotReady::Syncing,
        detail: "the key's slot is moving to another shard".into(),
    }
}

/// The error of a node on a lost branch.
pub(crate) fn discarded(group: GroupId) -> RpcError {
    let detail = format!("this node may hold blocks of group {group} that a recovery discarded");
    RpcError::NotReady { reason: NotReady::Syncing, detail }
}

fn member_unconfirmed(group: GroupId) -> RpcError {
    let detail =
        format!("a member of group {group} has yet to hear from a quorum, and no other could answer");
    RpcError::NotReady { reason: NotReady::NoQuorum, detail }
}

/// Fails for the marker of a proof that verifiers would refuse, because its slot is moving.
pub(crate) fn require_serving(marker: Option<SlotMarker>) -> Result<(), RpcError> {
    marker.filter(|marker| marker.state == SlotState::Serving).map(drop).ok_or_else(slot_moving)
}

/// Locks despite poisoning: every critical section here leaves the data consistent.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl RemoteGroups {
    /// Creates the client for all shards that are not hosted.
    ///
    /// # Errors
    /// If the genesis is invalid.
    pub(crate) fn new(
        genesis: &Genesis,
        topology: Topology,
        limits: Limits,
        network: Network,
        queries: Arc<PendingQueries>,
        shared: &Shared,
    ) -> Result<RemoteGroups, LightError> {
        let directory = topology.directory.get();
        let parameters = &genesis.parameters;
        Ok(RemoteGroups {
            places: Mutex::default(),
            longest_ms: parameters.max_tx_lifetime_ms.saturating_add(parameters.max_drift_ms),
            verifier: Mutex::new((Arc::clone(&directory), Arc::new(Verifier::of_directory(&directory)?))),
            topology,
            network,
            started: shared.started(),
            clock: shared.clock.clone(),
            window: shared.window.clone(),
            parameters: parameters.clone(),
            next_member: AtomicUsize::new(0),
            queries,
            kept: Mutex::new(Outbox::new(limits)),
            newest: Mutex::default(),
        })
    }

    /// Whether `group` is remote.
    pub(crate) fn has(&self, group: GroupId) -> bool {
        !self.topology.hosts(group) && self.topology.directory.get().group(group).is_some()
    }

    /// Returns the remote groups.
    pub(crate) fn groups(&self) -> impl Iterator<Item = GroupId> {
        let shards: Vec<GroupId> = self.topology.directory.get().shards().collect();
        shards.into_iter().filter(|group| !self.topology.hosts(*group))
    }

    /// Returns the retired shards whose ledgers are elsewhere. Their former members may be gone for good.
    pub(crate) fn retired(&self) -> impl Iterator<Item = GroupId> {
        let shards: Vec<GroupId> = self.topology.directory.get().retired().collect();
        shards.into_iter().filter(|group| !self.topology.hosts(*group))
    }

    fn names(&self, group: GroupId) -> Vec<String> {
        self.topology.directory.get().members(group).iter().map(|member| member.name.clone()).collect()
    }

    /// The verifier for the latest directory.
    fn verifier(&self) -> Arc<Verifier> {
        let (mut cached, directory) = (lock(&self.verifier), self.topology.directory.get());
        if !Arc::ptr_eq(&cached.0, &directory)
            && let Ok(verifier) = Verifier::of_directory(&directory)
        {
            *cached = (directory, Arc::new(verifier));
        }
        Arc::clone(&cached.1)
    }

    /// Reports a member for a proof that does not verify, unless this node's root group has not reached its epoch.
    fn report_forgery(&self, node: NodeId, group: GroupId, epochs: impl IntoIterator<Item = Epoch>) {
        let latest = self.topology.directory.get().group(group).map(|entry| entry.epoch);
        if epochs.into_iter().all(|epoch| Some(epoch) <= latest) {
            self.network.report(node, Misbehaviour::Forged);
        }
    }

    /// Returns the error for a query that only a host of `group` can serve, naming its other members.
    pub(crate) fn not_hosted(&self, group: GroupId) -> RpcError {
        if !self.has(group) {
            return RpcError::not_found(format!("group {group}"));
        }
        // A member lacks the ledger of a shard that retired before its snapshot.
        let (directory, me) = (self.topology.directory.get(), self.network.node());
        let members = directory.members(group);
        let others = members.iter().filter(|member| member.node != me);
        RpcError::NotHosted { group, nodes: others.map(|member| member.name.clone()).collect() }
    }

    /// Returns the connected members on this node's branch, rotated on each call to spread the load.
    fn in_turn(&self, group: GroupId) -> Vec<NodeId> {
        let mut nodes = self.connected_members(group);
        let turn = self.next_member.fetch_add(1, Ordering::Relaxed);
        if let Some(first) = turn.checked_rem(nodes.len()) {
            nodes.rotate_left(first);
        }
        nodes
    }

    fn connected_members(&self, group: GroupId) -> Vec<NodeId> {
        let connected: BTreeSet<NodeId> = self.network.peers().into_iter().map(|peer| peer.node).collect();
        let mut nodes = self.topology.directory.get().serving_nodes(group);
        nodes.retain(|node| connected.contains(node) && self.topology.eligibility.get().counts(group, *node));
        nodes
    }

    /// The number of matching answers that includes an honest one: f + 1.
    fn enough(&self, group: GroupId) -> usize {
        self.topology
            .directory
            .get()
            .group(group)
            .map_or(usize::MAX, |entry| entry.committee.max_doubted().saturating_add(1))
    }

    /// Whether this node is connected to a quorum of a group's members.
    pub(crate) fn reaches_quorum(&self, group: GroupId) -> bool {
        let directory = self.topology.directory.get();
        directory
            .group(group)
            .is_some_and(|entry| self.connected_members(group).len() >= entry.committee.quorum())
    }

    pub(crate) fn unreachable(&self, group: GroupId) -> RpcError {
        if self.topology.eligibility.get().is_abandoned(GroupId::ROOT) {
            return discarded(GroupId::ROOT);
        }
        let names = self.names(group).join(", ");
        let detail = match self.connected_members(group).is_empty() {
            true => format!("no member of group {group} is responding; its members are {names}"),
            false => format!("no member of group {group} could answer; run `witan explain` on {names}"),
        };
        RpcError::NotReady { reason: NotReady::NoQuorum, detail }
    }

    /// Queries one member; `None` on a timeout, a failure or a malformed response.
    async fn ask(&self, node: NodeId, group: GroupId, what: QueryKind) -> Option<Answer> {
        let places = Arc::clone(
            lock(&self.places).entry(node).or_insert_with(|| Arc::new(Semaphore::new(MAX_IN_FLIGHT))),
        );
        let place = tokio::time::timeout(RESPONSE_TIMEOUT, places.acquire()).await;
        let _place = place.ok()?.ok()?;
        let (id, receiver) = self.queries.open();
        let query = Query { group, what };
        self.network.request(node, id, wire::frame(wire::QUERIES, &query.encode()));
        let answer = tokio::time::timeout(RESPONSE_TIMEOUT, receiver).await;
        self.queries.close(id);
        let bytes = answer.ok()?.ok().flatten()?;
        match wire::split(&bytes).map(|(_, answer)| Answer::decode(answer)) {
            Some(Ok(answer)) => Some(answer),
            Some(Err(_)) | None => {
                self.network.report(node, Misbehaviour::Malformed);
                None
            }
        }
    }

    /// Asks a validator whether it is low on disk space, and tells it if this node is.
    pub(crate) async fn is_low_on_space(&self, node: NodeId, is_low_here: bool) -> Option<bool> {
        let query = if is_low_here { QueryKind::SpaceWhileLow } else { QueryKind::Space };
        match self.ask(node, GroupId::ROOT, query).await? {
            Answer::LowSpace(is_low) => Some(is_low),
            _ => None,
        }
    }

    /// Stores transactions in the outbox and forwards them to members in turn. They stay there for retries unless they
    /// are reported as refused. Those that expire too far in the future are rejected without being stored.
    pub(crate) async fn submit(
        &self,
        origin: Origin,
        group: GroupId,
        list: Vec<IdentifiedTransaction>,
    ) -> Vec<Forwarded> {
        let (now, latest) = (self.started.elapsed(), self.clock.wall_ms().saturating_add(self.longest_ms));
        let unsent = |admission| Forwarded { admission, may_commit: false };
        let keep = |pooled: &IdentifiedTransaction| {
            if pooled.transaction.expires_at_ms > latest {
                return unsent(Admission::ExpiryTooFar(latest));
            }
            match lock(&self.kept).keep(now, origin, group, pooled.clone()) {
                Ok(_) => Forwarded::PENDING,
                Err(Refusal::SignerFull) => unsent(Admission::SignerFull),
                Err(Refusal::Full | Refusal::Duplicate) => unsent(Admission::MempoolFull),
            }
        };
        let mut results: Vec<Forwarded> = list.iter().map(keep).collect();
        self.report_backlog(self.started.elapsed(), group);
        let mut kept: Vec<_> =
            list.iter().zip(&mut results).filter(|(_, result)| result.may_commit).collect();
        while !kept.is_empty() {
            let rest = kept.split_off(fitting(kept.iter().map(|(pooled, _)| pooled.size())));
            let part: Vec<IdentifiedTransaction> = kept.iter().map(|(pooled, _)| (*pooled).clone()).collect();
            let heard = self.enqueue(group, &part).await;
            for ((_, result), heard) in kept.into_iter().zip(heard) {
                *result = heard;
            }
            kept = rest;
        }
        results
    }

    /// Offers transactions to members until each is admitted by one or refused by f + 1.
    async fn enqueue(&self, group: GroupId, part: &[IdentifiedTransaction]) -> Vec<Forwarded> {
        let directory = self.topology.directory.get();
        let is_bft =
            directory.group(group).is_none_or(|entry| entry.committee.faults() == FaultModel::Byzantine);
        let enough = self.enough(group);
        let mut heard: Vec<Responses> = part.iter().map(|_| Responses::default()).collect();
        for node in self.in_turn(group) {
            let open = heard.iter().zip(part).filter(|(heard, _)| heard.settled(enough).is_none());
            let asked: Vec<IdentifiedTransaction> = open.map(|(_, pooled)| pooled.clone()).collect();
            if asked.is_empty() {
                break;
            }
            let said = self.offer(node, group, &asked).await;
            for (heard, pooled) in heard.iter_mut().zip(part) {
                if heard.settled(enough).is_none() {
                    heard.add(said.get(&pooled.id()).cloned());
                }
            }
        }
        // One lock covers the decision and the removal, so that no retry starts in between.
        let mut kept = lock(&self.kept);
        let conclude = |(heard, pooled): (&Responses, &IdentifiedTransaction)| {
            let result = heard.conclude(enough, is_bft, kept.is_offered_once(&pooled.id()));
            if is_refusal(&result.admission) {
                kept.end(&pooled.id());
            }
            result
        };
        heard.iter().zip(part).map(conclude).collect()
    }

    /// Submits transactions to one member and returns its admission results.
    async fn offer(
        &self,
        node: NodeId,
        group: GroupId,
        list: &[IdentifiedTransaction],
    ) -> BTreeMap<TxId, Admission> {
        let transactions = list.to_vec();
        let Some(Answer::Admitted(admissions)) = self.ask(node, group, QueryKind::Submit(transactions)).await
        else {
            return BTreeMap::new();
        };
        let (now, enough) = (self.started.elapsed(), self.enough(group));
        let mut kept = lock(&self.kept);
        let heard = list.iter().zip(admissions);
        heard
            .map(|(pooled, admission)| {
                kept.heard(now, &pooled.id(), node, &admission, enough);
                (pooled.id(), admission)
            })
            .collect()
    }

    /// Submits the transactions whose slots have moved from hosted groups to remote ones, for the node's lifetime.
    pub(crate) async fn run_forwarding(&self, misrouted: Receiver<(GroupId, Vec<IdentifiedTransaction>)>) {
        let lists = futures::stream::unfold(misrouted, async |mut it| Some((it.recv().await?, it)));
        lists
            .for_each_concurrent(MAX_IN_FLIGHT, async |(group, list)| {
                drop(self.submit(Origin::Local, group, list).await)
            })
            .await;
    }

    /// Returns the destination group of a transaction in the outbox.
    pub(crate) fn keeps(&self, id: &TxId) -> Option<GroupId> {
        lock(&self.kept).group_of(id)
    }

    /// Queries the coordinator's members for a transaction's status.
    pub(crate) async fn standing(&self, group: GroupId, id: TxId) -> RemoteStatus {
        let is_kept = self.keeps(&id).is_some();
        let known = if is_kept { RemoteStatus::Accepted } else { RemoteStatus::Unheard };
        let (mut best, mut expired, mut heard, mut is_unprovable) = (known, 0, 0, false);
        for node in self.in_turn(group) {
            if heard >= self.enough(group) {
                break;
            }
            let Some(Answer::Stands(standing)) = self.ask(node, group, QueryKind::Transaction(id)).await
            else {
                continue;
            };
            heard += usize::from(!matches!(standing, TxStatus::Ended(_)));
            match standing {
                TxStatus::Unknown if is_kept => {}
                TxStatus::Unknown => best = RemoteStatus::Unknown,
                TxStatus::Accepted => return RemoteStatus::Accepted,
                TxStatus::Pending { since, mut participants } => {
                    participants.sort_unstable();
                    participants.dedup();
                    return RemoteStatus::Pending(since, participants);
                }
                TxStatus::Expired => {
                    expired += usize::from(self.can_witness_expiry(node));
                    if expired >= self.enough(group) {
                        return RemoteStatus::Expired;
                    }
                    if !is_kept {
                        best = RemoteStatus::Unknown;
                    }
                }
                TxStatus::Ended(proved) if self.proves(node, group, &id, &proved) => {
                    lock(&self.kept).on_proved(&id);
                    return RemoteStatus::Ended(proved);
                }
                TxStatus::Ended(proved) => is_unprovable |= self.is_in_doubt(&proved.header.header),
            }
        }
        if is_unprovable && heard < self.enough(group) { RemoteStatus::Unprovable } else { best }
    }

    /// Whether the records leave open if a recovery kept a block. A member that serves it may be honest.
    fn is_in_doubt(&self, header: &Header) -> bool {
        self.topology.directory.get().in_doubt_above(header).is_some()
    }

    /// Verifies that a receipt belongs to the transaction and to a sealed block of the group. If not, reports the
    /// member for forgery.
    fn proves(&self, node: NodeId, group: GroupId, id: &TxId, proved: &PortableReceipt) -> bool {
        if self.topology.directory.get().is_dropped(&proved.header.seal.outcome)
            || self.is_in_doubt(&proved.header.header)
        {
            return false;
        }
        let header = &proved.header.header;
        let proves = header.group == group
            && proved.receipt.id == *id
            && self.verifier().verify_receipt(proved).is_ok();
        if proves {
            self.is_sealed(group, header.height);
        } else {
            self.report_forgery(node, group, [header.epoch]);
        }
        proves
    }

    /// Records a proved sealed height.
    fn is_sealed(&self, group: GroupId, height: Height) {
        let proved = (self.recovery_count(group), height);
        let mut newest = lock(&self.newest);
        let known = newest.entry(group).or_default();
        *known = proved.max(*known);
    }

    /// The height below which a read would go back in time. A recovery resets it, because it may discard sealed blocks.
    pub(crate) fn read_floor(&self, group: GroupId) -> Height {
        let (recoveries, height) = lock(&self.newest).get(&group).copied().unwrap_or_default();
        if recoveries == self.recovery_count(group) { height } else { 0 }
    }

    fn recovery_count(&self, group: GroupId) -> usize {
        self.topology.directory.get().recoveries(group, Epoch(0)).count()
    }

    /// Queries a participant's progress. The flag is true once f + 1 members report that the decision is applied; the
    /// step is only a hint.
    pub(crate) async fn part(
        &self,
        group: GroupId,
        coordinator: GroupId,
        id: TxId,
        decision: Option<SentDecision>,
    ) -> (bool, PartStep) {
        let (mut heard, mut newest) = (0, PartStep::Asked);
        let enough = self.enough(group);
        for node in self.in_turn(group) {
            let what = QueryKind::Part { coordinator, id, decision };
            let Some(Answer::Part { heard: has_heard, step }) = self.ask(node, group, what).await else {
                continue;
            };
            newest = step;
            heard += usize::from(has_heard);
            if !has_heard || decision.is_none() || heard >= enough {
                break;
            }
        }
        (heard >= enough, newest)
    }

    /// Reads proved values from one group, at its latest sealed block or at a height within its proof window.
    ///
    /// # Errors
    /// If no member responds, or none that responds has the block.
    pub(crate) async fn state(
        &self,
        group: GroupId,
        keys: &[Key],
        at: Option<Height>,
    ) -> Result<RemoteRead, RpcError> {
        let started = Instant::now();
        loop {
            let (mut found, mut unconfirmed) = (None, None);
            for node in self.in_turn(group) {
                match self.read_from(node, group, keys, at).await {
                    Ok(read) => return Ok(read),
                    Err(Some(why)) if why == member_unconfirmed(group) => unconfirmed = Some(why),
                    // Another member may have the block.
                    Err(why) => found = why.or(found),
                }
            }
            let timeout = match found {
                None | Some(RpcError::FutureHeight { .. }) if unconfirmed.is_some() => UNCONFIRMED_TIMEOUT,
                // The queried members may not have reached the latest height known here yet.
                Some(RpcError::FutureHeight { .. }) if at.is_none() => READ_TIMEOUT,
                _ => Duration::ZERO,
            };
            if started.elapsed() >= timeout {
                return Err(found.or(unconfirmed).unwrap_or_else(|| self.unreachable(group)));
            }
            tokio::time::sleep(READ_RETRY).await;
        }
    }

    /// Reads from one member, in several requests if necessary. The first response fixes the block.
    async fn read_from(
        &self,
        node: NodeId,
        group: GroupId,
        keys: &[Key],
        at: Option<Height>,
    ) -> Result<RemoteRead, Option<RpcError>> {
        let at_least = if at.is_none() { self.read_floor(group) } else { 0 };
        let mut read: Option<RemoteRead> = None;
        let mut left = keys;
        while !left.is_empty() {
            let at = read.as_ref().map(|read| read.height).or(at);
            let asked = left.iter().take(MAX_KEYS).cloned().collect();
            let answer = self.ask(node, group, QueryKind::State { keys: asked, at, at_least }).await;
            let proofs = match answer {
                Some(Answer::State(proofs)) => proofs,
                Some(Answer::Pruned(oldest_height)) => return Err(Some(RpcError::Pruned { oldest_height })),
                Some(Answer::Future(height)) if at.is_none() && height >= at_least.max(1) => {
                    return Err(Some(member_unconfirmed(group)));
                }
                Some(Answer::Future(height)) => return Err(Some(RpcError::FutureHeight { height })),
                Some(_) | None => return Err(None),
            };
            // This node's root group may not have heard of the move yet, so it is no forgery.
            if self.topology.directory.get().roster().protocol >= MOVES_PROTOCOL {
                proofs.iter().try_for_each(|it| require_serving(it.proof.marker)).map_err(Some)?;
            }
            // A member that has not heard of a recovery still serves the dropped blocks, so they are no forgery.
            let directory = self.topology.directory.get();
            if proofs.iter().any(|proof| directory.is_dropped(&proof.header.seal.outcome)) {
                return Err(None);
            } else if proofs.iter().any(|proof| self.is_in_doubt(&proof.header.header)) {
                return Err(at.map(|_| self.not_hosted(group)));
            }
            let Some((height, block_id)) = self.proven(group, left, at, &proofs) else {
                self.report_forgery(node, group, proofs.iter().map(|proof| proof.header.header.epoch));
                return Err(None);
            };
            // Retired keys can seal any state. An honest member that sends such a proof lags, so it is not reported.
            let has_ended = |proof: &PortableStateProof| {
                let epoch = proof.header.header.epoch;
                directory.epoch(group, epoch).is_some_and(|it| it.record.closed.is_some())
                    || directory.last_kept(group, epoch).is_some()
            };
            if height < at_least || (at.is_none() && proofs.iter().any(has_ended)) {
                return Err(Some(RpcError::FutureHeight { height }));
            }
            left = left.get(proofs.len()..).unwrap_or_default();
            let read = read.get_or_insert_with(|| RemoteRead { height, block_id, proofs: Vec::new() });
            read.proofs.extend(proofs);
        }
        if let Some(read) = &read {
            self.is_sealed(group, read.height);
        }
        read.ok_or(None)
    }

    /// Verifies that `proofs` cover a prefix of `keys` at a single block, and returns that block.
    fn proven(
        &self,
        group: GroupId,
        keys: &[Key],
        at: Option<Height>,
        proofs: &[PortableStateProof],
    ) -> Option<(Height, BlockId)> {
        let mut block = None;
        for (place, proof) in proofs.iter().enumerate() {
            let verified = self.verifier().verify_state(proof).ok()?;
            let this = (verified.height, verified.block_id);
            let fits = verified.group == group
                && keys.get(place) == Some(&verified.key)
                && at.is_none_or(|at| at == verified.height)
                && *block.get_or_insert(this) == this;
            if !fits {
                return None;
            }
        }
        block
    }
}

/// Returns how many leading transactions fit in one request.
fn fitting(sizes: impl Iterator<Item = usize>) -> usize {
    let mut bytes = 0_usize;
    let fits = |(place, size): &(usize, usize)| {
        bytes = bytes.saturating_add(*size);
        *place == 0 || (*place < MAX_FORWARDED && bytes <= FORWARDED_BYTES)
    };
    sizes.enumerate().take_while(fits).count()
}

#[cfg(test)]
pub(crate) mod tests;

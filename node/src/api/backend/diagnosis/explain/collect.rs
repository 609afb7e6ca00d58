//! Collection of diagnostic facts from the event loop's published state, the disk, the network and injected faults.

mod membership;

use super::findings::Age;
use super::situation::{Accused, Fill, GroupSituation, Link, Lock, Member, RemoteGroup, Situation, Stranger};
use super::words::describe_fault;
use super::{explain, health};
use crate::api::backend::diagnosis::Diagnosis;
use crate::api::backend::tracker::phase_of_step;
use crate::chaos::faults::ActiveFault;
use crate::runtime::shared::View;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use witan_ledger::directory::Validator;
use witan_ledger::records::reading::{self, StoredLock};
use witan_ledger::{Directory, Store as _};
use witan_p2p::{HandshakeFailure, OtherChain};
use witan_replica::Abstention;
use witan_rpc::view::{Explanation, Health};
use witan_storage::{MAX_EVIDENCE, StoredEvidence};
use witan_types::{ChainId, GroupId, Key, NodeId, ValidatorIndex};

/// The maximum number of locked keys examined per group.
const MAX_LOCKED: usize = 256;
/// The maximum number of transaction records scanned for locks per group, including finished ones that hold none. Locks
/// beyond this limit are not reported.
const MAX_RECORDS: usize = 4_096;
/// The length at which a displayed key is truncated.
const MAX_KEY_CHARS: usize = 40;
/// The displayed length of a chain or node id: enough to distinguish them.
const ID_CHARS: usize = 14;

impl Diagnosis {
    /// Returns liveness and readiness without reading the disk.
    pub(crate) fn read_health(&self) -> Health {
        health(&self.situation())
    }

    /// Returns the full diagnosis, including evidence and locks read from disk.
    pub(crate) fn explain(&self) -> Explanation {
        let mut situation = self.situation();
        match self.log.evidence(None, MAX_EVIDENCE) {
            Ok(evidence) => {
                situation.accused =
                    accused(&self.ledgers.directory(), evidence, self.ledgers.shared.clock.wall_ms());
            }
            // Continue: the rest of the diagnosis matters most when the disk is failing.
            Err(error) => tracing::error!(%error, "can't read the equivocation evidence"),
        }
        situation.locks = self.lock_cache.0.get(Instant::now(), || self.locks_held());
        situation.stuck_moves = self.stuck_moves();
        situation.age = Age::of(&self.ledgers.directory());
        explain(&situation)
    }

    fn situation(&self) -> Situation {
        let views = self.ledgers.shared.views();
        let others = self.network.other_chains();
        let (directory, failures) = (self.ledgers.directory(), self.network.handshake_failures());
        // Each attempt to reach these peers looks like a connection for a moment.
        let refused: BTreeSet<NodeId> =
            others.iter().map(|other| other.node).chain(failures.keys().copied()).collect();
        let connected: BTreeSet<NodeId> = self
            .network
            .peers()
            .into_iter()
            .map(|peer| peer.node)
            .filter(|node| !refused.contains(node))
            .collect();
        let admitted = directory.admitted();
        let is_source = |node: &&NodeId| admitted.as_ref().is_some_and(|admitted| !admitted.contains(*node));
        let root = views.iter().find(|view| view.status.group == GroupId::ROOT);
        let mut seats = views.iter().flat_map(|view| &view.status.epoch.members);
        let now = Instant::now();
        let groups: Vec<GroupSituation> =
            views.iter().map(|view| self.group_situation(view, &connected, &refused, now)).collect();
        let space = self.disk.space().clone();
        let hosted = || views.iter().map(|view| view.status.group);
        Situation {
            parameters: self.ledgers.genesis.parameters.clone(),
            node: self.own_name(),
            node_id: self.ledgers.node.to_string(),
            is_removed: root.is_some_and(|root| {
                membership::is_removed(&directory, &root.status.epoch.members, self.ledgers.node)
            }),
            missing_key: seats
                .find_map(|member| membership::missing_key(member, self.ledgers.node, &self.ledgers.keys)),
            sources: connected.iter().filter(is_source).map(|node| self.name_of(node)).collect(),
            abandoned: hosted().filter(|it| self.ledgers.stores.verdicts().is_abandoned(*it)).collect(),
            catching_up: hosted().filter(|it| self.ledgers.stores.is_catching_up(*it)).collect(),
            live: self.ledgers.shared.is_live(),
            stopping: self.ledgers.shared.is_stopping(),
            is_validator: self.ledgers.own_place().is_some(),
            standings: views.iter().map(|view| (view.status.group, view.status.standing)).collect(),
            has_actions: directory.roster().protocol >= witan_types::action::ACTIONS_PROTOCOL,
            changes: membership::changes(&directory),
            vacancies: self.vacancies(),
            clocks: self.clocks(&views),
            groups,
            elsewhere: self.remote_groups(&connected),
            max_drift_ms: self.ledgers.genesis.parameters.max_drift_ms,
            max_tx_lifetime_ms: self.ledgers.genesis.parameters.max_tx_lifetime_ms,
            disk: self.disk.figures(now),
            queues: self.ledgers.shared.backlog().ages(now),
            backlog_ages: self.ledgers.backlog_ages(),
            space,
            locks: Vec::new(),
            stuck_moves: Vec::new(),
            age: Age::default(),
            accused: Vec::new(),
            chain: short_chain(&self.ledgers.chain),
            strangers: others.into_iter().map(|other| self.stranger(other)).collect(),
            faults: self.describe_faults(),
            links: self.links(&directory, &failures),
            voting_paused: self.ledgers.shared.is_voting_paused(),
            signer: self.ledgers.shared.signer.as_ref().map(|watch| watch.state(now)),
            unsigned: views
                .iter()
                .filter_map(|view| membership::unsigned(&view.status, self.ledgers.node))
                .collect(),
            state_sync: views
                .iter()
                .filter_map(|view| Some((view.status.group, self.sync_progress(view)?)))
                .collect(),
        }
    }

    fn links(
        &self,
        directory: &Directory,
        failures: &BTreeMap<NodeId, HandshakeFailure>,
    ) -> BTreeMap<String, Link> {
        let (peers, unreached) = (self.network.peers(), self.network.unreached());
        let link = |validator: &Validator| {
            let node = validator.node;
            if let Some(peer) = peers.iter().find(|peer| peer.node == node) {
                return Some(Link::Connected(peer.suspicion));
            }
            match unreached.iter().find(|peer| peer.address.node == node) {
                Some(peer) if peer.is_running => {
                    Some(Link::Unreachable(format!("{}:{}", peer.address.host, peer.address.port)))
                }
                Some(_) => None,
                None if membership::has_new_node_key(directory, validator) => Some(Link::NewNodeKey),
                None => Some(Link::NoAddress),
            }
        };
        let failed = failures.iter().filter_map(|(node, failure)| {
            let link = match failure {
                HandshakeFailure::Refused => directory.roster().permissioned.then_some(Link::Refuses)?,
                HandshakeFailure::OtherNode(address) => Link::OtherNode(address.to_string()),
            };
            Some((self.name_of(node), link))
        });
        directory
            .validators()
            .iter()
            .filter_map(|it| Some((it.name.clone(), link(it)?)))
            .chain(failed)
            .collect()
    }

    pub(crate) fn own_name(&self) -> String {
        self.ledgers.validator_name(&self.ledgers.node).unwrap_or_else(|| self.name.clone())
    }

    /// Returns a node's validator name, or else its abbreviated id.
    fn name_of(&self, node: &NodeId) -> String {
        self.ledgers.validator_name(node).unwrap_or_else(|| shortened(&node.to_string()))
    }

    fn group_situation(
        &self,
        view: &View,
        connected: &BTreeSet<NodeId>,
        refused: &BTreeSet<NodeId>,
        now: Instant,
    ) -> GroupSituation {
        let (status, progress) = (&view.status, &view.progress);
        let reached = &status.connected_validators;
        let is_seated =
            |place: u16| status.view.is_none_or(|view| view.members.contains(ValidatorIndex(place)));
        let members = status.epoch.members.iter().zip(0_u16..).filter(|(_, place)| is_seated(*place));
        let members = members.map(|(entry, place)| Member {
            name: entry.name.clone(),
            reached: reached.contains(&ValidatorIndex(place)) && !refused.contains(&entry.node),
            connected: connected.contains(&entry.node),
            heard: status.responsive_validators.contains(&ValidatorIndex(place)),
            is_me: entry.node == self.ledgers.node
                || (self.ledgers.keys.contains(&entry.key) && !connected.contains(&entry.node)),
        });
        let (consensus, (view, leader)) = (status.consensus.as_ref(), super::super::network::view_of(status));
        let abstention = self.ledgers.stores.verdicts().may_vote(status.group).err();
        let next = status.next_timeout.map(|left| u64::try_from(left.as_millis()).unwrap_or(u64::MAX));
        GroupSituation {
            stuck_after: self.ledgers.genesis.parameters.scale(super::situation::STUCK_AFTER),
            group: status.group,
            engine: status.engine,
            members: members.collect(),
            quorum: status.quorum,
            quorum_reported: status.has_quorum && reached.len() < status.quorum,
            is_outdated: !status.has_quorum
                && abstention != Some(Abstention::Abandoned)
                && (self.ledgers.shared.view(GroupId::ROOT).is_some_and(|root| root.status.lacks_recovery)
                    || membership::is_superseded(&self.ledgers.directory(), &status.epoch.record, connected)),
            height: status.tip.height,
            ahead_ms: status.tip.time_ms.saturating_sub(self.ledgers.shared.clock.wall_ms()),
            sealed: status.sealed,
            sealed_elsewhere: status.sealed_elsewhere,
            seal_rate: progress.seal_rate(),
            view,
            leader: leader.map(|leader| (0..leader.0).filter(|place| is_seated(*place)).count()),
            timeouts: consensus.map_or(0, |consensus| consensus.consecutive_timeouts),
            next_timeout_ms: next,
            has_work: status.has_work,
            contradicted: status.contradicted,
            waits_for_disk: abstention == Some(Abstention::SlowDisk),
            has_outdated_log: abstention == Some(Abstention::OutdatedLog),
            broken_channels: status.broken_channels.clone(),
            unverified_channels: status.unverified_channels.clone(),
            stalled: progress.stalled(now),
            still: progress.still(now),
            mempool: Fill {
                transactions: status.mempool_count,
                max_transactions: self.mempool.max_transactions,
                bytes: status.mempool_bytes,
                max_bytes: self.mempool.max_bytes,
            },
        }
    }

    fn stuck_moves(&self) -> Vec<(GroupId, String, String)> {
        let list = self.read_moves();
        let moves = list.items.into_iter().filter_map(|it| {
            let what = format!("Move {} from shard {} to shard {}", it.id, it.source, it.target);
            Some((it.source, what, it.obstacle?))
        });
        let shards = list.shards.into_iter().filter_map(|it| {
            let verb = if it.stage == witan_rpc::view::ShardState::Starting { "Adding" } else { "Draining" };
            Some((it.group, format!("{verb} shard {}", it.group), it.obstacle?))
        });
        moves.chain(shards).collect()
    }

    fn vacancies(&self) -> BTreeMap<GroupId, Vec<String>> {
        let directory = self.ledgers.directory();
        let candidates = |group: GroupId| {
            let awaited = directory
                .candidates(group)
                .filter(|it| !directory.serving_nodes(group).contains(&it.validator.node));
            (group, awaited.map(|member| self.name_of(&member.validator.node)).collect())
        };
        directory.shards().filter(|group| directory.vacancies(*group) > 0).map(candidates).collect()
    }

    /// Describes the remote groups, using only the connection state of their members.
    fn remote_groups(&self, connected: &BTreeSet<NodeId>) -> Vec<RemoteGroup> {
        let directory = self.ledgers.directory();
        let remote = |group: GroupId| {
            let serving = directory.serving_nodes(group);
            let members =
                directory.members(group).iter().filter(|it| serving.contains(&it.node)).map(|entry| {
                    let connected = connected.contains(&entry.node);
                    Member {
                        name: entry.name.clone(),
                        reached: connected && self.ledgers.stores.verdicts().counts(group, entry.node),
                        connected,
                        heard: connected,
                        is_me: false,
                    }
                });
            let entry = directory.group(group)?;
            let (quorum, has_views) = (entry.committee.quorum(), entry.engine.has_views());
            Some(RemoteGroup { group, members: members.collect(), quorum, has_views })
        };
        directory.shards().filter(|group| self.ledgers.remote.has(*group)).filter_map(remote).collect()
    }

    /// Returns the clock offset of each other validator, once per validator; positive means ahead of this node.
    fn clocks(&self, views: &[std::sync::Arc<View>]) -> Vec<(String, i64)> {
        let mut clocks: Vec<(String, i64)> = Vec::new();
        for view in views {
            let members = &view.status.epoch.members;
            for (place, ahead) in &view.status.clocks_ahead_ms {
                let Some(entry) = members.get(usize::from(place.0)) else { continue };
                if !clocks.iter().any(|(name, _)| *name == entry.name) {
                    clocks.push((entry.name.clone(), *ahead));
                }
            }
        }
        clocks
    }

    /// Returns the transactions that hold locks here, oldest first, with one entry per transaction and group.
    fn locks_held(&self) -> Vec<Lock> {
        let now_ms = self.ledgers.shared.clock.wall_ms();
        let mut held: Vec<Lock> = Vec::new();
        for group in &self.ledgers.stores.hosted() {
            self.unguarded.inspect(*group, |store| {
                let owns = |key: &Key| self.ledgers.group_of(key) == *group;
                let (locks, _) = reading::locks(store, &owns, None, MAX_LOCKED, MAX_RECORDS);
                for StoredLock { key, id, since_height, awaits, .. } in locks {
                    let transaction = shortened(&id.to_string());
                    let known =
                        held.iter_mut().find(|it| it.group == *group && it.transaction == transaction);
                    if let Some(known) = known {
                        known.more += 1;
                        continue;
                    }
                    let since_ms =
                        store.header(since_height.max(store.floor())).map_or(now_ms, |header| header.time_ms);
                    let age = Duration::from_millis(now_ms.saturating_sub(since_ms));
                    let (group, key) = (*group, shown(&key));
                    let phase = reading::three_phase_step(store, &id).map(|step| phase_of_step(step).0);
                    let awaits =
                        if phase == Some(witan_rpc::Phase::Appealed) { vec![GroupId::ROOT] } else { awaits };
                    held.push(Lock { group, key, more: 0, transaction, since_height, age, awaits, phase });
                }
            });
        }
        held.sort_by_key(|lock| Reverse(lock.age));
        held
    }

    fn stranger(&self, other: OtherChain) -> Stranger {
        Stranger {
            name: self.name_of(&other.node),
            id: shortened(&other.node.to_string()),
            address: other.address.to_string(),
            chain: other.chain.as_ref().map(short_chain),
            validator: self.ledgers.validator_name(&other.node).is_some(),
        }
    }

    fn describe_faults(&self) -> Vec<String> {
        let words = |staged: &ActiveFault| describe_fault(&staged.fault, |node| self.name_of(node));
        self.faults.list().iter().map(words).collect()
    }
}

/// Returns each equivocating validator with the latest evidence against it.
pub(super) fn accused(directory: &Directory, mut evidence: Vec<StoredEvidence>, now_ms: u64) -> Vec<Accused> {
    evidence.sort_by_key(|piece| Reverse(piece.seen_ms));
    let mut accused: Vec<Accused> = Vec::new();
    for StoredEvidence { group, epoch, validator, conflict, seen_ms, .. } in evidence {
        let Some(entry) = directory.epoch(group, epoch).and_then(|it| it.members.get(validator.at())) else {
            continue;
        };
        // The evidence against a key that has been retired needs no more action.
        if directory.validators().iter().all(|known| known.key != entry.key) {
            continue;
        }
        if accused.iter().all(|known| known.name != entry.name) {
            let age = Duration::from_millis(now_ms.saturating_sub(seen_ms));
            accused.push(Accused { name: entry.name.clone(), group, conflict, age });
        }
    }
    accused
}

fn shortened(id: &str) -> String {
    id.chars().take(ID_CHARS).collect::<String>() + "…"
}

fn short_chain(chain: &ChainId) -> String {
    shortened(&chain.to_string())
}

/// Formats a key as quoted text if it is printable UTF-8, otherwise as hex.
fn shown(key: &Key) -> String {
    let text = std::str::from_utf8(&key.0).ok().filter(|text| !text.chars().any(char::is_control));
    let whole = text.map_or_else(|| witan_rpc::encoding::write_hex(&key.0), |text| format!("\"{text}\""));
    let short: String = whole.chars().take(MAX_KEY_CHARS).collect();
    if short.len() < whole.len() { short + "…" } else { whole }
}

//! The root replica's comparison of branches with its peers: which of them count, and whether its own branch is lost.

use super::Replica;
use crate::branch::{Branch, Discounted, Fork, MAX_FORKS};
use crate::context::Step;
use crate::event::Now;
use crate::message::Message;
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_consensus::engine::Engine;
use witan_ledger::Store;
use witan_types::action::GENERATIONS_PROTOCOL;
use witan_types::{Epoch, GroupId, Height, NodeId, Recovery};

#[derive(PartialEq, Eq, Debug)]
enum Peer {
    /// Its release is not known yet.
    Unidentified,
    /// Its release cannot state a branch, and penalizes the question.
    Old,
    Asked,
    Stated(Branch),
}

#[derive(Debug, Default)]
pub(super) struct Branches {
    pub(super) own: Branch,
    /// All root recoveries that have a sealed block here.
    pub(super) forks: Vec<Fork>,
    /// The time of the first block after the last of them, unless it is pruned.
    pub(super) recovered_at_ms: Option<u64>,
    /// The sealed height from which `own` is outdated.
    outdated_at: Height,
    /// The connected peers that the host has reported.
    peers: BTreeMap<NodeId, Peer>,
    pub(super) discounted: Arc<Discounted>,
    /// Whether `discounted` lacks a non-validator's latest statement.
    is_recount_due: bool,
    /// The height above which this ledger is lost. It is kept out of the log's head, which outlives a restore: without
    /// generations, nothing would show that the next ledger is the newer one.
    pub(super) lost: Option<Height>,
    /// Whether shards were recovered in root blocks that this node is not served, so that their ledgers may be lost.
    pub(super) doubts_shards: bool,
}

impl Branches {
    pub(super) fn invalidate(&mut self) {
        self.outdated_at = 0;
    }

    fn stated(&self, node: &NodeId) -> Option<&Branch> {
        match self.peers.get(node)? {
            Peer::Stated(branch) => Some(branch),
            _ => None,
        }
    }

    /// Whether a peer can decode [`Message::Recovered`]. If the host reports no releases, a generation implies it.
    pub(super) fn understands(&self, node: &NodeId, generation: u32) -> bool {
        self.peers.get(node).map_or(generation > 0, |peer| matches!(peer, Peer::Asked | Peer::Stated(_)))
    }

    /// Whether a peer is on another branch of the root group, and does not know it to be lost.
    pub(super) fn is_unaware(&self, node: &NodeId) -> bool {
        self.stated(node).is_some_and(|it| !it.is_abandoned && !it.agrees(&self.own, GroupId::ROOT))
    }

    /// Sends this node's branch to the peers that have not stated the same one, or to `all`. They respond with theirs.
    fn ask(&self, step: &mut Step, all: bool) {
        let peers = self.peers.iter().filter(|(_, peer)| match peer {
            Peer::Unidentified | Peer::Old => false,
            Peer::Asked => true,
            Peer::Stated(branch) => all || *branch != self.own,
        });
        step.effects.requests.extend(peers.map(|(node, _)| (*node, Message::Branch(self.own.clone()))));
    }
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    pub(super) fn on_peer_protocol(&mut self, step: &mut Step, node: NodeId, protocol: Option<u32>) {
        self.update_branch(step);
        let peer = match protocol {
            None => Peer::Unidentified,
            Some(_) if self.branches.stated(&node).is_some() => return,
            Some(GENERATIONS_PROTOCOL..) => {
                step.effects.requests.push((node, Message::Branch(self.branches.own.clone())));
                Peer::Asked
            }
            Some(_) => Peer::Old,
        };
        self.branches.peers.insert(node, peer);
        self.discount();
    }

    pub(super) fn forget_branch(&mut self, node: &NodeId) {
        if self.branches.peers.remove(node).is_some() {
            self.discount();
        }
    }

    pub(super) fn on_branch(&mut self, step: &mut Step, from: NodeId, branch: Branch) {
        let stated = Peer::Stated(branch);
        let Some(peer) = self.branches.peers.get_mut(&from).filter(|peer| **peer != stated) else { return };
        let is_first = !matches!(std::mem::replace(peer, stated), Peer::Stated(_));
        let cx = self.pipeline.context();
        let is_validator =
            cx.members.contains(&from) || cx.directory.validators().iter().any(|it| it.node == from);
        if !is_first && !is_validator {
            // A recount visits every peer and shard, so strangers get one per heartbeat.
            self.branches.is_recount_due = true;
            return;
        }
        self.discount();
        self.judge_branch(step.now);
        if is_first {
            self.announce_recovery(step, from);
        }
    }

    /// Runs at each heartbeat, since statements can be lost or reordered.
    pub(super) fn compare_branches(&mut self, step: &mut Step) {
        if std::mem::take(&mut self.branches.is_recount_due) {
            self.discount();
        }
        self.branches.ask(step, false);
        self.judge_branch(step.now);
    }

    /// Recomputes this node's branch if it may have changed, and tells the peers.
    pub(super) fn update_branch(&mut self, step: &mut Step) {
        let (cx, sealed) = (self.pipeline.context(), self.pipeline.sealed());
        let is_abandoned = self.pipeline.abandoned().is_some();
        let is_current = sealed < self.branches.outdated_at && is_abandoned == self.branches.own.is_abandoned;
        if is_current || cx.members.instance().group != GroupId::ROOT {
            return;
        }
        let directory = cx.ledger.directory();
        let listed = |group| directory.recoveries(group, Epoch(0)).map(|it| &it.certificate.recovery);
        let fork = |it: &Recovery| Fork::of(it, directory.generation_of(it.group, it.epoch));
        let latest = |group: GroupId| {
            let entered = self.certificates.entered().filter(|_| group == GroupId::ROOT);
            Some((group, entered.or_else(|| listed(group).last().map(fork))?.id))
        };
        let (forks, unsealed): (Vec<Fork>, Vec<Fork>) =
            listed(GroupId::ROOT).map(fork).partition(|it| it.base < sealed);
        let omitted = forks.len().saturating_sub(MAX_FORKS);
        let own = Branch {
            latest: std::iter::once(GroupId::ROOT).chain(directory.shards()).filter_map(latest).collect(),
            omitted: omitted as u64,
            forks: forks.iter().skip(omitted).copied().collect(),
            is_abandoned,
        };
        self.branches.outdated_at = unsealed.first().map_or(Height::MAX, |it| it.base.saturating_add(1));
        if own != self.branches.own {
            let first = forks.last().and_then(|it| cx.ledger.header(it.base.saturating_add(1)));
            self.branches.recovered_at_ms = first.map(|header| header.time_ms);
            (self.branches.own, self.branches.forks) = (own, forks);
            self.branches.ask(step, true);
        }
        self.discount();
    }

    fn discount(&mut self) {
        let (directory, own) = (&self.pipeline.context().directory, &self.branches.own);
        let mut discounted = Vec::new();
        for (node, peer) in &self.branches.peers {
            match peer {
                Peer::Old => {}
                Peer::Stated(branch) if branch.agrees(own, GroupId::ROOT) => {
                    let shards = directory.shards().filter(|shard| !branch.agrees(own, *shard));
                    discounted.extend(shards.map(|shard| (shard, *node)));
                }
                _ => discounted.push((GroupId::ROOT, *node)),
            }
        }
        self.set_discounted(Arc::new(discounted.into_iter().collect()));
    }

    pub(super) fn set_discounted(&mut self, discounted: Arc<Discounted>) {
        self.pipeline.discount(&discounted);
        self.branches.discounted = discounted;
    }

    fn members_branches(&self) -> impl Iterator<Item = &Branch> {
        self.pipeline.context().members.nodes().iter().filter_map(|node| self.branches.stated(node))
    }

    /// The most members that a quorum can do without. No more may lie, or run an old disk by mistake.
    fn spare_members(&self) -> usize {
        let members = &self.pipeline.context().members;
        members.nodes().len().saturating_sub(members.deciding_quorum())
    }

    /// Whether so many members have passed a recovery that the others are no quorum.
    pub(super) fn have_members_passed(&self, fork: &Fork) -> bool {
        let passed = self.members_branches().filter(|it| !it.is_abandoned && it.forks.contains(fork));
        passed.count() > self.spare_members()
    }

    /// The height by which recoveries have taken so many members from this chain that the others are no quorum.
    pub(super) fn members_left_at(&self) -> Option<Height> {
        let mut bases: Vec<Height> =
            self.members_branches().filter_map(|it| it.leaves(&self.branches.forks)).collect();
        bases.sort_unstable();
        bases.get(self.spare_members()).copied()
    }

    /// Whether so many members have kept this ledger in a recovery that the others are no quorum. This node then only lags.
    pub(super) fn is_kept_by_members(&self) -> bool {
        let keeps = |it: &&Branch| it.keeps(&self.branches.forks, self.pipeline.sealed());
        self.members_branches().filter(keeps).count() > self.spare_members()
    }

    /// Whether a recovery that this ledger has yet to pass removed this node from a permissioned network.
    pub(super) fn is_shut_out(&self) -> bool {
        let cx = self.pipeline.context();
        let (own, roster) = (cx.members.own_node(), cx.directory.roster());
        let pending = self.log.recovery().map(|it| &it.certificate.recovery);
        roster.permissioned
            && !roster.followers.contains(&own)
            && cx.directory.validators().iter().any(|it| it.node == own)
            && pending.is_some_and(|recovery| {
                recovery.height >= self.pipeline.sealed()
                    && recovery.members.iter().all(|it| it.validator.node != own)
            })
    }

    /// A node that is shut out never gets the root blocks that recover its shards, so the members' statements must do.
    pub(super) fn judge_shards(&mut self) {
        let ahead = self.members_branches().filter(|it| it.has_other_shard_recovery(&self.branches.own));
        let (is_stated, was_doubted) = (ahead.count() > self.spare_members(), self.branches.doubts_shards);
        self.branches.doubts_shards =
            if self.is_shut_out() { was_doubted || is_stated } else { was_doubted && is_stated };
    }

    /// Gives up a branch that its members have left, and returns to one that they have kept or on which a quorum votes.
    fn judge_branch(&mut self, now: Now) {
        self.judge_shards();
        let cx = self.pipeline.context();
        let voters = self.pipeline.voters(now).into_iter().filter_map(|index| cx.members.node(index));
        let heard =
            voters.filter(|node| self.branches.stated(node).is_some() && cx.peers.heartbeat(node).is_some());
        self.branches.lost = match heard.count() >= cx.members.deciding_quorum() {
            true => None,
            false => {
                let earlier = self.branches.lost.filter(|_| !self.is_kept_by_members());
                self.members_left_at().filter(|base| *base < self.pipeline.sealed()).or(earlier)
            }
        };
    }
}

//! The epoch checker: a group's blocks, signatures and consumed envelopes respect its epoch boundaries.

use super::{CheckResult, Promise, ensure};
use std::collections::{BTreeMap, BTreeSet};
use witan_ledger::configuration::Terms;
use witan_ledger::snapshot::channel_counts;
use witan_ledger::{BlockCommit, Directory};
use witan_types::{Epoch, GroupId, Height, Key, NodeId, Outcome, Seal};

/// The epochs of one group, as honest nodes have executed them.
#[derive(Debug, Default)]
pub(crate) struct EpochChecker {
    /// The first epoch of an added shard.
    founded: Option<Epoch>,
    /// The terms of each epoch that the root group has ordered.
    terms: BTreeMap<Epoch, Terms>,
    /// The height of the block before each epoch but the first.
    bases: BTreeMap<Epoch, Height>,
    /// The epochs that recoveries have imposed, each with the last block that it kept.
    imposed: BTreeMap<Epoch, Height>,
    /// The height and epoch of the newest block.
    newest: Option<(Height, Epoch)>,
    channels: BTreeMap<GroupId, Channel>,
    /// The newest epoch in which each node has signed.
    signed: BTreeMap<usize, Epoch>,
    /// The newest epoch whose records each node has lost.
    lost: BTreeMap<usize, Epoch>,
    /// The nodes that may sign in the first epoch again: see `loses_marker`.
    unmarked: BTreeSet<usize>,
}

/// The incoming channel from another group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Channel {
    /// The number of consumed messages.
    pub(crate) consumed: u64,
    /// The source's newest epoch of which a message was consumed.
    pub(crate) heard: Epoch,
}

impl EpochChecker {
    fn first(&self) -> Epoch {
        self.founded.unwrap_or(Epoch(1))
    }

    /// The height of the block before the second epoch, if it has been executed.
    pub(crate) fn end_of_first(&self) -> Option<Height> {
        self.base(Epoch(self.first().0 + 1))
    }

    /// The epoch of the newest block.
    pub(crate) fn running(&self) -> Epoch {
        self.newest.map_or(Epoch(1), |(_, epoch)| epoch).max(self.first())
    }

    pub(crate) fn terms(&self, epoch: Epoch) -> Option<&Terms> {
        self.terms.get(&epoch)
    }

    /// The height of the block before an epoch's first, if it has been executed.
    pub(crate) fn base(&self, epoch: Epoch) -> Option<Height> {
        if epoch <= self.first() { Some(0) } else { self.bases.get(&epoch).copied() }
    }

    pub(crate) fn channel(&self, source: GroupId) -> Channel {
        self.channels.get(&source).copied().unwrap_or(Channel { consumed: 0, heard: Epoch(1) })
    }

    /// The number of changes between consecutive opened epochs for which `differ` holds.
    pub(crate) fn count(&self, differ: impl Fn(&Terms, &Terms) -> bool) -> u64 {
        let opened = self.terms.range(..=self.running()).map(|(_, terms)| terms);
        opened.clone().zip(opened.skip(1)).filter(|(before, after)| differ(before, after)).count() as u64
    }

    /// Records the terms of an added shard's first epoch, unless they are known.
    pub(crate) fn founded(&mut self, terms: Terms) {
        self.founded = Some(terms.epoch());
        self.terms.entry(terms.epoch()).or_insert(terms);
    }

    /// Records the group's latest terms, and checks that the change before them has completed.
    pub(crate) fn ordered(&mut self, terms: &Terms) -> CheckResult {
        let (epoch, running) = (terms.epoch(), self.running());
        // A recovered root group may order an epoch again, with other terms.
        self.terms.insert(epoch, terms.clone());
        ensure(Promise::Epochs, epoch.0 <= running.0 + 1, || {
            format!("two changes are in flight: epoch {epoch} was ordered while epoch {running} runs")
        })
    }

    /// Checks that a block belongs to the epoch that covers its height.
    pub(crate) fn check_block(&self, node: usize, outcome: &Outcome) -> CheckResult {
        let Outcome { epoch, height, .. } = *outcome;
        let first = if height == 0 { Epoch(1) } else { self.first() };
        let covering = self.bases.iter().rfind(|(_, base)| **base < height).map_or(first, |(it, _)| *it);
        ensure(Promise::Epochs, epoch == covering, || {
            format!(
                "node {node} executed block {height} in epoch {epoch}, but the closing blocks are {:?}",
                self.bases.values()
            )
        })
    }

    /// Whether no node has executed this height before.
    pub(crate) fn is_new(&self, height: Height) -> bool {
        self.newest.is_none_or(|(newest, _)| height > newest)
    }

    /// Records the first execution of a block. A closing block must name the epoch that the root group ordered.
    pub(crate) fn executed(&mut self, commit: &BlockCommit, directory: &Directory) -> CheckResult {
        let Outcome { group, epoch, height, next_epoch, .. } = commit.outcome;
        self.newest = Some((height, epoch));
        if next_epoch.is_some() {
            self.bases.entry(Epoch(epoch.0 + 1)).or_insert(height);
            let ordered = directory.epoch(group, Epoch(epoch.0 + 1)).map(|entry| entry.record.hash());
            ensure(Promise::Epochs, next_epoch == ordered, || {
                format!("block {height} names an epoch that the root group has not ordered")
            })?;
        }
        self.consume(commit)
    }

    /// Follows a block's envelopes, skipping those of retired epochs, and checks that the ledger consumed no more.
    fn consume(&mut self, commit: &BlockCommit) -> CheckResult {
        let envelopes = &commit.block.payload.envelopes;
        for envelope in envelopes {
            let (channel, contents) = (self.channel(envelope.source()), &envelope.contents);
            let epoch = envelope.seal.outcome.epoch;
            if epoch >= channel.heard && (contents.first..contents.next()).contains(&channel.consumed) {
                self.channels.insert(envelope.source(), Channel { consumed: contents.next(), heard: epoch });
            }
        }
        let changed = |key: &Key| commit.changes.iter().find(|(it, _)| it == key)?.1.clone();
        envelopes.iter().map(|envelope| envelope.source()).try_for_each(|source| {
            let Channel { consumed, heard } = self.channel(source);
            ensure(Promise::Epochs, channel_counts(changed, source).1 <= consumed, || {
                let height = commit.outcome.height;
                format!(
                    "block {height} consumed a retired envelope of group {source} after its epoch {heard}"
                )
            })
        })
    }

    /// Checks a node's signature in `epoch`. Its ledger is sealed and durable up to `durable`.
    pub(crate) fn signs(
        &mut self,
        (node, id): (usize, NodeId),
        epoch: Epoch,
        durable: Height,
    ) -> CheckResult {
        self.signed.entry(node).and_modify(|newest| *newest = epoch.max(*newest)).or_insert(epoch);
        ensure(Promise::Epochs, self.base(epoch).is_some_and(|base| base <= durable), || {
            format!("node {node} signed in epoch {epoch} before it held the previous closing block")
        })?;
        let mut seats = self.terms(epoch).into_iter().flat_map(Terms::seats);
        ensure(Promise::Epochs, seats.any(|(member, _)| member.validator.node == id), || {
            format!("node {node} signed in epoch {epoch}, of which it is not a member")
        })?;
        let is_excused = epoch == self.first() && self.unmarked.contains(&node);
        ensure(Promise::Epochs, is_excused || self.lost.get(&node).is_none_or(|lost| epoch > *lost), || {
            format!("node {node} signed in epoch {epoch} after losing its records of that epoch")
        })
    }

    /// The nodes that have signed in `epoch` or a later one.
    pub(crate) fn signers_since(&self, epoch: Epoch) -> Vec<usize> {
        self.signed.iter().filter(|(_, newest)| **newest >= epoch).map(|(node, _)| *node).collect()
    }

    /// Imposes an epoch after the block at `height`. `kept` are the group's blocks up to that one.
    pub(crate) fn recover<'a>(
        &mut self,
        terms: Terms,
        height: Height,
        mut kept: impl Iterator<Item = &'a BlockCommit>,
    ) -> CheckResult {
        let epoch = terms.epoch();
        for bases in [&mut self.bases, &mut self.imposed] {
            bases.retain(|earlier, base| *earlier < epoch && *base <= height);
            bases.insert(epoch, height);
        }
        self.terms.retain(|earlier, _| *earlier < epoch);
        self.terms.insert(epoch, terms);
        // The caller has judged whether numbers may repeat.
        for newest in self.signed.values_mut().chain(self.lost.values_mut()) {
            *newest = Epoch(epoch.0 - 1).min(*newest);
        }
        (self.newest, self.channels) = (Some((height, epoch)), BTreeMap::new());
        kept.try_for_each(|commit| self.consume(commit))
    }

    /// Whether a recovery has dropped the block of this epoch at this height.
    pub(crate) fn is_dropped(&self, epoch: Epoch, height: Height) -> bool {
        (epoch < self.first() && height > 0)
            || self.imposed.iter().any(|(later, base)| *later > epoch && *base < height)
    }

    /// Records that a node has lost all its consensus records.
    pub(crate) fn loses_records(&mut self, node: usize) {
        self.lost.extend(self.signed.get(&node).map(|epoch| (node, *epoch)));
        self.unmarked.remove(&node);
    }

    /// Records that a node has also lost its signing marker, and was restored to the block of `seal`. Unless it signed
    /// that seal, it looks like a founder that starts late from a snapshot. Such nodes are too few for a quorum.
    pub(crate) fn loses_marker(&mut self, (node, id): (usize, NodeId), seal: &Seal) {
        let Some(terms) = self.terms(self.first()).filter(|it| seal.outcome.epoch == it.epoch()) else {
            return;
        };
        let index = terms.seats().position(|(member, _)| member.validator.node == id);
        // Under primary-backup, any seal shows that every founder has signed.
        if !terms.record.engine.has_views() && seal.signatures.signers.iter().all(|it| Some(it.at()) != index)
        {
            self.unmarked.insert(node);
        }
    }
}

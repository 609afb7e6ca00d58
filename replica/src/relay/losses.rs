//! Evidence that another shard's recovery has dropped blocks on which this shard has acted.
//!
//! None of it is stored. After a restart, a lost message shows in the block that consumed it, and a lost acknowledgement in
//! the envelopes that the other shard retransmits. Those stay out of blocks: from protocol version 7 execution ignores them
//! too, but below that it would consume them and carry on.

use std::collections::BTreeMap;
use witan_ledger::records::Record;
use witan_ledger::{Directory, Ledger, Store};
use witan_types::{Envelope, Epoch, GroupId, Height, Outcome};

/// The most blocks that one step of a search reads.
const MAX_SEARCHED_BLOCKS: Height = 32;

#[derive(Debug, Default)]
pub(crate) struct Losses {
    /// Only shards that were ever recovered.
    sources: BTreeMap<GroupId, Source>,
}

#[derive(Debug)]
struct Source {
    /// The epoch of its latest recovery.
    epoch: Epoch,
    /// The highest acknowledgement in its envelopes.
    acknowledged: u64,
    /// The number of consumed messages for which `last_message` holds.
    consumed: u64,
    last_message: LastMessage,
    /// The loss that its envelopes have shown.
    loss: Option<Loss>,
}

/// The origin of the last message that this shard has consumed from a recovered one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum LastMessage {
    /// The search for its envelope continues at this height, downwards.
    Searching(Height),
    /// Its envelope is in a pruned block.
    Unknown,
    /// A dropped block of `epoch`. The block at `height` consumed it.
    Dropped { height: Height, epoch: Epoch },
    /// A block that the recovery kept, or whose loss is repaired.
    Kept,
    /// A block after the recovery, or the channel was repaired. No later message needs a search.
    Settled,
}

impl Source {
    fn search<S: Store>(
        &mut self,
        shard: GroupId,
        ledger: &Ledger<S>,
        is_dropped: &dyn Fn(&Outcome) -> bool,
    ) {
        let (store, consumed) = (ledger.store(), ledger.consumed(shard));
        if self.last_message == LastMessage::Settled || ledger.is_repaired(shard, self.epoch) {
            self.last_message = LastMessage::Settled;
        } else if self.consumed != consumed {
            let changed_at = ledger.entry(&Record::Incoming(shard).key()).map_or(0, |it| it.version.height());
            if store.tip() < Some(changed_at) {
                // The block is still being written.
                return;
            }
            self.consumed = consumed;
            self.last_message = LastMessage::Searching(changed_at);
        }
        let is_last = |it: &&Envelope| {
            // A block may also hold envelopes that execution ignored, of an earlier or a later epoch.
            it.source() == shard
                && it.contents.first < consumed
                && it.contents.next() == consumed
                && !ledger.is_retired(it)
                && !ledger.shows_loss(it)
        };
        for _ in 0..MAX_SEARCHED_BLOCKS {
            let LastMessage::Searching(height) = self.last_message else { return };
            let Some(block) = store.block(height).filter(|_| height > 0) else {
                self.last_message = LastMessage::Unknown;
                return;
            };
            self.last_message = match block.payload.envelopes.iter().find(is_last).map(|it| &it.seal.outcome)
            {
                None => LastMessage::Searching(height - 1),
                Some(outcome) if is_dropped(outcome) && !is_repaired_after(outcome.epoch, shard, ledger) => {
                    LastMessage::Dropped { height, epoch: outcome.epoch }
                }
                Some(outcome) if outcome.epoch < self.epoch => LastMessage::Kept,
                Some(_) => LastMessage::Settled,
            };
        }
    }

    /// Whether the envelopes from after the recovery must wait, because consuming one would hide the last message.
    fn is_on_hold(&self) -> bool {
        matches!(self.last_message, LastMessage::Dropped { .. } | LastMessage::Searching(_))
    }

    fn is_broken(&self, sealed: Height) -> bool {
        matches!(self.last_message, LastMessage::Dropped { height, .. } if height <= sealed)
            || self.loss.is_some_and(|it| it.height <= sealed)
    }
}

#[derive(Clone, Copy, Debug)]
struct Loss {
    /// The epoch of the latest envelope that showed it.
    epoch: Epoch,
    /// A height at which this ledger had acted on the dropped blocks.
    height: Height,
    evidence: Evidence,
}

/// From weakest to strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Evidence {
    /// A new generation does not start with *opened*. Below protocol version 7, that is not sent to unlisted shards, so
    /// it counts only if the last message is unknown.
    NoOpening,
    /// An envelope acknowledges fewer than this many messages. Below version 7, a faulty leader can cause that by including
    /// a later envelope first, which then refutes it.
    Retraction(u64),
    /// A position was reused, or execution has stopped the channel.
    Conclusive,
}

impl Losses {
    /// Advances the check of the channel from `shard`, if that was ever recovered.
    pub(crate) fn check<S: Store>(&mut self, shard: GroupId, directory: &Directory, ledger: &Ledger<S>) {
        // Every node runs the root group, so the planner always sees both ends of its channels.
        if ![shard, ledger.tip().group].contains(&GroupId::ROOT)
            && let Some(epoch) = latest_recovery(directory, shard)
        {
            self.check_recovered(shard, epoch, ledger, &|it| directory.is_dropped(it));
        }
    }

    pub(super) fn check_recovered<S: Store>(
        &mut self,
        shard: GroupId,
        epoch: Epoch,
        ledger: &Ledger<S>,
        is_dropped: &dyn Fn(&Outcome) -> bool,
    ) {
        let first =
            Source { epoch, acknowledged: 0, consumed: 0, last_message: LastMessage::Kept, loss: None };
        self.sources.entry(shard).or_insert(first).search(shard, ledger, is_dropped);
    }

    /// Records what an envelope shows, and returns whether it must stay out of blocks.
    pub(super) fn observe<S: Store>(&mut self, envelope: &Envelope, ledger: &Ledger<S>) -> bool {
        let Some(source) = self.sources.get_mut(&envelope.source()) else { return false };
        let epoch = envelope.seal.outcome.epoch;
        source.acknowledged = source.acknowledged.max(envelope.contents.consumed);
        let is_refuted = |evidence: Evidence| match evidence {
            Evidence::NoOpening => source.last_message != LastMessage::Unknown,
            Evidence::Retraction(count) => count <= source.acknowledged,
            Evidence::Conclusive => false,
        };
        source.loss.take_if(|it| is_refuted(it.evidence));
        let Some(evidence) = evidence(envelope, ledger).filter(|it| !is_refuted(*it)) else {
            return epoch >= source.epoch && source.is_on_hold();
        };

        let loss = source.loss.get_or_insert(Loss { epoch, height: ledger.tip().height, evidence });
        loss.epoch = epoch;
        loss.evidence = loss.evidence.max(evidence);
        let sealed = ledger.store().sealed_tip();
        if loss.height > sealed && is_caused_by(sealed, envelope, ledger) {
            loss.height = sealed;
        }
        true
    }

    pub(super) fn on_executed<S: Store>(&mut self, ledger: &Ledger<S>) {
        for (shard, source) in &mut self.sources {
            source.loss.take_if(|it| ledger.is_repaired(*shard, it.epoch));
            if let LastMessage::Dropped { epoch, .. } = source.last_message
                && is_repaired_after(epoch, *shard, ledger)
            {
                source.last_message = LastMessage::Kept;
            }
        }
    }

    /// A later recovery may have kept the missing blocks. If not, the loss is found again.
    pub(super) fn on_directory(&mut self, directory: &Directory) {
        self.sources.retain(|shard, source| latest_recovery(directory, *shard) == Some(source.epoch));
        // The new directory may drop other blocks, so the searches start again.
        self.sources.values_mut().for_each(|source| source.consumed = 0);
    }

    /// The shards whose channels with this one are broken. Blocks above `sealed` are no evidence, because this shard's own
    /// recovery may still drop them.
    pub(crate) fn broken_channels(&self, sealed: Height) -> Vec<GroupId> {
        self.sources.iter().filter(|(_, source)| source.is_broken(sealed)).map(|(shard, _)| *shard).collect()
    }
}

fn latest_recovery(directory: &Directory, shard: GroupId) -> Option<Epoch> {
    directory.recoveries(shard, Epoch(0)).last().map(|it| it.certificate.recovery.epoch)
}

/// Whether a repair covers the dropped blocks of an epoch. One within that epoch preceded their loss.
fn is_repaired_after<S: Store>(epoch: Epoch, shard: GroupId, ledger: &Ledger<S>) -> bool {
    ledger.is_repaired(shard, Epoch(epoch.0.saturating_add(1)))
}

fn evidence<S: Store>(envelope: &Envelope, ledger: &Ledger<S>) -> Option<Evidence> {
    let (source, contents) = (envelope.source(), &envelope.contents);
    ledger.shows_loss(envelope).then(|| {
        if contents.first < ledger.consumed(source) || ledger.awaits_repair(envelope) {
            Evidence::Conclusive
        } else if contents.consumed < ledger.acknowledged(source) {
            Evidence::Retraction(ledger.acknowledged(source))
        } else {
            Evidence::NoOpening
        }
    })
}

/// Whether the blocks up to `sealed` alone contradict an envelope: later ones hold only later parts of its channel.
fn is_caused_by<S: Store>(sealed: Height, envelope: &Envelope, ledger: &Ledger<S>) -> bool {
    let is_unrelated =
        |it: &Envelope| it.source() != envelope.source() || it.contents.first > envelope.contents.first;
    let tip = ledger.tip().height;
    tip.saturating_sub(sealed) <= MAX_SEARCHED_BLOCKS
        && (sealed.saturating_add(1)..=tip).all(|height| {
            ledger.store().block(height).is_some_and(|it| it.payload.envelopes.iter().all(is_unrelated))
        })
}

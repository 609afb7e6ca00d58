//! Evidence that another shard's recovery has dropped blocks on which this shard has acted.
//!
//! None of it is stored. After a restart, a lost message shows in the block that consumed it, and a lost acknowledgement in
//! the envelopes that the other shard retransmits. Those stay out of blocks: from protocol version 7 execution ignores them
//! too, but below that it would consume them and carry on.

use std::collections::BTreeMap;
use witan_ledger::records::Record;
use witan_ledger::shards::ShardStage;
use witan_ledger::two_phase::Message;
use witan_ledger::{Directory, EpochRecord, Ledger, Store};
use witan_types::{Envelope, Epoch, GroupId, Height, Outcome, Wire as _};

/// The most blocks that one step of a search reads.
const MAX_SEARCHED_BLOCKS: Height = 32;

#[derive(Debug, Default)]
pub(crate) struct Losses {
    /// Only shards that were ever recovered.
    sources: BTreeMap<GroupId, Source>,
    /// Whether this shard is leaving. Below protocol version 7, the others then send it no *opened*.
    pub(super) is_leaving: bool,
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
    /// An epoch whose *opened* must be consumed before any message of a later one.
    due: Epoch,
    /// An earlier recovery's epoch that may have blocks, and so an *opened*. Later epochs wait, but show no loss.
    doubted: Option<Epoch>,
    /// The lowest epoch whose *opened* was seen before this shard consumed anything of that epoch.
    opened: Option<Epoch>,
    /// The loss that its envelopes have shown.
    loss: Option<Loss>,
}

/// The origin of the last message that this shard has consumed from a recovered one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum LastMessage {
    /// The search for its envelope continues at this height, downwards.
    Searching(Height),
    /// A block from before the recovery. This shard has pruned the envelope that names it.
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
                let is_earlier = ledger.fence(shard) < self.epoch;
                self.last_message = if is_earlier { LastMessage::Unknown } else { LastMessage::Settled };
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
    /// This epoch does not start with *opened*. It counts only if the last message is unknown. Below protocol version 7, a
    /// new shard gets that message late, which then refutes it.
    NoOpening(Epoch),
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
            self.is_leaving = matches!(directory.stage(ledger.tip().group), Some(ShardStage::Leaving(_)));
            self.check_recovered(shard, epoch, ledger, &|it| directory.is_dropped(it));
            if self.sources.get(&shard).is_some_and(|it| it.last_message == LastMessage::Unknown) {
                self.await_openings(shard, ledger, &spans(directory, shard));
            }
        }
    }

    /// Notes the first epoch with blocks, and the first that may have some, of which this shard has consumed nothing.
    pub(super) fn await_openings<S: Store>(
        &mut self,
        shard: GroupId,
        ledger: &Ledger<S>,
        spans: &[(Epoch, Span)],
    ) {
        let Some(source) = self.sources.get_mut(&shard) else { return };
        let first = |wanted: Span| {
            let mut epochs = spans.iter().filter(|(_, span)| *span == wanted).map(|(epoch, _)| *epoch);
            epochs.find(|epoch| *epoch > ledger.fence(shard) && !ledger.is_repaired(shard, *epoch))
        };
        source.due = first(Span::Blocks).map_or(source.epoch, |epoch| epoch.min(source.epoch));
        source.doubted = first(Span::InDoubt);
    }

    pub(super) fn check_recovered<S: Store>(
        &mut self,
        shard: GroupId,
        epoch: Epoch,
        ledger: &Ledger<S>,
        is_dropped: &dyn Fn(&Outcome) -> bool,
    ) {
        let first = Source {
            epoch,
            acknowledged: 0,
            consumed: 0,
            last_message: LastMessage::Kept,
            due: epoch,
            doubted: None,
            opened: None,
            loss: None,
        };
        self.sources.entry(shard).or_insert(first).search(shard, ledger, is_dropped);
    }

    /// Records what an envelope shows, and returns whether it must stay out of blocks.
    pub(super) fn observe<S: Store>(&mut self, envelope: &Envelope, ledger: &Ledger<S>) -> bool {
        let Some(source) = self.sources.get_mut(&envelope.source()) else { return false };
        let epoch = envelope.seal.outcome.epoch;
        source.acknowledged = source.acknowledged.max(envelope.contents.consumed);
        let is_unknown = source.last_message == LastMessage::Unknown;
        if is_unknown && epoch > ledger.fence(envelope.source()) && has_opening(envelope) {
            source.opened = Some(source.opened.map_or(epoch, |known| known.min(epoch)));
        }
        let is_refuted = |evidence: Evidence| match evidence {
            Evidence::NoOpening(epoch) => !is_unknown || self.is_leaving || source.opened == Some(epoch),
            Evidence::Retraction(count) => count <= source.acknowledged,
            Evidence::Conclusive => false,
        };
        source.loss.take_if(|it| is_refuted(it.evidence));
        let Some(evidence) = evidence(envelope, source.due, ledger).filter(|it| !is_refuted(*it)) else {
            let skips_doubted =
                source.doubted.is_some_and(|it| ledger.fence(envelope.source()) < it && it < epoch);
            return (epoch >= source.epoch && source.is_on_hold())
                || (is_unknown && !self.is_leaving && skips_doubted);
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
            let is_opened =
                source.last_message == LastMessage::Unknown && ledger.fence(*shard) >= source.epoch;
            if is_opened || ledger.is_repaired(*shard, source.epoch) {
                source.last_message = LastMessage::Settled;
            }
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

    /// The recovered shards whose channels may be broken: nothing has arrived since, and the last message is unknown.
    pub(crate) fn unverified_channels(&self, sealed: Height) -> Vec<GroupId> {
        let is_unverified = |it: &Source| it.last_message == LastMessage::Unknown && !it.is_broken(sealed);
        self.sources.iter().filter(|(_, source)| is_unverified(source)).map(|(shard, _)| *shard).collect()
    }
}

pub(super) fn latest_recovery(directory: &Directory, shard: GroupId) -> Option<Epoch> {
    directory.recoveries(shard, Epoch(0)).last().map(|it| it.certificate.recovery.epoch)
}

/// Whether a shard's chain has blocks of an epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Span {
    Blocks,
    /// A later recovery follows a higher block, which may be of this epoch or of the one before.
    InDoubt,
}

/// A shard's ended epochs after its first, without those that have no blocks.
fn spans(directory: &Directory, shard: GroupId) -> Vec<(Epoch, Span)> {
    let end = |record: &EpochRecord| directory.epoch_end(record, |_| None).map(|(height, _)| height);
    let bases = |after: Epoch| directory.recoveries(shard, after).map(|it| it.certificate.recovery.height);
    let span = |(previous, record): (&EpochRecord, &EpochRecord)| match end(previous).zip(end(record)) {
        Some((start, end)) => (start < end).then_some((record.epoch, Span::Blocks)),
        None => (bases(previous.epoch).next()? < bases(record.epoch).min()?)
            .then_some((record.epoch, Span::InDoubt)),
    };
    directory.epochs(shard).zip(directory.epochs(shard).skip(1)).filter_map(span).collect()
}

/// Whether a repair covers the dropped blocks of an epoch. One within that epoch preceded their loss.
fn is_repaired_after<S: Store>(epoch: Epoch, shard: GroupId, ledger: &Ledger<S>) -> bool {
    ledger.is_repaired(shard, Epoch(epoch.0.saturating_add(1)))
}

fn evidence<S: Store>(envelope: &Envelope, due: Epoch, ledger: &Ledger<S>) -> Option<Evidence> {
    let (source, contents) = (envelope.source(), &envelope.contents);
    if ledger.shows_loss(envelope) {
        if contents.first < ledger.consumed(source) || ledger.awaits_repair(envelope) {
            return Some(Evidence::Conclusive);
        }
        if contents.consumed < ledger.acknowledged(source) {
            return Some(Evidence::Retraction(ledger.acknowledged(source)));
        }
    }
    let (epoch, fence) = (envelope.seal.outcome.epoch, ledger.fence(source));
    if contents.first != ledger.consumed(source) || contents.messages.is_empty() || epoch <= fence {
        return None;
    }
    let unopened =
        if fence < due && due < epoch { Some(due) } else { (!has_opening(envelope)).then_some(epoch) };
    unopened.filter(|it| !ledger.is_repaired(source, *it)).map(Evidence::NoOpening)
}

fn has_opening(envelope: &Envelope) -> bool {
    envelope.contents.messages.iter().any(|it| matches!(Message::decode(it), Ok(Message::Opened { .. })))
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

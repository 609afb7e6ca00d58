//! The collection of seal shares in a large group: a block's proposer collects them and broadcasts the seal.
//!
//! If the seal is overdue, a member broadcasts its shares. Seals form in order, so one faulty collector holds up all
//! later blocks, and it is therefore passed over for a while.

use super::Sealing;
use crate::context::{Context, Step};
use crate::event::{Class, Recipient, Timer};
use crate::message::Message;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use witan_consensus::engine::{Tick, To};
use witan_consensus::fanout::{Backoff, Fanout};
use witan_ledger::Store;
use witan_types::{Height, SealShare, ValidatorIndex};

/// The time for which a collector is passed over after its seal was overdue.
const DOUBT: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct Collection {
    /// The collectors that are passed over, each until this time.
    doubted: BTreeMap<ValidatorIndex, Tick>,
    /// When the share of each unsealed block was last sent. Each seal is timed from then, so that the delays of slow
    /// collectors do not add up.
    sent: BTreeMap<Height, Tick>,
    /// The unsealed heights whose share has gone only to a collector.
    withheld: BTreeSet<Height>,
    /// The height whose seal the running timer waits for.
    awaited: Option<Height>,
    /// The height whose seal was last overdue.
    overdue: Height,
    backoff: Backoff,
}

/// This member's fanout, if shares are collected.
fn fanout<S>(cx: &Context<S>) -> Option<Fanout> {
    let me = cx.members.own_index().filter(|_| Collection::is_active(cx))?;
    let mut fanout = Fanout::new(cx.members.committee(), me);
    fanout.set_collectors(cx.members.collectors());
    Some(fanout)
}

fn send<S>(cx: &Context<S>, step: &mut Step, recipients: Vec<To>, message: &Message) {
    for to in recipients {
        let to = match to {
            To::All => Some(Recipient::Validators),
            To::One(member) => cx.members.node(member).map(Recipient::Node),
        };
        to.into_iter().for_each(|to| step.send(to, Class::Consensus, message));
    }
}

impl Collection {
    /// Whether shares are collected, so that [`Timer::Seal`] and not the heartbeat retransmits them.
    pub(crate) fn is_active<S>(cx: &Context<S>) -> bool {
        let members = &cx.members;
        members.collectors().count() > 0 && members.own_index().is_some() && members.committee().quorum() > 1
    }

    /// Sends this member's share of a block for the first time.
    pub(crate) fn send_share<S>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        proposer: ValidatorIndex,
        share: SealShare,
    ) {
        self.sent.insert(share.outcome.height, step.now.tick);
        let is_doubted = self.doubted.get(&proposer).is_some_and(|until| step.now.tick < *until);
        // The collector of an epoch's last block stops answering for that epoch as soon as it has the seal.
        let fanout = fanout(cx).filter(|_| !is_doubted && share.outcome.next_epoch.is_none());
        let recipients = fanout.map_or_else(|| vec![To::All], |fanout| fanout.of_vote(proposer, None));
        self.withheld.extend((recipients != [To::All]).then_some(share.outcome.height));
        send(cx, step, recipients, &Message::Shares { again: false, shares: vec![share] });
    }

    /// Broadcasts the seals that this member has collected, without waiting for those of earlier blocks. It also broadcasts
    /// a seal that it completes from the fallback of other members, because they may lack its share.
    pub(crate) fn announce<S>(&self, cx: &Context<S>, step: &mut Step, sealing: &mut Sealing) {
        let Some(me) = cx.members.own_index().filter(|_| Collection::is_active(cx)) else { return };
        let seals = sealing.assemble(cx.members.committee(), |header| {
            header.proposer == me || self.withheld.contains(&header.height)
        });
        if !seals.is_empty() {
            let recipients = fanout(cx).map(|fanout| fanout.of_certificate(me)).unwrap_or_default();
            send(cx, step, recipients, &Message::Seals(seals));
        }
    }

    /// Sets the timer for the lowest executed block without a seal, unless it is running.
    pub(crate) fn await_seal<S: Store>(&mut self, cx: &Context<S>, step: &mut Step, sealing: &Sealing) {
        if self.sent.first_key_value().is_some_and(|(height, _)| *height <= sealing.sealed()) {
            self.sent = self.sent.split_off(&sealing.sealed().saturating_add(1));
            self.withheld.retain(|height| *height > sealing.sealed());
            self.backoff.on_progress();
        }
        let height = sealing.unsealed().map(|header| header.height).filter(|_| Collection::is_active(cx));
        if let Some(height) = height.filter(|_| self.awaited != height) {
            let base = Duration::from_millis(cx.ledger.parameters().base_timeout_ms);
            let waited =
                self.sent.get(&height).map_or(Duration::ZERO, |sent| step.now.tick.0.saturating_sub(sent.0));
            let delay = self.backoff.delay(cx.members.committee().size(), base);
            step.effects.timers.push((Timer::Seal, delay.saturating_sub(waited)));
        }
        self.awaited = height;
    }

    /// Broadcasts this member's shares if the block that the timer waited for is still unsealed.
    pub(crate) fn on_timer<S>(&mut self, cx: &Context<S>, step: &mut Step, sealing: &Sealing) {
        let (awaited, shares) = (self.awaited.take(), sealing.own_shares());
        let Some(header) = sealing.unsealed().filter(|header| Some(header.height) == awaited) else { return };
        self.sent.values_mut().for_each(|sent| *sent = step.now.tick);
        let Some(fanout) = fanout(cx).filter(|_| !shares.is_empty()) else { return };
        self.doubted.insert(header.proposer, Tick(step.now.tick.0.saturating_add(DOUBT)));
        self.backoff.on_retransmission();
        self.withheld.clear();
        // Every member that is asked for the seal answers, so the first fallback asks only a few.
        let again = std::mem::replace(&mut self.overdue, header.height) == header.height;
        if !again {
            let neighbours = fanout.neighbours().into_iter().map(To::One).collect();
            send(cx, step, neighbours, &Message::Shares { again: true, shares: shares.clone() });
        }
        step.send(Recipient::Validators, Class::Consensus, &Message::Shares { again, shares });
    }
}

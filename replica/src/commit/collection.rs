//! The collection of seal shares in a large group: a block's proposer collects them and broadcasts the seal.
//!
//! If the seal is overdue, a member broadcasts its shares. Seals form in order, so one faulty collector holds up all
//! later blocks, and it is therefore passed over for a while.

use crate::context::{Context, Step};
use crate::event::{Class, Recipient, Timer};
use crate::message::Message;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_consensus::engine::{Tick, To};
use witan_consensus::fanout::{Backoff, Fanout};
use witan_ledger::Store;
use witan_types::{Header, Height, SealShare, SealedHeader, ValidatorIndex};

/// The time for which a collector is passed over after its seal was overdue.
const DOUBT: Duration = Duration::from_secs(30);
/// The number of members that the first fallback asks for seals. They are few, since usually none has one.
const FIRST_ASKED: usize = 3;

#[derive(Debug, Default)]
pub(crate) struct Collection {
    /// The collectors that are passed over, each until this time.
    doubted: BTreeMap<ValidatorIndex, Tick>,
    /// The height whose seal the running timer waits for.
    awaited: Option<Height>,
    /// The height whose seal was last overdue.
    overdue: Height,
    backoff: Backoff,
}

/// This member's fanout, if shares are collected.
fn fanout<S>(cx: &Context<S>) -> Option<Fanout> {
    let (me, committee) = (cx.members.own_index()?, cx.members.committee());
    if cx.members.collectors().count() == 0 || committee.quorum() == 1 {
        return None;
    }
    let mut fanout = Fanout::new(committee, me);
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
        fanout(cx).is_some()
    }

    /// Sends this member's share of a block for the first time.
    pub(crate) fn send_share<S>(
        &self,
        cx: &Context<S>,
        step: &mut Step,
        proposer: ValidatorIndex,
        share: SealShare,
    ) {
        let is_doubted = self.doubted.get(&proposer).is_some_and(|until| step.now.tick < *until);
        // The collector of an epoch's last block stops answering for that epoch as soon as it has the seal.
        let fanout = fanout(cx).filter(|_| !is_doubted && share.outcome.next_epoch.is_none());
        let recipients = fanout.map_or_else(|| vec![To::All], |fanout| fanout.of_vote(proposer, None));
        send(cx, step, recipients, &Message::Shares { again: false, shares: vec![share] });
    }

    /// Broadcasts a seal if this member is its collector.
    pub(crate) fn on_sealed<S>(&mut self, cx: &Context<S>, step: &mut Step, sealed: &SealedHeader) {
        let Some(fanout) = fanout(cx) else { return };
        self.backoff.on_progress();
        let recipients = fanout.of_certificate(sealed.header.proposer);
        if !recipients.is_empty() {
            send(cx, step, recipients, &Message::Seals(vec![sealed.seal.clone()]));
        }
    }

    /// Sets the timer for the lowest executed block without a seal, unless it is running.
    pub(crate) fn await_seal<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        unsealed: Option<&Header>,
    ) {
        let height = unsealed.map(|header| header.height).filter(|_| Collection::is_active(cx));
        if std::mem::replace(&mut self.awaited, height) != height && height.is_some() {
            let base = Duration::from_millis(cx.ledger.parameters().base_timeout_ms);
            step.effects.timers.push((Timer::Seal, self.backoff.delay(cx.members.committee().size(), base)));
        }
    }

    /// Broadcasts this member's `shares` if the block that the timer waited for is still `unsealed`.
    pub(crate) fn on_timer<S>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        unsealed: Option<&Header>,
        shares: Vec<SealShare>,
    ) {
        let awaited = self.awaited.take();
        let Some(header) = unsealed.filter(|header| Some(header.height) == awaited && !shares.is_empty())
        else {
            return;
        };
        let Some(me) = cx.members.own_index() else { return };
        self.doubted.insert(header.proposer, Tick(step.now.tick.0.saturating_add(DOUBT)));
        self.backoff.on_retransmission();
        if std::mem::replace(&mut self.overdue, header.height) == header.height {
            return step.send(Recipient::Validators, Class::Sync, &Message::Shares { again: true, shares });
        }
        let (asking, silent) = (
            Message::Shares { again: true, shares: shares.clone() },
            Message::Shares { again: false, shares },
        );
        let others = cx.members.nodes().iter().cycle().skip(me.at() + 1).take(cx.members.nodes().len() - 1);
        for (place, node) in others.enumerate() {
            step.send(
                Recipient::Node(*node),
                Class::Sync,
                if place < FIRST_ASKED { &asking } else { &silent },
            );
        }
    }
}

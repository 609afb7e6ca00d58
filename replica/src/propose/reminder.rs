//! Reminders to the leader of a BFT group. The sender of a transaction or batch may have reached every member but the
//! leader, so a member passes it on before it suspects the leader of ignoring it.

use super::undecided::UndecidedBlocks;
use crate::batches::BatchStore;
use crate::context::{Context, Step};
use crate::event::{Class, Recipient, Timer};
use crate::message::{Message, chunks};
use crate::pool::Pool;
use std::time::Duration;
use witan_ledger::{MAX_NAMED_BATCHES, Store};
use witan_types::{Hash, NodeId, TxId};

/// Checks per base timeout. Work is passed on at its second check, which leaves half the timeout for its block.
const CHECKS_PER_TIMEOUT: u32 = 4;
/// The transaction bytes that all members together pass on in one check, if each sends more than one transaction.
const GROUP_BYTES: usize = 512 * 1024;

/// The oldest item of a queue that no proposal contains. A leader that is merely busy keeps changing it.
#[derive(Debug)]
struct Head<T> {
    item: Option<T>,
    /// The leader that was reminded of it.
    sent_to: Option<NodeId>,
    checks: u32,
}

impl<T> Default for Head<T> {
    fn default() -> Head<T> {
        Head { item: None, sent_to: None, checks: 0 }
    }
}

impl<T: PartialEq> Head<T> {
    /// Records the current head. Returns the leader if it must be reminded, which is repeated ever more rarely.
    fn check(&mut self, item: Option<T>, leader: Option<NodeId>) -> Option<Recipient> {
        if item.is_none() || item != self.item {
            *self = Head { item, sent_to: None, checks: 0 };
            return None;
        }
        if self.checks >= CHECKS_PER_TIMEOUT && self.checks.is_power_of_two() {
            self.sent_to = None;
        }
        self.checks = self.checks.saturating_add(1);
        (self.sent_to.replace(leader?) != leader).then_some(Recipient::Node(leader?))
    }
}

#[derive(Debug, Default)]
pub(super) struct Reminder {
    is_timer_set: bool,
    /// By arrival number.
    transactions: Head<u64>,
    batches: Head<Hash>,
}

impl Reminder {
    pub(super) fn set_timer<S: Store>(&mut self, cx: &Context<S>, step: &mut Step) {
        if !std::mem::replace(&mut self.is_timer_set, true) {
            let timeout = Duration::from_millis(cx.ledger.parameters().base_timeout_ms);
            step.effects.timers.push((Timer::Remind, timeout / CHECKS_PER_TIMEOUT));
        }
    }

    pub(super) fn on_timer<S>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        leader: Option<NodeId>,
        (pool, batches, undecided): (&Pool, &BatchStore, &UndecidedBlocks),
    ) {
        self.is_timer_set = false;
        // The forwarder has already sent this node's own transactions to the leader.
        let is_missing = |id: TxId| !pool.is_responsible(&id) && !undecided.has_proposed(&id);
        let mut waiting = pool.mempool().since(0).filter(|(_, tx)| is_missing(tx.id())).peekable();
        if let Some(leader) = self.transactions.check(waiting.peek().map(|(arrival, _)| *arrival), leader) {
            let mut room = GROUP_BYTES / cx.members.nodes().len().max(1);
            let list = waiting.map(|(_, tx)| tx.clone()).take_while(|tx| {
                let fits = room > 0;
                room = room.saturating_sub(tx.size());
                fits
            });
            for chunk in chunks(list.collect()) {
                step.send(leader, Class::Transactions, &Message::Transactions(chunk));
            }
        }
        let mut ready = batches.ready().filter(|it| !undecided.has_named(&it.name.digest)).peekable();
        let head = ready.peek().copied();
        if let Some(leader) = self.batches.check(head.map(|it| it.name.digest), leader) {
            let of_author = ready.filter(|it| it.author() == head.and_then(|head| head.author()));
            for held in of_author.filter_map(|it| it.certificate()).take(MAX_NAMED_BATCHES) {
                step.send(leader, Class::Transactions, &Message::BatchReady(held));
            }
        }
    }
}

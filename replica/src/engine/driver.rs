//! The persist-before-send rule: engine messages are buffered until the records they depend on are durable.

use crate::event::{Class, Outgoing, Recipient, Truncation};
use crate::message::Message;
use std::collections::{BTreeMap, VecDeque};
use std::mem;
use std::time::Duration;
use witan_consensus::engine::{CommitNews, Engine, Input, Outputs, Seq, Tick, To};
use witan_types::{Height, NodeId, Wire};

/// Maximum size of the buffered messages. Further ones are dropped, which the engine treats as ordinary
/// message loss and retransmits.
const MAX_HELD_BYTES: usize = 64 * 1024 * 1024;

/// An engine and the outgoing messages that are waiting for its records.
#[derive(Debug)]
pub(crate) struct Driver<E: Engine> {
    engine: E,
    /// The last record passed to the host to persist.
    recorded: Seq,
    /// The last record reported as durable.
    durable: Seq,
    /// Messages that depend on no record and can be sent immediately.
    immediate: Vec<Outgoing>,
    /// The commit notice for each member that no later message has superseded. They depend on no record either.
    notices: BTreeMap<NodeId, Outgoing>,
    /// FIFO queue of buffered messages, each with the record that it waits for.
    held: VecDeque<(Seq, Outgoing)>,
    held_bytes: usize,
    /// The validators' node IDs, in committee order.
    nodes: Vec<NodeId>,
    /// The last `Input::Pending` value given to the engine.
    pending: bool,
    /// The highest height given to the engine as `Input::Stable`.
    stable: Height,
    /// The last view timer set, and its deadline.
    view_timer: Option<(E::Timer, Tick)>,
}

impl<E: Engine> Driver<E> {
    pub(crate) fn new(engine: E, durable: Seq, nodes: Vec<NodeId>) -> Driver<E> {
        Driver {
            engine,
            recorded: durable,
            durable,
            immediate: Vec::new(),
            notices: BTreeMap::new(),
            held: VecDeque::new(),
            held_bytes: 0,
            nodes,
            pending: false,
            stable: 0,
            view_timer: None,
        }
    }

    pub(crate) fn engine(&self) -> &E {
        &self.engine
    }

    /// Steps the engine, tracking the durable record, the stable height and the view timer.
    pub(crate) fn step(&mut self, now: Tick, input: Input<E>) -> Outputs<E> {
        match &input {
            Input::Durable(seq) => self.durable = self.durable.max(*seq),
            Input::Stable(sealed) => self.stable = self.stable.max(sealed.header.height),
            _ => {}
        }
        let outputs = self.engine.step(now, input);
        self.note_view_timer(now, &outputs);
        outputs
    }

    /// Records the view timer's deadline, if `outputs` set that timer.
    pub(crate) fn note_view_timer(&mut self, now: Tick, outputs: &Outputs<E>) {
        let Some(timer) = self.engine.view_timer() else { return };
        if let Some((_, after)) = outputs.timers.iter().rev().find(|(set, _)| *set == timer) {
            self.view_timer = Some((timer, Tick(now.0.saturating_add(*after))));
        }
    }

    /// Time until the current view times out, if its timer is running and has not fired.
    pub(crate) fn next_timeout(&self, now: Tick) -> Option<Duration> {
        let running = self.engine.view_timer()?;
        let (_, due) = self.view_timer.filter(|(timer, _)| *timer == running)?;
        due.0.checked_sub(now.0).filter(|left| !left.is_zero())
    }

    /// Moves the messages out of `outputs` and buffers those that must wait for durable records. Returns the
    /// log prefix that may be deleted.
    ///
    /// The newest record is never truncated: a validator that has signed and restarts with an empty log
    /// assumes that its records are lost, and stops voting.
    ///
    /// # Panics
    /// If the engine's record numbers are not ascending.
    pub(crate) fn hold(&mut self, outputs: &mut Outputs<E>) -> Option<Truncation> {
        if let Some((seq, _)) = outputs.persist.last() {
            assert!(*seq > self.recorded, "records must ascend");
            self.recorded = *seq;
        }
        for (to, message) in mem::take(&mut outputs.at_once) {
            let Some(outgoing) = self.outgoing(to, &message) else { continue };
            match (outgoing.to, E::commit_news(&message)) {
                (Recipient::Node(node), CommitNews::Notice) if !outputs.decided.is_empty() => {
                    self.notices.insert(node, outgoing);
                }
                // Without a decision, a message in the form of a notice is a heartbeat or a probe.
                (Recipient::Node(node), CommitNews::Notice | CommitNews::Included) => {
                    self.notices.remove(&node);
                    self.immediate.push(outgoing);
                }
                _ => self.immediate.push(outgoing),
            }
        }
        for (to, message) in mem::take(&mut outputs.send) {
            let Some(outgoing) = self.outgoing(to, &message) else { continue };
            let bytes = outgoing.bytes.len();
            if self.held_bytes + bytes <= MAX_HELD_BYTES {
                self.held_bytes += bytes;
                self.held.push_back((self.recorded, outgoing));
            }
        }
        let first = outputs.truncate?;
        Some(Truncation { before: first.min(self.recorded), stable: self.stable })
    }

    fn outgoing(&self, to: To, message: &E::Message) -> Option<Outgoing> {
        let to = match to {
            To::All => Recipient::Validators,
            To::One(index) => Recipient::Node(*self.nodes.get(index.at())?),
        };
        let bytes = Message::Engine(message.encode()).bytes();
        Some(Outgoing { to, class: Class::Consensus, bytes })
    }

    /// Takes the messages that can be sent: the immediate ones, then those whose records are durable, oldest
    /// first.
    pub(crate) fn released(&mut self) -> Vec<Outgoing> {
        let mut released = mem::take(&mut self.immediate);
        while let Some((_, message)) = self.held.pop_front_if(|(seq, _)| *seq <= self.durable) {
            self.held_bytes -= message.bytes.len();
            released.push(message);
        }
        released
    }

    pub(crate) fn has_notices(&self) -> bool {
        !self.notices.is_empty()
    }

    /// Takes the commit notices of the members for which they are due.
    pub(crate) fn take_notices(&mut self, is_due: &dyn Fn(&NodeId) -> bool) -> Vec<Outgoing> {
        self.notices.extract_if(.., |member, _| is_due(member)).map(|(_, notice)| notice).collect()
    }

    /// Whether any message is waiting for its records.
    pub(crate) fn holds_back(&self) -> bool {
        !self.held.is_empty()
    }

    /// Stores `pending` and returns whether it differs from the last value given to the engine.
    pub(crate) fn pending_changed(&mut self, pending: bool) -> bool {
        mem::replace(&mut self.pending, pending) != pending
    }
}

#[cfg(test)]
mod tests;

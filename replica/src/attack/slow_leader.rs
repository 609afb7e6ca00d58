//! The slow-leader attack: one empty block shortly before each timeout, and correct behaviour otherwise.
//!
//! The attack wraps the engine, because rewriting its messages would break the chain of a pipelining leader.
//! It times each proposal by the engine's own view timer, so it adapts to whatever timeout the honest members
//! apply to it.

use crate::event::Now;
use crate::replica::{Open, Opened, Replica, open_member, open_member_with};
use crate::signing::Credentials;
use borsh::{BorshDeserialize, BorshSerialize};
use std::sync::Arc;
use witan_consensus::engine::{
    Draft, Engine, EngineStatus, Input, Instance, Outputs, Rejected, Seq, Setup, Tick, Turn, Unsigned,
    Verified,
};
use witan_consensus::hotstuff::HotStuff;
use witan_consensus::marks::Mark;
use witan_consensus::pbft::Pbft;
use witan_ledger::{LedgerError, Store};
use witan_types::{Block, Committee, EngineKind, FaultModel, Payload, ValidatorIndex, Wire};

/// The percentage of the timeout that passes before a proposal. The rest covers jitter and the votes.
const DELAY_PERCENT: u32 = 80;

/// Like [`open_slow_member`], without credentials.
///
/// # Errors
/// As [`open_member`].
#[deprecated(note = "signs only in the first epoch: use `open_slow_member`")]
#[expect(deprecated, reason = "released API")]
pub fn open_slow_leader<S: Store + Send + 'static>(
    open: Open<'_, S>,
    now: Now,
) -> Result<Opened, LedgerError> {
    match open.genesis.engine(open.group) {
        Some(EngineKind::HotStuff) => open_with::<HotStuff, S>(open, now),
        Some(EngineKind::Pbft) => open_with::<Pbft, S>(open, now),
        Some(EngineKind::Raft | EngineKind::Paxos | EngineKind::PrimaryBackup) | None => {
            crate::replica::open_group(open, now)
        }
    }
}

/// Like [`open_member`], for a validator that performs [`Attack::SlowLeader`](super::Attack::SlowLeader) in the
/// epochs of its group's first engine. A group that tolerates no Byzantine faults opens unchanged.
///
/// # Errors
/// As [`open_member`].
pub fn open_slow_member<S: Store + Send + 'static>(
    open: Open<'_, S>,
    credentials: Credentials,
    now: Now,
) -> Result<Opened, LedgerError> {
    match open.genesis.engine(open.group) {
        Some(EngineKind::HotStuff) => open_member_with(open, credentials, now, Slow::<HotStuff>::open),
        Some(EngineKind::Pbft) => open_member_with(open, credentials, now, Slow::<Pbft>::open),
        Some(EngineKind::Raft | EngineKind::Paxos | EngineKind::PrimaryBackup) | None => {
            open_member(open, credentials, now)
        }
    }
}

#[expect(deprecated, reason = "released API")]
fn open_with<E: Engine + Send + 'static, S: Store + Send + 'static>(
    open: Open<'_, S>,
    now: Now,
) -> Result<Opened, LedgerError> {
    let (replica, verifier, effects) = Replica::<Slow<E>, S>::open(open, now)?;
    Ok((Box::new(replica), verifier, effects))
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
enum Timer<T> {
    Engine(T),
    Propose,
}

impl<T: Wire> Wire for Timer<T> {
    const MAX_BYTES: usize = 1 + T::MAX_BYTES;
}

/// An engine whose payloads are emptied and delayed.
#[derive(Debug)]
struct Slow<E> {
    engine: E,
    /// The latest payload for a turn, not yet given to the engine.
    held: Option<(Turn, Draft)>,
    /// Whether the view timer is about to fire.
    is_due: bool,
}

impl<E: Engine> Slow<E> {
    /// Forwards the engine's outputs, and schedules a proposal whenever they set the view timer.
    fn wrap(&mut self, outputs: Outputs<E>) -> Outputs<Self> {
        let Outputs { at_once, persist, truncate, send, timers, want, validate, decided, behind, accuse } =
            outputs;
        let timeout = timers.iter().rfind(|(timer, _)| Some(*timer) == self.engine.view_timer());
        let propose = timeout.map(|(_, wait)| (Timer::Propose, wait.saturating_mul(DELAY_PERCENT) / 100));
        self.is_due &= propose.is_none();
        let timers =
            timers.into_iter().map(|(timer, wait)| (Timer::Engine(timer), wait)).chain(propose).collect();
        Outputs { at_once, persist, truncate, send, timers, want, validate, decided, behind, accuse }
    }

    /// Releases the held payload, emptied, once it is due. Without a running view timer no member is waiting,
    /// so a delay would gain nothing.
    fn release(&mut self) -> Option<Input<E>> {
        let (turn, draft) = self.held.take_if(|_| self.is_due || self.engine.view_timer().is_none())?;
        self.is_due = false;
        Some(Input::Payload(turn, Draft { payload: Payload::default(), ..draft }))
    }
}

impl<E: Engine> Engine for Slow<E> {
    type Message = E::Message;
    type Record = E::Record;
    type Timer = Timer<E::Timer>;
    const KIND: EngineKind = E::KIND;
    const VERSION: u16 = E::VERSION;
    const FAULTS: FaultModel = E::FAULTS;

    fn open(setup: Setup, records: Vec<(Seq, E::Record)>) -> (Self, Outputs<Self>) {
        let (engine, outputs) = E::open(setup, records);
        let mut slow = Slow { engine, held: None, is_due: false };
        let outputs = slow.wrap(outputs);
        (slow, outputs)
    }

    fn verify(
        instance: &Instance,
        committee: &Committee,
        from: ValidatorIndex,
        message: E::Message,
    ) -> Result<Verified<E::Message>, Rejected> {
        E::verify(instance, committee, from, message)
    }

    fn blocks(message: &E::Message) -> Vec<&Arc<Block>> {
        E::blocks(message)
    }

    fn step(&mut self, now: Tick, input: Input<Self>) -> Outputs<Self> {
        let input = match input {
            Input::Payload(turn, draft) => {
                self.held = Some((turn, draft));
                self.release()
            }
            Input::Timeout(Timer::Propose) => {
                self.is_due = true;
                self.release()
            }
            Input::Timeout(Timer::Engine(timer)) => Some(Input::Timeout(timer)),
            Input::Message(message) => Some(Input::Message(message)),
            Input::Validated(id, verdict) => Some(Input::Validated(id, verdict)),
            Input::Durable(seq) => Some(Input::Durable(seq)),
            Input::Stable(sealed) => Some(Input::Stable(sealed)),
            Input::Pending(pending) => Some(Input::Pending(pending)),
            Input::Ahead(member) => Some(Input::Ahead(member)),
            Input::Leaving => Some(Input::Leaving),
            Input::Disconnected(member) => Some(Input::Disconnected(member)),
            Input::View(view) => Some(Input::View(view)),
            Input::Collectors(collectors) => Some(Input::Collectors(collectors)),
            Input::Signed(statement, signature) => Some(Input::Signed(statement, signature)),
        };
        let outputs = input.map(|input| self.engine.step(now, input)).unwrap_or_default();
        self.wrap(outputs)
    }

    fn mark(&self) -> Option<Mark> {
        self.engine.mark()
    }

    fn unsigned(&self) -> Vec<Unsigned> {
        self.engine.unsigned()
    }

    fn status(&self) -> EngineStatus {
        self.engine.status()
    }

    fn view_timer(&self) -> Option<Self::Timer> {
        self.engine.view_timer().map(Timer::Engine)
    }
}

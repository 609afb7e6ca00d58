//! An epoch's engine with its types erased.

use super::driver::Driver;
use crate::event::{Outgoing, Timer, Truncation};
use crate::verify::{EngineVerify, verify_engine};
use std::any::Any;
use std::fmt::Debug;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{
    Draft, Engine, EngineStatus, Evidence, Input, Outputs, Seq, Setup, Suspicion, Tick, Turn, Unsigned,
    Verdict, Verified,
};
use witan_consensus::marks::Mark;
use witan_consensus::statement::Settled;
use witan_consensus::with_engine;
use witan_types::{
    Block, BlockId, EngineKind, Epoch, Height, NodeId, SealedHeader, Signature, SignerSet, ValidatorIndex,
    View, Wire,
};

/// An [`Input`] of any engine.
#[expect(clippy::large_enum_variant, reason = "inputs are consumed one by one, never stored in numbers")]
pub(crate) enum EngineInput {
    Message(Box<dyn Any + Send>),
    Timeout(Vec<u8>),
    Payload(Turn, Draft),
    Validated(BlockId, Verdict),
    Durable(Seq),
    Stable(SealedHeader),
    Pending(bool),
    Ahead(ValidatorIndex),
    Leaving,
    Disconnected(ValidatorIndex),
    View(View),
    Collectors(SignerSet),
    Signed(Unsigned, Option<Signature>),
}

/// The [`Outputs`] of any engine, except its messages, which wait for their records.
#[derive(Default)]
pub(crate) struct EngineOutputs {
    pub(crate) persist: Vec<(Seq, Vec<u8>)>,
    /// The blocks in those records.
    pub(crate) recorded: Vec<Arc<Block>>,
    pub(crate) truncate: Option<Truncation>,
    pub(crate) timers: Vec<(Timer, Duration)>,
    pub(crate) want: Option<Turn>,
    pub(crate) validate: Vec<Arc<Block>>,
    pub(crate) decided: Vec<Arc<Block>>,
    /// Whether this member has decided them as the leader, and the driver holds its commit notices.
    pub(crate) has_new_notices: bool,
    pub(crate) behind: Option<Height>,
    pub(crate) accuse: Vec<Evidence>,
}

/// The methods of [`Driver`], for any engine.
pub(crate) trait AnyEngine: Send + Debug {
    fn step(&mut self, now: Tick, input: EngineInput) -> EngineOutputs;
    fn status(&self) -> EngineStatus;
    fn mark(&self) -> Option<Mark>;
    fn suspicion(&self) -> Option<Suspicion>;
    fn next_timeout(&self, now: Tick) -> Option<Duration>;
    fn released(&mut self) -> Vec<Outgoing>;
    fn take_notices(&mut self, is_due: &dyn Fn(&NodeId) -> bool) -> Vec<Outgoing>;
    fn holds_back(&self) -> bool;
    fn pending_changed(&mut self, pending: bool) -> bool;
    fn collectors_changed(&mut self, collectors: SignerSet) -> bool;
    fn settled(&self) -> Settled;
    fn unsigned(&self) -> Vec<Unsigned>;
}

/// The inputs for starting an engine.
pub(crate) struct Launch {
    pub(crate) now: Tick,
    pub(crate) setup: Setup,
    /// The members' node IDs, in committee order.
    pub(crate) nodes: Vec<NodeId>,
    /// The engine numbers its records from 1 in every epoch, and the log from this offset.
    pub(crate) offset: Seq,
    pub(crate) records: Vec<(Seq, Vec<u8>)>,
}

/// A running engine. A replica has its own type `E`, which tests use for wrappers and mutants, and runs it in every
/// epoch of that kind.
#[derive(Debug)]
pub(crate) enum Running<E: Engine> {
    Own(Box<Adapter<E>>),
    Other(Erased),
}

/// With these bounds, only `E` and the store decide a replica's auto traits, which are part of the released API.
type Erased = Box<dyn AnyEngine + Sync + UnwindSafe + RefUnwindSafe>;

/// Not generic, so that the engines are compiled here once, and not in each crate that opens a replica.
fn start_erased(kind: EngineKind, launch: Launch) -> (Erased, EngineOutputs) {
    with_engine!(kind, E => {
        let (adapter, outputs) = Adapter::start(launch, E::open);
        (Box::new(adapter), outputs)
    })
}

impl<E: Engine + Send> Running<E> {
    /// Starts an engine of `kind`, with `open` if that is the kind of `E`.
    ///
    /// # Panics
    /// If a record does not decode: voting without it could cause equivocation.
    pub(crate) fn start(
        kind: EngineKind,
        launch: Launch,
        open: impl FnOnce(Setup, Vec<(Seq, E::Record)>) -> (E, Outputs<E>),
    ) -> (Running<E>, EngineOutputs) {
        if kind == E::KIND {
            let (adapter, outputs) = Adapter::start(launch, open);
            (Running::Own(Box::new(adapter)), outputs)
        } else {
            let (engine, outputs) = start_erased(kind, launch);
            (Running::Other(engine), outputs)
        }
    }

    pub(crate) fn get(&self) -> &(dyn AnyEngine + '_) {
        match self {
            Running::Own(adapter) => adapter.as_ref(),
            Running::Other(engine) => engine.as_ref(),
        }
    }

    pub(crate) fn get_mut(&mut self) -> &mut (dyn AnyEngine + '_) {
        match self {
            Running::Own(adapter) => adapter.as_mut(),
            Running::Other(engine) => engine.as_mut(),
        }
    }
}

/// The function that verifies the messages of the engine that [`Running::start`] starts for `kind`.
pub(crate) fn verify_function<E: Engine>(kind: EngineKind) -> EngineVerify {
    #[inline(never)]
    fn erased(kind: EngineKind) -> EngineVerify {
        with_engine!(kind, Other => verify_engine::<Other>)
    }
    if kind == E::KIND { verify_engine::<E> } else { erased(kind) }
}

/// Translates between the replica's encoded values and an engine's types.
#[derive(Debug)]
pub(crate) struct Adapter<E: Engine> {
    driver: Driver<E>,
    offset: Seq,
    /// Follows each encoded timer, so that the timers of an earlier epoch's engine are ignored.
    timer_suffix: Vec<u8>,
    /// The last [`Input::Collectors`] given to the engine.
    collectors: SignerSet,
}

impl<E: Engine> Adapter<E> {
    fn start(
        Launch { now, setup, nodes, offset, records }: Launch,
        open: impl FnOnce(Setup, Vec<(Seq, E::Record)>) -> (E, Outputs<E>),
    ) -> (Adapter<E>, EngineOutputs) {
        let decode = |(seq, bytes): &(Seq, Vec<u8>)| match E::Record::decode(bytes) {
            Ok(record) => (seq.saturating_sub(offset), record),
            Err(error) => panic!("cannot decode this node's consensus record {seq}: {error}"),
        };
        let records: Vec<_> = records.iter().map(decode).collect();
        let (durable, epoch) = (records.last().map_or(0, |(seq, _)| *seq), setup.instance.epoch);
        let (engine, outputs) = open(setup, records);
        let timer_suffix = if epoch > Epoch(1) { epoch.0.to_le_bytes().to_vec() } else { Vec::new() };
        let mut adapter = Adapter {
            driver: Driver::new(engine, durable, nodes),
            offset,
            timer_suffix,
            collectors: SignerSet::default(),
        };
        adapter.driver.note_view_timer(now, &outputs);
        let outputs = adapter.erase(outputs);
        (adapter, outputs)
    }

    fn typed(&self, input: EngineInput) -> Option<Input<E>> {
        Some(match input {
            EngineInput::Message(message) => {
                Input::Message(*message.downcast::<Verified<E::Message>>().ok()?)
            }
            EngineInput::Timeout(bytes) => {
                Input::Timeout(E::Timer::decode(bytes.strip_suffix(self.timer_suffix.as_slice())?).ok()?)
            }
            EngineInput::Payload(turn, draft) => Input::Payload(turn, draft),
            EngineInput::Validated(id, verdict) => Input::Validated(id, verdict),
            EngineInput::Durable(seq) => Input::Durable(seq.checked_sub(self.offset)?),
            EngineInput::Stable(sealed) => Input::Stable(sealed),
            EngineInput::Pending(pending) => Input::Pending(pending),
            EngineInput::Ahead(member) => Input::Ahead(member),
            EngineInput::Leaving => Input::Leaving,
            EngineInput::Disconnected(member) => Input::Disconnected(member),
            EngineInput::View(view) => Input::View(view),
            EngineInput::Collectors(collectors) => Input::Collectors(collectors),
            EngineInput::Signed(statement, signature) => Input::Signed(statement, signature),
        })
    }

    fn erase(&mut self, mut outputs: Outputs<E>) -> EngineOutputs {
        let in_log = |seq: Seq| seq.saturating_add(self.offset);
        let persist = outputs.persist.iter().map(|(seq, record)| (in_log(*seq), record.encode())).collect();
        let recorded = outputs.persist.iter().filter_map(|(_, it)| E::recorded_block(it)).cloned().collect();
        let truncate =
            self.driver.hold(&mut outputs).map(|it| Truncation { before: in_log(it.before), ..it });
        let encode =
            |timer: &E::Timer| Timer::Engine([timer.encode().as_slice(), &self.timer_suffix].concat());
        let timers = outputs.timers.iter().map(|(timer, after)| (encode(timer), *after)).collect();
        let Outputs { want, validate, decided, behind, accuse, .. } = outputs;
        let has_new_notices = !decided.is_empty() && self.driver.has_notices();
        EngineOutputs {
            persist,
            recorded,
            truncate,
            timers,
            want,
            validate,
            decided,
            has_new_notices,
            behind,
            accuse,
        }
    }
}

impl<E: Engine + Send> AnyEngine for Adapter<E> {
    fn step(&mut self, now: Tick, input: EngineInput) -> EngineOutputs {
        let Some(input) = self.typed(input) else { return EngineOutputs::default() };
        let outputs = self.driver.step(now, input);
        self.erase(outputs)
    }

    fn status(&self) -> EngineStatus {
        self.driver.engine().status()
    }

    fn mark(&self) -> Option<Mark> {
        self.driver.engine().mark()
    }

    fn suspicion(&self) -> Option<Suspicion> {
        self.driver.engine().suspicion()
    }

    fn next_timeout(&self, now: Tick) -> Option<Duration> {
        self.driver.next_timeout(now)
    }

    fn released(&mut self) -> Vec<Outgoing> {
        self.driver.released()
    }

    fn take_notices(&mut self, is_due: &dyn Fn(&NodeId) -> bool) -> Vec<Outgoing> {
        self.driver.take_notices(is_due)
    }

    fn holds_back(&self) -> bool {
        self.driver.holds_back()
    }

    fn pending_changed(&mut self, pending: bool) -> bool {
        self.driver.pending_changed(pending)
    }

    fn collectors_changed(&mut self, collectors: SignerSet) -> bool {
        std::mem::replace(&mut self.collectors, collectors) != collectors
    }

    fn settled(&self) -> Settled {
        self.driver.engine().settled()
    }

    fn unsigned(&self) -> Vec<Unsigned> {
        self.driver.engine().unsigned()
    }
}

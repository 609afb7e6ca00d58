//! Engine-specific support: formatting of messages and timers, and the durable records that each message requires.

#[cfg(feature = "planted-faults")]
mod planted;
#[cfg(test)]
mod tests;

#[cfg(feature = "planted-faults")]
pub use planted::RuleFault;

use std::fmt::Debug;
use std::marker::PhantomData;
use witan_consensus::engine::WriteAheadRules;
use witan_consensus::with_engine;
use witan_types::{EngineKind, Wire};

/// Returns the type-erased [`WriteAheadRules`] of an engine.
pub(crate) fn adapter(engine: EngineKind) -> &'static dyn EngineAdapter {
    with_engine!(engine, E => &Erased::<E>(PhantomData))
}

/// A type-erased [`WriteAheadRules`] over wire bytes, for engines chosen at run time.
pub(crate) trait EngineAdapter: Debug + Sync {
    /// Formats an encoded message for the trace.
    fn message(&self, bytes: &[u8]) -> String;
    /// Formats an encoded timer for the trace.
    fn timer(&self, bytes: &[u8]) -> String;
    /// Returns the safety state of an empty disk.
    fn disk(&self) -> Box<dyn DurableState>;
}

/// A replica's durable safety state, type-erased.
pub(crate) trait DurableState: Debug + Send {
    /// Applies an encoded record that became durable.
    fn apply(&mut self, record: &[u8]);
    /// Checks that an encoded message may be sent. The error is the formatted message.
    fn allows(&self, message: &[u8]) -> Result<(), String>;
}

#[derive(Debug)]
struct Erased<E>(PhantomData<fn() -> E>);

#[derive(Debug)]
struct Disk<E: WriteAheadRules>(E::Durable);

impl<E: WriteAheadRules + 'static> EngineAdapter for Erased<E> {
    fn message(&self, bytes: &[u8]) -> String {
        format_decoded(E::Message::decode(bytes))
    }

    fn timer(&self, bytes: &[u8]) -> String {
        // After the first epoch, the replica appends the epoch's number.
        let without_epoch =
            bytes.split_last_chunk::<{ size_of::<u64>() }>().map_or(bytes, |(timer, _)| timer);
        format_decoded(E::Timer::decode(bytes).or_else(|_| E::Timer::decode(without_epoch)))
    }

    fn disk(&self) -> Box<dyn DurableState> {
        Box::new(Disk::<E>(E::Durable::default()))
    }
}

impl<E: WriteAheadRules> DurableState for Disk<E> {
    fn apply(&mut self, record: &[u8]) {
        if let Ok(record) = E::Record::decode(record) {
            E::apply(&mut self.0, record);
        }
    }

    fn allows(&self, message: &[u8]) -> Result<(), String> {
        let Ok(message) = E::Message::decode(message) else { return Ok(()) };
        if E::is_durable(&self.0, &message) { Ok(()) } else { Err(format!("{message:?}")) }
    }
}

fn format_decoded<T: Debug, E: ToString>(decoded: Result<T, E>) -> String {
    decoded.map_or_else(|error| error.to_string(), |value| format!("{value:?}"))
}

//! Opens a replica with an altered engine, such as a mutant that the simulator must detect.

use crate::event::Now;
use crate::replica::{Open, Opened, open_member_with};
use crate::signing::Credentials;
use std::panic::RefUnwindSafe;
use witan_consensus::engine::{Engine, Outputs, Seq, Setup};
use witan_ledger::{LedgerError, Store};

/// The options of [`open_custom`].
#[derive(Debug)]
#[non_exhaustive]
pub struct Custom<F> {
    /// The node's keys and the state of its log.
    pub credentials: Credentials,
    /// Replaces [`Engine::open`] whenever an engine of its kind starts.
    pub start: F,
}

impl<F> Custom<F> {
    /// Sets the required options.
    pub fn new(credentials: Credentials, start: F) -> Custom<F> {
        Custom { credentials, start }
    }
}

/// Like [`open_member`](crate::open_member), with an altered engine.
///
/// # Errors
/// If the stored ledger is inconsistent or does not match the genesis.
pub fn open_custom<E: Engine + Send + 'static, S: Store + Send + 'static>(
    open: Open<'_, S>,
    custom: Custom<
        impl Fn(Setup, Vec<(Seq, E::Record)>) -> (E, Outputs<E>) + Send + Sync + RefUnwindSafe + 'static,
    >,
    now: Now,
) -> Result<Opened, LedgerError> {
    open_member_with(open, custom.credentials, now, custom.start)
}

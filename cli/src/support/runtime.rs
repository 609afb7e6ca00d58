//! The asynchronous runtime of a command, and the signals that end it.

use crate::error::CliError;
use signal_hook::consts::SIGCHLD;
use signal_hook::iterator::Signals;
use std::future::Future;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// The time for a command to end by itself after a signal.
const EXIT_GRACE: Duration = Duration::from_secs(2);

/// Runs an asynchronous command: a few requests at a time, so one thread is enough for most.
pub(crate) fn block_on<T>(command: impl Future<Output = Result<T, CliError>>) -> Result<T, CliError> {
    runtime()?.block_on(command)
}

pub(crate) fn runtime() -> Result<tokio::runtime::Runtime, CliError> {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .map_err(|error| CliError::failed(format!("can't start the runtime: {error}")))
}

/// Ends with the first signal that asks this command to stop. The nodes don't get it: they have groups of their own.
pub(crate) fn interrupted() -> Result<impl Future<Output = ()>, CliError> {
    let listen = |kind| signal(kind).map_err(CliError::failed);
    let mut interrupt = listen(SignalKind::interrupt())?;
    let mut terminate = listen(SignalKind::terminate())?;
    let mut hang_up = listen(SignalKind::hangup())?;
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hang_up.recv() => {}
        }
    })
}

/// Lets these signals end a command that cannot handle them, because it is blocked writing to a reader that has stalled.
/// After a grace period, another thread runs `last`, and the process then dies of the signal.
pub(crate) fn exit_if_stalled(signals: &[i32], last: impl FnOnce() + Send + 'static) -> Result<(), CliError> {
    let mut signals = Signals::new(signals).map_err(CliError::failed)?;
    let watch = move || {
        let Some(signal) = signals.forever().next() else { return };
        std::thread::sleep(EXIT_GRACE);
        last();
        signal_hook::low_level::emulate_default_handler(signal).ok();
    };
    std::thread::Builder::new().name("signals".into()).spawn(watch).map(drop).map_err(CliError::failed)
}

/// Undoes an inherited `SIG_IGN` for SIGCHLD, under which the kernel reaps children and every wait for one fails. Unlike
/// `SIG_DFL`, a handler needs no unsafe code, and children still start with the default.
pub(crate) fn keep_exit_statuses() {
    signal_hook::flag::register(SIGCHLD, std::sync::Arc::default()).ok();
}

//! Signal handling for every phase of a node's life, and the watchdog that bounds a stop.
//!
//! | signal | before the event loop runs | afterwards |
//! |---|---|---|
//! | SIGTERM, SIGINT; SIGHUP if stderr is a terminal | exit 0 at once | orderly stop |
//! | SIGHUP otherwise | ignored | ignored |
//! | SIGXFSZ | the write fails instead | the same |
//!
//! A dedicated thread receives them, so they work even if the runtimes or the disk hang.

mod terminal;

pub(crate) use terminal::leave_sigterm_to_prompt;

use crate::os::logging;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM, SIGTSTP, SIGXFSZ};
use signal_hook::iterator::{self, Handle};
use signal_hook::low_level::emulate_default_handler;
use std::io::{self, IsTerminal as _};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;
use terminal::SavedTerminal;

/// How often a serving node checks whether its event loop has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The exit code of a stop that exceeded `node.shutdown_timeout`.
const EXIT_STOP_TIMED_OUT: i32 = 1;

/// Handles the process's signals. Once it is dropped they have no effect, and the watchdog is disarmed.
pub(crate) struct Signals {
    lifecycle: Arc<Lifecycle>,
    handle: Handle,
}

struct Lifecycle {
    phase: Mutex<Phase>,
    changed: Condvar,
}

enum Phase {
    /// Nothing has been signed or served, and storage tolerates a kill, so the process can exit at once. Holds the
    /// terminal's settings while a password prompt may have changed them.
    Starting(Option<SavedTerminal>),
    Serving,
    Stopping,
    Ended,
}

impl Signals {
    /// Installs the signal handlers.
    ///
    /// # Errors
    /// If a handler cannot be registered or the thread cannot be started.
    pub(crate) fn install() -> io::Result<Signals> {
        // Checked now: a terminal that has hung up is not recognized as one. Log rotation sends SIGHUP too.
        let stops_on_hangup = io::stderr().is_terminal();
        let mut received = iterator::Signals::new([SIGTERM, SIGINT, SIGHUP, SIGXFSZ])?;
        let lifecycle = Lifecycle { phase: Mutex::new(Phase::Starting(None)), changed: Condvar::new() };
        let signals = Signals { lifecycle: Arc::new(lifecycle), handle: received.handle() };
        let lifecycle = Arc::clone(&signals.lifecycle);
        thread::Builder::new().name("signals".into()).spawn(move || {
            leave_sigterm_to_prompt();
            for signal in received.forever() {
                if matches!(signal, SIGTERM | SIGINT) || (signal == SIGHUP && stops_on_hangup) {
                    lifecycle.request_stop();
                } else if signal == SIGTSTP {
                    lifecycle.suspend();
                }
            }
        })?;
        Ok(signals)
    }

    /// Runs `ask`, which may prompt for a password with echo off. A stop meanwhile restores the terminal.
    pub(crate) fn while_prompting<T>(&self, ask: impl FnOnce() -> T) -> T {
        let terminal = SavedTerminal::save();
        if terminal.is_some()
            && let Err(error) = self.handle.add_signal(SIGTSTP)
        {
            tracing::debug!(%error, "SIGTSTP keeps its default action");
        }
        self.lifecycle.enter(Phase::Starting(terminal));
        let answer = ask();
        self.lifecycle.enter(Phase::Starting(None));
        answer
    }

    /// Makes signals request a graceful shutdown, and exits the process if that takes longer than `timeout`.
    ///
    /// # Errors
    /// If the watchdog thread cannot be started.
    pub(crate) fn enable_graceful_stop(&self, timeout: Duration) -> io::Result<()> {
        self.lifecycle.enter(Phase::Serving);
        let lifecycle = Arc::clone(&self.lifecycle);
        thread::Builder::new().name("stop-watch".into()).spawn(move || lifecycle.watch(timeout)).map(drop)
    }

    /// Blocks until a signal requests a stop or `has_ended` is true. Either arms the watchdog.
    pub(crate) fn wait_for_stop(&self, has_ended: impl Fn() -> bool) {
        while !self.lifecycle.leaves(|phase| matches!(phase, Phase::Serving), POLL_INTERVAL) {
            if has_ended() {
                self.lifecycle.request_stop();
            }
        }
    }
}

impl Drop for Signals {
    fn drop(&mut self) {
        self.lifecycle.enter(Phase::Ended);
        self.handle.close();
    }
}

impl Lifecycle {
    fn phase(&self) -> MutexGuard<'_, Phase> {
        self.phase.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn enter(&self, phase: Phase) {
        *self.phase() = phase;
        self.changed.notify_all();
    }

    /// Waits while `stays` holds; false if the timeout came first.
    fn leaves(&self, stays: impl Fn(&Phase) -> bool, timeout: Duration) -> bool {
        let waited = self.changed.wait_timeout_while(self.phase(), timeout, |phase| stays(phase));
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }

    fn request_stop(&self) {
        // Held until the exit, so that the event loop cannot start meanwhile.
        let mut phase = self.phase();
        match &*phase {
            Phase::Starting(terminal) => {
                tracing::info!("stopped while starting");
                if let Some(terminal) = terminal {
                    terminal.restore();
                }
                logging::exit(0);
            }
            Phase::Serving => {
                *phase = Phase::Stopping;
                self.changed.notify_all();
            }
            Phase::Stopping | Phase::Ended => {}
        }
    }

    /// Suspends the process, as Ctrl-Z does by default.
    fn suspend(&self) {
        let suspend = || emulate_default_handler(SIGTSTP).unwrap_or_default();
        match &*self.phase() {
            Phase::Starting(Some(terminal)) => terminal.while_suspended(suspend),
            _ => suspend(),
        }
    }

    /// Exits if shutdown exceeds `timeout`. This is safe because consensus state is durable before messages that depend
    /// on it are sent.
    fn watch(&self, timeout: Duration) {
        drop(self.changed.wait_while(self.phase(), |phase| matches!(phase, Phase::Serving)));
        if !self.leaves(|phase| matches!(phase, Phase::Stopping), timeout) {
            tracing::error!("shutdown took longer than {timeout:?}: exiting now");
            logging::exit(EXIT_STOP_TIMED_OUT);
        }
    }
}

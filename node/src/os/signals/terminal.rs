//! Terminal settings saved across a password prompt, which turns echo off.

use nix::sys::signal::{SigSet, Signal};
use nix::sys::termios::{SetArg, Termios, tcgetattr, tcsetattr};
use nix::unistd::{getpgrp, tcgetpgrp};
use signal_hook::consts::SIGTERM;
use signal_hook::{SigId, flag, low_level};
use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The controlling terminal with the settings it had before the prompt.
pub(super) struct SavedTerminal {
    terminal: File,
    settings: Termios,
    /// While set, SIGTERM exits from within its handler. A background job that prompts is suspended again as soon as it is
    /// continued, before another thread could act on the signal.
    is_background: Arc<AtomicBool>,
    handler: SigId,
}

impl SavedTerminal {
    /// Saves the current settings; `None` without a controlling terminal.
    pub(super) fn save() -> Option<SavedTerminal> {
        let terminal = File::open("/dev/tty").ok()?;
        let settings = tcgetattr(&terminal).ok()?;
        let is_background = Arc::new(AtomicBool::new(!is_foreground(&terminal)));
        let handler = flag::register_conditional_shutdown(SIGTERM, 0, Arc::clone(&is_background)).ok()?;
        Some(SavedTerminal { terminal, settings, is_background, handler })
    }

    /// Runs `suspend`, which returns when the job is continued, in the foreground or in the background.
    pub(super) fn while_suspended(&self, suspend: impl FnOnce()) {
        self.is_background.store(true, Ordering::SeqCst);
        suspend();
        self.is_background.store(!is_foreground(&self.terminal), Ordering::SeqCst);
    }

    /// Turns echo back on, and discards a partly typed password so that the shell does not read it.
    pub(super) fn restore(&self) {
        let is_changed =
            tcgetattr(&self.terminal).is_ok_and(|now| now.local_flags != self.settings.local_flags);
        if is_changed
            && is_foreground(&self.terminal)
            && let Err(error) = tcsetattr(&self.terminal, SetArg::TCSAFLUSH, &self.settings)
        {
            tracing::warn!(%error, "the terminal's echo could not be restored: run `stty echo`");
        }
    }
}

impl Drop for SavedTerminal {
    fn drop(&mut self) {
        low_level::unregister(self.handler);
    }
}

/// To be called by each thread that starts before the prompt. On a terminal it blocks SIGTERM in that thread, so that the
/// prompting thread runs the handler before it can suspend the process again.
pub(crate) fn leave_sigterm_to_prompt() {
    if File::open("/dev/tty").is_ok() {
        // It fails only for an invalid argument.
        SigSet::from(Signal::SIGTERM).thread_block().unwrap_or_default();
    }
}

/// A background job that changes the terminal's settings is suspended by SIGTTOU.
fn is_foreground(terminal: &File) -> bool {
    tcgetpgrp(terminal) == Ok(getpgrp())
}

//! Bounded queue between the threads that log and the one thread that writes. Logging never waits for the output.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Write};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Delay before retrying a write to a full output that was opened in non-blocking mode.
const RETRY_DELAY: Duration = Duration::from_millis(10);

/// Lines that wait to be written. A full queue drops its oldest lines, so the reason for an exit is always kept.
#[derive(Debug)]
pub(super) struct LineQueue {
    max_bytes: usize,
    state: Mutex<State>,
    pushed: Condvar,
    drained: Condvar,
}

#[derive(Debug, Default)]
struct State {
    lines: VecDeque<Vec<u8>>,
    bytes: usize,
    /// The writer holds a line that it has not finished.
    is_writing: bool,
    dropped: u64,
}

impl LineQueue {
    pub(super) fn new(max_bytes: usize) -> LineQueue {
        LineQueue { max_bytes, state: Mutex::default(), pushed: Condvar::new(), drained: Condvar::new() }
    }

    /// The lock is never held during I/O, and the panic hook needs it even if it is poisoned.
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues a line without blocking.
    pub(super) fn push(&self, line: &[u8]) {
        let mut state = self.state();
        if line.len() > self.max_bytes {
            state.dropped += 1;
            return;
        }
        while state.bytes + line.len() > self.max_bytes
            && let Some(oldest) = state.lines.pop_front()
        {
            state.bytes -= oldest.len();
            state.dropped += 1;
        }
        state.bytes += line.len();
        state.lines.push_back(line.to_vec());
        if !state.is_writing {
            self.pushed.notify_one();
        }
    }

    /// Lines lost so far, to a full queue or to a failed write.
    pub(super) fn dropped(&self) -> u64 {
        self.state().dropped
    }

    /// Waits until every queued line is written; false if the timeout came first.
    pub(super) fn flush(&self, timeout: Duration) -> bool {
        let is_busy = |state: &mut State| state.is_writing || !state.lines.is_empty();
        let waited = self.drained.wait_timeout_while(self.state(), timeout, is_busy);
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }

    /// Writes lines for as long as the process lives. Once the output accepts lines again, `report` gets the number that
    /// were lost; it may push a line.
    pub(super) fn write_to(&self, mut output: impl Write, report: impl Fn(u64)) -> ! {
        let (mut reported, mut skip) = (0, 0_usize);
        loop {
            let is_written = write_line(&mut output, &self.pop()).is_ok();
            let mut state = self.state();
            state.dropped += u64::from(!is_written);
            skip = skip.saturating_sub(1);
            if is_written && state.dropped > reported && (skip == 0 || state.lines.is_empty()) {
                let lost = state.dropped - reported;
                // One report per backlog: under constant overload the reports would otherwise crowd out all other lines.
                (reported, skip) = (state.dropped, state.lines.len());
                drop(state);
                report(lost);
            }
        }
    }

    /// Waits for the next line.
    fn pop(&self) -> Vec<u8> {
        let mut state = self.state();
        loop {
            if let Some(line) = state.lines.pop_front() {
                state.bytes -= line.len();
                state.is_writing = true;
                return line;
            }
            state.is_writing = false;
            self.drained.notify_all();
            state = self.pushed.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
    }
}

/// Like `write_all`, but also waits for a non-blocking output, so that no line is torn.
fn write_line(output: &mut impl Write, mut line: &[u8]) -> io::Result<()> {
    while !line.is_empty() {
        match output.write(line) {
            Ok(0) => return Err(ErrorKind::WriteZero.into()),
            Ok(written) => line = line.get(written..).unwrap_or_default(),
            Err(error) if error.kind() == ErrorKind::WouldBlock => std::thread::sleep(RETRY_DELAY),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;

//! The process's log. Everything that a node writes to stderr passes through a bounded queue, so a reader that stalls costs log
//! lines and never blocks the node.

mod queue;

use crate::config::{Config, LogFormat};
use crate::os::signals::leave_sigterm_to_prompt;
use queue::LineQueue;
use std::backtrace::{Backtrace, BacktraceStatus};
use std::fmt;
use std::io::{self, IsTerminal as _, Write};
use std::panic::PanicHookInfo;
use std::sync::{LazyLock, Mutex, OnceLock, PoisonError};
use std::thread;
use std::time::Duration;
use tracing::field::Field;
use tracing_subscriber::field::MakeExt as _;
use tracing_subscriber::fmt::format::{Writer, debug_fn};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, Registry, reload};

/// Bytes of log lines that may wait for stderr: about 6,000 lines.
const MAX_QUEUED_BYTES: usize = 1024 * 1024;
/// How long an exit waits for the queued lines.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// The exit code of a Rust process that panicked.
const EXIT_PANICKED: i32 = 101;

static QUEUE: LazyLock<LineQueue> = LazyLock::new(|| LineQueue::new(MAX_QUEUED_BYTES));

/// The handle for changing the log filter at run time; set when logging starts.
pub(crate) static LOG_FILTER: OnceLock<reload::Handle<EnvFilter, Registry>> = OnceLock::new();

/// Starts the log and routes panic messages to it. A second node in the same process keeps the first one's log.
///
/// # Errors
/// If the writer thread cannot be started.
pub(crate) fn start(config: &Config) -> io::Result<()> {
    static IS_STARTED: Mutex<bool> = Mutex::new(false);
    let mut is_started = IS_STARTED.lock().unwrap_or_else(PoisonError::into_inner);
    if !*is_started {
        let report = |dropped| tracing::error!(dropped, "log lines were dropped: stderr did not accept them");
        thread::Builder::new().name("log".into()).spawn(move || {
            leave_sigterm_to_prompt();
            QUEUE.write_to(io::stderr(), report)
        })?;
        subscribe(config);
        std::panic::set_hook(Box::new(on_panic));
        *is_started = true;
    }
    Ok(())
}

fn subscribe(config: &Config) {
    // Log only Witan's lines: libraries log each malformed packet, which would let any peer fill the disk.
    let filter = EnvFilter::new(format!("witan={}", config.log.level));
    let is_terminal = io::stderr().is_terminal();
    let human = match config.log.format {
        LogFormat::Human => true,
        LogFormat::Json => false,
        LogFormat::Auto => is_terminal,
    };
    let (filter, handle) = reload::Layer::new(filter);
    let lines = tracing_subscriber::fmt::layer().with_writer(|| Queued).with_ansi(is_terminal);
    let log = tracing_subscriber::registry().with(filter);
    let started = if human {
        log.with(lines.fmt_fields(debug_fn(write_field).delimited(" "))).try_init()
    } else {
        log.with(lines.json().flatten_event(true)).try_init()
    };
    // A program that embeds the node may have a subscriber of its own.
    if started.is_ok() {
        drop(LOG_FILTER.set(handle));
    }
}

/// Writes a field of a line for people. It is escaped, because it may hold a validator's name or a peer's text.
fn write_field(line: &mut Writer<'_>, field: &Field, value: &dyn fmt::Debug) -> fmt::Result {
    let value = witan_input::text::escape(&format!("{value:?}"));
    match field.name() {
        "message" => line.write_str(&value),
        name => write!(line, "{name}={value}"),
    }
}

/// Writer for `tracing`, which passes each line in one call.
struct Queued;

impl Write for Queued {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        QUEUE.push(line);
        publish_dropped();
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Updates the metric of dropped lines. The threads that log do this, because the writer thread is blocked when it matters.
fn publish_dropped() {
    metrics::counter!("witan_log_lines_dropped_total").absolute(QUEUE.dropped());
}

/// Queues a line of plain text, whatever the log's format and filter.
pub(crate) fn plain(text: &str) {
    QUEUE.push(format!("{text}\n").as_bytes());
}

/// Waits until the queued lines are written, for at most [`FLUSH_TIMEOUT`].
pub(crate) fn flush() {
    QUEUE.flush(FLUSH_TIMEOUT);
}

/// Flushes the log and ends the process from any thread. Exit handlers are skipped, because RocksDB's handler waits for
/// its background threads, which may be stuck on the disk.
pub(crate) fn exit(code: i32) -> ! {
    flush();
    signal_hook::low_level::exit(code)
}

/// The panic hook. A node that lost a worker thread would look alive but do nothing, so it exits. An event loop panic
/// triggers a graceful shutdown, and a panic in an RPC handler fails only that request.
fn on_panic(panic: &PanicHookInfo<'_>) {
    let current = thread::current();
    let name = current.name().unwrap_or("<unnamed>");
    plain(&format!("thread '{name}' {panic}"));
    let backtrace = Backtrace::capture();
    if backtrace.status() == BacktraceStatus::Captured {
        plain(&format!("stack backtrace:\n{backtrace}"));
    }
    if name.starts_with("verify-") || name.ends_with("-writer") {
        exit(EXIT_PANICKED);
    }
    // The process ends when its main thread has unwound.
    if name == "main" {
        flush();
    }
}

#[cfg(test)]
mod tests;

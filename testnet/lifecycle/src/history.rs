//! The record of a run: one event per line of `history.jsonl`, in the order in which they ended.

use crate::Fallible;
use crate::protocol::{Entry, Failure, Reply, Request};
use crate::usage::Usage;
use serde::{Deserialize, Serialize};
use std::cell::RefCell;
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::path::Path;
use std::time::{Duration, Instant};
use witan_checks::{micros, unix_ms};

/// Several times the history of the longest run.
const MAX_BYTES: u64 = 2 << 30;
pub(crate) const RUST: &str = "rust";
/// The step that raises the protocol version at the start of a run.
pub(crate) const UPGRADE: &str = "Upgrade";
pub(crate) const CLIENTS: [&str; 3] = [RUST, "python", "typescript"];

/// Times are Unix microseconds on the recorder's monotonic clock.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub(crate) enum Event {
    Call(Box<Call>),
    /// A completed operator action or a healed fault.
    Step {
        kind: String,
        detail: String,
        began_us: u64,
        ended_us: u64,
    },
    /// Nodes refused to continue a subscription, although they have all blocks since `kept_since_us`.
    Refusal {
        client: String,
        prefix: String,
        error: Failure,
        at_us: u64,
        kept_since_us: u64,
    },
    /// Every list, read after the last transaction has expired: at the end, and before each rollback.
    Final(Vec<Entry>),
    /// All nodes were down at `at_us`, and return from a snapshot that has every block executed before `kept_us`.
    Rollback {
        kept_us: u64,
        at_us: u64,
    },
    /// A sample of the measured node's resources.
    Usage(Usage),
    /// The run could not go on, for example because a node crashed.
    Abort(String),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Call {
    pub(crate) client: String,
    pub(crate) nodes: Vec<String>,
    pub(crate) began_us: u64,
    pub(crate) ended_us: u64,
    pub(crate) request: Request,
    pub(crate) reply: Reply,
}

pub(crate) struct Recorder {
    file: File,
    events: RefCell<Vec<Event>>,
    start: Instant,
    start_us: u64,
}

impl Recorder {
    pub(crate) fn create(path: &Path) -> Fallible<Recorder> {
        let (start, start_us) = (Instant::now(), unix_ms() * 1000);
        Ok(Recorder { file: File::create(path)?, events: RefCell::default(), start, start_us })
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.start.elapsed()
    }

    pub(crate) fn now_us(&self) -> u64 {
        self.start_us + micros(self.elapsed())
    }

    pub(crate) fn record(&self, mut event: Event) -> Fallible {
        (&self.file).write_all((serde_json::to_string(&event)? + "\n").as_bytes())?;
        // Positions list every retired shard, and the judges ask only whether a request has any.
        if let Event::Call(call) = &mut event {
            if let Request::Follow { positions: Some(positions), .. } = &mut call.request {
                *positions = serde_json::Value::Null;
            }
            if let Reply::Changes { positions, .. } = &mut call.reply {
                *positions = None;
            }
        }
        self.events.borrow_mut().push(event);
        Ok(())
    }

    /// Records and prints a step that has just ended.
    pub(crate) fn step(&self, kind: String, detail: String, began_us: u64) -> Fallible {
        println!("{:>5} s  {kind}: {detail}", self.elapsed().as_secs());
        self.record(Event::Step { kind, detail, began_us, ended_us: self.now_us() })
    }

    pub(crate) fn inspect<T>(&self, inspect: impl FnOnce(&[Event]) -> T) -> T {
        inspect(&self.events.borrow())
    }
}

pub(crate) fn read(path: &Path) -> Fallible<Vec<Event>> {
    let (name, mut text) = (path.display(), String::new());
    let read = File::open(path).and_then(|file| file.take(MAX_BYTES).read_to_string(&mut text));
    if read.map_err(|error| format!("{name}: {error}"))? as u64 == MAX_BYTES {
        return Err(format!("{name}: a history has less than {MAX_BYTES} bytes").into());
    }
    let events: Result<Vec<Event>, _> = serde_json::Deserializer::from_str(&text).into_iter().collect();
    Ok(events.map_err(|error| format!("{name}: {error}"))?)
}

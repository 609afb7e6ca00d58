//! A second process, which stops the job if `witan lock` is killed or suspended.

use super::processes::{self, Identity, Process};
use crate::error::CliError;
use nix::sys::signal::{SigSet, Signal};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, IsTerminal as _, Read as _, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

/// The first argument that makes this binary a watchdog.
pub(crate) const FLAG: &str = "--lock-watchdog";
const MAX_QUEUED_ORDERS: usize = 256;
const SCAN_INTERVAL: Duration = Duration::from_secs(1);
/// A process of another user cannot be stopped, and may fork for ever.
const MAX_KILL_SCANS: usize = 16;

/// A line of JSON to the watchdog. Each replaces the previous one.
#[derive(Serialize, Deserialize)]
struct Order {
    family: Family,
    terminate_in: Option<Duration>,
    kill_in: Duration,
}

/// What identifies the processes of a job.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Family {
    /// `witan lock`, which adopts the job's orphans.
    pub(super) supervisor: i32,
    /// The watchdog, which also leads the job's process group unless the job uses a terminal.
    pub(super) watchdog: i32,
    /// An environment variable that the job inherits. It identifies orphans once the supervisor is dead.
    pub(super) marker: String,
}

impl Family {
    pub(super) fn is_root(&self, process: &Process) -> bool {
        (process.parent == self.supervisor || process.group == self.watchdog) && process.pid != self.watchdog
    }
}

/// The supervisor's handle. Dropping it kills whatever is left of the job.
pub(super) struct Watchdog {
    process: Child,
    socket: UnixStream,
}

impl Watchdog {
    /// Returns once the watchdog is immune to the signals that the job gets.
    pub(super) fn start() -> io::Result<Watchdog> {
        let (mut socket, theirs) = UnixStream::pair()?;
        // The link still works after an upgrade has replaced the file.
        let binary =
            if cfg!(target_os = "linux") { "/proc/self/exe".into() } else { std::env::current_exe()? };
        let process = Command::new(binary)
            .arg(FLAG)
            .process_group(0)
            .stdin(OwnedFd::from(theirs.try_clone()?))
            .stdout(OwnedFd::from(theirs))
            .stderr(Stdio::null())
            .spawn()?;
        socket.read_exact(&mut [0])?;
        socket.set_nonblocking(true)?;
        Ok(Watchdog { process, socket })
    }

    pub(super) fn pid(&self) -> i32 {
        self.process.id().cast_signed()
    }

    /// Sets the times at which the watchdog sends SIGTERM and SIGKILL.
    pub(super) fn arm(&self, family: &Family, terminate_at: Option<Instant>, kill_at: Instant) {
        let until = |at: Instant| at.saturating_duration_since(Instant::now());
        let order =
            Order { family: family.clone(), terminate_in: terminate_at.map(until), kill_in: until(kill_at) };
        // If the watchdog is dead, the supervisor still enforces its own deadlines.
        (&self.socket).write_all(format!("{}\n", serde_json::json!(order)).as_bytes()).ok();
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        self.socket.shutdown(std::net::Shutdown::Both).ok();
        // SIGSTOP to the job's process group stops the watchdog too.
        nix::sys::signal::kill(Pid::from_raw(self.pid()), Signal::SIGCONT).ok();
        self.process.wait().ok();
    }
}

/// The watchdog's view of the job. It remembers processes, because the supervisor's death breaks their ancestry.
struct Tracker {
    family: Family,
    known: BTreeSet<Identity>,
}

impl Tracker {
    fn scan(&mut self) -> Vec<Process> {
        let is_orphaned = Pid::parent().as_raw() != self.family.supervisor;
        let found = processes::trees(|process| {
            self.family.is_root(process)
                || self.known.contains(&process.identity())
                || (is_orphaned && process.has_variable(&self.family.marker))
        });
        let Ok(found) = found else { return Vec::new() };
        self.known = found.iter().map(Process::identity).collect();
        found
    }

    /// Stops all processes before it kills any, so that none forks a child whose ancestry is then lost.
    fn kill(&mut self) {
        let mut stopped = BTreeMap::new();
        let mut quiet_scans = 0;
        for _ in 0..MAX_KILL_SCANS {
            quiet_scans += 1;
            for process in self.scan() {
                if stopped.insert(process.identity(), process).is_none() {
                    process.signal(Signal::SIGSTOP);
                    quiet_scans = 0;
                }
            }
            // One scan can miss the children of a supervisor that dies during it.
            if quiet_scans == 2 {
                break;
            }
        }
        stopped.values().for_each(|process| process.signal(Signal::SIGKILL));
    }
}

/// Runs the watchdog until its input closes or its deadline passes.
///
/// # Errors
/// If `witan lock` did not start it.
pub(crate) fn run() -> Result<(), CliError> {
    let misuse = || CliError::Usage(format!("{FLAG} is internal to witan lock"));
    if io::stdin().is_terminal() {
        return Err(misuse());
    }
    SigSet::all().thread_block().map_err(CliError::failed)?;
    let (sender, orders) = mpsc::sync_channel::<(Order, Instant)>(MAX_QUEUED_ORDERS);
    std::thread::spawn(move || {
        let mut lines = io::stdin().lines().map_while(|line| serde_json::from_str(&line.ok()?).ok());
        lines.all(|order| sender.send((order, Instant::now())).is_ok())
    });
    writeln!(io::stdout()).map_err(CliError::failed)?;
    let (mut order, mut since) = orders.recv().map_err(|_| misuse())?;
    let mut tracker = Tracker { family: order.family.clone(), known: BTreeSet::new() };
    let mut scan_at = since + SCAN_INTERVAL;
    loop {
        let wake_at = scan_at.min(since + order.terminate_in.unwrap_or(order.kill_in));
        match orders.recv_timeout(wake_at.saturating_duration_since(Instant::now())) {
            Ok(next) => (order, since) = next,
            Err(RecvTimeoutError::Timeout) if since.elapsed() < order.kill_in => {
                let is_due = order.terminate_in.take_if(|delay| since.elapsed() >= *delay).is_some();
                let members = tracker.scan();
                if is_due {
                    members.iter().for_each(|process| process.signal(Signal::SIGTERM));
                }
                scan_at = Instant::now() + SCAN_INTERVAL;
            }
            Err(_) => break,
        }
    }
    tracker.kill();
    Ok(())
}

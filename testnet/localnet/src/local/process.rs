//! Spawning, identification and termination of a node's process.

use super::description::NodeEntry;
use super::error::LocalError;
use super::folder::is_same_file;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::fs::File;
use std::os::unix::fs::OpenOptionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// The time allowed for a graceful stop before the node is killed.
pub const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// The polling interval while waiting for a process to exit.
const STOP_POLL: Duration = Duration::from_millis(20);
/// The time allowed for a killed process to exit. On a busy machine, its low-priority threads can take many seconds.
const KILL_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum number of file descriptors examined per process. A node opens its log and data lock
/// early.
const MAX_EXAMINED_FILES: usize = 256;

/// A process identified by pid and start time, since a pid alone may be reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Process {
    pub(super) pid: u32,
    pub(super) start_time: u64,
}

impl Process {
    /// Returns the process recorded for a node.
    pub(super) fn recorded(node: &NodeEntry) -> Option<Process> {
        Some(Process { pid: node.pid?, start_time: node.start_time? })
    }

    /// Returns the process recorded for a node, if it is still running.
    pub(super) fn running(node: &NodeEntry) -> Option<Process> {
        Process::recorded(node).filter(|process| process.is_running())
    }

    /// Returns the running process with this pid.
    pub(super) fn with_pid(pid: u32) -> Option<Process> {
        Some(Process { pid, start_time: start_time(pid)? })
    }

    pub(super) fn is_running(self) -> bool {
        start_time(self.pid) == Some(self.start_time)
    }

    /// Whether the process is running for the network in `folder`. A copy of a running network
    /// records the original's processes.
    pub(super) fn runs_in(self, folder: &Path) -> bool {
        // An exiting process loses its command line, then its files, and only then its ports: callers must still wait for it.
        let is_exiting =
            || std::fs::read(format!("/proc/{}/cmdline", self.pid)).is_ok_and(|line| line.is_empty());
        self.is_running() && (has_open_file_in(self.pid, folder) || is_exiting())
    }

    /// Sends a signal if the process is still running.
    pub(super) fn signal(self, signal: Signal) {
        // Pids are allocated cyclically, so this one will not be reused between the check and the
        // signal.
        if self.is_running()
            && let Ok(pid) = i32::try_from(self.pid)
        {
            kill(Pid::from_raw(pid), signal).ok();
        }
    }

    /// Waits for the process to exit. Returns false on timeout.
    pub(super) async fn ended_within(self, timeout: Duration) -> bool {
        let deadline = Instant::now() + timeout;
        while self.is_running() {
            if Instant::now() >= deadline {
                return false;
            }
            tokio::time::sleep(STOP_POLL).await;
        }
        true
    }

    /// Sends SIGTERM, then SIGKILL after [`STOP_TIMEOUT`]. Returns false if the process survives
    /// both.
    pub(super) async fn stop(self) -> bool {
        self.signal(Signal::SIGTERM);
        // A paused process handles SIGTERM only after it resumes.
        self.signal(Signal::SIGCONT);
        self.ended_within(STOP_TIMEOUT).await || self.end().await
    }

    /// Sends SIGKILL and waits. Returns false if the process survives.
    pub(super) async fn end(self) -> bool {
        self.signal(Signal::SIGKILL);
        self.ended_within(KILL_TIMEOUT).await
    }
}

/// Whether a process has a file open below `folder`. The kernel reports current paths, so this also holds after a rename.
pub(super) fn has_open_file_in(pid: u32, folder: &Path) -> bool {
    let descriptors = std::fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
    let files = descriptors.take(MAX_EXAMINED_FILES).filter_map(|entry| entry.path().read_link().ok());
    files
        .filter(|file| file.is_absolute())
        .any(|file| file.ancestors().any(|parent| is_same_file(parent, folder)))
}

/// Returns the process start time in ticks since boot, or `None` if the process is gone or a
/// zombie.
fn start_time(pid: u32) -> Option<u64> {
    parse_start_time(&std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?)
}

fn parse_start_time(stat: &str) -> Option<u64> {
    // Field 2 is the parenthesized program name, which may itself contain spaces and parentheses.
    let (_, rest) = stat.rsplit_once(')')?;
    let mut fields = rest.split_ascii_whitespace();
    // Fields count from 1 (proc(5)): the state is field 3, the number of threads field 20, the start time field 22.
    let (state, threads) = (fields.next()?, fields.nth(16)?);
    // A zombie main thread with other live threads means that the process still holds its files and
    // ports.
    if matches!(state, "Z" | "X" | "x") && matches!(threads, "0" | "1") {
        return None;
    }
    fields.nth(1)?.parse().ok()
}

/// Spawns a node in its own process group, so that it survives Ctrl-C and the exit of this command.
pub(super) fn spawn(
    binary: &Path,
    environment: &[(String, String)],
    node: &NodeEntry,
) -> Result<Process, LocalError> {
    spawn_in(binary, environment, &["start"], &node.name, &node.home.join("node.log"))
}

/// Like [`spawn`], for any command that serves the home that holds `log_path`.
pub(super) fn spawn_in(
    binary: &Path,
    environment: &[(String, String)],
    words: &[&str],
    name: &str,
    log_path: &Path,
) -> Result<Process, LocalError> {
    let log = File::options().create(true).append(true).mode(0o600).open(log_path);
    let log = log.map_err(LocalError::file("open", log_path))?;
    let second = log.try_clone().map_err(LocalError::file("open", log_path))?;
    let refuse = |why: String| LocalError::Process { node: name.to_owned(), why };
    let mut child = Command::new(binary)
        .args(words)
        .arg("--home")
        .args(log_path.parent())
        .envs(environment.iter().map(|(name, value)| (name, value)))
        .stdin(Stdio::null())
        .stdout(log)
        .stderr(second)
        .process_group(0)
        .spawn()
        .map_err(|error| refuse(format!("cannot start {}: {error}", binary.display())))?;
    let pid = child.id();
    let start_time = start_time(pid);
    // Reap the child, or it would remain a zombie until this command exits.
    std::thread::spawn(move || child.wait());
    start_time
        .map(|start_time| Process { pid, start_time })
        .ok_or_else(|| refuse(format!("the process exited immediately; see {}", log_path.display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_has_ended_only_when_its_last_thread_has() {
        let stat = |state: &str, threads: u32| {
            format!("42 (a) b (c) {state} 1 42 42 0 -1 4194304 500 0 0 0 130 25 0 0 20 0 {threads} 0 777 1 1")
        };
        assert_eq!(parse_start_time(&stat("S", 9)), Some(777));
        assert_eq!(parse_start_time(&stat("Z", 4)), Some(777), "other threads still hold its ports");
        assert_eq!(parse_start_time(&stat("Z", 1)), None);
        assert_eq!(parse_start_time(&stat("X", 0)), None);
        assert_eq!(parse_start_time("42 (witan"), None);
    }

    #[test]
    fn this_process_runs() {
        let pid = std::process::id();
        assert!(start_time(pid).is_some_and(|start_time| Process { pid, start_time }.is_running()));
    }
}

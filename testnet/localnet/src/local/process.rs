//! Spawning, identification and termination of a node's process.

use super::description::NodeEntry;
use super::error::LocalError;
use super::process_table::{self, is_exiting, start_time, works_in};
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
        self.is_running() && (works_in(self.pid, folder) || is_exiting(self.pid))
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
    process_table::require()?;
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
    if start_time.is_none() && matches!(child.try_wait(), Ok(None)) {
        // No later command could stop it.
        child.kill().and_then(|()| child.wait()).ok();
        return Err(refuse(
            "the system does not list the new process: mount /proc for this PID namespace".into(),
        ));
    }
    // Reap the child, or it would remain a zombie until this command exits.
    std::thread::spawn(move || child.wait());
    start_time
        .map(|start_time| Process { pid, start_time })
        .ok_or_else(|| refuse(format!("the process exited immediately; see {}", log_path.display())))
}

/// Runs a `witan` command about a node to its end.
pub(super) fn run(node: &str, command: &mut Command) -> Result<(), LocalError> {
    let output = command.stdin(Stdio::null()).output();
    let output = output.map_err(LocalError::file("run", Path::new(command.get_program())))?;
    let why = String::from_utf8_lossy(&output.stderr).trim().trim_start_matches("error: ").to_owned();
    if output.status.success() { Ok(()) } else { Err(LocalError::Process { node: node.into(), why }) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_that_started_one_tick_apart_is_another() {
        let own = Process::with_pid(std::process::id()).unwrap();
        assert!(own.is_running());
        assert!(!Process { start_time: own.start_time + 1, ..own }.is_running());
    }
}

//! The system's process table.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::collections::BTreeMap;
use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;

/// A process ID and a start time, which tells apart processes that reuse the ID.
pub(super) type Identity = (i32, u64);

#[derive(Clone, Copy, Debug)]
pub(super) struct Process {
    pub(super) pid: i32,
    pub(super) parent: i32,
    pub(super) group: i32,
    /// In clock ticks since boot; 0 outside Linux.
    pub(super) started: u64,
}

impl Process {
    pub(super) fn identity(&self) -> Identity {
        (self.pid, self.started)
    }

    /// Does nothing if the process has ended or belongs to another user.
    pub(super) fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.pid), signal).ok();
        // A stopped process could not use its grace period.
        if signal == Signal::SIGTERM {
            self.signal(Signal::SIGCONT);
        }
    }

    /// Whether the process started with this environment variable. It is always false outside Linux.
    pub(super) fn has_variable(&self, name: &str) -> bool {
        let environment = std::fs::read(format!("/proc/{}/environ", self.pid)).unwrap_or_default();
        let mut entries = environment.split(|byte| *byte == 0);
        entries.any(|entry| entry.strip_prefix(name.as_bytes()).is_some_and(|rest| rest.starts_with(b"=")))
    }
}

/// As in shells, a process that a signal ended has 128 plus its number.
pub(super) fn exit_code(status: ExitStatus) -> u8 {
    let code = status.code().or(status.signal().map(|signal| 128 + signal));
    code.and_then(|code| code.try_into().ok()).unwrap_or(1)
}

/// Lists the processes that satisfy `is_root`, and then their descendants. It includes zombies.
pub(super) fn trees(is_root: impl Fn(&Process) -> bool) -> io::Result<Vec<Process>> {
    let (mut found, others): (Vec<_>, Vec<_>) = list()?.into_iter().partition(is_root);
    let mut children: BTreeMap<i32, Vec<Process>> = BTreeMap::new();
    for process in others {
        children.entry(process.parent).or_default().push(process);
    }
    let mut next = 0;
    while let Some(pid) = found.get(next).map(|process| process.pid) {
        found.extend(children.remove(&pid).unwrap_or_default());
        next += 1;
    }
    Ok(found)
}

#[cfg(target_os = "linux")]
fn list() -> io::Result<Vec<Process>> {
    let all = procfs::process::all_processes().map_err(io::Error::other)?;
    let stats = all.filter_map(|process| process.ok()?.stat().ok());
    Ok(stats
        .map(|stat| Process { pid: stat.pid, parent: stat.ppid, group: stat.pgrp, started: stat.starttime })
        .collect())
}

#[cfg(not(target_os = "linux"))]
use list_with_ps as list;

#[cfg(any(test, not(target_os = "linux")))]
fn list_with_ps() -> io::Result<Vec<Process>> {
    let mut ps = std::process::Command::new("/bin/ps");
    let ps = ps.args(["-A", "-opid=", "-oppid=", "-opgid="]).stdout(std::process::Stdio::piped()).spawn()?;
    let (own, output) = (ps.id().cast_signed(), ps.wait_with_output()?);
    if !output.status.success() {
        return Err(io::Error::other(format!("ps failed: {}", output.status)));
    }
    let parse = |line: &str| {
        let mut numbers = line.split_whitespace().map_while(|word| word.parse().ok());
        Some(Process { pid: numbers.next()?, parent: numbers.next()?, group: numbers.next()?, started: 0 })
    };
    Ok(String::from_utf8_lossy(&output.stdout).lines().filter_map(parse).filter(|it| it.pid != own).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_listings_have_this_process_with_its_parent_and_group() {
        for listing in [list(), list_with_ps()] {
            let own = listing.unwrap().into_iter().find(|it| it.pid == Pid::this().as_raw()).unwrap();
            assert_eq!((own.parent, own.group), (Pid::parent().as_raw(), nix::unistd::getpgrp().as_raw()));
        }
    }
}

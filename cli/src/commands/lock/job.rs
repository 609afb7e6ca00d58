//! The processes under a lock: the command and all its descendants, whatever their process group or session.

use super::processes::{self, Process};
use super::signals::Received;
use super::watchdog::{Family, Watchdog};
use nix::sys::signal::Signal;
use nix::sys::wait::{WaitPidFlag, waitpid};
use nix::unistd::{Pid, getpgrp, tcgetpgrp};
use std::io::{self, IsTerminal as _};
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::time::Instant;
use tokio::process::Child;

/// Dropping a job kills what is left of it.
pub(super) struct Job {
    family: Family,
    watchdog: Watchdog,
    /// The command, until it has been reaped.
    command: Option<Child>,
}

impl Job {
    /// Prepares a job that has no process yet.
    pub(super) fn new() -> io::Result<Job> {
        #[cfg(target_os = "linux")]
        nix::sys::prctl::set_child_subreaper(true)?;
        let supervisor = Pid::this().as_raw();
        let watchdog = Watchdog::start()?;
        if processes::trees(|it| (it.pid, it.parent) == (watchdog.pid(), supervisor))?.is_empty() {
            return Err(io::Error::other(
                "the process table lacks our child; mount /proc for this PID namespace",
            ));
        }
        // A unique name, so that a job under several locks carries all their markers.
        let marker = format!("WITAN_LOCK_JOB_{:016X}", rand::random::<u64>());
        Ok(Job { family: Family { supervisor, watchdog: watchdog.pid(), marker }, watchdog, command: None })
    }

    pub(super) fn start(&mut self, mut command: Command) -> io::Result<()> {
        // Only the foreground process group may read the terminal.
        let is_foreground = std::fs::File::open("/dev/tty").is_ok_and(|tty| tcgetpgrp(tty) == Ok(getpgrp()));
        if !is_foreground && !io::stdin().is_terminal() {
            command.process_group(self.family.watchdog);
        }
        command.env(&self.family.marker, "1");
        self.command = Some(tokio::process::Command::from(command).spawn()?);
        Ok(())
    }

    /// Sets the times at which the job gets SIGTERM and SIGKILL even if this process is suspended.
    pub(super) fn arm_watchdog(&self, terminate_at: Option<Instant>, kill_at: Instant) {
        self.watchdog.arm(&self.family, terminate_at, kill_at);
    }

    /// Yields the command's exit code, once.
    pub(super) async fn exited(&mut self) -> io::Result<u8> {
        let Some(command) = &mut self.command else { return std::future::pending().await };
        let status = command.wait().await?;
        self.command = None;
        Ok(processes::exit_code(status))
    }

    /// Reaps the orphans that have ended, and returns whether the job was already over.
    ///
    /// A scan can miss a process that is forked meanwhile, but not its topmost ancestor, which stays until it is reaped
    /// here. So only a scan that finds no zombie either proves the end.
    pub(super) fn reap(&self) -> io::Result<bool> {
        let members = self.members()?;
        for orphan in members.iter().filter(|it| it.parent == self.family.supervisor && !self.is_command(it))
        {
            waitpid(Pid::from_raw(orphan.pid), Some(WaitPidFlag::WNOHANG)).ok();
        }
        Ok(members.is_empty() && self.command.is_none())
    }

    pub(super) fn signal_all(&self, signal: Signal) -> io::Result<()> {
        self.members()?.iter().for_each(|process| process.signal(signal));
        Ok(())
    }

    /// A request to stop goes to every process. Other signals go to the command alone, because they would kill the
    /// children of a command that handles them.
    pub(super) fn forward(&self, Received { signal, is_typed }: Received) -> io::Result<()> {
        let is_stop = is_typed || matches!(signal, Signal::SIGINT | Signal::SIGTERM);
        for process in self.members()? {
            let has_received = is_typed && process.group == getpgrp().as_raw();
            if (is_stop || self.is_command(&process)) && !has_received {
                process.signal(signal);
            }
        }
        Ok(())
    }

    fn is_command(&self, process: &Process) -> bool {
        self.command.as_ref().and_then(Child::id) == Some(process.pid.cast_unsigned())
    }

    fn members(&self) -> io::Result<Vec<Process>> {
        processes::trees(|process| self.family.is_root(process))
    }
}

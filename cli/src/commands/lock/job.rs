//! The command of `witan lock`, which must not outlive the lock.

use crate::error::CliError;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use std::ffi::OsString;
use std::io::IsTerminal as _;
use std::os::unix::process::ExitStatusExt as _;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, Command};

/// Kills its process group when its input closes, which also happens if this process gets SIGKILL.
const WATCHDOG: &str = "trap '' TERM; read -r line; kill -KILL 0";

/// A running command. Dropping it kills what is left of it.
pub(super) struct Job {
    child: Child,
    /// The leader of the command's process group. There is none on a terminal, which only the foreground group may read.
    watchdog: Option<Child>,
}

fn pid(child: &Child) -> Option<Pid> {
    child.id()?.try_into().ok().map(Pid::from_raw)
}

impl Job {
    /// Starts a command. With `spares_stdout`, its output goes to stderr.
    pub(super) fn start(
        words: &[OsString],
        variables: [(&str, String); 2],
        spares_stdout: bool,
    ) -> Result<Job, CliError> {
        let (program, arguments) =
            words.split_first().ok_or_else(|| CliError::Usage("no command was given".into()))?;
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", WATCHDOG]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let watchdog = (!std::io::stdin().is_terminal()).then(|| shell.process_group(0).spawn()).transpose();
        let watchdog = watchdog.map_err(|error| CliError::failed(format!("can't run /bin/sh: {error}")))?;
        let mut command = Command::new(program);
        command.args(arguments).envs(variables);
        if let Some(leader) = watchdog.as_ref().and_then(pid) {
            command.process_group(leader.as_raw());
        }
        if spares_stdout {
            command.stdout(std::io::stderr());
        }
        let child =
            command.spawn().map_err(|error| CliError::failed(format!("can't run {program:?}: {error}")))?;
        Ok(Job { child, watchdog })
    }

    /// Waits for the exit code. As in shells, it is 128 plus the signal that ended the command.
    pub(super) async fn wait(&mut self) -> Result<u8, CliError> {
        let status = self.child.wait().await.map_err(CliError::failed)?;
        let code = status.code().or(status.signal().map(|signal| 128 + signal));
        Ok(code.and_then(|code| code.try_into().ok()).unwrap_or(1))
    }

    pub(super) fn terminate(&self) {
        self.signal(Signal::SIGTERM);
    }

    /// Sends SIGTERM, and SIGKILL after `grace`.
    pub(super) async fn stop(&mut self, grace: Duration) -> Result<(), CliError> {
        self.terminate();
        match tokio::time::timeout(grace, self.wait()).await {
            Ok(ended) => ended.map(drop),
            Err(_) => self.child.kill().await.map_err(CliError::failed),
        }
    }

    fn signal(&self, signal: Signal) {
        // It fails only if the processes have already ended.
        match &self.watchdog {
            Some(leader) => pid(leader).and_then(|group| killpg(group, signal).ok()),
            None => pid(&self.child).and_then(|child| kill(child, signal).ok()),
        };
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        self.signal(Signal::SIGKILL);
    }
}

//! Gives the supervisor a process of its own when this one has other descendants, whose orphans it would mistake for the
//! job's: as PID 1, or after `sidecar & exec witan lock`.

use super::processes;
use super::signals::Signals;
use nix::sys::signal::{Signal, kill, raise};
use nix::unistd::Pid;
use std::io;
use std::time::Duration;
use tokio::process::Command;

/// Tells the supervisor the relay's process ID.
pub(super) const VARIABLE: &str = "WITAN_LOCK_RELAY";
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Returns the exit code of the same command line in a child, or `None` if this process can supervise.
pub(super) async fn run_if_needed() -> io::Result<Option<u8>> {
    if let Some(relay) = std::env::var(VARIABLE).ok().and_then(|pid| pid.parse().ok()) {
        tokio::spawn(die_with(Pid::from_raw(relay)));
        return Ok(None);
    }
    let own = Pid::this().as_raw();
    if own != 1 && processes::trees(|process| process.parent == own)?.is_empty() {
        return Ok(None);
    }
    let mut signals = Signals::listen()?;
    let mut command = Command::new(std::env::current_exe()?);
    let mut child = command.args(std::env::args_os().skip(1)).env(VARIABLE, own.to_string()).spawn()?;
    loop {
        let received = tokio::select! {
            status = child.wait() => return Ok(Some(processes::exit_code(status?))),
            received = signals.next() => received,
        };
        if let Some(pid) = child.id().filter(|_| !received.is_typed) {
            kill(Pid::from_raw(pid.cast_signed()), received.signal).ok();
        }
    }
}

/// SIGKILL cannot be relayed.
async fn die_with(relay: Pid) {
    while Pid::parent() == relay {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    raise(Signal::SIGKILL).ok();
}

//! Facts about other processes. They come from `sysinfo`, except for two that it lacks: Linux's exact start time, and the
//! paths of open files.

use super::error::LocalError;
use super::folder::is_same_file;
use std::path::Path;
use std::sync::{LazyLock, Mutex, PoisonError};
use sysinfo::{Pid, ProcessRefreshKind, ProcessStatus, ProcessesToUpdate, System, UpdateKind};

/// The maximum number of file descriptors examined per process. A node opens its log and data lock
/// early.
#[cfg(target_os = "linux")]
const MAX_EXAMINED_FILES: usize = 256;

/// Shared between polls, because creating it reads the statistics of the whole machine.
static SYSTEM: LazyLock<Mutex<Option<System>>> = LazyLock::new(|| Mutex::new(System::new().ok()));

fn refreshed(system: &mut System, pid: u32, details: ProcessRefreshKind) -> Option<&sysinfo::Process> {
    let pid = Pid::from_u32(pid);
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[pid]), true, details);
    system.process(pid)
}

fn no_details() -> ProcessRefreshKind {
    ProcessRefreshKind::nothing().without_tasks()
}

/// Fails if the system does not list processes. Every node would then seem to have stopped, and none could be stopped.
pub(super) fn require() -> Result<(), LocalError> {
    start_time(std::process::id()).map(drop).ok_or_else(|| {
        LocalError::Unable(
            "a local network needs information about processes to track its nodes, and this system gives none: \
             on Linux, mount /proc"
                .into(),
        )
    })
}

/// Returns a process's start time, which only serves to compare, or `None` if the process has ended.
pub(super) fn start_time(pid: u32) -> Option<u64> {
    let mut system = SYSTEM.lock().unwrap_or_else(PoisonError::into_inner);
    let system = system.as_mut()?;
    let process = refreshed(system, pid, no_details())?;
    let (seconds, status) = (process.start_time(), process.status());
    // A zombie main thread with other live threads means that the process still holds its files and ports.
    if matches!(status, ProcessStatus::Zombie | ProcessStatus::Dead)
        && refreshed(system, pid, no_details().with_tasks())?.tasks().is_none_or(|tasks| tasks.is_empty())
    {
        return None;
    }
    if cfg!(target_os = "linux") { start_ticks(pid) } else { Some(seconds) }
}

/// Returns the start time in clock ticks since boot. On Linux, `sysinfo` rounds it to seconds and adds the boot time, which
/// moves when the clock is set. Released versions also write these ticks, and require them.
fn start_ticks(pid: u32) -> Option<u64> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // It is field 22 of proc(5). Field 2 is the parenthesized name, which may contain anything.
    stat.rsplit_once(')')?.1.split_ascii_whitespace().nth(19)?.parse().ok()
}

/// Whether a process has lost its command line, as it does first when it exits.
pub(super) fn is_exiting(pid: u32) -> bool {
    // The shared `System` would keep the last command line that it saw.
    let Ok(mut system) = System::new() else { return false };
    refreshed(&mut system, pid, no_details().with_cmd(UpdateKind::Always))
        .is_some_and(|it| it.cmd().is_empty())
}

/// Whether a process has a file open below `folder`. The kernel reports current paths, so this also holds after a rename.
#[cfg(target_os = "linux")]
pub(super) fn works_in(pid: u32, folder: &Path) -> bool {
    let descriptors = std::fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
    let files = descriptors.take(MAX_EXAMINED_FILES).filter_map(|entry| entry.path().read_link().ok());
    files.filter(|file| file.is_absolute()).any(|file| is_below(&file, folder))
}

#[cfg(not(target_os = "linux"))]
pub(super) use has_home_in as works_in;

/// Whether a process was started with a `--home` below `folder`. This does not follow a rename.
#[cfg(any(test, not(target_os = "linux")))]
pub(super) fn has_home_in(pid: u32, folder: &Path) -> bool {
    let Ok(mut system) = System::new() else { return false };
    let details = no_details().with_cmd(UpdateKind::Always).with_cwd(UpdateKind::Always);
    refreshed(&mut system, pid, details).is_some_and(|process| {
        let home = process.cmd().iter().skip_while(|word| *word != "--home").nth(1);
        home.is_some_and(|home| is_below(&process.cwd().unwrap_or(Path::new("/")).join(home), folder))
    })
}

fn is_below(path: &Path, folder: &Path) -> bool {
    path.ancestors().any(|parent| is_same_file(parent, folder))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read as _;
    use std::process::{Child, Command, Stdio};
    use std::time::{Duration, Instant};

    /// A process with `--home n0` that runs until its input closes.
    fn shell(folder: &Path) -> Child {
        let mut command = Command::new("sh");
        command.args(["-c", "echo; read line", "--home", "n0"]).current_dir(folder);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        child.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        child
    }

    #[test]
    fn a_zombie_has_ended() {
        let mut child = shell(Path::new("/"));
        assert!(start_time(child.id()).is_some() && !is_exiting(child.id()));
        drop(child.stdin.take());
        let deadline = Instant::now() + Duration::from_secs(60);
        while start_time(child.id()).is_some() {
            assert!(Instant::now() < deadline);
            std::thread::sleep(Duration::from_millis(5));
        }
        child.wait().unwrap();
        assert_eq!(start_time(child.id()), None);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn the_start_time_is_the_one_that_released_versions_record() {
        let mut child = shell(Path::new("/"));
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", child.id())).unwrap();
        assert_eq!(start_time(child.id()), Some(stat.split(' ').nth(21).unwrap().parse().unwrap()));
        child.wait().unwrap();
    }

    #[test]
    fn without_open_files_a_process_is_placed_by_its_home() {
        let (own, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let mut child = shell(own.path());
        assert!(has_home_in(child.id(), own.path()) && !has_home_in(child.id(), other.path()));
        assert!(!has_home_in(std::process::id(), own.path()));
        child.wait().unwrap();
    }
}

//! A process's CPU time and memory use. They come from `sysinfo`, except for two figures that only Linux's `/proc` has: peak
//! memory, and the exact times of threads.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::io;
use std::time::Duration;
use sysinfo::{Pid, Process, ProcessRefreshKind, ProcessesToUpdate, System};

/// Whether the system records the peak of a process's memory.
pub(super) const HAS_PEAK_MEMORY: bool = cfg!(target_os = "linux");

fn measure(pid: u32, details: ProcessRefreshKind, figure: fn(&Process) -> u64) -> io::Result<u64> {
    let (mut system, id) =
        (System::new().map_err(|error| io::Error::other(error.to_string()))?, Pid::from_u32(pid));
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[id]), true, details.without_tasks());
    let missing = || io::Error::new(io::ErrorKind::NotFound, format!("the system lists no process {pid}"));
    system.process(id).map(figure).ok_or_else(missing)
}

/// Returns the user and system CPU time of all of a process's threads, at 10 ms resolution or better.
///
/// # Errors
/// Fails if the process does not exist.
pub fn cpu_time(pid: u32) -> io::Result<Duration> {
    measure(pid, ProcessRefreshKind::nothing().with_cpu(), Process::accumulated_cpu_time)
        .map(Duration::from_millis)
}

/// Each thread's CPU time, by its name without a trailing number and its ID.
pub(super) type ThreadTimes = BTreeMap<(String, OsString), Duration>;

/// The time that the threads of each name have used since `before`. One that has ended counts in neither.
pub(super) fn used_by_name(before: &ThreadTimes, after: &ThreadTimes) -> BTreeMap<String, Duration> {
    let mut used: BTreeMap<String, Duration> = BTreeMap::new();
    for (thread, time) in after {
        *used.entry(thread.0.clone()).or_default() +=
            time.saturating_sub(before.get(thread).copied().unwrap_or_default());
    }
    used
}

/// Adds a process's live threads to `times`. The scheduler's exact times are used, since ticks miss most short wake-ups.
/// Outside Linux, it adds none.
pub(super) fn add_thread_times(pid: u32, times: &mut ThreadTimes) {
    for thread in fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten() {
        let read = |file: &str| fs::read_to_string(thread.path().join(file)).ok();
        let nanoseconds = read("schedstat").and_then(|text| text.split(' ').next()?.parse().ok());
        if let Some((name, nanoseconds)) = read("comm").zip(nanoseconds) {
            let name = name.trim_end_matches(|it: char| it.is_ascii_digit() || "-\n".contains(it));
            times.insert((name.to_owned(), thread.file_name()), Duration::from_nanos(nanoseconds));
        }
    }
}

/// Returns a process's peak resident set size, in bytes. Outside Linux, it returns the current size.
///
/// # Errors
/// Fails if the process does not exist.
pub fn peak_resident_bytes(pid: u32) -> io::Result<u64> {
    if !HAS_PEAK_MEMORY {
        return measure(pid, ProcessRefreshKind::nothing().with_memory(), Process::memory);
    }
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    parse_status(&status).ok_or_else(|| io::Error::other(format!("/proc/{pid}/status has no VmHWM")))
}

fn parse_status(status: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    let kibibytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    kibibytes.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_counts_in_fractions_of_a_second() {
        let (own, deadline) = (std::process::id(), std::time::Instant::now() + Duration::from_secs(60));
        while cpu_time(own).unwrap().subsec_millis() == 0 {
            assert!(std::time::Instant::now() < deadline);
        }
        assert_eq!(cpu_time(0x7fff_ffff).unwrap_err().kind(), io::ErrorKind::NotFound);
    }

    #[test]
    fn peak_memory_is_read_in_bytes() {
        assert_eq!(parse_status("VmPeak:\t9 kB\nVmHWM:\t  2048 kB\nVmRSS:\t1 kB\n"), Some(2 * 1024 * 1024));
        assert_eq!(parse_status("VmRSS:\t1 kB\n"), None);
    }

    #[test]
    fn numbered_threads_share_a_name() {
        let measure = || {
            std::thread::sleep(Duration::from_millis(1));
            let mut times = BTreeMap::new();
            add_thread_times(std::process::id(), &mut times);
            used_by_name(&ThreadTimes::new(), &times)
        };
        let times =
            std::thread::Builder::new().name("probe-12".into()).spawn(measure).unwrap().join().unwrap();
        assert!(times["probe"] > Duration::ZERO, "{times:?}");
    }

    #[test]
    fn a_thread_that_ends_takes_no_time_from_its_siblings() {
        let thread = |id: &str, seconds| (("rpc".into(), id.into()), Duration::from_secs(seconds));
        let used =
            used_by_name(&[thread("1", 9), thread("2", 1)].into(), &[thread("2", 3), thread("3", 1)].into());
        assert_eq!(used["rpc"], Duration::from_secs(3));
    }

    #[test]
    fn this_process_has_used_memory() {
        let own = std::process::id();
        assert!(peak_resident_bytes(own).unwrap() > 100_000);
        assert!(cpu_time(own).is_ok());
    }
}

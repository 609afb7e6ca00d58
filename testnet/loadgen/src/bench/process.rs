//! A process's CPU time and memory use, read from `/proc`.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::io;
use std::time::Duration;

/// The clock tick rate in `/proc`: Linux's `USER_HZ`, which is 100 on every architecture that Witan
/// supports.
const TICKS_PER_SECOND: u64 = 100;

/// Returns the user and system CPU time of all of a process's threads, at 10 ms resolution.
///
/// # Errors
/// Fails if the process does not exist.
pub fn cpu_time(pid: u32) -> io::Result<Duration> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let ticks =
        parse_stat(&stat).ok_or_else(|| io::Error::other(format!("/proc/{pid}/stat is unreadable")))?;
    Ok(Duration::from_millis(ticks * (1000 / TICKS_PER_SECOND)))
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

/// Returns a process's peak resident set size, in bytes.
///
/// # Errors
/// Fails if the process does not exist.
pub fn peak_resident_bytes(pid: u32) -> io::Result<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    parse_status(&status).ok_or_else(|| io::Error::other(format!("/proc/{pid}/status has no VmHWM")))
}

/// Sums fields 14 and 15 (`utime` and `stime`) of `proc_pid_stat(5)`. Field 2 is a parenthesized
/// name that may contain anything, so counting starts after the last closing parenthesis.
fn parse_stat(stat: &str) -> Option<u64> {
    let (_, rest) = stat.rsplit_once(')')?;
    let mut fields = rest.split_whitespace().skip(11);
    let user: u64 = fields.next()?.parse().ok()?;
    let kernel: u64 = fields.next()?.parse().ok()?;
    user.checked_add(kernel)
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
    fn cpu_time_is_parsed_despite_an_odd_process_name() {
        let stat = "42 (a) b (c) S 1 42 42 0 -1 4194304 500 0 0 0 130 25 0 0 20 0 9 0 100 1 1";
        assert_eq!(parse_stat(stat), Some(155));
        assert_eq!(parse_stat("42 (witan"), None);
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

//! Each test runs this program again as a child, because the log and the exit belong to a whole process.

use super::*;
use crate::os::signals::Signals;
use crate::run::exit_on_disk_failure;
use std::io::Read as _;
use std::process::{Child, Command, Stdio};
use std::time::Instant;
use witan_storage::{EXIT_DISK_FAILED, StorageError};

/// Set in the child.
const CHILD: &str = "WITAN_TEST_LOGGING_CHILD";
/// Timeout that only a hung child reaches.
const DEADLINE: Duration = Duration::from_secs(60);

/// Checks that `end`, run by the named test, exits with `code` whether or not stderr is read, and that a reader gets `last_words`.
fn exits(test: &str, end: fn(), code: i32, last_words: &str) {
    if let Some(mode) = std::env::var_os(CHILD) {
        start(&Config::default()).unwrap();
        if mode == "stalled" {
            let padding = "x".repeat(4096);
            (0..1000).for_each(|_| tracing::info!(padding));
        }
        end();
        unreachable!("the process has ended");
    }
    let mut stalled = child(test, "stalled");
    assert_eq!(exit_code(&mut stalled), Some(code));
    let mut read = child(test, "read");
    let mut log = String::new();
    read.stderr.take().unwrap().read_to_string(&mut log).unwrap();
    assert_eq!(exit_code(&mut read), Some(code));
    assert!(log.contains(last_words), "{log}");
}

fn child(test: &str, mode: &str) -> Child {
    let mut command = Command::new(std::env::current_exe().unwrap());
    // Test names omit the crate.
    let (_, module) = module_path!().split_once("::").unwrap();
    command.args(["--exact", "--nocapture", &format!("{module}::{test}")]).env(CHILD, mode);
    command.env("RUST_BACKTRACE", "0").stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap()
}

fn exit_code(child: &mut Child) -> Option<i32> {
    let started = Instant::now();
    while child.try_wait().unwrap().is_none() && started.elapsed() < DEADLINE {
        thread::sleep(Duration::from_millis(10));
    }
    child.kill().unwrap();
    child.wait().unwrap().code()
}

#[test]
fn a_worker_that_panics_ends_the_process() {
    let end = || {
        let worker = thread::Builder::new().name("ledger-writer".into()).spawn(|| panic!("planted"));
        worker.unwrap().join().unwrap_err();
    };
    exits("a_worker_that_panics_ends_the_process", end, EXIT_PANICKED, "planted");
}

#[test]
fn a_name_stays_on_its_line_of_the_log_for_people() {
    if std::env::var_os(CHILD).is_some() {
        let mut config = Config::default();
        config.log.format = LogFormat::Human;
        start(&config).unwrap();
        let name = "v\n\x1b[2J";
        tracing::warn!(%name, count = 1, "about {name}");
        return flush();
    }
    let log = child("a_name_stays_on_its_line_of_the_log_for_people", "read").wait_with_output().unwrap();
    let log = String::from_utf8(log.stderr).unwrap();
    assert!(log.contains(r"about v\n\u{1b}[2J name=v\n\u{1b}[2J count=1"), "{log}");
}

#[test]
fn a_failed_disk_ends_the_process() {
    let end = || exit_on_disk_failure(StorageError::Full { path: "ledger".into(), reason: "planted".into() });
    exits("a_failed_disk_ends_the_process", end, EXIT_DISK_FAILED, "\nerror: the disk of ledger is full");
}

#[test]
fn a_stop_that_hangs_ends_the_process() {
    let end = || {
        let signals = Signals::install().unwrap();
        signals.enable_graceful_stop(Duration::from_millis(10)).unwrap();
        signal_hook::low_level::raise(signal_hook::consts::SIGTERM).unwrap();
        thread::sleep(DEADLINE);
    };
    exits("a_stop_that_hangs_ends_the_process", end, 1, "shutdown took longer");
}

#[test]
fn a_stop_without_a_signal_is_bounded_too() {
    let end = || {
        let signals = Signals::install().unwrap();
        signals.enable_graceful_stop(Duration::from_millis(10)).unwrap();
        signals.wait_for_stop(|| true);
        thread::sleep(DEADLINE);
    };
    exits("a_stop_without_a_signal_is_bounded_too", end, 1, "shutdown took longer");
}

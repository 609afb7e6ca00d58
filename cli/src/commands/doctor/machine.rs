//! Checks of the clock, the disk, the process limits, the CPU and this binary.

use super::{Finding, Verdict};
use crate::profile;
use crate::support::clock::unix_ms;
use crate::support::maintenance::size;
use nix::sys::resource::{Resource, getrlimit};
use std::io::Write as _;
use std::time::{Duration, Instant};
use witan_node::config::Config;
use witan_node::home::Home;
use witan_rpc::Health;
use witan_types::Genesis;

const FSYNC_SAMPLES: usize = 21;
/// Each vote waits for an fsync, and a block needs several in a row.
const SLOW_FSYNC: Duration = Duration::from_millis(10);
const LOW_SPACE_BYTES: u64 = 5_000_000_000;
/// Enough for the database's tables and the default numbers of peers and clients.
const WANTED_FILES: u64 = 4096;

pub(super) fn clock(genesis: Option<&Genesis>, health: Option<&Health>) -> Finding {
    let skew =
        health.iter().flat_map(|health| &health.warnings).find(|warning| warning.reason == "CLOCK_SKEW");
    match (health, skew) {
        (Some(health), _) if health.reasons.iter().any(|reason| reason == "CLOCK_SKEW") => {
            (Verdict::Failed, "differs from the other validators': synchronize it with NTP".into())
        }
        (_, Some(skew)) => (Verdict::Warning, skew.text.clone()),
        _ if genesis.is_some_and(|genesis| genesis.time_ms > unix_ms()) => {
            (Verdict::Warning, "earlier than the time of genesis".into())
        }
        (Some(health), None) if health.ready => (Verdict::Ok, "agrees with the validators".into()),
        _ => (Verdict::Ok, "after genesis; only a connected node can compare it with the validators".into()),
    }
}

fn data_folder(home: &Home) -> std::path::PathBuf {
    Some(home.data_path()).filter(|path| path.exists()).unwrap_or_else(|| home.root().to_owned())
}

pub(super) fn disk_space(home: &Home, config: &Config, health: Option<&Health>) -> Finding {
    let required = config.storage.min_free_bytes;
    let mut warnings = health.iter().flat_map(|health| &health.warnings);
    if let Some(low) = warnings.find(|warning| warning.reason == "LOW_DISK") {
        let verdict = if low.group.is_none() { Verdict::Failed } else { Verdict::Warning };
        return (verdict, format!("{} {}", low.text, low.fix));
    }
    // Each may be a link to another disk, or a mount point.
    let [ledger, log] = ["ledger", "consensus"].map(|name| home.data_path().join(name));
    let files = std::fs::read_dir(&ledger).into_iter().flatten().flatten();
    let threshold =
        config.refuse_below_bytes(files.filter_map(|file| Some(file.metadata().ok()?.len())).sum());
    let free = |folder| fs4::available_space(folder).or_else(|_| fs4::available_space(data_folder(home)));
    match free(&ledger).and_then(|bytes| Ok(bytes.min(free(&log)?))) {
        Err(error) => (Verdict::Failed, error.to_string()),
        Ok(free) if free < required => (
            Verdict::Failed,
            format!("{} free, below storage.min_free_bytes ({})", size(free), size(required)),
        ),
        Ok(free) if free < threshold && health.is_none() => (
            Verdict::Failed,
            format!("{} free, below storage.refuse_below_bytes ({})", size(free), size(threshold)),
        ),
        Ok(_) if (1..=required).contains(&threshold) => (
            Verdict::Warning,
            "storage.refuse_below_bytes has no effect unless it exceeds storage.min_free_bytes".into(),
        ),
        Ok(free) if free < LOW_SPACE_BYTES => (Verdict::Warning, format!("only {} free", size(free))),
        Ok(free) => (Verdict::Ok, format!("{} free", size(free))),
    }
}

pub(super) fn fsync(home: &Home) -> Finding {
    let measure = || -> std::io::Result<Duration> {
        let (mut file, mut times) = (tempfile::tempfile_in(data_folder(home))?, Vec::new());
        for _ in 0..FSYNC_SAMPLES {
            let started = Instant::now();
            file.write_all(&[1; 4096]).and_then(|()| file.sync_data())?;
            times.push(started.elapsed());
        }
        times.sort_unstable();
        Ok(times.get(FSYNC_SAMPLES / 2).copied().unwrap_or_default())
    };
    match measure() {
        Err(error) => (Verdict::Failed, format!("cannot write to {}: {error}", data_folder(home).display())),
        Ok(median) if median > SLOW_FSYNC => {
            (Verdict::Warning, format!("median {median:.1?}, which slows every block"))
        }
        Ok(median) => (Verdict::Ok, format!("median {median:.1?}")),
    }
}

pub(super) fn open_files() -> Finding {
    match getrlimit(Resource::RLIMIT_NOFILE) {
        Err(error) => (Verdict::Warning, format!("cannot read the limit: {error}")),
        Ok((_, hard)) if hard < WANTED_FILES => (
            Verdict::Warning,
            format!("this shell allows {hard}: raise the node's limit to at least {WANTED_FILES}"),
        ),
        Ok((_, hard)) => (Verdict::Ok, format!("this shell allows {hard}")),
    }
}

pub(super) fn cpu() -> Finding {
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    (if cores < 2 { Verdict::Warning } else { Verdict::Ok }, format!("cores: {cores}; {}", code_paths()))
}

pub(super) fn build() -> Finding {
    match profile::is_optimized() {
        true => (Verdict::Ok, "this binary is optimized".into()),
        false => (Verdict::Warning, format!("this binary is {}", profile::NOT_OPTIMIZED)),
    }
}

/// The implementations that this binary selects on this CPU.
#[cfg(target_arch = "x86_64")]
fn code_paths() -> String {
    let has_ifma = is_x86_feature_detected!("avx512ifma") && is_x86_feature_detected!("avx512vl");
    let signatures = match (has_ifma, cfg!(curve25519_dalek_backend = "avx512")) {
        (true, true) => "AVX-512 IFMA",
        _ if !is_x86_feature_detected!("avx2") => "portable code",
        (true, false) => "AVX2 (a build with the flags in docs/deploying.md would use AVX-512 IFMA)",
        (false, _) => "AVX2",
    };
    let hashes = if is_x86_feature_detected!("sha") { "SHA-NI" } else { "portable code" };
    let checksums = match (profile::is_optimized(), cfg!(target_feature = "sse4.2")) {
        // A development build may load a RocksDB that was compiled elsewhere.
        (false, _) => "unknown",
        (true, true) => "SSE 4.2",
        (true, false) => "portable code",
    };
    format!("signatures: {signatures}; SHA-256: {hashes}; RocksDB checksums: {checksums}")
}

#[cfg(not(target_arch = "x86_64"))]
fn code_paths() -> String {
    "signatures: portable code".into()
}

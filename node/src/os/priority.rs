//! Thread priorities (nice values), which keep client traffic and signature verification from delaying votes.
//!
//! All other threads run at 0; 19 is the lowest priority.

/// The nice value of RPC threads. They outrank the verifiers, so that all received transactions join one batch and
/// finished responses are not delayed.
pub(crate) const USERS: i32 = 5;
/// The nice value of threads that verify client signatures. At 19, another CPU-bound process would starve them and
/// stall the node.
pub(crate) const SIGNATURES: i32 = 10;
/// The nice value of the flush thread. Ledger writes stop when it falls one buffer behind, so it outranks the verifiers.
const FLUSHES: i32 = 5;
/// The nice value of compaction threads. Nothing waits for them while they keep up, whereas at a higher
/// priority a compaction would delay clients for its whole duration. Each gets half the CPU share of a verifier, so
/// they still progress under full load.
const COMPACTIONS: i32 = 13;

/// Starts the storage's background threads from a low-priority thread, whose nice value they inherit. Call this before
/// opening the storage.
pub(crate) fn start_storage_threads() -> std::io::Result<()> {
    let starter = std::thread::Builder::new().spawn(|| {
        lower_priority(FLUSHES);
        witan_storage::start_flush_thread();
        lower_priority(COMPACTIONS);
        witan_storage::start_background_threads();
    })?;
    starter.join().map_err(|_| std::io::Error::other("the storage threads did not start"))
}

/// Raises the calling thread's nice value, which on Linux is per thread. A higher one stays, as under `nice`.
pub(crate) fn lower_priority(priority: i32) {
    if rustix::process::getpriority_process(None).is_ok_and(|current| current >= priority) {
        return;
    }
    if let Err(error) = rustix::process::setpriority_process(None, priority) {
        tracing::warn!(%error, priority, "could not lower the priority of a background thread");
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_thread_at_a_lower_priority_stays_there() {
        let thread = std::thread::spawn(|| {
            lower_priority(19);
            lower_priority(USERS);
            rustix::process::getpriority_process(None).unwrap()
        });
        assert_eq!(thread.join().unwrap(), 19);
    }
}

//! Threads that let others go first, so that votes wait neither for users nor for what they sign. 0 is the priority of all others, 19
//! the least there is.

/// Of threads that serve users. They go before those that verify, so that all that has arrived is verified together, and nobody waits for
/// an answer that is ready.
pub(crate) const USERS: i32 = 5;
/// Of threads that verify what users signed. With the least, a program beside the node that uses the whole processor would leave them next to
/// nothing, and the node stood still.
pub(crate) const SIGNATURES: i32 = 10;
/// Of threads that flush and merge files. Nobody waits for them while they keep up; ahead of the others a merge kept users waiting for as
/// long as it took. This leaves each half of what a thread that verifies gets, so they keep a share under full load.
const FILES: i32 = 13;

/// Starts the storage's threads from one that gives way, so that they do. Call it before the storage opens.
pub(crate) fn start_storage_threads() -> std::io::Result<()> {
    let starter = std::thread::Builder::new().spawn(|| {
        give_way(FILES);
        witan_storage::start_background_threads();
    })?;
    starter.join().map_err(|_| std::io::Error::other("the storage's threads did not start"))
}

/// Where the processor is short, this thread gets less than others from now on. On Linux a priority is a thread's own.
pub(crate) fn give_way(priority: i32) {
    if let Err(error) = rustix::process::setpriority_process(None, priority) {
        tracing::warn!(%error, priority, "a thread that lets consensus go first could not be given its priority");
    }
}

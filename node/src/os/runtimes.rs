//! The node's Tokio runtimes.

use crate::error::NodeError;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};

/// Tokio wakes idle blocking threads in turn. With its default of 10 s, a trickle of work would keep all the threads of the
/// largest burst alive, each with its stack and its allocator cache.
const IDLE_THREAD_LIFETIME: Duration = Duration::from_millis(250);

/// Builds a runtime whose threads each call `begin` first.
pub(crate) fn build(name: &str, threads: usize, begin: fn()) -> Result<Runtime, NodeError> {
    Builder::new_multi_thread()
        .worker_threads(threads)
        .thread_name(name)
        .on_thread_start(begin)
        .thread_keep_alive(IDLE_THREAD_LIFETIME)
        .enable_all()
        .build()
        .map_err(NodeError::Thread)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use std::sync::{Arc, Barrier};

    const BURST: usize = 32;

    #[test]
    fn the_threads_of_a_burst_end_while_a_trickle_goes_on() {
        let (runtime, barrier) = (build("burst", 1, || {}).unwrap(), Arc::new(Barrier::new(BURST + 1)));
        for barrier in vec![Arc::clone(&barrier); BURST] {
            runtime.spawn_blocking(move || barrier.wait());
        }
        barrier.wait();
        let has_shrunk = |_| {
            std::thread::sleep(Duration::from_millis(50));
            runtime.block_on(runtime.spawn_blocking(|| {})).unwrap();
            let tasks = std::fs::read_dir("/proc/self/task").unwrap().flatten();
            let names = tasks.filter_map(|task| std::fs::read_to_string(task.path().join("comm")).ok());
            names.filter(|name| name == "burst\n").count() < BURST / 2
        };
        assert!((0..400).any(has_shrunk));
    }
}

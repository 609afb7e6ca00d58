//! The threads that update the state trees for the event loop.

use rayon_core::{ThreadPool, ThreadPoolBuilder};
use std::io;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use witan_ledger::{Job, Workers};

/// The most threads. A block rarely has enough keys for more.
const MAX_THREADS: usize = 16;

/// A job that panics ends the node, so no broken state is observed.
#[derive(Debug)]
struct Pool(AssertUnwindSafe<ThreadPool>);

impl Workers for Pool {
    fn run(&self, jobs: Vec<Job<'_>>) {
        self.0.scope(|scope| jobs.into_iter().for_each(|job| scope.spawn(|_| job())));
    }
}

/// Starts the threads. The event loop waits for them, so a single one would gain nothing.
pub(crate) fn start(threads: usize) -> io::Result<Option<Arc<dyn Workers>>> {
    if threads < 2 {
        return Ok(None);
    }
    let builder = ThreadPoolBuilder::new().num_threads(threads.min(MAX_THREADS));
    let pool = builder.thread_name(|number| format!("hash-{number}")).build().map_err(io::Error::other)?;
    Ok(Some(Arc::new(Pool(AssertUnwindSafe(pool)))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Mutex;

    #[test]
    fn nested_jobs_all_run_on_the_pool() {
        assert!(start(1).unwrap().is_none());
        let (workers, names) = (start(2).unwrap().unwrap(), Mutex::new(Vec::new()));
        let note = || names.lock().unwrap().push(std::thread::current().name().unwrap().to_owned());
        let nest = || workers.run((0..5).map(|_| Box::new(note) as Job<'_>).collect());
        workers.run((0..3).map(|_| Box::new(nest) as Job<'_>).collect());
        let names = names.into_inner().unwrap();
        assert!(names.len() == 15 && names.iter().all(|name| name.starts_with("hash-")), "{names:?}");
    }
}

//! Threads that share the work of a large update: see docs/decisions/0093-hashing-threads.md.

use std::fmt::Debug;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;
use witan_types::Hash;

/// Fewer hashes take less time than waking a thread.
const MIN_HASHES_PER_JOB: usize = 256;

/// A piece of work that depends on no other of its call.
pub type Job<'a> = Box<dyn FnOnce() + Send + 'a>;

/// The host's threads for hashing. No result depends on their number or on the order of the jobs.
pub trait Workers: Send + Sync + Debug + UnwindSafe + RefUnwindSafe {
    /// Returns when every job has run. A job may call this again.
    fn run(&self, jobs: Vec<Job<'_>>);
}

/// Runs work on the host's threads if it has any, and otherwise on the calling one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Parallel(pub(crate) Option<Arc<dyn Workers>>);

impl Parallel {
    /// The same threads, unless an update of this many keys is too small for them.
    pub(crate) fn for_changes(&self, count: usize) -> Parallel {
        Parallel(self.0.clone().filter(|_| count >= MIN_HASHES_PER_JOB))
    }

    /// Maps each item, and returns the results in order.
    pub(crate) fn map<T: Send, R: Send>(&self, items: Vec<T>, map: impl Fn(T) -> R + Sync) -> Vec<R> {
        let Some(workers) = self.0.as_ref().filter(|_| items.len() > 1) else {
            return items.into_iter().map(map).collect();
        };
        let (mut results, map): (Vec<Option<R>>, _) = (items.iter().map(|_| None).collect(), &map);
        let jobs = items.into_iter().zip(&mut results);
        workers
            .run(jobs.map(|(item, result)| Box::new(move || *result = Some(map(item))) as Job<'_>).collect());
        results.into_iter().map(|result| result.expect("the workers must run every job")).collect()
    }

    /// Calls `hash` on consecutive parts of `items`, and joins the results.
    pub(crate) fn hash<T: Sync>(&self, items: &[T], hash: impl Fn(&[T]) -> Vec<Hash> + Sync) -> Vec<Hash> {
        if self.0.is_none() || items.len() < 2 * MIN_HASHES_PER_JOB {
            return hash(items);
        }
        self.map(items.chunks(MIN_HASHES_PER_JOB).collect(), hash).concat()
    }

    /// Runs two functions side by side.
    pub(crate) fn join(&self, one: impl FnOnce() + Send, other: impl FnOnce() + Send) {
        if let Some(workers) = &self.0 {
            workers.run(vec![Box::new(one), Box::new(other)]);
        } else {
            one();
            other();
        }
    }
}

//! Entry points that run one scenario, or many in parallel. Each run is single-threaded.

use crate::checkers::{Failure, Promise};
use crate::report::Report;
use crate::scenario::{CannotRun, Scenario};
use crate::world::World;
use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::sync::PoisonError;
use std::sync::mpsc::channel;

/// Runs a scenario to its end or to the first violated invariant.
///
/// # Errors
/// If the scenario is invalid.
pub fn run(scenario: &Scenario) -> Result<Report, CannotRun> {
    scenario.check()?;
    let mut world = World::new(scenario.clone());
    // Report a panic as a violation, so that the seed and the preceding events are not lost.
    if let Err(panic) = catch_unwind(AssertUnwindSafe(|| world.run())) {
        world.record_result(Err(Failure { promise: Promise::NoPanic, what: panic_message(panic.as_ref()) }));
    }
    Ok(world.report())
}

fn panic_message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "a panic without a message".into())
}

/// Runs scenarios on a pool of `threads` threads and passes each report to `each`, in completion order.
///
/// # Errors
/// If a scenario is invalid. The thread that drew it stops; other threads continue with the remaining scenarios.
pub fn run_all<I>(scenarios: I, threads: usize, each: &mut dyn FnMut(Report)) -> Result<(), CannotRun>
where
    I: IntoIterator<Item = Scenario>,
    I::IntoIter: Send,
{
    let waiting =
        Mutex::new(scenarios.into_iter().map(|scenario| scenario.check().map(|()| scenario)).fuse());
    let (sender, results) = channel();
    let mut outcome = Ok(());
    std::thread::scope(|scope| {
        for _ in 0..threads.max(1) {
            let sender = sender.clone();
            let next = || waiting.lock().unwrap_or_else(PoisonError::into_inner).next();
            scope.spawn(move || {
                for scenario in std::iter::from_fn(next) {
                    let result = scenario.and_then(|scenario| run(&scenario));
                    let ends = result.is_err();
                    // Sending fails if the caller has stopped receiving.
                    if sender.send(result).is_err() || ends {
                        return;
                    }
                }
            });
        }
        drop(sender);
        for result in results {
            match result {
                Ok(report) => each(report),
                Err(error) => outcome = Err(error),
            }
        }
    });
    outcome
}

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
    let mut world = World::new(scenario.clone().with_view_service());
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
/// If a scenario is invalid. No later scenario starts, and those that are running finish.
pub fn run_all<I>(scenarios: I, threads: usize, each: &mut dyn FnMut(Report)) -> Result<(), CannotRun>
where
    I: IntoIterator<Item = Scenario>,
    I::IntoIter: Send,
{
    let mut invalid = Ok(());
    let valid = scenarios.into_iter().map_while(|scenario| {
        invalid = scenario.check();
        invalid.is_ok().then_some(scenario)
    });
    let waiting = Mutex::new(valid.fuse());
    let (sender, results) = channel();
    std::thread::scope(|scope| {
        for _ in 0..threads.max(1) {
            let sender = sender.clone();
            let next = || waiting.lock().unwrap_or_else(PoisonError::into_inner).next();
            // Sending fails if the caller has stopped receiving.
            scope.spawn(move || {
                std::iter::from_fn(next)
                    .flat_map(|scenario| run(&scenario))
                    .all(|report| sender.send(report).is_ok())
            });
        }
        drop(sender);
        results.into_iter().for_each(each);
    });
    drop(waiting);
    invalid
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_scenario_starts_after_an_invalid_one() {
        let scenarios = [Scenario::of(1, 1).sharded(0), Scenario::of(1, 1)];
        let mut reports = 0;
        assert_eq!(run_all(scenarios, 2, &mut |_| reports += 1), Err(CannotRun::Shards(0)));
        assert_eq!(reports, 0);
    }
}

//! Waits for a condition, and reports its last observation if it never holds.

use crate::harness::network::DEADLINE;
use std::fmt::{Debug, Display};
use std::time::Duration;

/// The pause between two observations.
pub(crate) const POLL: Duration = Duration::from_millis(50);

/// The observation that contradicts a condition. `?` converts errors and strings into it.
#[derive(Debug)]
pub(crate) struct Unmet(String);

impl<E: Display> From<E> for Unmet {
    fn from(observed: E) -> Unmet {
        Unmet(observed.to_string())
    }
}

/// Fails with the observed value unless the condition holds.
pub(crate) fn require(holds: bool, observed: impl Debug) -> Result<(), Unmet> {
    if holds { Ok(()) } else { Err(Unmet(format!("{observed:?}"))) }
}

/// Fails with both values unless they are equal.
pub(crate) fn require_eq<A, B>(observed: A, expected: B) -> Result<(), Unmet>
where
    A: PartialEq<B> + Debug,
    B: Debug,
{
    require(observed == expected, format_args!("{observed:?} instead of {expected:?}"))
}

/// Fails with both values unless the observed one has reached the minimum.
pub(crate) fn at_least<T: PartialOrd + Debug>(observed: T, minimum: T) -> Result<(), Unmet> {
    require(observed >= minimum, format_args!("{observed:?} instead of at least {minimum:?}"))
}

/// Returns the observed value if it passes the test, and fails with it otherwise.
pub(crate) fn satisfying<T: Debug>(observed: T, test: impl FnOnce(&T) -> bool) -> Result<T, Unmet> {
    require(test(&observed), &observed)?;
    Ok(observed)
}

/// Returns the first item that passes the test, or fails with all of them.
pub(crate) fn find<T: Debug>(mut items: Vec<T>, test: impl Fn(&T) -> bool) -> Result<T, Unmet> {
    let index = items.iter().position(test).ok_or_else(|| format!("only {items:?}"))?;
    Ok(items.swap_remove(index))
}

/// Polls `condition` until it succeeds.
pub(crate) async fn until<T>(what: &str, condition: impl AsyncFn() -> Result<T, Unmet>) -> T {
    within(DEADLINE, what, condition).await.unwrap_or_else(|message| panic!("{message}"))
}

async fn within<T>(
    deadline: Duration,
    what: &str,
    condition: impl AsyncFn() -> Result<T, Unmet>,
) -> Result<T, String> {
    let mut last = String::from("none, because the first attempt did not end");
    let poll = async {
        loop {
            match condition().await {
                Ok(found) => return found,
                Err(Unmet(observed)) => last = observed,
            }
            tokio::time::sleep(POLL).await;
        }
    };
    let result = tokio::time::timeout(deadline, poll).await;
    result.map_err(|_| {
        format!(
            "not within {deadline:?}: {what}\nlast observation: {last}\nseed: {}",
            crate::harness::seed::setting()
        )
    })
}

#[tokio::test]
async fn a_failed_wait_reports_its_last_observation_and_the_seed() {
    let height = std::cell::Cell::new(0);
    let condition = async || require_eq(height.replace(height.get() + 1), -1);
    let message = within(3 * POLL, "the height falls", condition).await.unwrap_err();
    let ending = format!("last observation: {} instead of -1\nseed: WITAN_TEST_SEED=", height.get() - 1);
    assert!(message.contains("the height falls") && message.contains(&ending), "{message}");
}

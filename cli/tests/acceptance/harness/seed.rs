//! The seed from which a test's networks derive their keys.

use std::cell::Cell;

const VARIABLE: &str = "WITAN_TEST_SEED";

thread_local! {
    static NETWORKS: Cell<u64> = const { Cell::new(0) };
}

fn seed() -> u64 {
    std::env::var(VARIABLE).map_or(0, |text| text.parse().expect("WITAN_TEST_SEED must be an integer"))
}

/// The setting that repeats this run's keys.
pub(crate) fn setting() -> String {
    format!("{VARIABLE}={}", seed())
}

/// Returns the seed of the test's next network. It depends on the test's name, so no two networks share a chain id.
pub(crate) fn next() -> u64 {
    let number = NETWORKS.replace(NETWORKS.get() + 1);
    let input = format!("{} {number} {}", seed(), std::thread::current().name().unwrap_or_default());
    u64::from_le_bytes(*witan_types::sha256(&[input.as_bytes()]).0.first_chunk().unwrap())
}

//! The targets of `make fuzz-parsers`. Each feeds bytes to the parsers of one kind of input, and asserts their laws.
//!
//! Parsers that are private to their crates are included by path, so that they need not become public API.

#![expect(clippy::unwrap_used, reason = "a panic is how a target reports a finding")]

mod commands;
mod contracts;
mod peers;
mod proofs;
mod signer;
mod snapshots;
mod torn;
mod transactions;
mod vectors;

use witan_types::Wire;

const KIB: usize = 1024;
const MIB: usize = 1024 * KIB;

/// One kind of input.
#[derive(Debug)]
pub struct Target {
    /// Its name on the command line.
    pub name: &'static str,
    /// Valid inputs to start from.
    pub seeds: fn() -> Vec<Vec<u8>>,
    /// The length of the longest input that the fuzzer generates.
    pub max_input: usize,
    /// The most heap that an input of that length may take at once.
    max_heap: usize,
    /// Returns whether a parser accepted the input.
    parse: fn(&[u8]) -> bool,
}

/// All targets.
pub static TARGETS: [Target; 9] = [
    peers::TARGET,
    transactions::BINARY,
    transactions::JSON,
    snapshots::TARGET,
    proofs::TARGET,
    torn::TARGET,
    commands::import::TARGET,
    contracts::TARGET,
    signer::TARGET,
];

impl Target {
    /// Finds a target.
    ///
    /// # Errors
    /// If there is none of that name. The text lists the names.
    pub fn named(name: &str) -> Result<&'static Target, String> {
        let names = || TARGETS.each_ref().map(|target| target.name).join(", ");
        let found = TARGETS.iter().find(|target| target.name == name);
        found.ok_or_else(|| format!("there is no target {name:?}: choose from {}", names()))
    }

    /// Runs one input, and returns whether a parser accepted it.
    ///
    /// # Panics
    /// If a parser panics, breaks a law or takes too much memory.
    pub fn check(&self, input: &[u8]) -> bool {
        let mut is_accepted = false;
        let heap = allocation_counter::measure(|| is_accepted = (self.parse)(input)).bytes_max;
        assert!(heap <= self.max_heap as u64, "{} bytes of input took {heap} bytes of heap", input.len());
        is_accepted
    }
}

/// Decodes a value, and asserts that it has no other encoding.
fn canonical<T: Wire>(input: &[u8]) -> Option<T> {
    let value = T::decode(input).ok()?;
    assert!(value.encode() == input, "a {} has two encodings", std::any::type_name::<T>());
    Some(value)
}

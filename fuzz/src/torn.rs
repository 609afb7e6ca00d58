//! The scanner that tells a torn write from damage in RocksDB's log.

#[path = "../../storage/src/torn/scan.rs"]
mod scan;

use crate::{KIB, MIB, Target, vectors};
use scan::End;

/// The input limit is three of the log's blocks.
pub(crate) const TARGET: Target =
    Target { name: "torn-writes", seeds, max_input: 96 * KIB, max_heap: MIB, parse };

fn seeds() -> Vec<Vec<u8>> {
    let logs =
        ["ledger-5", "ledger-10"].map(|it| vectors::file(&format!("storage/tests/fixtures/{it}/000004.log")));
    let prefixes =
        |log: &Vec<u8>| [600, 5_000, 40_000, log.len()].map(|length| log.get(..length).unwrap().to_vec());
    logs.iter().flat_map(prefixes).collect()
}

fn parse(log: &[u8]) -> bool {
    assert!(scan::recycled_header(log).is_none_or(|at| at < log.len()));
    let end = scan::end_of(log);
    if let End::Torn(at) | End::Damaged(at) = end {
        assert_eq!(scan::end_of(log.get(..at).unwrap()), End::Complete, "a cut at {at} leaves a bad record");
    }
    end == End::Complete
}

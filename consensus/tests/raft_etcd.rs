//! Checks the commit index calculation against etcd's Raft test cases: see `data/etcd-raft/README.md`.

use witan_consensus::raft::rules::held_by_quorum;

const CASES: &str = include_str!("data/etcd-raft/majority_commit.txt");

/// A test case: each member's match index (0 if unknown), and the expected commit index.
struct Case {
    line: String,
    held: Vec<u64>,
    committed: u64,
}

/// Parses the list in `name=(1, 2, _)`, reading `_` as 0.
fn list(line: &str, name: &str) -> Option<Vec<u64>> {
    let (_, rest) = line.split_once(&format!("{name}=("))?;
    let (inner, _) = rest.split_once(')')?;
    let number = |part: &str| match part.trim() {
        "_" => 0,
        digits => digits.parse().expect("a number"),
    };
    Some(inner.split(',').map(number).collect())
}

/// Parses the cases. Each has a command line, `----`, and output that ends with the commit index and a blank line.
fn cases() -> Vec<Case> {
    let mut cases = Vec::new();
    let mut lines = CASES.lines().filter(|line| !line.starts_with('#'));
    while let Some(line) = lines.next() {
        // Skips the first case, the empty quorum. It matters only for joint quorums, which Witan does not use.
        let Some(members) = list(line, "committed cfg") else { continue };
        assert_eq!(lines.next(), Some("----"));
        let answer: Vec<&str> = lines.by_ref().take_while(|line| !line.trim().is_empty()).collect();
        let committed = answer.last().unwrap().parse().expect("a height");
        let held = list(line, "idx").unwrap();
        assert_eq!(held.len(), members.len());
        cases.push(Case { line: line.to_owned(), held, committed });
    }
    cases
}

#[test]
fn the_commit_index_matches_etcds_test_cases() {
    let cases = cases();
    assert_eq!(cases.len(), CASES.matches("committed cfg").count());
    assert_eq!(cases.len(), 15);
    for case in cases {
        let majority = case.held.len() / 2 + 1;
        assert_eq!(held_by_quorum(&case.held, majority), Some(case.committed), "{}", case.line);
    }
}

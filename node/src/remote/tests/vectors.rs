//! Known answers for the queries to the members of a remote group. Transactions and proofs have vectors of their own.

use crate::fixtures::{check, line};
use crate::remote::message::{Answer, PartStep, Query, QueryKind, Stamp, TxStatus};
use witan_ledger::absence::{Finding, Search};
use witan_ledger::records::reading::Ending;
use witan_replica::Admission;
use witan_types::{GroupId, Hash, Key, TxId};

#[test]
fn queries_and_answers_match_the_vectors() {
    let (id, key) = (TxId(Hash([1; 32])), Key::from("key"));
    let stamp = Stamp { version: borsh::from_slice(&[3; 16]).unwrap(), expires_at_ms: Some(4) };
    let queries = [
        ("submit", QueryKind::Submit(Vec::new())),
        ("transaction", QueryKind::Transaction(id)),
        ("part", QueryKind::Part { coordinator: GroupId(1), id, decision: None }),
        ("state", QueryKind::State { keys: vec![key.clone()], at: Some(5), at_least: 4 }),
        ("search", QueryKind::Search(Search { id, expires_at_ms: 6, latest_move: 2, left_in: Some(1) })),
        ("stamps", QueryKind::Stamps(id, vec![(key, stamp)])),
        ("space", QueryKind::Space),
        ("space-while-low", QueryKind::SpaceWhileLow),
        ("ending", QueryKind::Ending(id)),
    ];
    let part = |step| Answer::Part { heard: true, step };
    let answers = [
        ("admitted", Answer::Admitted(vec![Admission::Pending, Admission::Started])),
        ("unknown", Answer::Stands(TxStatus::Unknown)),
        ("accepted", Answer::Stands(TxStatus::Accepted)),
        ("pending", Answer::Stands(TxStatus::Pending { since: 5, participants: vec![GroupId(3)] })),
        ("expired", Answer::Stands(TxStatus::Expired)),
        ("asked", part(PartStep::Asked)),
        ("prepared", part(PartStep::Prepared(5))),
        ("refused", part(PartStep::Refused(5))),
        ("applied", part(PartStep::Applied(Some(5)))),
        ("released", part(PartStep::Released(None))),
        ("precommitted", part(PartStep::Precommitted(5))),
        ("appealed", part(PartStep::Appealed(5))),
        ("state", Answer::State(Vec::new())),
        ("pruned", Answer::Pruned(5)),
        ("future", Answer::Future(5)),
        ("busy", Answer::Busy),
        ("finding-recorded", Answer::Finding(Finding::Recorded)),
        ("finding-expired", Answer::Finding(Finding::Expired)),
        ("finding-absent", Answer::Finding(Finding::Absent)),
        ("finding-pruned", Answer::Finding(Finding::Pruned(5))),
        ("finding-inconclusive", Answer::Finding(Finding::Inconclusive)),
        ("stamps", Answer::Stamps(vec![Some(stamp), None])),
        ("low-space", Answer::LowSpace(true)),
        ("ending", Answer::Ending(Some(Ending { commits: true, has_reads: false, height: 5 }))),
    ];
    let queries =
        queries.map(|(name, what)| line(&format!("query-{name}"), &Query { group: GroupId(2), what }));
    let answers = answers.map(|(name, answer)| line(&format!("answer-{name}"), &answer));
    check("remote.txt", &[queries.as_slice(), &answers].concat());
}

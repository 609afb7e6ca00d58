//! Each check detects falsified responses from one node, and passes on a correct network.

mod fake;

use super::acknowledged::{self, FILE_NAME};
use super::*;
use crate::Promise;
use fake::{FakeNode, Plant, network};
use std::collections::BTreeMap;
use witan_types::Seal;
use witan_types::Wire as _;

async fn checked(subject: &Subject<FakeNode>, options: &Options) -> CheckReport {
    let mut told = 0;
    let report = run(subject, options, &mut |_| told += 1).await.unwrap();
    assert_eq!((told, report.findings.len()), (PROMISES.len(), PROMISES.len()), "each is told");
    report
}

/// Checks a network in which n1 returns these falsified responses.
async fn with(plant: Plant) -> CheckReport {
    let (subject, options, _) = network(plant);
    checked(&subject, &options).await
}

/// Returns the violated invariants with their findings.
fn broken(report: &CheckReport) -> BTreeMap<Promise, &[Evidence]> {
    let broken = report.findings.iter().filter(|finding| finding.verdict == Verdict::Broken);
    broken.map(|finding| (finding.promise, finding.evidence.as_slice())).collect()
}

/// Returns the finding for the only violated invariant.
fn only(report: &CheckReport, promise: Promise) -> &[Evidence] {
    let broken = broken(report);
    assert_eq!(broken.keys().collect::<Vec<_>>(), [&promise], "{report:#?}");
    assert!(!broken[&promise].is_empty());
    broken[&promise]
}

#[tokio::test]
async fn a_correct_network_passes_and_durability_needs_a_journal() {
    let report = with(Plant::None).await;
    assert_eq!((report.outcome, report.outcome.exit_code()), (Outcome::Kept, 0));
    for finding in &report.findings {
        let expected =
            if finding.promise == Promise::Durability { Verdict::NotJudged } else { Verdict::Kept };
        assert_eq!(finding.verdict, expected, "{finding:#?}");
    }
    let heights = &report.finding(Promise::Agreement).unwrap().covered;
    assert!(heights.contains("group 0: 10"), "{heights}");
    let history = &report.finding(Promise::Serializability).unwrap().covered;
    assert!(!history.contains("(0 committed"), "{history}");
}

#[tokio::test]
async fn a_fork_is_reported_with_holders_and_seals() {
    let report = with(Plant::OtherBlock(5)).await;
    let found = only(&report, Promise::Agreement);
    let fork = found.iter().find_map(|evidence| match evidence {
        Evidence::Fork { group, height, blocks } => Some((*group, *height, blocks)),
        _ => None,
    });
    let (group, height, blocks) = fork.unwrap();
    assert_eq!((group, height, blocks.len()), (GroupId(1), 5, 2));
    assert_ne!(blocks[0].block_id, blocks[1].block_id);
    assert_eq!((blocks[0].nodes.join(" "), blocks[1].nodes.join(" ")), ("n0 n2 n3".into(), "n1".into()));
    assert_eq!((&*blocks[0].proposer, &*blocks[1].proposer), ("n1", "n2"));
    let seal = witan_rpc::encoding::read_hex(blocks[0].seal.as_ref().unwrap()).unwrap();
    let seal = Seal::decode(&seal).unwrap();
    assert_eq!((seal.outcome.block_id.to_string(), &blocks[1].seal), (blocks[0].block_id.clone(), &None));
    // The next block references the other block as its parent.
    assert!(found.iter().any(|evidence| matches!(evidence, Evidence::Torn { node, .. } if node == "n1")));
    assert_eq!(report.outcome.exit_code(), 4);
}

#[tokio::test]
async fn two_results_of_one_block_break_agreement() {
    let report = with(Plant::OtherResult(5)).await;
    assert!(matches!(&only(&report, Promise::Agreement)[0], Evidence::Fork { height: 5, .. }));
}

#[tokio::test]
async fn invalid_and_missing_seals_are_reported() {
    // Heights that the check requests from n1.
    for (plant, why) in [
        (Plant::ForgedSeal(5), "quorum"),
        (Plant::SealOfAnother(5), "height 4"),
        (Plant::NoSeal(5), "no seal"),
    ] {
        let report = with(plant).await;
        let found = only(&report, Promise::ValidSeals);
        let Evidence::Seal { node, group: GroupId(1), height: 5, why: found } = &found[0] else {
            panic!("{found:?}");
        };
        assert!(node == "n1" && found.contains(why), "{plant:?}: {found}");
    }
}

/// Acknowledges a transaction, then checks a network in which n1 returns these falsified responses.
async fn acknowledged_with(plant: Plant) -> CheckReport {
    let (subject, options, _) = network(plant);
    let written = checked(&subject, &Options { write: true, ..options.clone() }).await;
    assert_eq!(broken(&written).get(&Promise::Durability), None, "nothing was acknowledged yet");
    let tx = fake::some_transaction(&subject);
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join(FILE_NAME);
    acknowledged::append(&path, subject.genesis.chain(), &[tx]).unwrap();
    checked(&subject, &Options { acknowledged: Some(path), write: false, ..options }).await
}

#[tokio::test]
async fn a_lost_moved_or_aborted_acknowledged_transaction_violates_durability() {
    let kept = acknowledged_with(Plant::None).await;
    assert_eq!(kept.finding(Promise::Durability).unwrap().verdict, Verdict::Kept);
    for (plant, what) in
        [(Plant::Forgets, "unknown"), (Plant::Misplaces, "committed"), (Plant::Aborts, "aborted")]
    {
        let report = acknowledged_with(plant).await;
        let found = only(&report, Promise::Durability);
        let Evidence::Acknowledged { node, says, .. } = &found[0] else { panic!("{found:?}") };
        assert!(node == "n1" && says.contains(what) && found.len() == 1, "{plant:?}: {found:?}");
    }
}

#[tokio::test]
async fn a_recovery_excuses_only_the_blocks_that_it_discarded() {
    let (subject, options, world) = network(Plant::None);
    world.lock().unwrap().last_kept = 5;
    let (folder, chain, group) = (tempfile::tempdir().unwrap(), subject.genesis.chain(), GroupId(1));
    let path = folder.path().join(FILE_NAME);
    let lost = |height| acknowledged::Acknowledged { id: witan_types::TxId::default(), group, height };
    acknowledged::append(&path, chain, &[9, 5, 6, 6].map(lost)).unwrap();
    acknowledged::append_in(&path, chain, &[lost(7)], &[(group, "1".parse().unwrap())].into()).unwrap();
    let report = checked(&subject, &Options { acknowledged: Some(path), write: false, ..options }).await;
    let finding = report.finding(Promise::Durability).unwrap();
    assert_eq!(finding.left, ["3 transactions in blocks that a recovery has discarded"]);
    assert_eq!(finding.violations, 2 * subject.nodes.len());
}

#[tokio::test]
async fn a_pruned_transaction_does_not_violate_durability() {
    let report = acknowledged_with(Plant::Pruned).await;
    assert_eq!(broken(&report).get(&Promise::Durability), None, "{report:#?}");
    assert!(format!("{report:?}").contains("that n1 has pruned"), "{report:#?}");
}

#[tokio::test]
async fn a_missing_balance_violates_conservation_in_strict_reads_and_scans() {
    let (subject, options, _) = network(Plant::LosesBalance);
    for (write, how) in [(true, "strict"), (false, "scan")] {
        let report = checked(&subject, &Options { write, ..options.clone() }).await;
        let found = only(&report, Promise::Conservation);
        let Evidence::Balance { node, total, issued, how: found, .. } = &found[0] else {
            panic!("{found:?}")
        };
        assert_eq!((&**node, &**total, &**issued), ("n1", "2001", "3000"));
        assert!(found.contains(how), "{found}");
    }
}

#[tokio::test]
async fn a_transfer_to_a_new_account_conserves_the_total() {
    let (subject, options, world) = network(Plant::None);
    world.lock().unwrap().transfer(400);
    let report = checked(&subject, &options).await;
    assert_eq!(report.outcome, Outcome::Kept, "{report:#?}");
    assert!(
        report
            .finding(Promise::Conservation)
            .unwrap()
            .covered
            .starts_with("4 balances sum to the genesis supply of 3000")
    );
}

#[tokio::test]
async fn stale_reads_violate_strict_serializability() {
    let report = with(Plant::StaleReads).await;
    assert!(matches!(&only(&report, Promise::Serializability)[0], Evidence::History { .. }));
    assert_eq!(report.outcome.exit_code(), 4);
}

#[tokio::test]
async fn a_lock_that_outlives_its_transaction_is_an_orphan() {
    let report = with(Plant::KeepsLock).await;
    let found = broken(&report);
    let Evidence::Lock { node, group, why, .. } = &found[&Promise::NoOrphans][0] else { panic!("{found:?}") };
    assert_eq!((&**node, *group), ("n1", GroupId(2)));
    assert!(why.contains("the transaction is committed"), "{why}");
    assert_eq!(report.outcome, Outcome::Liveness, "{report:#?}");
}

#[tokio::test]
async fn a_stalled_node_violates_liveness_with_a_reason() {
    let report = with(Plant::Stands).await;
    let found = only(&report, Promise::Liveness);
    let Evidence::Stalled { node, explanation, .. } = &found[0] else { panic!("{found:?}") };
    assert_eq!((&**node, &**explanation, found.len()), ("n1", "n1 waits for n3.", 2));
    assert_eq!(report.finding(Promise::Serializability).unwrap().verdict, Verdict::NotJudged);
    assert_eq!(report.outcome.exit_code(), 3);
}

#[tokio::test]
async fn a_signer_that_the_operators_exclude_is_no_stall() {
    use witan_rpc::Rejection::{ForbiddenKey, LowDisk, NotPermitted, QuotaExceeded};
    let rejections = [NotPermitted, QuotaExceeded, ForbiddenKey].map(Plant::Rejects);
    for plant in rejections.into_iter().chain([Plant::OverBudget]) {
        let report = with(plant).await;
        assert_eq!(report.outcome, Outcome::Kept, "{report:#?}");
        let verdict = |promise| report.finding(promise).unwrap().verdict;
        assert_eq!([Promise::Liveness, Promise::Serializability].map(verdict), [Verdict::NotJudged; 2]);
        assert_eq!(verdict(Promise::Conservation), Verdict::Kept);
    }
    assert_eq!(only(&with(Plant::Rejects(LowDisk)).await, Promise::Liveness).len(), 2);
    assert_eq!(only(&with(Plant::RejectsAndStands).await, Promise::Liveness).len(), 1);
}

#[test]
fn safety_violations_take_precedence_over_liveness() {
    let findings = [Promise::Liveness, Promise::Agreement].map(|promise| {
        let mut finding = Finding::of(promise);
        finding.add_violation(Evidence::History { violation: "planted".into() });
        finding
    });
    let report = CheckReport::new(String::new(), Vec::new(), findings.to_vec());
    assert_eq!(report.outcome.exit_code(), 4);
}

#[tokio::test]
async fn an_unresponsive_node_is_reported_and_an_unresponsive_network_is_an_error() {
    let report = with(Plant::Silent).await;
    assert_eq!(report.outcome, Outcome::Kept);
    let silent: Vec<_> = report.nodes.iter().filter(|node| node.not_asked.is_some()).collect();
    assert_eq!((silent.len(), &*silent[0].name), (1, "n1"));
    let (subject, options, _) = network(Plant::Silent);
    let subject = Subject { nodes: vec![subject.nodes[1].clone()], ..subject };
    let error = run(&subject, &options, &mut |_| ()).await.unwrap_err();
    assert!(matches!(error, CheckError::NobodyAnswers { .. }), "{error}");
}

#[tokio::test]
async fn checks_are_skipped_with_one_node_or_without_writes() {
    let (subject, options, _) = network(Plant::None);
    let alone = Subject { nodes: subject.nodes[..1].to_vec(), ..subject };
    let report = checked(&alone, &Options { write: false, ..options }).await;
    let verified = |promise| report.finding(promise).unwrap().verdict;
    for promise in [Promise::Agreement, Promise::Liveness, Promise::Serializability] {
        assert_eq!(verified(promise), Verdict::NotJudged, "{promise}");
    }
    assert_eq!(
        (verified(Promise::ValidSeals), verified(Promise::Conservation)),
        (Verdict::Kept, Verdict::Kept)
    );
}

#[tokio::test]
async fn a_node_of_another_chain_is_an_error() {
    let (mut subject, options, _) = network(Plant::None);
    subject.genesis.name = "another".into();
    let error = run(&subject, &options, &mut |_| ()).await.unwrap_err();
    assert!(matches!(error, CheckError::OtherChain { .. }), "{error}");
}

#[test]
fn a_sentence_ends_at_a_period_followed_by_a_space() {
    assert_eq!(first_sentence("n3 has 1.5 s to go. Then it waits."), "n3 has 1.5 s to go.");
    assert_eq!(first_sentence("All well"), "All well");
}

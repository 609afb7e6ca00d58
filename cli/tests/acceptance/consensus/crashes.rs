//! Power cuts: what was said to be committed stays, nothing happens twice.

use crate::commands::import::{contents, slice};
use crate::harness::command::{finish, text, witan};
use crate::harness::load::Load;
use crate::harness::network::{DEADLINE, GROUP, Testnet};
use crate::harness::wait::{at_least, require, until};
use std::time::Duration;
use witan_rpc::{TransactionState, Wait};
use witan_types::ValidatorIndex;

one_engine! {
    on_four_validators: [an_import_outlives_the_node_it_talks_to_and_that_node_rejoins = HotStuff];
}

every_engine! {
    on_four_validators: [
        what_was_committed_outlives_a_power_cut_of_all_nodes_and_nothing_happens_twice,
        validators_killed_in_turn_under_load_cost_the_others_nothing_and_come_back,
        a_validator_whose_consensus_log_is_an_old_copy_does_not_vote,
    ];
}

/// Records of the import: enough that it still runs when the node is killed.
const RECORDS: usize = 20_000;
/// Blocks of the import before the kill.
const BLOCKS_BEFORE: u64 = 3;
/// Transactions reported as committed before a power cut.
const COMMITTED_BEFORE: usize = 200;
/// Transactions committed while one validator is dead.
const COMMITTED_WITHOUT: usize = 40;
/// Clients at each node under load.
const CLIENTS: usize = 4;

async fn an_import_outlives_the_node_it_talks_to_and_that_node_rejoins(testnet: &mut Testnet) {
    let (file, records) = slice(testnet, RECORDS, 0).await;
    let before = testnet.height("n1").await;
    let mut import = testnet.command(&["import", text(&file), "--json"]).spawn().unwrap();
    until("the import is under way", async || at_least(testnet.height("n1").await, before + BLOCKS_BEFORE))
        .await;
    testnet.network.kill("n0").await.unwrap();
    assert_eq!(import.try_wait().unwrap(), None, "the import still runs");
    let counts = finish(import).await.json();
    assert_eq!(
        (counts["loaded"].as_u64(), counts["rejected"].as_u64()),
        (Some(records.len() as u64), Some(0))
    );

    testnet.network.start("n0").unwrap();
    testnet.network.wait_answering(&["n0".to_owned()], DEADLINE).await.unwrap();
    testnet.agreement(&testnet.names()).await;
    assert_eq!(contents(testnet, "n0").await, records, "what the node that was away holds");

    let engine = until("the node votes again", async || {
        let shard = testnet.client("n0").membership().await?.groups.remove(1);
        require(shard.hosted.as_ref().is_some_and(|it| it.voters.contains(&"n0".to_owned())), &shard)?;
        Ok(shard.engine)
    })
    .await;
    // With another one down, nothing commits without the one that came back. Under primary-backup, any member seals alone.
    testnet.network.stop("n2").await.unwrap();
    let height = testnet.put("n0", "back", "again").await.height.unwrap();
    let seal = until("a seal", async || Ok(testnet.client("n1").seal(GROUP, height).await?)).await;
    assert!(engine.has_views() || seal.signers.contains(&ValidatorIndex(0)), "{:?}", seal.signers);
    testnet.network.start("n2").unwrap();
    testnet.network.wait_answering(&["n2".to_owned()], DEADLINE).await.unwrap();
    testnet.same_chain(&testnet.names()).await;
}

async fn what_was_committed_outlives_a_power_cut_of_all_nodes_and_nothing_happens_twice(
    testnet: &mut Testnet,
) {
    let mut committed = Vec::new();
    for _ in 0..2 {
        let load = Load::start(testnet, &testnet.names(), CLIENTS);
        load.commits(COMMITTED_BEFORE).await;
        testnet.network.kill_all().await.unwrap();
        let told = load.end().await;
        committed.extend(told.committed);

        testnet.network.start_all().unwrap();
        testnet.network.wait_answering(&testnet.names(), DEADLINE).await.unwrap();
        testnet.agreement(&testnet.names()).await;
        for node in testnet.names() {
            testnet.holds(&node, &committed).await;
        }
        // The same bytes again: done once, whether that was before the cut or is now.
        for (tx, node) in told.open.iter().zip(testnet.names().iter().cycle()) {
            let again = testnet.client(node).submit(tx, Wait::Committed, Duration::from_secs(60)).await;
            assert_eq!(again.unwrap().status, TransactionState::Committed);
        }
    }
    let chain = testnet.same_chain(&testnet.names()).await;
    let executed = chain.iter().map(|(_, ids)| ids.len()).sum::<usize>();
    println!("    {} transactions were reported as committed, {executed} are in the chain", committed.len());
    assert!(executed >= committed.len());
}

async fn validators_killed_in_turn_under_load_cost_the_others_nothing_and_come_back(testnet: &mut Testnet) {
    let mut committed = Vec::new();
    let mut open = Vec::new();
    for victim in testnet.names() {
        let others: Vec<String> = testnet.names().into_iter().filter(|name| *name != victim).collect();
        let theirs = Load::start(testnet, std::slice::from_ref(&victim), CLIENTS);
        let load = Load::paced(testnet, &others, CLIENTS);
        tokio::join!(theirs.commits(CLIENTS), load.commits(CLIENTS));
        testnet.network.kill(&victim).await.unwrap();
        load.commits(COMMITTED_WITHOUT).await;
        testnet.network.start(&victim).unwrap();
        testnet.network.wait_answering(std::slice::from_ref(&victim), DEADLINE).await.unwrap();
        let told = load.end().await;
        assert_eq!(told.open.len(), 0, "no client of the others noticed");
        committed.extend(told.committed);
        let told = theirs.end().await;
        committed.extend(told.committed);
        open.extend(told.open);
        testnet.agreement(&testnet.names()).await;
    }
    for node in testnet.names() {
        testnet.holds(&node, &committed).await;
    }
    for tx in open {
        let again = testnet.client("n0").submit(&tx, Wait::Committed, Duration::from_secs(60)).await;
        assert_eq!(again.unwrap().status, TransactionState::Committed);
    }
    testnet.same_chain(&testnet.names()).await;
}

/// It would find no gap in such a log, and contradict what it signed since. Its owner may insist that the log is the newest; the
/// ledger knows better.
async fn a_validator_whose_consensus_log_is_an_old_copy_does_not_vote(testnet: &mut Testnet) {
    let data = testnet.network.node("n3").unwrap().home.join("data");
    let [log, old, new] = ["consensus", "consensus.old", "consensus.new"].map(|name| data.join(name));
    testnet.network.stop("n3").await.unwrap();
    let copied = std::process::Command::new("cp").arg("-r").args([&log, &old]).status().unwrap();
    assert!(copied.success());
    votes_after_start(testnet, true).await;
    for value in ["1", "2", "3"] {
        testnet.put("n3", "promised", value).await;
    }
    testnet.network.stop("n3").await.unwrap();
    std::fs::rename(&log, &new).unwrap();
    std::fs::rename(&old, &log).unwrap();
    let home = testnet.network.node("n3").unwrap().home.clone();
    let refused = finish(witan(&["start", "--home", text(&home)]).spawn().unwrap()).await;
    assert!(refused.code == Some(1) && refused.stderr.contains("is a copy"), "{refused:?}");
    std::fs::remove_file(log.join("ORIGINAL")).unwrap();
    if testnet.group("n0").await.engine.has_views() {
        // The next view gives it its vote back, possibly before it answers a call.
        testnet.network.start("n3").unwrap();
        testnet.logs("n3", "how it gets its vote back group=1").await;
        testnet.ready("n3").await;
    } else {
        votes_after_start(testnet, false).await;
    }
    testnet.put("n3", "followed", "all the same").await;

    testnet.network.stop("n3").await.unwrap();
    std::fs::remove_dir_all(&log).unwrap();
    std::fs::rename(&new, &log).unwrap();
    votes_after_start(testnet, true).await;
    testnet.same_chain(&testnet.names()).await;
}

/// In the group of the puts, that is: the other one may have had no block between the copies, and then votes with each of them.
pub(crate) async fn votes_after_start(testnet: &mut Testnet, expected: bool) {
    testnet.network.start("n3").unwrap();
    testnet.network.wait_answering(&["n3".to_owned()], DEADLINE).await.unwrap();
    let (what, votes) = if expected { ("n3 votes", 4) } else { ("n3 is not voting", 3) };
    until(what, async || {
        let explanation = testnet.client("n3").explain().await?;
        let is_counted = explanation.groups.iter().any(|it| it.group == GROUP && it.reached == votes);
        let is_told = explanation.findings.iter().any(|it| it.reason == "NOT_VOTING" && it.nodes == ["n3"]);
        require(explanation.ready && is_counted && (is_told || expected), &explanation)
    })
    .await;
}

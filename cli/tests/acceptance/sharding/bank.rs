//! Money and lists across groups, on real processes of which one is killed and one stands still: what all accounts hold
//! together never changes, and what was read can be explained one transaction after another.

use crate::harness::network::{DEADLINE, Testnet, in_four_groups, signal};
use crate::harness::wait::{at_least, until};
use crate::membership::epochs::json;
use crate::sharding::shards::total;
use nix::sys::signal::Signal;
use std::cell::Cell;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use witan_testnet::workload::{Bank, BankPlan, BankReport, ListsPlan, ListsReport, run_lists};
use witan_types::{Account, EngineKind, Key, SecretKey};

one_engine! {
    in_three_groups: [lists_across_groups_are_strictly_serializable = Paxos];
}

/// Clients play rounds of this length until all faults are over. `make bank` sets one long round in `WITAN_BANK_SECONDS`.
const ROUND: Duration = Duration::from_secs(2);
/// The minimum duration of a fault, which exceeds the first view timeout.
const OUTAGE: Duration = Duration::from_millis(1_500);
const LIFETIME: Duration = Duration::from_secs(60);
/// With nothing else on the machine a strict read of all accounts succeeds at least this often.
const SEEN_EVERY: Duration = Duration::from_secs(5);
const HOT: usize = 6;
const COLD: usize = 100;

#[test]
fn a_bank_in_four_groups_of_one_engine_never_changes_its_total() {
    in_four_groups(&[EngineKind::HotStuff], HOT + COLD, a_bank);
}

#[test]
fn a_bank_in_four_groups_of_three_engines_never_changes_its_total() {
    in_four_groups(&EngineKind::ALL, HOT + COLD, a_bank);
}

/// Plays, while `n1` is killed and comes back and `n2` stands still for a while.
async fn a_bank(testnet: &mut Testnet) {
    let clients = testnet.names().iter().map(|name| testnet.client(name)).collect();
    let keys: Vec<SecretKey> = (0..HOT + COLD).map(|place| testnet.secret(place)).collect();
    let balances: Vec<Vec<u8>> = keys.iter().map(|key| Key::balance_of(&Account(key.public())).0).collect();
    let (bank, is_done) = (Bank::open(clients, keys).await.unwrap(), Cell::new(false));
    let timed = std::env::var("WITAN_BANK_SECONDS").ok().map(|it| Duration::from_secs(it.parse().unwrap()));
    if timed.is_none() {
        // Otherwise the share of aborted transfers would depend on the machine's load.
        for operator in [0, 1] {
            json(testnet, &format!("tx approve --set prepareTimeoutMs=60000 --from {operator}")).await;
        }
    }
    let plan =
        BankPlan { clients: 16, hot: HOT, across: 50, window: timed.unwrap_or(ROUND), lifetime: LIFETIME };
    let transfers = async {
        while !is_done.get() {
            bank.play(&plan).await;
        }
    };
    let faults = async {
        disturb(testnet, timed.unwrap_or_default() / 8).await;
        // The workload's own reads are best effort, so these guarantee the coverage.
        for node in testnet.names().iter().cycle().take(5) {
            assert_eq!(total(testnet, node, &balances).await, bank.total());
        }
        is_done.set(true);
    };
    tokio::join!(transfers, faults);
    testnet.unlocked(4).await;
    testnet.settled().await;
    let report = bank.close().await;
    show(&report, plan.window);
    judge(&report, bank.total());
    // This bound holds only while nothing else runs.
    if timed.is_some() {
        let (_, longest) = report.longest_blindness(plan.window);
        assert!(longest <= SEEN_EVERY, "a strict read at least every {SEEN_EVERY:?}, not {longest:?}");
    }
}

/// Each phase lasts at least `phase`, and until every shard has made progress.
async fn disturb(testnet: &mut Testnet, phase: Duration) {
    tokio::join!(sleep(phase), advance(testnet, 10));
    testnet.network.kill("n1").await.unwrap();
    tokio::join!(sleep(phase.max(OUTAGE)), advance(testnet, 3));
    testnet.network.start("n1").unwrap();
    tokio::join!(sleep(phase), advance(testnet, 10), testnet.ready("n1"));
    let paused = testnet.network.pid("n2").unwrap();
    signal(paused, Signal::SIGSTOP);
    tokio::join!(sleep(phase.max(OUTAGE)), advance(testnet, 1));
    signal(paused, Signal::SIGCONT);
    advance(testnet, 10).await;
}

/// Waits until n0 has executed this many more blocks in every shard.
async fn advance(testnet: &Testnet, blocks: u64) {
    for (index, before) in testnet.status("n0").await.groups.iter().enumerate().skip(1) {
        until(&format!("group {} advances", before.group), async || {
            at_least(testnet.status("n0").await.groups[index].height, before.height + blocks)
        })
        .await;
    }
}

fn show(report: &BankReport, window: Duration) {
    let (since, longest) = report.longest_blindness(window);
    println!(
        "    {} transfers: {} committed ({} across groups), {} failed, aborted {:?}, {} expired, {} unknown, {} refused; \
         {} strict reads of all accounts, not answered {:?}, the longest time without one {:.1} s, from second {:.1} on",
        report.transfers(),
        report.committed,
        report.across,
        report.failed,
        report.aborted,
        report.expired,
        report.unknown,
        report.refused,
        report.snapshots.len(),
        report.failed_snapshots,
        longest.as_secs_f64(),
        since.as_secs_f64(),
    );
}

fn judge(report: &BankReport, total: u128) {
    for snapshot in &report.snapshots {
        assert_eq!(snapshot.total, total, "what all accounts hold together at {:?}", snapshot.at);
    }
    assert_eq!((report.lost, &report.wrong), (0, &vec![]), "no acknowledged transfer is lost");
    assert!(report.committed >= 95 * report.transfers() / 100, "95 of 100 transfers are applied");
    assert!(report.across > 0 && report.across * 4 >= report.committed, "many of them between groups");
}

/// Every round is checked. A slow machine needs more of them for the same coverage.
async fn lists_across_groups_are_strictly_serializable(testnet: &mut Testnet) {
    let (mut across, started) = (0, Instant::now());
    while across < 50 {
        assert!(started.elapsed() < DEADLINE, "only {across} cross-shard transactions committed");
        across += check_lists(testnet).await.across;
    }
}

/// A node is killed and comes back, another stands still for a while.
async fn check_lists(testnet: &mut Testnet) -> ListsReport {
    let clients: Vec<_> = testnet.names().iter().map(|name| testnet.client(name)).collect();
    let (key, chain) = (testnet.secret(0), testnet.genesis().chain());
    let plan = ListsPlan { clients: 8, lists: 12, strict_reads: 10, window: 5 * OUTAGE, lifetime: LIFETIME };
    let disturbed = async {
        sleep(OUTAGE).await;
        testnet.network.kill("n3").await.unwrap();
        sleep(OUTAGE).await;
        testnet.network.start("n3").unwrap();
        sleep(OUTAGE).await;
        let paused = testnet.network.pid("n0").unwrap();
        signal(paused, Signal::SIGSTOP);
        sleep(OUTAGE).await;
        signal(paused, Signal::SIGCONT);
    };
    let (judged, ()) = tokio::join!(run_lists(&clients, chain, &key, &plan), disturbed);
    let report = judged.unwrap_or_else(|violation| panic!("{violation}"));
    println!("    {report:?}");
    report
}

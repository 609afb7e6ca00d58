//! Operators change the configuration, and every group goes by it. In a local network the first three accounts are operators,
//! of whom two have to agree.

use crate::harness::command::Said;
use crate::harness::network::Testnet;
use crate::harness::wait::{require_eq, satisfying, until};
use serde_json::Value;
use witan_rpc::Order;
use witan_types::GroupId;

one_engine! {
    in_three_groups: [two_of_three_operators_change_parameters_and_every_group_goes_by_them = Pbft];
}

/// What the operators want.
const WANTED: [&str; 2] = ["prepareTimeoutMs=3000", "idleIntervalMs=2000"];
/// An idle group makes a block this often then, and every minute before.
const IDLE_MS: std::ops::Range<u64> = 2_000..5_000;

async fn approve(testnet: &Testnet, account: &str, set: &[&str]) -> Said {
    testnet.run(&[&["tx", "approve", "--from", account, "--json", "--set"], set].concat()).await
}

/// What `witan chain config` says: the version, a parameter, and how many approve the first change that waits.
async fn configuration(testnet: &Testnet) -> (u64, u64, Option<usize>) {
    let shown = testnet.run(&["chain", "config", "--json"]).await.json();
    let approvals = shown["approvals"].as_array().unwrap();
    let by = approvals.first().map(|approval| approval["operators"].as_array().unwrap().len());
    (shown["version"].as_u64().unwrap(), shown["parameters"]["prepareTimeoutMs"].as_u64().unwrap(), by)
}

async fn two_of_three_operators_change_parameters_and_every_group_goes_by_them(testnet: &mut Testnet) {
    assert_eq!(configuration(testnet).await, (1, 5_000, None));
    let one = approve(testnet, "0", &WANTED).await.json();
    assert_eq!((&one["status"], &one["group"]), (&Value::from("committed"), &Value::from(0)));
    assert_eq!((&one["approval"]["happened"], &one["approval"]["approvedBy"]), (&false.into(), &1.into()));
    assert_eq!(configuration(testnet).await, (1, 5_000, Some(1)), "one of two has changed nothing");

    refusals(testnet).await;

    let two = approve(testnet, "2", &WANTED).await.json();
    assert_eq!((&two["approval"]["happened"], &two["approval"]["version"]), (&true.into(), &2.into()));
    assert_eq!(configuration(testnet).await, (2, 3_000, None));
    for node in testnet.names() {
        has_version_2(testnet, &node).await;
    }
    for group in (0..=3).map(GroupId) {
        until(&format!("group {group} makes a block each two seconds"), async || {
            let page = testnet.client("n1").blocks(group, None, Order::Desc, 2, None).await?;
            let [newest, before] = page.items.as_slice() else { return Err("fewer than two blocks".into()) };
            require_eq(newest.tx_count, 0)?;
            satisfying(newest.time_ms - before.time_ms, |gap_ms| IDLE_MS.contains(gap_ms))
        })
        .await;
    }
    restarts(testnet).await;
}

/// Who is no operator is refused, and so is what can't be, with the reason.
async fn refusals(testnet: &Testnet) {
    let stranger = approve(testnet, "5", &WANTED).await;
    assert_eq!((stranger.code, stranger.stdout.contains("NOT_AN_OPERATOR")), (Some(1), true), "{stranger:?}");
    let hasty = approve(testnet, "5", &["blockTimeMs=500", "prepareTimeoutMs=1000"]).await;
    assert!(hasty.stderr.contains("prepareTimeoutMs must be at least 1100"), "{hasty:?}");
    let lasting = approve(testnet, "1", &["baseTimeoutMs=2000"]).await;
    assert_eq!(lasting.code, Some(1));
    assert!(lasting.stdout.contains("can't change during an epoch"), "{lasting:?}");
    let unknown = approve(testnet, "1", &["idleInterval=2000"]).await;
    assert_eq!(unknown.code, Some(2));
    assert!(unknown.stdout.contains("idleIntervalMs"), "{unknown:?}");
    assert_eq!(configuration(testnet).await, (1, 5_000, Some(1)));
}

/// A node that was killed goes by the newest version when it is back.
async fn restarts(testnet: &mut Testnet) {
    testnet.network.kill("n0").await.unwrap();
    testnet.network.start("n0").unwrap();
    has_version_2(testnet, "n0").await;
    let again = testnet.client("n0").configuration().await.unwrap();
    assert_eq!((again.version, again.parameters.prepare_timeout_ms), (2, 3_000));
}

async fn has_version_2(testnet: &Testnet, node: &str) {
    until(&format!("every shard on {node} uses version 2"), async || {
        let shards = testnet.client(node).shards().await?;
        require_eq(shards.iter().map(|shard| shard.parameters_version).collect::<Vec<_>>(), [Some(2); 3])
    })
    .await;
}

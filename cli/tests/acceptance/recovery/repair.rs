//! A forced recovery that splits a transaction between shards on different validators, and the repair of their channels.

use crate::applications::key_in;
use crate::harness::command::{run, text};
use crate::harness::network::{DEADLINE, Testnet, put, tell_story};
use crate::harness::slots::Slot;
use crate::harness::traffic::{LIFETIME, commit};
use crate::harness::wait::{at_least, find, require, require_eq, until};
use crate::membership::epochs::{govern, json, refusal};
use witan_rpc::{ChannelView, TransactionState, TxStatusView, Wait};
use witan_testnet::local::Spec;
use witan_types::{GroupId, Op};

async fn write_both(testnet: &Testnet, value: &str) -> TxStatusView {
    let ops = [1, 2].map(|shard| put(&key_in(testnet, shard, "key"), value));
    let status =
        testnet.client("n0").submit(&testnet.signed(ops.into()), Wait::Applied, DEADLINE).await.unwrap();
    assert_eq!(status.status, TransactionState::Committed);
    status
}

async fn start(testnet: &mut Testnet, name: &str) {
    testnet.network.start(name).unwrap();
    testnet.network.wait_answering(&[name.to_owned()], DEADLINE).await.unwrap();
}

async fn back_up(testnet: &Testnet) {
    let (home, backup) = (&testnet.network.node("n0").unwrap().home, testnet.path("backup"));
    run(&["snapshot", "create", "--home", text(home), "--out", text(&backup), "--json"]).await.json();
}

async fn restore(testnet: &mut Testnet) {
    let (home, backup) = (testnet.network.node("n0").unwrap().home.clone(), testnet.path("backup"));
    testnet.network.stop("n0").await.unwrap();
    std::fs::remove_dir_all(home.join("data")).unwrap();
    run(&["snapshot", "restore", text(&backup), "--home", text(&home), "--json"]).await.json();
    start(testnet, "n0").await;
}

/// Forces the recovery of shard 1 without asking n1, whose answer would prevent it.
async fn recover_from_n0(testnet: &Testnet) {
    let rpc = testnet.network.node("n0").unwrap().rpc.clone();
    until("the root group has a quorum", async || {
        let view = testnet.client("n0").membership().await?;
        require(view.groups[0].hosted.as_ref().is_some_and(|it| it.has_quorum && it.is_current), ())
    })
    .await;
    for operator in [0, 1] {
        json(testnet, &format!("chain recover --group 1 --force --rpc {rpc} --from {operator}")).await;
    }
}

/// A node's view of the channels between a shard that it hosts and another.
async fn channel(testnet: &Testnet, node: &str, shard: u32, other: u32) -> ChannelView {
    until("the node lists the channel", async || {
        let entry = find(testnet.client(node).membership().await?.groups, |it| it.group == GroupId(shard))?;
        find(entry.hosted.ok_or("the shard is not open")?.channels, |it| it.group == GroupId(other))
    })
    .await
}

/// The number of messages from shard 2 that shard 1 has consumed.
async fn consumed(testnet: &Testnet) -> u64 {
    channel(testnet, "n0", 1, 2).await.consumed
}

async fn until_n0_is_current(testnet: &Testnet) {
    until("n0 has caught up", async || {
        let view = testnet.client("n0").membership().await?;
        require(view.groups.iter().flat_map(|it| &it.hosted).all(|it| it.has_quorum && it.is_current), ())
    })
    .await;
}

async fn until_reported(testnet: &Testnet, is_broken: bool) {
    until("the health of the channel is reported", async || {
        let warnings = testnet.client("n1").health().await?.warnings;
        require(warnings.iter().any(|it| it.reason == "BROKEN_CHANNEL") == is_broken, warnings)
    })
    .await;
}

#[test]
fn channels_that_a_forced_recovery_has_broken_are_reported_until_operators_repair_them() {
    let slot = Slot::take();
    let group_nodes = [(GroupId(1), vec![0]), (GroupId(2), vec![1])].into();
    // The root group keeps its quorum without n0's vote and without n1.
    let spec = Spec { validators: 7, shards: 3, group_nodes, port_base: slot.port_base(), ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        govern(testnet, "chain upgrade").await;
        write_both(testnet, "kept").await;
        testnet.reads("n1", &key_in(testnet, 2, "key"), "kept").await;
        back_up(testnet).await;
        let lost = write_both(testnet, "lost").await.tx_id.to_string();
        testnet.network.stop("n1").await.unwrap();
        restore(testnet).await;
        govern(testnet, "chain recover --group 1 --force").await;
        let said = refusal(testnet, "chain repair").await;
        assert!(said.contains("current copy of shard"), "{said}");

        start(testnet, "n1").await;
        until_reported(testnet, true).await;
        // The report survives a restart even if the recovered shard sends nothing.
        for name in ["n0", "n1"] {
            testnet.network.stop(name).await.unwrap();
        }
        start(testnet, "n1").await;
        until_reported(testnet, true).await;
        start(testnet, "n0").await;
        until_n0_is_current(testnet).await;
        let summary = json(testnet, "explain").await["summary"].to_string();
        assert!(summary.contains("between shards 1 and 2 are broken"), "{summary}");
        let checked = testnet.run(&["testnet", "check", "--no-write"]).await;
        assert!(checked.code == Some(3) && checked.stdout.contains("witan chain repair"), "{checked:?}");
        let said = refusal(testnet, "chain recover --all").await;
        assert!(said.contains("shard 2 has acted on blocks that the recovery of shard 1"), "{said}");

        let first = json(testnet, "chain repair --from 0").await;
        assert_eq!(
            first["inDoubt"],
            serde_json::json!([{"txId": lost, "group": 2, "other": 1, "fate": "reconcile"}])
        );
        until("the approval is listed apart from those that released clients decode", async || {
            let view = testnet.client("n2").configuration().await?;
            require_eq((view.newer_action_approvals.len(), view.protocol7_approvals.len()), (0, 1))
        })
        .await;
        govern(testnet, "chain repair --from 1").await;
        until_reported(testnet, false).await;
        write_both(testnet, "repaired").await;
        assert_eq!(json(testnet, "chain repair").await["status"], "unchanged");
        let said = refusal(testnet, &format!("chain repair --apply {lost}")).await;
        assert!(said.contains("needs --shards"), "{said}");
    });
}

#[test]
fn a_repair_applies_a_part_whose_lost_commit_has_reached_a_third_shard() {
    let slot = Slot::take();
    let group_nodes = [(GroupId(1), vec![0]), (GroupId(2), vec![1]), (GroupId(3), vec![2, 3])].into();
    let spec = Spec { validators: 4, shards: 3, group_nodes, port_base: slot.port_base(), ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        for operator in [0, 1] {
            json(testnet, &format!("tx approve --set prepareTimeoutMs=600000 --from {operator}")).await;
        }
        govern(testnet, "chain upgrade").await;
        write_both(testnet, "kept").await;
        back_up(testnet).await;
        testnet.network.stop("n2").await.unwrap();
        let (keys, before) = ([1, 2, 3].map(|shard| key_in(testnet, shard, "key")), consumed(testnet).await);
        let tx = testnet.signed(keys.iter().map(|key| put(key, "lost")).collect());
        testnet.client("n0").submit(&tx, Wait::Accepted, DEADLINE).await.unwrap();
        until("shard 2 has voted", async || require(consumed(testnet).await > before, before)).await;
        testnet.network.stop("n1").await.unwrap();
        start(testnet, "n2").await;
        testnet.reads("n3", &keys[2], "lost").await;
        restore(testnet).await;
        start(testnet, "n1").await;
        recover_from_n0(testnet).await;
        until_reported(testnet, true).await;
        until_n0_is_current(testnet).await;

        let rpc = testnet.network.node("n0").unwrap().rpc.clone();
        let pair = format!(
            "chain repair --shards 1,2 --dry-run --rpc {rpc},{}",
            testnet.network.node("n1").unwrap().rpc
        );
        let said = refusal(testnet, &pair).await;
        assert!(said.contains("shard 3 may have applied"), "{said}");
        assert_eq!(json(testnet, &format!("{pair} --force")).await["inDoubt"][0]["fate"], "release");

        let report = json(testnet, "chain repair --shards 1,2").await;
        let fates: Vec<_> = report["inDoubt"].as_array().unwrap().iter().map(|it| &it["fate"]).collect();
        assert_eq!(fates, ["apply", "reconcile"]);
        testnet.reads("n1", &keys[1], "lost").await;
    });
}

#[test]
fn a_loss_with_equal_counts_and_pruned_evidence_is_reported_and_repaired() {
    let slot = Slot::take();
    let group_nodes = [(GroupId(1), vec![0, 2]), (GroupId(2), vec![1])].into();
    let (max_tx_lifetime, port_base) = (Some(3 * LIFETIME), slot.port_base());
    let spec = Spec { validators: 7, shards: 3, group_nodes, max_tx_lifetime, port_base, ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        for operator in [0, 1] {
            json(testnet, &format!("tx approve --set prepareTimeoutMs=600000 --from {operator}")).await;
        }
        govern(testnet, "chain upgrade").await;
        let [one, two] = [1, 2].map(|shard| key_in(testnet, shard, "key"));
        let seal = format!("tx put {} filler --wait sealed", key_in(testnet, 1, "filler"));
        commit(testnet, "n0", vec![put(&one, "kept"), put(&two, "kept")]).await;
        json(testnet, &seal).await;
        back_up(testnet).await;

        // Shard 1 loses one prepare. The refusal needs no reply, and acknowledges the *opened* that takes its place.
        testnet.network.stop("n1").await.unwrap();
        let count = channel(testnet, "n0", 1, 2).await.sent + 1;
        let mut tx =
            testnet.unsigned(0, vec![put(&one, "lost"), Op::Add { key: two.as_str().into(), delta: 1 }]);
        tx.expires_at_ms = witan_testnet::unix_ms() + u64::try_from(2 * LIFETIME.as_millis()).unwrap();
        testnet.client("n0").submit(&tx.sign(&testnet.secret(0)), Wait::Accepted, DEADLINE).await.unwrap();
        until("the prepare is sent", async || require_eq(channel(testnet, "n0", 1, 2).await.sent, count))
            .await;
        json(testnet, &seal).await;
        testnet.network.stop("n2").await.unwrap();
        start(testnet, "n1").await;
        until("shard 2 has refused", async || require_eq(channel(testnet, "n1", 2, 1).await.consumed, count))
            .await;
        let height = find(testnet.status("n1").await.groups, |it| it.group == GroupId(2)).unwrap().height;
        restore(testnet).await;
        recover_from_n0(testnet).await;
        until("the counts agree", async || {
            require_eq(channel(testnet, "n0", 1, 2).await.acknowledged, count)
        })
        .await;

        let home = testnet.network.node("n1").unwrap().home.clone();
        until("n1 has pruned the prepare", async || {
            for _ in 0..8 {
                commit(testnet, "n1", vec![put(&two, "filler")]).await;
            }
            run(&["db", "prune", "--keep-blocks", "1", "--home", text(&home), "--json"]).await.json();
            let groups = testnet.status("n1").await.groups;
            at_least(find(groups, |it| it.group == GroupId(2))?.oldest_height, height + 1)
        })
        .await;
        testnet.network.stop("n1").await.unwrap();
        start(testnet, "n1").await;
        until("n1 warns", async || {
            find(testnet.client("n1").health().await?.warnings, |it| it.reason == "UNVERIFIED_CHANNEL")
        })
        .await;
        until_n0_is_current(testnet).await;
        let summary = json(testnet, "explain").await["summary"].to_string();
        assert!(summary.contains("between shards 1 and 2 may be broken"), "{summary}");

        govern(testnet, "chain repair").await;
        commit(testnet, "n0", vec![put(&one, "repaired"), put(&two, "repaired")]).await;
        until("the warning ends", async || {
            let warnings = testnet.client("n1").health().await?.warnings;
            require(warnings.iter().all(|it| !it.reason.ends_with("_CHANNEL")), warnings)
        })
        .await;
    });
}

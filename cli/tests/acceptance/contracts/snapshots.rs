//! Contracts on a node that no longer has the blocks that deployed them.

use super::{account, balance, deploy_token, describe, result_of, send, transfer};
use crate::harness::command::{run, text};
use crate::harness::network::{DEADLINE, Testnet};
use crate::harness::wait::{require, until};
use witan_rpc::view::Position;
use witan_rpc::{EventNews, Since};
use witan_types::GroupId;

pub(super) async fn a_contract_runs_after_a_restore_from_a_pruned_ledger(testnet: &mut Testnet) {
    let (payee, token) = (account(testnet, 1), deploy_token(testnet, 0, 1).await);
    let pay = async |testnet: &Testnet| send(testnet, 0, vec![transfer(token, payee, 1)]).await.unwrap();
    let height = pay(testnet).await.height;
    let (home, snapshot) = (testnet.network.node("n0").unwrap().home.clone(), testnet.path("snapshot"));
    let (home, snapshot) = (text(&home), text(&snapshot));
    until("the deploy is pruned", async || {
        for _ in 0..8 {
            pay(testnet).await;
        }
        let report = run(&["db", "prune", "--keep-blocks", "1", "--home", home, "--json"]).await.json();
        require(report["groups"][1]["oldestHeight"].as_u64() > height, &report)
    })
    .await;
    let last = result_of(&pay(testnet).await)["calls"][0].take();
    testnet.settled().await;
    let (view, paid) = (describe(testnet, "n0", token).await, balance(testnet, "n0", token, payee).await);

    testnet.network.stop("n0").await.unwrap();
    run(&["snapshot", "create", "--home", home, "--out", snapshot, "--json"]).await.json();
    run(&["snapshot", "restore", snapshot, "--home", home, "--json"]).await.json();
    run(&["db", "verify", "--home", home, "--json"]).await.json();
    testnet.network.start("n0").unwrap();
    testnet.network.wait_ready(DEADLINE).await.unwrap();

    assert_eq!(describe(testnet, "n0", token).await, view);
    // The code is no longer cached, which must not change the fuel.
    let status = pay(testnet).await;
    let next = result_of(&status)["calls"][0].take();
    assert_eq!((&next["fuelUsed"], &next["firstEvent"]), (&last["fuelUsed"], &view["events"]), "{next}");
    assert_eq!(balance(testnet, "n0", token, payee).await, paid + 1);

    // The root group's first block is gone, and cannot have had events.
    let start = [(0, 1), (1, status.height.unwrap())].map(|(id, height)| Position {
        group: GroupId(id),
        height,
        index: 0,
    });
    let subscriber = testnet.client("n0").subscriber().await.unwrap();
    let mut events = subscriber.events(token, Some(Since::Positions(start.into()))).await.unwrap();
    let EventNews::Event(event) =
        tokio::time::timeout(DEADLINE, events.next()).await.unwrap().unwrap().unwrap();
    assert_eq!(event.tx_id, status.tx_id);

    let follow = ["contract", "events", &token.to_string(), "--limit", "1"];
    let refused = testnet.run(&[&follow[..], &["--all"]].concat()).await;
    assert!(refused.stderr.contains("from the next if the node was restored"), "{refused:?}");
    let oldest = refused.stderr.lines().find_map(|line| line.strip_prefix("  --group 1 --from ")).unwrap();
    let next = (oldest.parse::<u64>().unwrap() + 1).to_string();
    let shown = testnet.run(&[&follow[..], &["--group", "1", "--from", &next]].concat()).await;
    assert!(shown.stdout.starts_with(&format!("event {}:", event.sequence)), "{shown:?}");
}

//! Exports under the cross-shard bank load, and during slot moves.

use super::{ACCOUNTS, LIFETIME, govern, in_shards, json};
use crate::harness::network::Testnet;
use crate::storage::export::{export, rows, verifies};
use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::Duration;
use witan_rpc::MoveState;
use witan_testnet::workload::{Bank, BankPlan};

const EXPORTS: usize = 20;

async fn is_moving(testnet: &Testnet) -> bool {
    testnet.client("n0").moves().await.unwrap().items.iter().any(|it| it.stage == MoveState::Waiting)
}

#[test]
fn every_export_adds_up_to_genesis() {
    in_shards(&[], async |testnet: &mut Testnet| {
        json(testnet, "chain upgrade").await;
        let clients: Vec<_> = ["n1", "n2"].map(|name| testnet.client(name)).into();
        let bank =
            Bank::open(clients, (1..ACCOUNTS).map(|place| testnet.secret(place)).collect()).await.unwrap();
        let (has_moved, is_done, out) = (Cell::new(false), Cell::new(false), testnet.path("export"));
        let transfers = async {
            let plan = BankPlan {
                clients: 8,
                hot: 4,
                across: 100,
                window: Duration::from_secs(4),
                lifetime: LIFETIME,
            };
            while !is_done.get() {
                bank.play(&plan).await;
            }
        };
        let during_moves = Cell::new(0);
        let moves = async {
            for to in [2, 1, 2, 1, 2].into_iter().take_while(|_| during_moves.get() == 0) {
                govern(testnet, &format!("shard move --slots 0..1364 --to {to}")).await;
            }
            govern(testnet, "shard drain 3").await;
            has_moved.set(true);
        };
        let exports = async {
            let supply: u128 = testnet.genesis().balances.iter().map(|it| it.balance).sum();
            let (mut count, mut completed) = (0, 0);
            // Whether a cut falls between a decision and its last participant is a matter of chance.
            while count < EXPORTS || !has_moved.get() || (completed == 0 && count < 10 * EXPORTS) {
                let was_moving = is_moving(testnet).await;
                // On a busy machine, exporting the blocks too takes longer than a move.
                let (out, flags): (_, &[&str]) = match during_moves.get() {
                    0 => (testnet.path(&format!("state-{count}")), &[]),
                    _ => (out.clone(), &["--blocks", ".."]),
                };
                let manifest = export(testnet, &out, flags).await.json();
                let balances = rows(&out, "state").into_iter().filter(|row| row["type"] == "balance");
                assert_eq!(
                    balances.map(|row| row["value_text"].parse::<u128>().unwrap()).sum::<u128>(),
                    supply,
                    "{manifest}"
                );
                count += 1;
                during_moves.set(during_moves.get() + usize::from(was_moving && is_moving(testnet).await));
                completed += manifest["completedTransactions"].as_u64().unwrap();
            }
            let during_moves = during_moves.get();
            println!(
                "    {count} exports, {during_moves} during a move; they completed {completed} transactions"
            );
            assert!(during_moves > 0 && completed > 0);
            is_done.set(true);
        };
        tokio::join!(transfers, moves, exports);
        verifies(testnet, &out).await;
        let ids: Vec<String> = rows(&out, "transactions").into_iter().map(|row| row["id"].clone()).collect();
        assert_eq!(ids.iter().collect::<BTreeSet<_>>().len(), ids.len());
    });
}

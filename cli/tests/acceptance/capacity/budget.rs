//! The open budget on real processes.

use crate::harness::network::{DEADLINE, Testnet, on_four_validators, put};
use crate::membership::epochs::{govern, json, refusal};
use futures::future::join_all;
use std::time::Instant;
use witan_rpc::{ClientError, Rejection, RpcError, Wait};
use witan_types::{Account, Check, EngineKind, Op, SecretKey};

const BUDGET: usize = 256 * 1024;
const VALUE_BYTES: usize = 8 * 1024;

/// Submits twice the budget from fresh keys, as writes and as reads with a large check. Returns the number of refusals.
async fn flood(testnet: &Testnet, node: &str) -> usize {
    let (client, mut refused) = (testnet.client(node), 0);
    for number in 0..2 * BUDGET / VALUE_BYTES {
        let key = SecretKey::from_seed(rand::random());
        let mut tx = testnet.unsigned(0, vec![put(&format!("{node}/{number}"), &"v".repeat(VALUE_BYTES))]);
        tx.signer = Account(key.public());
        if number % 2 == 1 {
            tx.checks = vec![Check::Value { key: "absent".into(), value: vec![0; VALUE_BYTES] }];
            tx.ops = vec![Op::Get { key: "absent".into() }];
        }
        match client.submit(&tx.sign(&key), Wait::Accepted, DEADLINE).await {
            Ok(_) => {}
            Err(ClientError::Rpc(RpcError::Rejected { reason: Rejection::QuotaExceeded, .. })) => {
                refused += 1
            }
            Err(error) => panic!("{error}"),
        }
    }
    refused
}

#[test]
fn a_flood_from_fresh_keys_stays_within_the_budget_and_listed_signers_commit() {
    on_four_validators(EngineKind::HotStuff, async |testnet: &mut Testnet| {
        let testnet = &*testnet;
        govern(testnet, "chain signers budget 256KiB").await;
        govern(testnet, "chain signers allow 0").await;
        assert_eq!(json(testnet, "chain signers list").await["openBudget"], BUDGET);
        assert!(refusal(testnet, "chain signers budget 2000GiB").await.contains("at most"));

        let (began, nodes) = (Instant::now(), testnet.names());
        let (refused, listed): (Vec<_>, Vec<_>) = join_all(nodes.iter().map(async |node| {
            (flood(testnet, node).await, testnet.put(node, "listed", &"v".repeat(VALUE_BYTES)).await.tx_id)
        }))
        .await
        .into_iter()
        .unzip();
        assert!(refused.iter().sum::<usize>() > 0);
        let chain = testnet.chain("n0", testnet.height("n0").await).await;
        let stored =
            VALUE_BYTES * chain.iter().flat_map(|(_, ids)| ids).filter(|id| !listed.contains(id)).count();
        let refill = BUDGET * usize::try_from(began.elapsed().as_secs() + 1).unwrap() / 60;
        assert!((1..=BUDGET + refill + VALUE_BYTES).contains(&stored), "{stored}, with a refill of {refill}");

        // One transaction empties this bucket for days.
        govern(testnet, "chain signers budget 1").await;
        flood(testnet, "n0").await;
        assert!(refusal(testnet, "tx put key value --from 1").await.contains("budget"));
        assert_eq!(json(testnet, "testnet check --for 1s").await["findings"][0]["verdict"], "notJudged");
        for _ in 0..2 {
            json(testnet, "state get listed --strict").await;
        }
        govern(testnet, "chain signers budget 0").await;
        json(testnet, "tx put key value --from 1").await;
    });
}

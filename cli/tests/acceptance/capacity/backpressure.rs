//! The admission window, with the default mempool. Slow blocks or a stopped validator make the backlog, so the tests do not
//! depend on the machine's speed.

use crate::harness::http::call;
use crate::harness::network::{DEADLINE, Testnet, put, tell_story};
use crate::harness::slots::Slot;
use crate::harness::wait::{at_least, require, require_eq, until};
use futures::future::join_all;
use serde_json::json;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;
use witan_rpc::{Client, RpcError, TransactionState, Wait};
use witan_testnet::local::Spec;
use witan_types::genesis::Parameters;
use witan_types::{Change, ChangeKind, EngineKind, Op, SignedTransaction, Transaction, Wire as _};

const SLOW_BLOCKS: Duration = Duration::from_secs(1);
const VALUE_BYTES: usize = 32 * 1024;
/// The number of such values that fill a quarter of the default mempool.
const QUARTER_OF_MEMPOOL: usize = 512;

fn on_one_validator(block_time: Duration, case: impl AsyncFn(&mut Testnet)) {
    let slot = Slot::take();
    let (engine, port_base) = (EngineKind::Raft, slot.port_base());
    tell_story(
        Spec { validators: 1, engine, permissioned: true, port_base, block_time, ..Spec::default() },
        case,
    );
}

/// Submits a transaction once, and returns the retry hint if it finds no room.
async fn refusal(client: &Client, tx: &SignedTransaction) -> Option<u64> {
    let error = client.submit(tx, Wait::Accepted, DEADLINE).await.err()?;
    let Some(RpcError::MempoolFull { retry_after_ms }) = error.rpc() else { panic!("{error:?}") };
    Some(*retry_after_ms)
}

/// Submits large puts of the first account until one is refused, and returns its retry hint.
async fn flood(testnet: &Testnet) -> u64 {
    let (client, value) = (testnet.client("n0"), "v".repeat(VALUE_BYTES));
    let submit_until_refused = async {
        loop {
            let puts: Vec<_> = (0..8).map(|_| testnet.signed(vec![put("flood", &value)])).collect();
            let hints = join_all(puts.iter().map(|tx| refusal(&client, tx))).await;
            let mempools = client.mempools(None).await.unwrap();
            assert!(mempools.iter().all(|it| it.transactions < QUARTER_OF_MEMPOOL), "{mempools:?}");
            if let Some(hint) = hints.into_iter().flatten().next() {
                return hint;
            }
        }
    };
    tokio::time::timeout(DEADLINE, submit_until_refused).await.expect("the flood is refused")
}

#[test]
fn an_idle_node_accepts_a_burst_of_twenty_thousand_puts() {
    on_one_validator(SLOW_BLOCKS, async |testnet| {
        let (client, secret) = (testnet.client("n0"), testnet.secret(0));
        let template = testnet.unsigned(0, vec![put("burst", "value")]);
        let signed = |salt| Transaction { salt, ..template.clone() }.sign(&secret).encode();
        let burst: Vec<Vec<u8>> = (0..20_000).map(signed).collect();
        for wave in burst.chunks(1_000) {
            let answers = join_all(wave.chunks(100).map(|batch| client.submit_batch(batch.to_vec()))).await;
            for answer in answers.into_iter().flat_map(Result::unwrap) {
                answer.unwrap();
            }
        }
    });
}

#[test]
fn a_flood_is_refused_early_while_others_get_through() {
    on_one_validator(SLOW_BLOCKS, async |testnet| {
        let (testnet, client) = (&*testnet, testnet.client("n0"));
        let known = testnet.signed(vec![put("known", "value")]);
        assert_eq!(refusal(&client, &known).await, None);

        let mut hints = BTreeSet::new();
        for _ in 0..5 {
            hints.insert(flood(testnet).await);
        }
        assert!(hints.len() > 1 && !hints.contains(&0), "{hints:?}");

        // A block may reopen the window at any moment, so each step fills it first.
        let rpc = &testnet.network.node("n0").unwrap().rpc;
        until("a large batch is refused before it is decoded", async || {
            flood(testnet).await;
            let answer = call(rpc, "tx_submitBatch", json!({"txs": vec!["not hex".repeat(200); 10]})).await;
            let items = answer.body["result"]["items"].as_array().unwrap();
            assert_eq!(items.len(), 10);
            require(items.iter().all(|it| it["error"]["data"]["reason"] == "MEMPOOL_FULL"), &items[0])
        })
        .await;

        let light = testnet.unsigned(5, vec![put("light", "value")]).sign(&testnet.secret(5));
        let parameters = Parameters { idle_interval_ms: 30_000, ..testnet.genesis().parameters };
        let change = Change { version: 2, kind: ChangeKind::Parameters(parameters) };
        let exempt = [known, light, testnet.signed(vec![Op::Approve { change }])];
        for tx in &exempt {
            flood(testnet).await;
            assert_eq!(refusal(&client, tx).await, None, "{tx:?}");
        }
        all_commit(&client, &exempt).await;
    });
}

#[test]
fn a_follower_without_validators_refuses_and_later_commits_what_it_accepted() {
    on_one_validator(Duration::ZERO, async |testnet| {
        let follower = testnet.network.add_follower().unwrap();
        testnet.network.start(&follower).unwrap();
        testnet.ready(&follower).await;
        testnet.network.stop("n0").await.unwrap();

        let (client, accepted) = (testnet.client(&follower), RefCell::new(Vec::new()));
        until("the follower refuses a put", async || {
            let tx = testnet.signed(vec![put("outage", "value")]);
            let hint = refusal(&client, &tx).await;
            accepted.borrow_mut().extend(hint.is_none().then_some(tx));
            at_least(hint, Some(1))
        })
        .await;
        let accepted = accepted.into_inner();
        assert!(!accepted.is_empty());
        testnet.finding(&follower, "OLD_BACKLOG").await;

        let rpc = testnet.network.node(&follower).unwrap().rpc.clone();
        let said =
            testnet.run(&["tx", "put", "a", "1", "--rpc", &rpc, "--from", "0", "--expires", "8s"]).await;
        assert!(
            said.stderr.contains("Still waiting") && said.stderr.contains("was not accepted"),
            "{said:?}"
        );

        testnet.network.start("n0").unwrap();
        all_commit(&client, &accepted).await;
        let tx = testnet.signed(vec![put("after", "the outage")]);
        until("the follower accepts puts again", async || require_eq(refusal(&client, &tx).await, None))
            .await;
    });
}

/// Waits without resubmitting, which would hide a lost transaction.
async fn all_commit(client: &Client, list: &[SignedTransaction]) {
    for tx in list {
        until("an accepted transaction commits", async || {
            require_eq(client.transaction(tx.id()).await?.status, TransactionState::Committed)
        })
        .await;
    }
}

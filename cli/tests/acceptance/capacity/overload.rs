//! A load of three times the capacity. The block time fixes the capacity, so the test does not depend on the machine.

use crate::harness::network::{Testnet, put};
use std::io::Write as _;
use std::time::Duration;
use witan_rpc::{RpcError, TransactionState, Wait};
use witan_types::Wire as _;

every_engine! { with_slow_blocks: [excess_load_is_refused_with_a_retry_hint_while_commits_go_on] }

/// A block holds at most 1 MiB, and so 16 puts of this size.
const VALUE_BYTES: usize = 63 * 1024;
const PER_BLOCK: usize = 16;
const MEMPOOL: usize = 8;

async fn excess_load_is_refused_with_a_retry_hint_while_commits_go_on(testnet: &mut Testnet) {
    testnet.network.stop("n0").await.unwrap();
    let path = testnet.network.node("n0").unwrap().home.join("config.toml");
    let mut config = std::fs::OpenOptions::new().append(true).open(path).unwrap();
    writeln!(config, "[mempool]\nmax_transactions = {MEMPOOL}\nmax_per_signer = {MEMPOOL}").unwrap();
    testnet.network.start("n0").unwrap();
    testnet.ready("n0").await;
    let (client, value) = (testnet.client("n0"), "v".repeat(VALUE_BYTES));
    let (mut accepted, mut refused) = (Vec::new(), 0);
    for round in 0..3 {
        let load: Vec<_> = (0..3 * PER_BLOCK)
            .map(|key| testnet.signed(vec![put(&format!("{round}/{key}"), &value)]))
            .collect();
        let requests = load
            .chunks(PER_BLOCK / 4)
            .map(|part| client.submit_batch(part.iter().map(|tx| tx.encode()).collect()));
        let answers = futures::future::join_all(requests).await.into_iter().flat_map(Result::unwrap);
        for (tx, answer) in load.into_iter().zip(answers) {
            match answer.as_ref().map_err(|error| error.rpc()) {
                Ok(_) => accepted.push(tx),
                Err(Some(RpcError::MempoolFull { retry_after_ms: 1.. })) => refused += 1,
                Err(_) => panic!("{answer:?}"),
            }
        }
        assert!(client.mempools(None).await.unwrap().iter().all(|it| it.transactions <= MEMPOOL));
        let oldest =
            client.submit(&accepted.remove(0), Wait::Committed, Duration::from_secs(60)).await.unwrap();
        assert_eq!(oldest.status, TransactionState::Committed);
    }
    assert!(refused > 0);
    for tx in &accepted {
        let status = client.submit(tx, Wait::Committed, Duration::from_secs(60)).await.unwrap();
        assert_eq!(status.status, TransactionState::Committed);
    }
    testnet.put("n1", "after", "the overload").await;
}

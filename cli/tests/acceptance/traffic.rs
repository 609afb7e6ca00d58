//! Load for networks with a short transaction lifetime, which lets them prune within a test.

use crate::network::{DEADLINE, Testnet, put};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};
use witan_rpc::parameter::Wait;
use witan_rpc::{Client, TransactionState};
use witan_types::{Op, SecretKey, SignedTransaction, Transaction};

pub(crate) const LIFETIME: Duration = Duration::from_secs(5);

fn sign(template: &Transaction, ops: Vec<Op>, key: &SecretKey) -> SignedTransaction {
    let expiry = SystemTime::UNIX_EPOCH.elapsed().unwrap() + LIFETIME - Duration::from_secs(1);
    let expires_at_ms = expiry.as_millis().try_into().unwrap();
    Transaction { expires_at_ms, ops, salt: rand::random(), ..template.clone() }.sign(key)
}

/// Writes to keys in two shards, if there are two.
fn across(value: &str) -> Vec<Op> {
    vec![put("a", value), put("b", value)]
}

async fn commits(client: &Client, transaction: &SignedTransaction) -> bool {
    let status = client.submit(transaction, Wait::Applied, LIFETIME).await;
    status.is_ok_and(|status| status.status == TransactionState::Committed)
}

/// Signs anew until the operations commit, since a view change can outlast the short lifetime.
async fn commit(testnet: &Testnet, node: &str, ops: Vec<Op>) {
    let (client, template, key) = (testnet.client(node), testnet.unsigned(0, Vec::new()), testnet.secret(0));
    crate::network::until("a transaction commits", async || {
        commits(&client, &sign(&template, ops.clone(), &key)).await.then_some(())
    })
    .await;
}

pub(crate) async fn write(testnet: &Testnet, node: &str, value: &str) {
    commit(testnet, node, across(value)).await;
}

/// Writes `count` random values of 60,000 bytes under `bulk/N`.
pub(crate) async fn fill(testnet: &Testnet, node: &str, count: usize) {
    let write = |number: usize| {
        let value: String = (0..3_750).map(|_| format!("{:016x}", rand::random::<u64>())).collect();
        commit(testnet, node, vec![put(&format!("bulk/{number}"), &value)])
    };
    for first in (0..count).step_by(10) {
        futures::future::join_all((first..count.min(first + 10)).map(write)).await;
    }
}

/// Runs `story` while cross-shard transactions are submitted to `node` one after another.
pub(crate) async fn under_load(testnet: &mut Testnet, node: &str, story: impl AsyncFnOnce(&mut Testnet)) {
    let (client, template, key) = (testnet.client(node), testnet.unsigned(1, Vec::new()), testnet.secret(1));
    let is_done = Arc::new(AtomicBool::new(false));
    let stop = Arc::clone(&is_done);
    let load = tokio::spawn(async move {
        let mut committed = 0;
        while !stop.load(Ordering::Relaxed) {
            committed += usize::from(commits(&client, &sign(&template, across("load"), &key)).await);
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        committed
    });
    story(testnet).await;
    is_done.store(true, Ordering::Relaxed);
    assert!(tokio::time::timeout(DEADLINE, load).await.unwrap().unwrap() > 0, "the load never committed");
}

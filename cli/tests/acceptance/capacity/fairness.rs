//! A client without funds floods a group with expensive reads, and another one goes on. Engines differ in how transactions reach
//! the leader and in how many blocks are under way.

use crate::harness::network::{Testnet, put};
use std::collections::BTreeMap;
use std::time::Duration;
use witan_rpc::Wait;
use witan_types::{Account, Key, Op, SecretKey, SignedTransaction, Transaction, TxId, Wire as _};

every_engine! { on_four_validators: [expensive_reads_neither_delay_others_nor_fill_blocks] }

/// Four gets of this many bytes fit a transaction, and four such transactions fit a block.
const LARGE: usize = 63 * 1024;
/// Enough for 24 blocks, and with the puts few enough for one request.
const FLOOD: u8 = 96;

async fn expensive_reads_neither_delay_others_nor_fill_blocks(testnet: &mut Testnet) {
    testnet.put("n0", "large", &"v".repeat(LARGE)).await;
    testnet.agreement(&testnet.names()).await;
    let template = testnet.unsigned(0, vec![Op::Get { key: Key::from("large") }; 4]);
    let read = |number: u8| {
        let secret = SecretKey::from_seed([number; 32]);
        Transaction { signer: Account(secret.public()), ..template.clone() }.sign(&secret)
    };
    let flood: Vec<SignedTransaction> = (0..FLOOD).map(read).collect();
    let puts = ["a", "b", "c"].map(|key| testnet.signed(vec![put(key, "value")]));
    // In one request, so that the puts are behind the whole flood however slow the machine is.
    let client = testnet.client("n0");
    let answers = client.submit_batch(flood.iter().chain(&puts).map(|tx| tx.encode()).collect()).await;
    assert!(answers.unwrap().iter().all(Result::is_ok));
    let mut tip = 0;
    for tx in flood.iter().chain(&puts) {
        // Submitting the same bytes again only waits for them.
        tip = tip
            .max(client.submit(tx, Wait::Committed, Duration::from_secs(60)).await.unwrap().height.unwrap());
    }

    let mut heights: BTreeMap<TxId, Vec<u64>> = BTreeMap::new();
    for (height, (_, ids)) in (1..).zip(testnet.chain("n0", tip).await) {
        ids.into_iter().for_each(|id| heights.entry(id).or_default().push(height));
    }
    let carried: usize = flood.iter().map(|tx| heights[&tx.id()].len()).sum();
    assert_eq!(carried, flood.len(), "each read is in one block");
    let last_put = puts.iter().flat_map(|tx| &heights[&tx.id()]).max().unwrap();
    let overtaken = flood.iter().filter(|tx| heights[&tx.id()][0] > *last_put).count();
    assert!(overtaken >= flood.len() / 4, "the puts overtook {overtaken} reads");
    assert_eq!(testnet.text_at("n0", "c").await.as_deref(), Some("value"));
}

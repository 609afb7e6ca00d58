//! Bulk preloading of keys, so that a benchmark runs against a state of a given size.

use super::batches::Driver;
use super::{BenchError, BenchPlan};
use crate::load::presign::{MIN_LOAD_BYTES, PUT_BYTES};
use crate::load::{Pace, Prepared, load_key};
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, Instant};
use witan_checks::unix_ms;
use witan_ledger::SlotMap;
use witan_rpc::{Client, GenesisView};
use witan_types::{ChainId, GroupId, Op, SecretKey, Wire as _, sha256};

/// The maximum number of puts per transaction, and their approximate maximum total size.
const PUTS: usize = 100;
const BYTES: usize = 32 * 1024;
/// The number of transactions per submission, small enough to fit in a request when hex-encoded.
const BATCH: usize = 10;
/// The target commit latency.
const TARGET: Duration = Duration::from_millis(500);
/// The number of keys signed and written per step. Signing all at once would let transactions
/// expire, since a slow machine needs minutes for a million keys.
const STEP: usize = 100_000;
/// The timeout of one step.
const WITHIN: Duration = Duration::from_secs(90);
/// The transaction lifetime, in milliseconds.
const LIFETIME_MS: u64 = 110_000;

/// Writes the first `keys` load keys, with values of the same size as the load's.
pub(super) async fn write(
    plan: &BenchPlan,
    clients: &[Client],
    GenesisView { chain, genesis, .. }: &GenesisView,
    keys: u64,
) -> Result<(), BenchError> {
    let slots = SlotMap::first(genesis);
    for from in (0..keys).step_by(STEP) {
        let step = from..keys.min(from + STEP as u64);
        let (keys, load) = (step.end - from, sign(plan, *chain, &slots, step));
        let mut driver = Driver::new(&plan.nodes, clients.to_vec(), (load, BATCH), Pace::aiming_for(TARGET));
        let _following = driver.follow_blocks().await?;
        driver.load_until(Instant::now() + WITHIN).await;
        driver.drain().await;
        if driver.failed > 0 || driver.batches.iter().any(|batch| batch.open > 0) {
            return Err(BenchError::Preload { keys, within: WITHIN, last: driver.last_failure });
        }
    }
    Ok(())
}

/// Signs single-shard transactions that write these keys.
fn sign(plan: &BenchPlan, chain: ChainId, slots: &SlotMap, keys: Range<u64>) -> Vec<Prepared> {
    let seed = plan.seed.to_le_bytes();
    let signer = SecretKey::from_seed(sha256(&[b"witan preload", &seed]).0);
    let value_bytes = plan.tx_bytes.saturating_sub(MIN_LOAD_BYTES);
    let puts = (BYTES / (PUT_BYTES + value_bytes)).clamp(1, PUTS);
    let put = |number: &u64| {
        let filler = sha256(&[b"preload", &seed, &number.to_le_bytes()]).0;
        Op::Put { key: load_key(*number), value: filler.iter().copied().cycle().take(value_bytes).collect() }
    };
    let sign = |part: &[u64]| {
        let salt = part.first().copied().unwrap_or_default();
        witan_checks::sign(chain, &signer, salt, unix_ms() + LIFETIME_MS, part.iter().map(put).collect())
    };
    let mut of_groups: BTreeMap<GroupId, Vec<u64>> = BTreeMap::new();
    for number in keys {
        of_groups.entry(slots.owner(&load_key(number))).or_default().push(number);
    }
    let parts = of_groups.values().flat_map(|of_group| of_group.chunks(puts));
    parts.map(sign).map(|signed| Prepared { id: signed.id(), bytes: signed.encode() }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::Offer;
    use crate::load::spread::tests::genesis;
    use std::collections::BTreeSet;
    use witan_types::{Key, SignedTransaction};

    #[test]
    fn every_key_is_written_once_by_valid_transactions_of_one_group_each() {
        for (keys, tx_bytes, groups) in [(1, 256, 1), (250, 256, 1), (7, 20_000, 1), (250, 256, 3)] {
            let slots = SlotMap::first(&genesis(groups));
            let plan = BenchPlan {
                nodes: Vec::new(),
                warm_up: Duration::ZERO,
                window: Duration::ZERO,
                offer: Offer::Clients(1),
                batch: None,
                tx_bytes,
                keys: Some(keys),
                seed: 1,
            };
            let (mut written, mut puts) = (BTreeSet::new(), 0);
            let halves = [0..keys / 2, keys / 2..keys];
            for one in halves.into_iter().flat_map(|half| sign(&plan, ChainId::default(), &slots, half)) {
                let signed = SignedTransaction::decode(&one.bytes).unwrap();
                assert!(signed.transaction.check_form().is_ok());
                let mut owners = BTreeSet::new();
                for op in signed.transaction.ops {
                    let Op::Put { key, value } = op else { panic!("{op:?}") };
                    assert_eq!(value.len(), tx_bytes - MIN_LOAD_BYTES);
                    owners.insert(slots.owner(&key));
                    written.insert(key);
                    puts += 1;
                }
                assert_eq!(owners.len(), 1);
            }
            assert_eq!((puts, written), (keys, (0..keys).map(load_key).collect::<BTreeSet<Key>>()));
        }
    }
}

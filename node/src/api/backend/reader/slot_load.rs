//! A shard's keys, bytes and load by slot. They are measured on request, so that execution keeps no counters.

use super::Reader;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashSet};
use std::ops::ControlFlow;
use witan_ledger::execute::keys;
use witan_ledger::{SLOTS, Store, slot_of};
use witan_rpc::RpcError;
use witan_rpc::parameter::At;
use witan_rpc::view::{HotKey, SlotLoad};
use witan_types::{GroupId, Key};

const LOAD_WINDOW_MS: u64 = 30_000;
/// The measurement of the load stops after the block that reaches either limit.
const MAX_ACCESSES: usize = 200_000;
const MAX_BLOCK_BYTES: usize = 128 * 1024 * 1024;
const MAX_HOT_KEYS: usize = 16;
/// The sample from which sizes are estimated ends at either limit.
const SAMPLE_KEYS: u64 = 50_000;
const SAMPLE_BYTES: u64 = 256 * 1024 * 1024;

/// Multiplies each slot's number of keys by their mean size in a sample, or by that of the whole sample.
fn estimate_bytes(store: &dyn Store, counts: &[u64]) -> Vec<u64> {
    let (mut sampled, mut all) = (vec![(0_u64, 0_u64); counts.len()], (0, 0));
    store.visit_keys(&Key(vec![1]), &mut |key, size| {
        for (keys, bytes) in sampled.get_mut(usize::from(slot_of(key))).into_iter().chain([&mut all]) {
            (*keys, *bytes) = (*keys + 1, *bytes + (key.0.len() + size) as u64);
        }
        if all.0 < SAMPLE_KEYS && all.1 < SAMPLE_BYTES {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    });
    let estimate = |(count, own): (&u64, (u64, u64))| {
        let (keys, bytes) = if own.0 > 0 { own } else { all };
        count.saturating_mul(bytes) / keys.max(1)
    };
    counts.iter().zip(sampled).map(estimate).collect()
}

impl Reader {
    pub(crate) fn read_slot_load(&self, group: GroupId) -> Result<SlotLoad, RpcError> {
        self.ledgers.read(group, |store| {
            let tip = self.ledgers.point(group, At::Latest)?;
            let (now_ms, mut window_ms) = (self.ledgers.shared.clock.wall_ms(), LOAD_WINDOW_MS);
            let (mut counts, mut ids) = (BTreeMap::<Key, u64>::new(), HashSet::new());
            let (mut accesses, mut bytes) = (0, 0);
            for block in (1..=tip.height).rev().map_while(|height| store.block(height)) {
                let age_ms = now_ms.saturating_sub(block.header.time_ms);
                if age_ms >= LOAD_WINDOW_MS || accesses >= MAX_ACCESSES || bytes >= MAX_BLOCK_BYTES {
                    window_ms = age_ms.clamp(1, LOAD_WINDOW_MS);
                    break;
                }
                bytes += witan_types::codec::encoded_length(&*block);
                // A deferred transaction is in several blocks.
                for tx in block.payload.transactions().filter(|tx| ids.insert(tx.id())) {
                    for key in keys(&tx.transaction) {
                        *counts.entry(key.into_owned()).or_default() += 1;
                        accesses += 1;
                    }
                }
            }
            let rate = |(key, count): (Key, u64)| HotKey {
                slot: slot_of(&key),
                key: key.0.into(),
                load: count * 60_000 / window_ms,
            };
            let mut hot_keys: Vec<HotKey> = counts.into_iter().map(rate).collect();
            let mut load = vec![0; usize::from(SLOTS)];
            for key in &hot_keys {
                load.get_mut(usize::from(key.slot)).into_iter().for_each(|load| *load += key.load);
            }
            hot_keys.sort_by_key(|key| Reverse(key.load));
            hot_keys.truncate(MAX_HOT_KEYS);
            let counts = (0..SLOTS).zip(self.ledgers.view(group)?.proofs.key_counts());
            let keys: Vec<u64> =
                counts.map(|(slot, count)| if self.ledgers.holds(tip, slot) { count } else { 0 }).collect();
            Ok(SlotLoad { bytes: estimate_bytes(store, &keys), keys, load, window_ms, hot_keys })
        })
    }
}

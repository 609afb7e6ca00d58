//! Turns the rows of a snapshot into the ops that recreate them, batched by shard.

use std::collections::BTreeMap;
use witan_ledger::export::Row;
use witan_ledger::{SlotMap, Value};
use witan_types::codec::encoded_length;
use witan_types::contract::{Descriptor, MAX_CODE_BYTES, code_keys, descriptor_key, module_owner};
use witan_types::force::ForcedValue;
use witan_types::transaction::{MAX_OPS, MAX_TTL_MS};
use witan_types::{Account, GroupId, Key, Op, Wire as _, sha256};

/// The size of a batch's ops, unless it has only one. Both leave room for the rest of a transaction.
const MAX_BATCH_BYTES: usize = MAX_CODE_BYTES;

/// The numbers of keys, balances and contracts that a fork has copied.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Counts {
    pub(super) keys: u64,
    pub(super) balances: u64,
    pub(super) contracts: u64,
}

#[derive(Default)]
struct Batch {
    ops: Vec<Op>,
    bytes: usize,
}

pub(super) struct Batches {
    slots: SlotMap,
    /// By shard, and by whether they hold transfers, which may not share a transaction with forced writes.
    open: BTreeMap<(GroupId, bool), Batch>,
    /// The descriptors and code of the contracts that are not complete yet. A contract's keys are adjacent, so these are few.
    modules: BTreeMap<Account, BTreeMap<Key, Vec<u8>>>,
    counts: Counts,
}

impl Batches {
    /// `slots` is the map of the fork.
    pub(super) fn new(slots: SlotMap) -> Batches {
        Batches { slots, open: BTreeMap::new(), modules: BTreeMap::new(), counts: Counts::default() }
    }

    /// Adds a row of a block of this time, and returns the batch that had no room for it.
    pub(super) fn push(&mut self, row: Row, time_ms: u64) -> Result<Option<Vec<Op>>, String> {
        let shard = self.slots.owner(&row.key);
        let Some(op) = self.op_of(row, time_ms)? else { return Ok(None) };
        let (batch, bytes) =
            (self.open.entry((shard, matches!(op, Op::Transfer { .. }))).or_default(), encoded_length(&op));
        let is_full =
            batch.ops.len() >= MAX_OPS || (!batch.ops.is_empty() && batch.bytes + bytes > MAX_BATCH_BYTES);
        let full = is_full.then(|| std::mem::take(batch).ops);
        batch.ops.push(op);
        batch.bytes += bytes;
        Ok(full)
    }

    /// Returns the remaining batches.
    pub(super) fn finish(self) -> Result<(Vec<Vec<Op>>, Counts), String> {
        match self.modules.keys().next() {
            Some(contract) => Err(format!("the code of contract {contract} does not match its descriptor")),
            None => Ok((self.open.into_values().map(|batch| batch.ops).collect(), self.counts)),
        }
    }

    fn op_of(&mut self, row: Row, time_ms: u64) -> Result<Option<Op>, String> {
        let ttl_ms = row.ttl_ms(time_ms).unwrap_or_default().clamp(1, MAX_TTL_MS);
        let Row { key, value, .. } = row;
        let value = match (value, module_owner(&key)) {
            (Value::Bytes(bytes), Some(contract)) => return Ok(self.assemble(contract, key, bytes)),
            (Value::Bytes(bytes), None) => ForcedValue::Bytes(bytes),
            (Value::List(items), _) => ForcedValue::List(items),
            (Value::Counter(count), _) => ForcedValue::Counter(count),
            (Value::Expiring { bytes, .. }, _) => ForcedValue::Expiring { bytes, ttl_ms },
            (Value::Balance(amount), _) => {
                let to = key.owner().and_then(|owner| owner.parse().ok());
                self.counts.balances += 1;
                return Ok(Some(Op::Transfer {
                    to: to.ok_or_else(|| format!("{key:?} is no account's balance"))?,
                    amount,
                }));
            }
            (Value::Record(_), _) => return Err(format!("{key:?} holds an internal record")),
        };
        self.counts.keys += 1;
        Ok(Some(Op::Force { key, value }))
    }

    /// Notes a contract's descriptor or a part of its code, and returns its op once all parts are there.
    fn assemble(&mut self, contract: Account, key: Key, bytes: Vec<u8>) -> Option<Op> {
        let parts = self.modules.entry(contract).or_default();
        parts.insert(key, bytes);
        let Descriptor { code_hash, admin, .. } =
            Descriptor::decode(parts.get(&descriptor_key(&contract))?).ok()?;
        let code: Vec<u8> =
            code_keys(&contract).iter().filter_map(|key| parts.get(key)).flatten().copied().collect();
        (sha256(&[&code]) == code_hash).then(|| {
            self.modules.remove(&contract);
            self.counts.contracts += 1;
            Op::ForceContract { contract, code, admin }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_types::transaction::MAX_VALUE_BYTES;
    use witan_types::{ChainId, SecretKey, Transaction};

    fn account(seed: u8) -> Account {
        Account(SecretKey::from_seed([seed; 32]).public())
    }

    fn slots() -> SlotMap {
        SlotMap::from_fn(|slot| GroupId(1 + u32::from(slot % 2)))
    }

    fn batched(rows: Vec<(Key, Value)>) -> Result<(Vec<Vec<Op>>, Counts), String> {
        let (mut batches, mut all) = (Batches::new(slots()), Vec::new());
        for (key, value) in rows {
            all.extend(batches.push(Row { key, slot: 0, value, version: None }, 1_000)?);
        }
        batches.finish().map(|(rest, counts)| ([all, rest].concat(), counts))
    }

    /// The descriptor and the two parts of the largest module.
    fn module() -> Vec<(Key, Value)> {
        let code = vec![7; MAX_CODE_BYTES];
        let descriptor =
            Descriptor { abi: 1, code_hash: sha256(&[&code]), code_bytes: 0, admin: Some(account(3)) };
        let parts = code_keys(&account(2)).into_iter().zip(code.chunks(MAX_VALUE_BYTES).map(<[u8]>::to_vec));
        parts
            .chain([(descriptor_key(&account(2)), descriptor.encode())])
            .map(|(key, it)| (key, Value::Bytes(it)))
            .collect()
    }

    #[test]
    fn every_batch_is_a_valid_transaction_whose_forced_writes_are_in_one_shard() {
        let sized = |number: usize| {
            Value::Bytes(vec![1; if number.is_multiple_of(100) { MAX_VALUE_BYTES } else { number }])
        };
        let keys = (0..1_000).map(|number| (Key(format!("{number:0256}").into_bytes()), sized(number)));
        let balances = (0..=255).map(|seed| (Key::balance_of(&account(seed)), Value::Balance(seed.into())));
        let (batches, counts) = batched(keys.chain(module()).chain(balances).collect()).unwrap();
        assert_eq!(counts, Counts { keys: 1_000, balances: 256, contracts: 1 });
        assert_eq!(batches.iter().flatten().count(), 1_257);
        for ops in batches {
            let transaction = Transaction {
                chain: ChainId::default(),
                signer: account(1),
                salt: 0,
                expires_at_ms: 0,
                checks: vec![],
                ops,
            };
            assert_eq!(transaction.check_form(), Ok(()));
            let map = slots();
            let shards: Vec<_> =
                witan_ledger::execute::groups_of(&transaction, |key| map.owner(key)).collect();
            assert!(!transaction.is_forced() || shards.iter().all(|it| *it == shards[0]));
        }
    }

    #[test]
    fn a_contract_needs_all_its_parts_in_any_order() {
        let whole = Op::ForceContract {
            contract: account(2),
            code: vec![7; MAX_CODE_BYTES],
            admin: Some(account(3)),
        };
        for first in 0..3 {
            let mut rows = module();
            rows.rotate_left(first);
            assert_eq!(batched(rows.clone()).unwrap().0, [[whole.clone()]]);
            rows.pop();
            assert!(batched(rows).unwrap_err().contains("does not match"));
        }
    }

    #[test]
    fn an_expiring_key_keeps_the_lifetime_that_it_had_left() {
        for (expires_at_ms, ttl_ms) in [(1_250, 250), (u64::MAX - MAX_TTL_MS + 9, 9)] {
            let (batches, _) =
                batched(vec![("k".into(), Value::Expiring { bytes: vec![], expires_at_ms })]).unwrap();
            assert_eq!(
                batches,
                [[Op::Force { key: "k".into(), value: ForcedValue::Expiring { bytes: vec![], ttl_ms } }]]
            );
        }
    }
}

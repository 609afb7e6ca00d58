//! Generation of fixed-size transactions, signed ahead of time.

use super::spread::{GroupKeys, SPREAD_KEY_BYTES};
use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::thread;
use witan_types::{
    Account, ChainId, Check, Key, Op, PublicKey, Scheme, SecretKey, SignedTransaction, Transaction, TxId,
    Wire as _, sha256,
};

/// The default number of distinct keys that a load writes.
pub const LOAD_KEYS: u64 = 100_000;
/// The maximum number of distinct keys, limited by the five hex digits in a key's name.
pub const MAX_LOAD_KEYS: u64 = 1 << 20;
/// The number of signing accounts. A put needs no balance.
pub const LOAD_SIGNERS: usize = 100;
/// The size of a signed transaction without its operations: chain, signer, salt, expiry, two list
/// lengths, signature.
const FIXED_BYTES: usize = 32 + 32 + 8 + 8 + 4 + 4 + 64;
/// The size of a put without its key and value: an operation tag and two lengths.
const OP_BYTES: usize = 1 + 4 + 4;
/// The size of a load key.
const KEY_BYTES: usize = 10;
/// The minimum size of a signed load transaction: one put with an empty value.
pub const MIN_LOAD_BYTES: usize = FIXED_BYTES + PUT_BYTES;
/// The size of a put to a load key, excluding the value.
pub const PUT_BYTES: usize = OP_BYTES + KEY_BYTES;
/// The minimum size of a signed load transaction that spans two shards.
pub const MIN_SPREAD_BYTES: usize = FIXED_BYTES + 2 * (OP_BYTES + SPREAD_KEY_BYTES);

/// The parameters of a set of transactions to sign.
#[derive(Clone, Debug)]
pub struct LoadPlan {
    /// The chain id.
    pub chain: ChainId,
    /// The seed. The same plan always produces the same transactions.
    pub seed: u64,
    /// The sequence number of the first transaction, for a load that is signed in parts.
    pub first: u64,
    /// The number of transactions.
    pub count: usize,
    /// The size of each signed transaction: at least [`MIN_LOAD_BYTES`], or [`MIN_SPREAD_BYTES`] if
    /// any span two shards.
    pub bytes: usize,
    /// The expiry time in Unix milliseconds.
    pub expires_at_ms: u64,
    /// The choice of keys.
    pub layout: Layout,
}

/// The distribution of keys that a load writes.
#[derive(Clone, Debug)]
pub enum Layout {
    /// Each transaction writes one of this many keys, regardless of shard.
    Scattered(u64),
    /// Transactions go to the shards round-robin, and the given percentage also write a key on a
    /// second shard.
    Spread(Arc<GroupKeys>, u32),
    /// Like `Scattered`, with values that do not compress.
    RandomValues(u64),
    /// Each transaction has its own signer and key, and a value that does not compress.
    Fresh,
    /// Each transaction calls the example token, and has the size that this takes.
    Transfers {
        /// The token.
        contract: Account,
        /// The fuel to declare.
        fuel: u64,
        /// The number of recipients.
        accounts: u64,
    },
    /// Like `Spread`, and half of the transactions select three-phase commit, which makes them a byte longer.
    BothCommits(Arc<GroupKeys>, u32),
}

/// A signed transaction, ready to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prepared {
    /// The transaction id.
    pub id: TxId,
    /// The encoded transaction.
    pub bytes: Vec<u8>,
}

impl LoadPlan {
    /// Creates a plan of `count` single-key transactions of `bytes` bytes each, regardless of
    /// shard.
    pub fn scattered(chain: ChainId, seed: u64, count: usize, bytes: usize, expires_at_ms: u64) -> LoadPlan {
        LoadPlan { chain, seed, first: 0, count, bytes, expires_at_ms, layout: Layout::Scattered(LOAD_KEYS) }
    }

    /// Derives a signing key from the seed.
    fn signer(&self, number: u64) -> SecretKey {
        load_signer(self.seed, number)
    }

    fn value(&self, filler: [u8; 32], bytes: usize) -> Vec<u8> {
        let mut value: Vec<u8> = filler.into_iter().cycle().take(bytes).collect();
        if matches!(self.layout, Layout::RandomValues(_) | Layout::Fresh) {
            StdRng::from_seed(filler).fill_bytes(&mut value);
        }
        value
    }

    /// Builds a transaction that puts a unique filler value to pseudo-random keys.
    fn transaction(&self, number: u64, signer: Account) -> Transaction {
        let keys = self.keys(number);
        let filler = sha256(&[&self.seed.to_le_bytes(), &number.to_le_bytes()]).0;
        let around: usize = keys.iter().map(|key| OP_BYTES + key.0.len()).sum();
        let value_bytes = self.bytes.saturating_sub(FIXED_BYTES + around);
        let (each, more) = (value_bytes / keys.len().max(1), value_bytes % keys.len().max(1));
        let put = |(index, key): (usize, Key)| Op::Put {
            key,
            value: self.value(filler, if index == 0 { each + more } else { each }),
        };
        Transaction {
            chain: self.chain,
            signer,
            salt: self.seed.wrapping_add(number),
            expires_at_ms: self.expires_at_ms,
            checks: match self.layout {
                Layout::BothCommits(..) if filler[0].is_multiple_of(2) => vec![Check::ThreePhase],
                _ => Vec::new(),
            },
            ops: match self.layout {
                Layout::Transfers { contract, fuel, .. } => {
                    let recipient = |key: &Key| Account(PublicKey(sha256(&[&key.0]).0));
                    keys.iter().map(|key| token_transfer(contract, recipient(key), 1, fuel)).collect()
                }
                _ => keys.into_iter().enumerate().map(put).collect(),
            },
        }
    }

    fn keys(&self, number: u64) -> Vec<Key> {
        // Multiplying by an odd constant scatters consecutive numbers over the keys.
        let scattered = number.wrapping_add(self.seed).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        match &self.layout {
            Layout::Scattered(keys)
            | Layout::RandomValues(keys)
            | Layout::Transfers { accounts: keys, .. } => {
                vec![load_key(scattered % (*keys).clamp(1, MAX_LOAD_KEYS))]
            }
            Layout::Fresh => vec![Key(format!("n/{:08x}", scattered % (1 << 32)).into_bytes())],
            Layout::Spread(keys, share) | Layout::BothCommits(keys, share) => {
                let groups = keys.groups_of(number, *share);
                groups.into_iter().filter_map(|group| keys.key(group, number).cloned()).collect()
            }
        }
    }
}

pub(crate) fn load_signer(seed: u64, number: u64) -> SecretKey {
    SecretKey::from_seed(sha256(&[b"witan load", &seed.to_le_bytes(), &number.to_le_bytes()]).0)
}

pub(crate) fn token_transfer(contract: Account, to: Account, amount: u128, fuel: u64) -> Op {
    let input = witan_types::codec::encode(&(to, amount));
    Op::Call { contract, method: "transfer".into(), input, fuel, deposit: 0, withdraw: 0 }
}

/// Returns the load key with index `number`, which should be below [`MAX_LOAD_KEYS`].
pub fn load_key(number: u64) -> Key {
    Key(format!("load/{number:05x}").into_bytes())
}

/// Signs the plan's transactions in parallel on all cores.
pub fn presign(plan: &LoadPlan) -> Vec<Prepared> {
    let signers: Vec<(SecretKey, Account)> = (0..LOAD_SIGNERS as u64)
        .map(|number| plan.signer(number))
        .map(|key| (key.clone(), Account(key.public())))
        .collect();
    let cores = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let numbers: Vec<u64> = (plan.first..).take(plan.count).collect();
    thread::scope(|scope| {
        let parts: Vec<_> = numbers
            .chunks(plan.count.div_ceil(cores).max(1))
            .map(|part| {
                let signers = &signers;
                let sign = move |number: &u64| {
                    if matches!(plan.layout, Layout::Fresh) {
                        let key = plan.signer(*number);
                        return Some(prepare(&plan.transaction(*number, Account(key.public())).sign(&key)));
                    }
                    // Choose the signer by sequence number, so that it does not depend on how the
                    // load is split.
                    let index = usize::try_from(number % signers.len().max(1) as u64).ok()?;
                    let (key, account) = signers.get(index)?;
                    Some(prepare(&plan.transaction(*number, *account).sign(key)))
                };
                scope.spawn(move || part.iter().filter_map(sign).collect::<Vec<_>>())
            })
            .collect();
        parts.into_iter().flat_map(|part| part.join().unwrap_or_default()).collect()
    })
}

fn prepare(signed: &SignedTransaction) -> Prepared {
    debug_assert!(signed.verify(Scheme::Ed25519), "a load transaction is valid");
    Prepared { id: signed.id(), bytes: signed.encode() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::spread::tests::genesis;
    use std::collections::{BTreeMap, BTreeSet};
    use witan_ledger::{first_owner, slot_of};
    use witan_types::GroupId;

    fn plan(count: usize) -> LoadPlan {
        LoadPlan::scattered(ChainId::default(), 3, count, 256, 99)
    }

    #[test]
    fn every_load_transaction_is_valid_unique_and_of_the_requested_size() {
        let prepared = presign(&plan(500));
        assert_eq!(prepared.len(), 500);
        let ids: BTreeSet<TxId> = prepared.iter().map(|transaction| transaction.id).collect();
        assert_eq!(ids.len(), 500);
        for transaction in &prepared {
            let signed = SignedTransaction::decode(&transaction.bytes).unwrap();
            assert_eq!(transaction.bytes.len(), 256);
            assert_eq!(signed.id(), transaction.id);
            assert!(signed.transaction.check_form().is_ok() && signed.verify(Scheme::Ed25519));
        }
    }

    #[test]
    fn a_scattered_load_writes_the_given_keys_with_names_of_equal_length() {
        let keys = presign(&LoadPlan { layout: Layout::Scattered(7), ..plan(200) });
        let keys =
            keys.iter().map(
                |one| match &SignedTransaction::decode(&one.bytes).unwrap().transaction.ops[..] {
                    [Op::Put { key, .. }] => key.clone(),
                    other => panic!("{other:?}"),
                },
            );
        assert_eq!(keys.collect::<BTreeSet<Key>>(), (0..7).map(load_key).collect());
        assert!(
            [0, LOAD_KEYS, MAX_LOAD_KEYS - 1].into_iter().all(|number| load_key(number).0.len() == KEY_BYTES)
        );
    }

    #[test]
    fn a_layout_decides_whether_signers_keys_and_values_repeat() {
        for (layout, expected) in [
            (Layout::Scattered(7), (100, 7, 300)),
            (Layout::RandomValues(7), (100, 7, 600)),
            (Layout::Fresh, (300, 300, 600)),
        ] {
            let (mut signers, mut keys, mut chunks) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
            for prepared in presign(&LoadPlan { layout, ..plan(300) }) {
                let signed = SignedTransaction::decode(&prepared.bytes).unwrap();
                assert!(prepared.bytes.len() == 256 && signed.verify(Scheme::Ed25519));
                let [Op::Put { key, value }] = &signed.transaction.ops[..] else { panic!("{signed:?}") };
                signers.insert(signed.transaction.signer);
                keys.insert(key.clone());
                chunks.extend(value.chunks_exact(32).map(<[u8]>::to_vec));
            }
            assert_eq!((signers.len(), keys.len(), chunks.len()), expected);
        }
    }

    #[test]
    fn the_same_plan_signs_the_same_transactions() {
        assert_eq!(presign(&plan(100)), presign(&plan(100)));
        assert_ne!(presign(&plan(100)), presign(&LoadPlan { seed: 4, ..plan(100) }));
    }

    #[test]
    fn signing_in_parts_equals_signing_at_once() {
        let parts = [(0, 30), (30, 70)].map(|(first, count)| presign(&LoadPlan { first, ..plan(count) }));
        assert_eq!(parts.concat(), presign(&plan(100)));
    }

    #[test]
    fn a_spread_load_has_the_requested_size_and_cross_shard_fraction() {
        let genesis = genesis(3);
        let keys = Arc::new(GroupKeys::new(&genesis));
        let prepared = presign(&LoadPlan { layout: Layout::Spread(keys, 20), ..plan(300) });
        let (mut spans, mut of_group) = (0, BTreeMap::new());
        for transaction in &prepared {
            let signed = SignedTransaction::decode(&transaction.bytes).unwrap();
            assert_eq!(transaction.bytes.len(), 256);
            assert!(signed.transaction.check_form().is_ok());
            let groups: Vec<GroupId> = (signed.transaction.ops.iter())
                .map(|op| match op {
                    Op::Put { key, .. } => first_owner(&genesis, slot_of(key)),
                    other => panic!("{other:?}"),
                })
                .collect();
            spans += usize::from(groups.len() == 2 && groups[0] != groups[1]);
            *of_group.entry(groups[0]).or_insert(0) += 1;
        }
        assert_eq!((spans, of_group.into_values().collect::<Vec<_>>()), (60, vec![100, 100, 100]));
    }

    #[test]
    fn an_empty_plan_signs_nothing() {
        assert!(presign(&plan(0)).is_empty());
    }
}

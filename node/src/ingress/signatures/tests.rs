use super::*;
use witan_replica::wrong_signatures;
use witan_types::{Account, ChainId, Op, Scheme, SecretKey, SignedTransaction, Transaction};

impl Signatures {
    /// Blocks all verification of client signatures until the guard is dropped.
    pub(crate) fn stall(&self) -> impl Sized {
        self.generations.lock().unwrap()
    }
}

fn signed(salt: u64) -> SignedTransaction {
    let secret = SecretKey::from_seed([u8::try_from(salt % 5).unwrap(); 32]);
    let transaction = Transaction {
        chain: ChainId::default(),
        signer: Account(secret.public()),
        salt,
        expires_at_ms: 1,
        checks: Vec::new(),
        ops: vec![Op::Get { key: "key".into() }],
    };
    transaction.sign(&secret)
}

fn forged(salt: u64) -> SignedTransaction {
    SignedTransaction { signature: signed(salt + 1).signature, ..signed(salt) }
}

#[test]
fn each_signature_of_a_batch_gets_its_own_result_and_only_valid_ones_are_cached() {
    let cache = Signatures::default();
    let all = [signed(1), forged(3), signed(4), signed(4), forged(4)].map(IdentifiedTransaction::from);
    for round in ["fresh", "remembered"] {
        assert_eq!(wrong_signatures(Scheme::Ed25519, &cache, &all.each_ref()), [1, 4], "{round}");
    }
    let asked = [signed(1), forged(1), signed(3), signed(4)].map(IdentifiedTransaction::from);
    assert_eq!(cache.unknown(&asked.iter().collect::<Vec<_>>()), [1, 2]);
}

#[test]
fn the_oldest_signatures_are_evicted() {
    let cache = Signatures::default();
    let list: Vec<IdentifiedTransaction> =
        (0..=2 * GENERATION as u64).map(|salt| SignedTransaction { ..forged(salt) }.into()).collect();
    let (first, rest) = list.split_first().unwrap();
    cache.learn(&[first]);
    assert!(cache.unknown(&[first]).is_empty());
    cache.learn(&rest.iter().collect::<Vec<_>>());
    assert_eq!(cache.unknown(&[first]), [0]);
    assert!(cache.unknown(&rest[rest.len() - GENERATION..].iter().collect::<Vec<_>>()).is_empty());
}

use super::*;
use std::time::Duration;
use witan_types::{Account, ChainId, Op, SecretKey, Signature, SignedTransaction, Transaction};

const NOW: Tick = Tick(Duration::ZERO);
const QUORUM: usize = 3;
/// The expiry time of all test transactions.
const EXPIRY_MS: u64 = 1_000;

fn list(salt: u64, bytes: usize) -> Vec<IdentifiedTransaction> {
    let secret = SecretKey::from_seed([1; 32]);
    let ops = vec![Op::Put { key: "key".into(), value: vec![0; bytes] }];
    let (chain, signer) = (ChainId::default(), Account(secret.public()));
    let transaction = Transaction { chain, signer, salt, expires_at_ms: EXPIRY_MS, checks: Vec::new(), ops };
    vec![SignedTransaction { transaction, signature: Signature([0; 64]) }.into()]
}

fn name(salt: u64) -> BatchName {
    BatchName::of(&list(salt, 10))
}

fn hold(batches: &mut BatchStore, author: u16, salt: u64) -> (BatchName, u64) {
    let (number, _) = batches.insert(NOW, ValidatorIndex(author), name(salt), list(salt, 10), &[]);
    (name(salt), number)
}

/// A quorum certificate with dummy signatures.
fn held(name: BatchName) -> HeldBatch {
    let parts = [0, 1, 2].map(|position| (ValidatorIndex(position), Signature([0; 64])));
    HeldBatch { name, held_by: QuorumSignatures::collect(parts) }
}

fn ready(batches: &BatchStore) -> Vec<BatchName> {
    batches.ready().map(|entry| entry.name).collect()
}

#[test]
fn a_quorum_of_acknowledgements_makes_a_batch_ready_once() {
    let mut batches = BatchStore::default();
    let (mine, _) = hold(&mut batches, 0, 1);
    let mut acknowledge =
        |by: u16| batches.acknowledged(&mine, ValidatorIndex(by), Signature([0; 64]), QUORUM);
    assert!(acknowledge(0).is_none() && acknowledge(1).is_none() && acknowledge(1).is_none());
    let word = acknowledge(3).unwrap();
    assert_eq!(word.held_by.signers.iter().map(|position| position.0).collect::<Vec<_>>(), [0, 1, 3]);
    batches.certified(NOW, word, 0);
    assert_eq!(ready(&batches), [mine]);
    let late = batches.acknowledged(&mine, ValidatorIndex(2), Signature([0; 64]), QUORUM);
    assert!(late.is_none(), "said once");
}

#[test]
fn ready_batches_keep_their_order_until_a_decided_block_includes_them() {
    let mut batches = BatchStore::default();
    for salt in [3, 1, 2] {
        batches.certified(NOW, held(name(salt)), 0);
    }
    assert_eq!(ready(&batches), [3, 1, 2].map(name));
    batches.decided(&name(1).digest);
    assert_eq!(ready(&batches), [3, 2].map(name));
    batches.executed(7, name(1).digest, EXPIRY_MS);
    batches.certified(NOW, held(name(1)), 0);
    assert_eq!(ready(&batches), [3, 2].map(name), "and no later one should");
    assert_eq!(batches.executed_at(&name(1).digest), Some(7));
}

#[test]
fn a_false_batch_name_is_ignored_once_the_batch_arrives() {
    let mut batches = BatchStore::default();
    let lie = BatchName { bytes: 1, until_ms: u64::MAX, ..name(1) };
    batches.certified(NOW, held(lie), 0);
    assert_eq!(ready(&batches), [lie]);
    let (own, number) = hold(&mut batches, 1, 1);
    assert!(ready(&batches).is_empty());
    assert_eq!(batches.durable_up_to(number), [(ValidatorIndex(1), own)], "its own name is what is signed");
    assert!(batches.is_durable(&own) && !batches.is_durable(&lie));
    batches.certified(NOW, held(lie), 0);
    let signed = |name: &BatchName, batches: &mut BatchStore| {
        let acks =
            [0, 1, 2].map(|by| batches.acknowledged(name, ValidatorIndex(by), Signature([0; 64]), QUORUM));
        acks.into_iter().flatten().count()
    };
    assert_eq!((signed(&lie, &mut batches), ready(&batches)), (0, Vec::new()));
    assert_eq!(signed(&own, &mut batches), 1);
}

#[test]
fn a_batch_that_arrives_after_its_block_uses_no_quota() {
    let mut batches = BatchStore::default();
    batches.executed(4, name(1).digest, EXPIRY_MS);
    let (_, number) = hold(&mut batches, 1, 1);
    assert_eq!(batches.overdue(NOW, None).count(), 0);
    assert_eq!(batches.forget(4, 0), [number]);
    assert!(batches.bytes.values().all(|bytes| *bytes == 0));
}

#[test]
fn an_author_has_a_byte_quota_until_blocks_include_its_batches() {
    let mut batches = BatchStore::default();
    let author = ValidatorIndex(1);
    let large = |salt| list(salt, MAX_BATCH_BYTES - 1_000);
    let mut names = Vec::new();
    while names.last().is_none_or(|name| batches.accepts(author, name)) {
        let salt = names.len() as u64;
        if let Some(name) = names.last() {
            batches.insert(NOW, author, *name, large(salt - 1), &[]);
        }
        names.push(BatchName::of(&large(salt)));
    }
    let (first, last) = (names[0], names[names.len() - 1]);
    assert_eq!(names.len(), MAX_AUTHOR_BYTES / first.bytes as usize + 1);
    assert!(!batches.accepts(author, &first), "it is here");
    assert!(batches.accepts(ValidatorIndex(2), &last), "others have room of their own");
    batches.executed(1, first.digest, EXPIRY_MS);
    assert!(batches.accepts(author, &last));
    assert!(!batches.accepts(author, &first), "done");
    let huge = BatchName::of(&list(0, MAX_BATCH_BYTES));
    assert!(!batches.accepts(ValidatorIndex(2), &huge), "no block has room for it");
}

#[test]
fn an_author_of_tiny_batches_does_not_exclude_other_authors() {
    let mut batches = BatchStore::default();
    let limit = MAX_AUTHOR_BYTES / MIN_CHARGE;
    for salt in 0..limit as u64 {
        assert!(batches.accepts(ValidatorIndex(1), &name(salt)));
        hold(&mut batches, 1, salt);
    }
    let next = name(limit as u64);
    assert!(!batches.accepts(ValidatorIndex(1), &next) && batches.accepts(ValidatorIndex(2), &next));
}

#[test]
fn an_author_of_many_batches_does_not_crowd_others_out_of_a_block() {
    let mut batches = BatchStore::default();
    for (author, salt) in [(1, 1), (1, 2), (1, 3), (1, 4), (2, 5), (3, 6), (2, 7)] {
        hold(&mut batches, author, salt);
        batches.certified(NOW, held(name(salt)), 0);
    }
    let selected = batches.ready_round_robin(3, |of| *of != name(1));
    let selected: Vec<BatchName> = selected.into_iter().map(|entry| entry.name).collect();
    assert_eq!(selected, [2, 5, 6, 3, 7, 4].map(name));
    assert_eq!(batches.ready_round_robin(1, |_| true).len(), 3);
}

#[test]
fn a_batch_in_several_blocks_is_retained_until_the_last_is_stable() {
    for heights in [[5, 7], [7, 5]] {
        let mut batches = BatchStore::default();
        let (repeated, number) = hold(&mut batches, 0, 1);
        heights.into_iter().for_each(|height| batches.executed(height, repeated.digest, EXPIRY_MS));
        assert!(batches.forget(6, EXPIRY_MS + 1).is_empty());
        assert_eq!(batches.executed_at(&repeated.digest), Some(7));
        assert_eq!(batches.forget(7, EXPIRY_MS + 1), [number]);
        assert_eq!(batches.executed_at(&repeated.digest), None);
    }
}

#[test]
fn batches_known_only_by_name_are_bounded() {
    let mut batches = BatchStore::default();
    hold(&mut batches, 1, u64::MAX);
    for salt in 0..=MAX_NAMED as u64 {
        batches.certified(NOW, held(name(salt)), 0);
    }
    assert_eq!(batches.ready().count(), MAX_NAMED);
    hold(&mut batches, 1, 0);
    assert!(batches.certified(NOW, held(name(MAX_NAMED as u64)), 0), "the one that came left its place");
}

#[test]
fn a_certificate_is_new_only_once_and_never_for_an_expired_batch() {
    let mut batches = BatchStore::default();
    assert!(batches.certified(NOW, held(name(1)), EXPIRY_MS));
    assert!(!batches.certified(NOW, held(name(1)), EXPIRY_MS));
    assert!(!batches.certified(NOW, held(name(2)), EXPIRY_MS + 1));
    assert_eq!((ready(&batches), batches.entries.len()), (vec![name(1)], 1));
    batches.decided(&name(1).digest);
    assert!(!batches.certified(NOW, held(name(1)), EXPIRY_MS), "nor when a final block does");
}

#[test]
fn a_batch_is_retained_until_its_block_is_stable_or_it_expires() {
    let mut batches = BatchStore::default();
    let (carried, first) = hold(&mut batches, 0, 1);
    let (waiting, second) = hold(&mut batches, 0, 2);
    batches.executed(5, carried.digest, EXPIRY_MS);
    assert!(batches.forget(4, EXPIRY_MS).is_empty());
    assert_eq!(batches.forget(5, EXPIRY_MS), [first]);
    assert!(batches.contains(&waiting.digest) && !batches.contains(&carried.digest));
    assert_eq!(batches.executed_at(&carried.digest), Some(5), "a later block may name it all the same");
    assert_eq!(batches.forget(5, EXPIRY_MS + 1), [second]);
    assert_eq!(batches.executed_at(&carried.digest), None);
}

#[test]
fn batches_up_to_a_write_number_are_reported_durable_once() {
    let mut batches = BatchStore::default();
    let (one, first) = hold(&mut batches, 0, 1);
    let (two, second) = hold(&mut batches, 2, 2);
    assert_eq!(batches.durable_up_to(first), [(ValidatorIndex(0), one)]);
    assert!(batches.is_durable(&one) && !batches.is_durable(&two));
    assert_eq!(batches.durable_up_to(second), [(ValidatorIndex(2), two)]);
    assert!(batches.durable_up_to(second).is_empty());
}

#[test]
fn a_long_pending_batch_becomes_overdue_and_then_counts_as_sent() {
    let mut batches = BatchStore::default();
    hold(&mut batches, 0, 1);
    let (carried, _) = hold(&mut batches, 0, 2);
    batches.executed(1, carried.digest, EXPIRY_MS);
    let later = Tick(Duration::from_secs(3));
    let overdue: Vec<BatchName> = batches.overdue(NOW, None).map(|entry| entry.name).collect();
    assert_eq!(overdue, [name(1)]);
    batches.overdue(NOW, None).for_each(|entry| entry.sent(later, later.0));
    assert_eq!(batches.overdue(NOW, None).count(), 0);
    let waits = [1, 2].map(|_| {
        batches.overdue(Tick(Duration::MAX), None).for_each(|entry| entry.sent(NOW, later.0));
        (0..).find(|second| batches.overdue(Tick(NOW.0 + Duration::from_secs(*second)), None).count() > 0)
    });
    assert_eq!(waits, [Some(9), Some(9)], "further retransmissions wait four times as long");
}

#[test]
fn an_obsolete_batch_is_set_aside_and_frees_its_authors_quota() {
    let mut batches = BatchStore::default();
    let (spent, _) = hold(&mut batches, 1, 1);
    let (other, _) = hold(&mut batches, 1, 2);
    let both = batches.bytes[&Quota::Author(ValidatorIndex(1))];
    for name in [spent, other] {
        batches.certified(NOW, held(name), 0);
    }
    let executed = list(1, 10);
    let is_executed = |entry: &IdentifiedTransaction| entry.id() == executed[0].id();
    batches.retire_spent(is_executed);
    batches.retire_spent(is_executed);
    assert_eq!(ready(&batches), [other]);
    assert_eq!(batches.bytes[&Quota::Author(ValidatorIndex(1))], both - charge_of(&spent));
    assert!(batches.transactions(&spent.digest).is_some(), "a leader that can't know may name it");
    assert_eq!(batches.overdue(NOW, None).map(|entry| entry.name).collect::<Vec<_>>(), [other]);
    // The quota is released only once, whatever happens to the batch next.
    batches.executed(5, spent.digest, EXPIRY_MS);
    batches.executed(6, other.digest, EXPIRY_MS);
    assert_eq!((batches.bytes[&Quota::Author(ValidatorIndex(1))], batches.bytes[&Quota::Spent]), (0, 0));
}

#[test]
fn a_batch_behind_its_authors_progress_is_not_overdue_unless_it_may_be_withheld() {
    let mut batches = BatchStore::default();
    let [first, certified, uncertified] = [1, 2, 3].map(|salt| hold(&mut batches, 0, salt).0);
    batches.certified(NOW, held(certified), 0);
    batches.executed(1, first.digest, EXPIRY_MS);
    batches.on_heartbeat(&Parameters::default());
    assert_eq!(batches.overdue(NOW, None).map(|it| it.name).collect::<Vec<_>>(), [uncertified]);
    assert_eq!(batches.overdue(NOW, Some(ValidatorIndex(0))).count(), 0);
    assert_eq!(batches.overdue(Tick(Duration::from_secs(12)), None).count(), 2, "the wait is bounded");
    batches.on_heartbeat(&Parameters::default());
    assert_eq!(batches.overdue(NOW, None).count(), 2, "the progress has ended");
}

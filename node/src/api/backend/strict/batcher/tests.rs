//! Batching and scheduling of strict reads.

use super::*;

type Waiter = oneshot::Receiver<Result<ManyValues, RpcError>>;

fn groups(ids: &[u32]) -> Groups {
    ids.iter().map(|id| GroupId(*id)).collect()
}

/// A read of the keys with these numbers, and the receiver of its result.
fn read(numbers: std::ops::Range<usize>) -> (StrictRead, Waiter) {
    let (answer, waiter) = oneshot::channel();
    let keys = numbers.map(|number| Key::from(format!("key {number}").as_str())).collect();
    (StrictRead { keys, answer }, waiter)
}

fn sizes(ready: &[ReadBatch]) -> Vec<usize> {
    ready.iter().map(|together| together.reads.len()).collect()
}

#[test]
fn a_single_read_starts_immediately() {
    let (mut batcher, now) = (Batcher::default(), Instant::now());
    let (first, _waiter) = read(0..2);
    batcher.add(now, groups(&[1]), first);
    assert_eq!(sizes(&batcher.ready(now)), [1]);
    assert_eq!(batcher.next_due(), None);
}

#[test]
fn reads_queued_behind_a_running_one_are_batched_with_deduplicated_keys() {
    let (mut batcher, now) = (Batcher::default(), Instant::now());
    let (first, _one) = read(0..2);
    batcher.add(now, groups(&[1, 2]), first);
    batcher.ready(now);
    let ((second, _two), (third, _three)) = (read(0..3), read(2..4));
    batcher.add(now, groups(&[1, 2]), second);
    batcher.add(now, groups(&[1, 2]), third);
    assert_eq!(sizes(&batcher.ready(now)), [0; 0]);
    batcher.ended(&groups(&[1, 2]));
    let ready = batcher.ready(now);
    assert_eq!((sizes(&ready), ready[0].keys().len()), (vec![2], 4));
}

#[test]
fn a_blocked_read_delays_others_only_briefly() {
    let (mut batcher, now) = (Batcher::default(), Instant::now());
    let ((slow, _one), (next, _two)) = (read(0..1), read(1..2));
    batcher.add(now, groups(&[1]), slow);
    batcher.ready(now);
    batcher.add(now, groups(&[1]), next);
    assert_eq!(batcher.next_due(), Some(now + BATCH_DELAY));
    assert_eq!(sizes(&batcher.ready(now + BATCH_DELAY / 2)), [0; 0]);
    assert_eq!(sizes(&batcher.ready(now + BATCH_DELAY)), [1]);
}

#[test]
fn reads_of_other_groups_do_not_wait() {
    let (mut batcher, now) = (Batcher::default(), Instant::now());
    let ((one, _one), (other, _other)) = (read(0..1), read(1..2));
    batcher.add(now, groups(&[1]), one);
    batcher.ready(now);
    batcher.add(now, groups(&[1, 2]), other);
    assert_eq!(sizes(&batcher.ready(now)), [1]);
}

#[test]
fn keys_beyond_the_transaction_limit_are_split_into_several_transactions() {
    let (mut batcher, now) = (Batcher::default(), Instant::now());
    let (first, _first) = read(0..1);
    batcher.add(now, groups(&[1]), first);
    batcher.ready(now);
    let mut waiters = Vec::new();
    for start in [0, MAX_OPS / 2, MAX_OPS] {
        let (next, waiter) = read(start..start + MAX_OPS / 2);
        batcher.add(now, groups(&[1]), next);
        waiters.push(waiter);
    }
    let ready = batcher.ready(now + BATCH_DELAY);
    assert_eq!(sizes(&ready), [2, 1]);
    assert!(ready.iter().all(|together| together.keys().len() <= MAX_OPS));
}

#[test]
fn cancelled_reads_are_skipped_and_finished_reads_leave_no_state() {
    let (mut batcher, now) = (Batcher::default(), Instant::now());
    let (gone, waiter) = read(0..1);
    batcher.add(now, groups(&[1]), gone);
    drop(waiter);
    assert_eq!(sizes(&batcher.ready(now)), [0; 0]);
    assert!(batcher.lanes.is_empty());
    let (kept, _waiter) = read(0..1);
    batcher.add(now, groups(&[1]), kept);
    batcher.ready(now);
    batcher.ended(&groups(&[1]));
    assert!(batcher.lanes.is_empty());
}

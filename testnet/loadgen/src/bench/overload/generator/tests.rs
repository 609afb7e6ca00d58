//! Every offer is counted once, and the window decides which commits and latencies count.

use super::Reply::{Accepted, NoHint, RetryAfterMs};
use super::*;
use crate::load::{LoadPlan, presign};
use tokio::sync::mpsc::unbounded_channel;
use witan_types::ChainId;

/// A generator with batches of two, which never connects.
fn generator(count: usize) -> Generator {
    let load = presign(&LoadPlan::scattered(ChainId::default(), 1, count, 256, 1));
    Generator::new(&[([127, 0, 0, 1], 0).into()], load, 2, unbounded_channel().1)
}

fn offer(generator: &mut Generator, due: Instant, replies: &[Reply]) -> Vec<TxId> {
    let (line, batch) = generator.take(due).unwrap();
    let ids = batch.iter().map(|one| one.id).collect();
    generator.answered(Call { line, batch, replies: replies.to_vec(), failure: None });
    ids
}

#[test]
fn only_refusals_with_a_hint_are_offered_again_and_skipped_offers_are_not_load() {
    let (mut generator, now) = (generator(4), Instant::now());
    let refused = offer(&mut generator, now, &[RetryAfterMs(90), RetryAfterMs(20)]);
    assert_eq!(offer(&mut generator, now, &[Accepted, NoHint]), refused);
    offer(&mut generator, now, &[]);
    assert!(generator.take(now).is_none());
    let expected = Offers {
        sent: 6,
        never_sent: 2,
        load_ran_out: true,
        accepted: 1,
        refused_with_hint: 2,
        hint_range_ms: Some((20, 90)),
        refused_without_hint: 1,
        unanswered: 2,
        last_failure: None,
    };
    assert_eq!((generator.offers, generator.open.len()), (expected, 3));
}

#[tokio::test]
async fn goodput_counts_by_commit_time_and_latency_by_scheduled_time() {
    let (mut generator, now) = (generator(4), Instant::now());
    let at = |seconds| now + Duration::from_secs(seconds);
    generator.window = at(5)..at(10);
    let early = offer(&mut generator, at(0), &[Accepted; 2]);
    let late = offer(&mut generator, at(9), &[Accepted; 2]);
    generator.committed(&early, at(6));
    generator.committed(&late[..1], at(11));
    assert_eq!((generator.commits, generator.latencies_us.len(), generator.slowest.as_secs()), (2, 1, 6));
    assert_eq!(generator.drain(now).await, [(late[1], Answer::Accepted)]);
}

//! Each transaction counts once, with its latency measured from the scheduled time.

use super::*;
use crate::load::{LoadPlan, Schedule, presign};
use crate::open_loop::OpenLoop;
use witan_types::{ChainId, Hash};

fn load(count: usize) -> Vec<Prepared> {
    presign(&LoadPlan::scattered(ChainId::default(), 1, count, 256, 1))
}

const BATCH: usize = 100;

/// A driver that has submitted every batch at `now`.
fn submitted(load: Vec<Prepared>, now: Instant) -> Driver<'static> {
    let mut driver = Driver::new(&[], Vec::new(), (load, BATCH), Pace::fixed(4));
    for batch in &mut driver.batches {
        batch.since = Some(now);
        driver.in_flight += 1;
    }
    driver.stalls.due(now);
    driver
}

fn ids(load: &[Prepared]) -> Vec<TxId> {
    load.iter().map(|one| one.id).collect()
}

#[test]
fn a_batch_completes_with_its_last_transaction_and_each_counts_once() {
    let (load, now) = (load(BATCH + 1), Instant::now());
    let ids = ids(&load);
    let mut driver = submitted(load, now);
    assert_eq!(driver.in_flight, 2);
    let seen = now + Duration::from_millis(20);
    driver.handle(Event::Committed { ids: ids[1..].to_vec(), seen });
    assert_eq!((driver.in_flight, driver.open_transactions()), (1, 1));
    driver.handle(Event::Committed { ids: ids.clone(), seen: seen + Duration::from_millis(60) });
    assert_eq!((driver.in_flight, driver.open_transactions()), (0, 0));
    assert_eq!(driver.latencies_us.len(), ids.len() as u64);
    assert!((20_000..=20_100).contains(&driver.latencies_us.value_at_quantile(0.5)));
    assert!((80_000..=80_200).contains(&driver.latencies_us.max()));
}

#[test]
fn a_few_late_transactions_in_each_batch_do_not_lower_the_load() {
    let (load, now, target) = (load(8 * BATCH), Instant::now(), Duration::from_secs(1));
    let ids = ids(&load);
    let mut driver = Driver { pace: Pace::aiming_for(target), ..submitted(load, now) };
    let before = driver.pace.limit();
    let most = ids.chunks(BATCH).flat_map(|batch| &batch[10..]).copied().collect();
    driver.handle(Event::Committed { ids: most, seen: now + target / 2 });
    driver.handle(Event::Committed { ids, seen: now + target * 2 });
    assert!(driver.pace.limit() > before);
}

#[test]
fn unrelated_transactions_are_not_counted() {
    let now = Instant::now();
    let mut driver = submitted(load(1), now);
    driver.handle(Event::Committed { ids: vec![TxId(Hash([9; 32]))], seen: now });
    assert_eq!((driver.latencies_us.len(), driver.in_flight), (0, 1));
}

#[test]
fn a_failed_batch_frees_capacity_and_is_not_lost() {
    let now = Instant::now();
    let mut driver = submitted(load(2 * BATCH), now);
    driver.handle(Event::Failed { batch: 0, refused: BATCH, why: "no answer".into() });
    assert_eq!((driver.in_flight, driver.failed, driver.open_transactions()), (1, 1, BATCH as u64));
}

#[test]
fn warm_up_batches_count_as_commits_but_record_no_latency() {
    let (load, now) = (load(2 * BATCH), Instant::now());
    let ids = ids(&load);
    let mut driver = submitted(load, now);
    driver.counted_from = 1;
    driver.handle(Event::Committed { ids, seen: now + Duration::from_millis(9) });
    assert_eq!((driver.commits, driver.latencies_us.len()), (2 * BATCH as u64, BATCH as u64));
}

#[test]
fn a_lost_transaction_counts_until_the_end() {
    let load = load(BATCH);
    let ids = ids(&load);
    let long_ago = Instant::now().checked_sub(Duration::from_secs(3)).unwrap();
    let mut driver = submitted(load, long_ago);
    driver.handle(Event::Committed { ids: ids[1..].to_vec(), seen: long_ago + Duration::from_millis(10) });
    driver.count_lost();
    assert_eq!((driver.open_transactions(), driver.latencies_us.len()), (1, BATCH as u64));
    assert!(driver.latencies_us.max() >= 3_000_000);
}

#[tokio::test]
async fn lost_transactions_are_told_apart_from_each_other_and_from_failures() {
    let (load, now) = (load(4), Instant::now());
    let ids = ids(&load);
    let mut driver = submitted(load, now);
    let answers = [Answer::Accepted, Answer::Refused, Answer::Refused, Answer::Failed];
    driver.handle(Event::Answers(ids.iter().copied().zip(answers).collect()));
    driver.handle(Event::Failed { batch: 0, refused: 1, why: "expired".into() });
    assert_eq!(driver.open_transactions(), 3);
    driver.events.send(Event::Committed { ids: vec![ids[0]], seen: now }).unwrap();
    assert_eq!(driver.settle().await, Fates { committed_late: 1, refused: 2, ..Fates::default() });
}

#[tokio::test]
async fn an_open_loop_submits_all_due_batches_and_measures_from_the_scheduled_time() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let client = Client::new(&format!("http://{}", silent.local_addr().unwrap())).unwrap();
    let mut driver = Driver::new(&[], vec![client], (load(10 * BATCH), BATCH), Pace::fixed(usize::MAX));
    let second = Duration::from_secs(1);
    let start = Instant::now().checked_sub(second).unwrap();
    // Half of the load is due by now, though no submission was answered.
    let mut open_loop = OpenLoop::new(start, Schedule::per_second(500));
    open_loop.run_until(&mut driver, start + second).await;
    let due: Vec<Duration> =
        driver.batches.iter().filter_map(|batch| batch.since).map(|since| since - start).collect();
    assert_eq!(due, [0, 200, 400, 600, 800].map(Duration::from_millis));
    assert!(open_loop.late >= second && driver.in_flight == due.len());
}

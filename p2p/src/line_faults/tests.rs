//! Tests of injected link faults.

use super::*;
use witan_types::Hash;

const PEER: NodeId = NodeId(Hash([1; 32]));

fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// The delivery times of 100-byte messages sent at the times `sent`, in milliseconds. Every random number is `draw`.
fn arrive(line: Line, sent: &[u64], draw: u8) -> Vec<u128> {
    let start = Instant::now();
    let mut timing = Timing { free_at: start, last: start };
    let mut arrivals = Vec::new();
    for at in sent {
        let due = line.arrivals(&mut timing, 100, start + millis(*at), &mut || draw);
        arrivals.extend(due.into_iter().map(|due| (due - start).as_millis()));
    }
    arrivals
}

#[test]
fn a_faulty_link_delays_drops_duplicates_and_throttles() {
    let plain = Line::default();
    assert_eq!(arrive(plain, &[0, 7], 50), [0, 7]);
    assert_eq!(arrive(Line { delay: millis(40), ..plain }, &[0, 7], 50), [40, 47]);
    assert_eq!(arrive(Line { jitter: millis(40), ..plain }, &[0, 7], 50), [20, 27]);
    assert_eq!(arrive(Line { loss_percent: 30, ..plain }, &[0], 29), [0_u128; 0]);
    assert_eq!(arrive(Line { loss_percent: 30, ..plain }, &[0], 30), [0]);
    assert_eq!(arrive(Line { duplicate_percent: 30, ..plain }, &[5], 29), [5, 5]);
    let narrow = Line { bytes_per_second: 1_000, ..plain };
    assert_eq!(arrive(narrow, &[0, 0, 500], 50), [100, 200, 600], "100 bytes take 100 ms");
}

#[test]
fn jitter_preserves_order_and_reordering_adds_delay() {
    let (start, mut draws) = (Instant::now(), [0, 99, 99, 99, 0, 0, 99, 99].into_iter());
    let line = Line { jitter: millis(100), ..Line::default() };
    let mut timing = Timing { free_at: start, last: start };
    let first = line.arrivals(&mut timing, 1, start, &mut || draws.next().unwrap());
    let second = line.arrivals(&mut timing, 1, start + millis(1), &mut || draws.next().unwrap());
    assert_eq!(first, second, "drawn sooner, it arrives no sooner");
    let overtaken = Line { reorder_percent: 100, delay: millis(10), ..Line::default() };
    assert_eq!(arrive(overtaken, &[0], 0), [40]);
}

#[tokio::test]
async fn delayed_messages_are_bounded_and_delivered_earliest_first() {
    let lines = Lines::default();
    let frame = |text: &[u8]| Outbound::Frame(Priority::Vote, text.into());
    assert!(matches!(lines.apply(PEER, frame(b"free")), FaultOutcome::Unaffected(_)));
    assert!(matches!(
        lines.hold_for(PEER, frame(b"late"), millis(30)),
        FaultOutcome::Held { start_task: true }
    ));
    assert!(matches!(
        lines.hold_for(PEER, frame(b"soon"), millis(10)),
        FaultOutcome::Held { start_task: false }
    ));
    let too_large = frame(&vec![0; MAX_HELD_BYTES]);
    assert!(matches!(lines.hold_for(PEER, too_large, millis(10)), FaultOutcome::Lost(_)));
    for expected in [b"soon", b"late"] {
        let Some((PEER, Outbound::Frame(_, bytes))) = lines.next().await else { panic!("a frame") };
        assert_eq!(&*bytes, expected);
    }
    assert!(lines.next().await.is_none());
    assert!(matches!(
        lines.hold_for(PEER, frame(b"anew"), millis(1)),
        FaultOutcome::Held { start_task: true }
    ));
}

#[test]
fn message_loss_also_applies_to_requests() {
    let lines = Lines::default();
    lines.set(BTreeMap::from([(PEER, Line { loss_percent: 100, ..Line::default() })]));
    let request = Outbound::Request { id: 7, bytes: vec![1] };
    assert!(matches!(lines.apply(PEER, request), FaultOutcome::Lost(Outbound::Request { id: 7, .. })));
    lines.set(BTreeMap::new());
    assert!(matches!(
        lines.apply(PEER, Outbound::Request { id: 8, bytes: vec![1] }),
        FaultOutcome::Unaffected(_)
    ));
}

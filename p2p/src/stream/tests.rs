use super::*;
use futures::executor::block_on;
use futures::io::Cursor;
use proptest::prelude::*;
use std::pin::pin;
use std::task::{Context, Waker};
use witan_types::Hash;

fn queue(frames: usize, bytes: usize) -> SendQueue {
    SendQueue::new(&Limits { queued_frames: frames, queued_bytes: bytes, ..Limits::default() })
}

fn frame(bytes: &[u8]) -> Arc<[u8]> {
    Arc::from(bytes)
}

fn drain(queue: &SendQueue) -> Vec<Vec<u8>> {
    let mut all = Vec::new();
    loop {
        let frames = queue.take();
        if frames.is_empty() {
            return all;
        }
        all.extend(frames.iter().map(|frame| frame.to_vec()));
    }
}

fn priority() -> impl Strategy<Value = Priority> {
    prop_oneof![Just(Priority::Vote), Just(Priority::Batch), Just(Priority::Sync)]
}

proptest! {
    #[test]
    fn frames_are_sent_by_priority_and_then_in_fifo_order(sent in prop::collection::vec((priority(), any::<Vec<u8>>()), 0..50)) {
        let queue = queue(100, 1 << 20);
        for (priority, bytes) in &sent {
            prop_assert_eq!(queue.push(*priority, frame(bytes)), Pushed { queued: true, dropped: 0 });
        }
        let mut expected = sent;
        expected.sort_by_key(|(priority, _)| *priority);
        let expected: Vec<_> = expected.into_iter().map(|(_, bytes)| bytes).collect();
        prop_assert_eq!(drain(&queue), expected);
        prop_assert_eq!(queue.waiting(), (0, 0));
    }

    #[test]
    fn no_queue_outgrows_its_bounds_and_every_frame_is_accounted_for(
        sent in prop::collection::vec((priority(), 0_usize..40), 0..80), frames in 1_usize..10, bytes in 1_usize..100,
    ) {
        let queue = queue(frames, bytes);
        let mut dropped = 0;
        for (priority, length) in &sent {
            let pushed = queue.push(*priority, frame(&vec![0; *length]));
            dropped += pushed.dropped;
            let (waiting, waiting_bytes) = queue.waiting();
            prop_assert!(waiting <= 3 * frames && waiting_bytes <= 3 * bytes);
        }
        prop_assert_eq!(drain(&queue).len() + dropped, sent.len());
    }

    #[test]
    fn frames_round_trip_through_a_stream(sent in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..300), 0..20), large in 0_usize..100_000) {
        let mut sent = sent;
        sent.push(vec![7; large]);
        let frames: Vec<_> = sent.iter().map(|bytes| frame(bytes)).collect();
        let mut wire = Cursor::new(Vec::new());
        block_on(write_batch(&mut wire, &frames, &mut Vec::new())).unwrap();
        let (events, mut received) = EventQueue::new(100, 1 << 20, Arc::default());
        let from = NodeId(Hash([1; 32]));
        let ended = block_on(read_frames(from, Cursor::new(wire.into_inner()), &events, &Tally::default()));
        prop_assert_eq!(ended.kind(), io::ErrorKind::UnexpectedEof);
        for bytes in sent {
            match received.try_recv() {
                Ok(NetworkEvent::Frame { from: who, bytes: got, .. }) => prop_assert_eq!((who, got), (from, bytes)),
                other => return Err(TestCaseError::fail(format!("{other:?}"))),
            }
        }
    }
}

#[test]
fn reading_pauses_at_the_limit_on_unprocessed_bytes() {
    let sent: Vec<Arc<[u8]>> = (0..1_000_u16).map(|number| frame(&number.to_le_bytes())).collect();
    let mut wire = Cursor::new(Vec::new());
    block_on(write_batch(&mut wire, &sent, &mut Vec::new())).unwrap();
    let (events, mut received) = EventQueue::new(2_000, 1 << 20, Arc::default());
    let tally = Tally::default();
    let mut reading =
        pin!(read_frames(NodeId(Hash([1; 32])), Cursor::new(wire.into_inner()), &events, &tally));
    let mut context = Context::from_waker(Waker::noop());
    assert!(reading.as_mut().poll(&mut context).is_pending());
    let mut unprocessed: Vec<NetworkEvent> = std::iter::from_fn(|| received.try_recv().ok()).collect();
    assert_eq!(unprocessed.len(), MAX_UNPROCESSED_BYTES / MIN_PERMIT_BYTES);
    unprocessed.truncate(unprocessed.len() - 10);
    assert!(reading.as_mut().poll(&mut context).is_pending());
    assert_eq!(std::iter::from_fn(|| received.try_recv().ok()).count(), 10);
}

#[test]
fn a_full_lane_evicts_old_batches_but_refuses_new_votes() {
    for (priority, queued, left) in [
        (Priority::Batch, true, [[2], [3]]),
        (Priority::Sync, true, [[2], [3]]),
        (Priority::Vote, false, [[1], [2]]),
    ] {
        let queue = queue(2, 100);
        queue.push(priority, frame(&[1]));
        queue.push(priority, frame(&[2]));
        assert_eq!(queue.push(priority, frame(&[3])), Pushed { queued, dropped: 1 });
        assert_eq!(drain(&queue), left);
    }
}

#[test]
fn an_oversized_frame_is_refused_and_evicts_nothing() {
    let queue = queue(10, usize::MAX);
    queue.push(Priority::Batch, frame(&[1]));
    let pushed = queue.push(Priority::Batch, frame(&vec![0; MAX_FRAME_BYTES + 1]));
    assert_eq!(pushed, Pushed { queued: false, dropped: 1 });
    assert_eq!(drain(&queue), [[1]]);
}

#[test]
fn an_oversized_length_prefix_stops_the_reader() {
    let (events, mut received) = EventQueue::new(100, 1 << 20, Arc::default());
    let claim = u32::MAX.to_le_bytes();
    let ended = block_on(read_frames(NodeId(Hash([1; 32])), Cursor::new(claim), &events, &Tally::default()));
    assert_eq!(ended.kind(), io::ErrorKind::InvalidData);
    assert!(received.try_recv().is_err());
}

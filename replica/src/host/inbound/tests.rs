use super::*;
use std::sync::atomic::{AtomicU32, Ordering};
use witan_types::Hash;

const VOTE: usize = 200;

#[derive(Clone)]
enum Event {
    Frame(u8, Vec<u8>),
    Request(u8),
    Disconnected(u8),
}

impl Inbound for Event {
    fn sender(&self) -> NodeId {
        let (Event::Frame(from, _) | Event::Request(from) | Event::Disconnected(from)) = self;
        NodeId(Hash([*from; 32]))
    }

    fn kind(&self) -> Kind<'_> {
        match self {
            Event::Frame(_, bytes) => Kind::Frame(bytes),
            Event::Request(_) => Kind::Request(1),
            Event::Disconnected(_) => Kind::Unbounded(0),
        }
    }
}

/// A frame unlike any other.
fn frame(from: u8, length: usize) -> Event {
    static NUMBER: AtomicU32 = AtomicU32::new(0);
    let mut bytes = NUMBER.fetch_add(1, Ordering::Relaxed).to_le_bytes().to_vec();
    bytes.resize(length, 0);
    Event::Frame(from, bytes)
}

fn queue_of(frames: impl IntoIterator<Item = (u8, usize)>) -> InboundQueue<Event> {
    let mut queue = InboundQueue::default();
    assert!(frames.into_iter().all(|(from, length)| queue.put(frame(from, length))));
    queue
}

/// Ends a turn, and returns the sender and length of its events.
fn finish(queue: &mut InboundQueue<Event>, turn: &Turn<Event>) -> Vec<(u8, usize)> {
    queue.finish(turn);
    turn.events.iter().map(|event| (event.sender().0.0[0], event.kind().cost())).collect()
}

fn serve(queue: &mut InboundQueue<Event>, size: Size) -> Vec<(u8, usize)> {
    let turn = queue.take(size);
    finish(queue, &turn)
}

#[test]
fn votes_of_several_peers_form_one_batch_without_large_messages() {
    let mut queue = queue_of([(1, SMALL_BYTES + 1), (2, VOTE), (3, VOTE), (2, VOTE + 1), (4, VOTE)]);
    assert_eq!(serve(&mut queue, Size::Small), [(2, VOTE), (2, VOTE + 1), (3, VOTE), (4, VOTE)]);
    assert_eq!(serve(&mut queue, Size::Large), [(1, SMALL_BYTES + 1)]);
    assert!(queue.peers.is_empty(), "an idle peer keeps no queue");
}

#[test]
fn the_messages_of_a_peer_keep_their_order_across_threads() {
    let mut queue = queue_of([(1, VOTE), (1, 50_000), (1, 60_000), (1, VOTE + 1)]);
    for (size, length) in
        [(Size::Small, VOTE), (Size::Large, 50_000), (Size::Large, 60_000), (Size::Small, VOTE + 1)]
    {
        let turn = queue.take(size);
        for other in [Size::Small, Size::Large] {
            assert!(queue.take(other).events.is_empty(), "one thread at a time serves a peer");
        }
        assert_eq!(finish(&mut queue, &turn), [(1, length)]);
    }
}

#[test]
fn a_flood_of_small_messages_delays_a_vote_by_one_quota() {
    let mut queue = queue_of(std::iter::repeat_n((1, SMALL_BYTES / 2), 1_000).chain([(2, VOTE)]));
    assert_eq!(serve(&mut queue, Size::Small), [(1, SMALL_BYTES / 2), (1, SMALL_BYTES / 2), (2, VOTE)]);
}

#[test]
fn a_vote_is_in_the_next_batch_however_many_peers_flood() {
    let mut queue = queue_of((1..=16).flat_map(|from| [(from, SMALL_BYTES); 10]));
    for _ in 0..2 {
        assert_eq!(serve(&mut queue, Size::Small).len(), MAX_BATCH_BYTES / SMALL_BYTES);
    }
    assert!(queue.put(frame(99, VOTE)));
    assert_eq!(serve(&mut queue, Size::Small)[0], (99, VOTE));
}

#[test]
fn large_messages_share_a_thread_by_bytes() {
    let (huge, proposal) = ((1, 1_000_000), (2, 100_000));
    let mut queue = queue_of([huge; 3].into_iter().chain([proposal; 30]));
    let served: Vec<_> = (0..22).flat_map(|_| serve(&mut queue, Size::Large)).collect();
    assert_eq!(served, [&[huge][..], &[proposal; 10], &[huge], &[proposal; 10]].concat());
}

#[test]
fn a_peer_gains_nothing_by_sending_one_message_at_a_time() {
    let (huge, proposal) = ((1, 1_000_000), (2, 100_000));
    let mut queue = queue_of([huge].into_iter().chain([proposal; 30]));
    assert_eq!(serve(&mut queue, Size::Large), [huge]);
    assert!(queue.put(frame(huge.0, huge.1)));
    let served: Vec<_> = (0..11).flat_map(|_| serve(&mut queue, Size::Large)).collect();
    assert_eq!(served, [&[proposal; 10][..], &[huge]].concat());
}

#[test]
fn a_peer_over_its_budget_loses_only_its_own_messages_of_that_kind() {
    let (mut queue, most) = (InboundQueue::default(), QUEUE_BYTES / MIN_REQUEST_BYTES);
    let queued = |queue: &mut InboundQueue<Event>, from, count| {
        (0..count).filter(|_| queue.put(Event::Request(from))).count()
    };
    assert_eq!([queued(&mut queue, 1, most + 5), queued(&mut queue, 2, 3)], [most, 3]);
    assert_eq!((0..6).filter(|_| queue.put(frame(1, QUEUE_BYTES / 4))).count(), 4);
    assert!(queue.put(Event::Disconnected(1)) && queue.put(frame(2, VOTE)));
    assert_eq!(serve(&mut queue, Size::Small).len(), MAX_BATCH);
    assert_eq!(queued(&mut queue, 1, MAX_BATCH + 5), MAX_BATCH, "verified requests free their budget");
}

#[test]
fn a_retransmission_is_dropped_only_while_the_original_waits() {
    let (mut queue, vote) = (InboundQueue::default(), |from| Event::Frame(from, vec![7; VOTE]));
    assert_eq!(
        [vote(1), frame(1, VOTE), vote(1), vote(2)].map(|event| queue.put(event)),
        [true, true, false, true]
    );
    assert!(queue.put(Event::Disconnected(2)) && queue.put(vote(2)), "on a new connection");
    serve(&mut queue, Size::Small);
    assert!(queue.put(vote(1)));
}

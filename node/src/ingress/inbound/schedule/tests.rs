use super::*;
use crate::ingress::inbound::tests::requests;
use witan_p2p::{LinkRoom, MAX_FRAME_BYTES};
use witan_types::Hash;

const VOTE: usize = 200;

fn peer(number: u8) -> NodeId {
    NodeId(Hash([number; 32]))
}

fn frame(from: u8, length: usize) -> NetworkEvent {
    NetworkEvent::Frame { from: peer(from), bytes: vec![0; length], room: LinkRoom::default() }
}

fn schedule_of(frames: impl IntoIterator<Item = (u8, usize)>) -> Schedule {
    let schedule = Schedule::default();
    assert!(frames.into_iter().all(|(from, length)| schedule.put(frame(from, length))));
    schedule
}

/// The turn that an idle thread would get next.
fn take(schedule: &Schedule, size: Size) -> Turn {
    schedule.lock().take(size)
}

/// Ends a turn, and returns the sender and length of its events.
fn finish(schedule: &Schedule, turn: &Turn) -> Vec<(u8, usize)> {
    turn.peers.iter().for_each(|peer| schedule.lock().release(*peer));
    turn.events.iter().map(|event| (sender(event).0.0[0], event.size())).collect()
}

fn serve(schedule: &Schedule, size: Size) -> Vec<(u8, usize)> {
    finish(schedule, &take(schedule, size))
}

#[test]
fn votes_of_several_peers_form_one_batch_without_large_messages() {
    let schedule = schedule_of([(1, SMALL_BYTES + 1), (2, VOTE), (3, VOTE), (2, VOTE + 1), (4, VOTE)]);
    assert_eq!(serve(&schedule, Size::Small), [(2, VOTE), (2, VOTE + 1), (3, VOTE), (4, VOTE)]);
    assert_eq!(serve(&schedule, Size::Large), [(1, SMALL_BYTES + 1)]);
    assert!(schedule.lock().peers.is_empty(), "an idle peer keeps no queue");
}

#[test]
fn the_messages_of_a_peer_keep_their_order_across_threads() {
    let schedule = schedule_of([(1, VOTE), (1, 50_000), (1, 60_000), (1, VOTE + 1)]);
    for (size, length) in
        [(Size::Small, VOTE), (Size::Large, 50_000), (Size::Large, 60_000), (Size::Small, VOTE + 1)]
    {
        let turn = take(&schedule, size);
        for other in [Size::Small, Size::Large] {
            assert!(take(&schedule, other).events.is_empty(), "one thread at a time serves a peer");
        }
        assert_eq!(finish(&schedule, &turn), [(1, length)]);
    }
}

#[test]
fn a_flood_of_small_messages_delays_a_vote_by_one_quota() {
    let schedule = schedule_of(std::iter::repeat_n((1, SMALL_BYTES / 2), 1_000).chain([(2, VOTE)]));
    assert_eq!(serve(&schedule, Size::Small), [(1, SMALL_BYTES / 2), (1, SMALL_BYTES / 2), (2, VOTE)]);
}

#[test]
fn a_vote_is_in_the_next_batch_however_many_peers_flood() {
    let schedule = schedule_of((1..=16).flat_map(|from| [(from, SMALL_BYTES); 10]));
    for _ in 0..2 {
        assert_eq!(serve(&schedule, Size::Small).len(), MAX_BATCH_BYTES / SMALL_BYTES);
    }
    assert!(schedule.put(frame(99, VOTE)));
    assert_eq!(serve(&schedule, Size::Small)[0], (99, VOTE));
}

#[test]
fn large_messages_share_a_thread_by_bytes() {
    let (huge, proposal) = ((1, 1_000_000), (2, 100_000));
    let schedule = schedule_of([huge; 3].into_iter().chain([proposal; 30]));
    let served: Vec<_> = (0..22).flat_map(|_| serve(&schedule, Size::Large)).collect();
    assert_eq!(served, [&[huge][..], &[proposal; 10], &[huge], &[proposal; 10]].concat());
}

#[test]
fn a_peer_gains_nothing_by_sending_one_message_at_a_time() {
    let (huge, proposal) = ((1, 1_000_000), (2, 100_000));
    let schedule = schedule_of([huge].into_iter().chain([proposal; 30]));
    assert_eq!(serve(&schedule, Size::Large), [huge]);
    assert!(schedule.put(frame(huge.0, huge.1)));
    let served: Vec<_> = (0..11).flat_map(|_| serve(&schedule, Size::Large)).collect();
    assert_eq!(served, [&[proposal; 10][..], &[huge]].concat());
}

#[test]
fn a_peer_over_its_budget_loses_only_its_own_messages_of_that_kind() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let (schedule, most) = (Schedule::default(), QUEUE_BYTES / MIN_BYTES);
    let queued = |from, count| {
        let events = requests(&runtime, peer(from), &[0], count).into_iter();
        events.map(|event| usize::from(schedule.put(event))).sum::<usize>()
    };
    assert_eq!([queued(1, most + 5), queued(2, 3)], [most, 3]);
    let frames = (0..6).filter(|_| schedule.put(frame(1, MAX_FRAME_BYTES))).count();
    assert_eq!(frames, QUEUE_BYTES / MAX_FRAME_BYTES);
    assert!(schedule.put(NetworkEvent::Disconnected(peer(1))) && schedule.put(frame(2, VOTE)));
    assert_eq!(serve(&schedule, Size::Small).len(), MAX_BATCH);
    assert_eq!(queued(1, MAX_BATCH + 5), MAX_BATCH, "verified requests free their budget");
}

#[test]
fn closing_wakes_and_stops_a_waiting_thread() {
    let schedule = Schedule::default();
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| schedule.next(Size::Large, &Turn::default()));
        schedule.close();
        assert!(waiting.join().unwrap().is_none());
    });
}

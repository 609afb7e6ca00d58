use super::*;

const LOCAL: u8 = 127;

/// Admits a connection from `network`.0.0.1, long after all earlier activity.
fn admit(room: &mut Room, network: u8) -> Arc<Place> {
    room.admit(Source::of([network, 0, 0, 1].into()), Instant::now() + MIN_IDLE)
}

/// A room with one idle connection for each entry, the longest idle first.
fn filled(max: usize, networks: &[u8]) -> (Room, Vec<Arc<Place>>) {
    let mut room = Room::new(max);
    let places: Vec<_> = networks.iter().map(|network| admit(&mut room, *network)).collect();
    places.iter().for_each(|place| place.set_idle());
    (room, places)
}

fn evicted(places: &[Arc<Place>]) -> Vec<usize> {
    assert!(places.iter().all(|place| place.evicted.is_cancelled() == place.refusal().is_some()));
    (0..places.len()).filter(|index| places[*index].evicted.is_cancelled()).collect()
}

#[test]
fn the_longest_idle_connection_is_evicted_and_never_an_active_one() {
    let (mut room, places) = filled(4, &[LOCAL, LOCAL, LOCAL, 1]);
    places[0].set_busy();
    places[1].set_blocked(true);
    places[3].state().last_active -= MIN_IDLE;
    let first = admit(&mut room, LOCAL);
    assert_eq!((first.refusal(), evicted(&places)), (None, vec![3]));
    let _second = admit(&mut room, LOCAL);
    assert_eq!((admit(&mut room, LOCAL).refusal(), evicted(&places)), (Some(Full::All(4)), vec![2, 3]));
}

#[test]
fn a_short_pause_is_not_idleness() {
    let (mut room, places) = filled(1, &[LOCAL]);
    let soon = places[0].state().last_active + MIN_IDLE / 2;
    assert_eq!(room.admit(places[0].source, soon).refusal(), Some(Full::All(1)));
}

#[test]
fn a_source_at_its_share_evicts_only_its_own() {
    for networks in [&[1, 2][..], &[1, 2, 3, 4]] {
        let (mut room, places) = filled(4, networks);
        let first = admit(&mut room, 2);
        assert_eq!(first.refusal(), None);
        assert_eq!((admit(&mut room, 2).refusal(), evicted(&places)), (Some(Full::One(1)), vec![1]));
    }
}

#[test]
fn a_remote_source_takes_neither_a_local_place_nor_the_reserve() {
    let (mut room, places) = filled(2, &[LOCAL, LOCAL]);
    assert_eq!((admit(&mut room, 1).refusal(), evicted(&places)), (Some(Full::All(2)), vec![]));

    let (mut room, places) = filled(16, &Vec::from_iter(1..=15));
    let remote = admit(&mut room, 16);
    assert_eq!((remote.refusal(), evicted(&places)), (None, vec![0]));
    assert_eq!((admit(&mut room, LOCAL).refusal(), evicted(&places)), (None, vec![0]));
}

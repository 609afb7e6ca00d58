use super::*;
use witan_types::Hash;

fn address(number: u8) -> PeerAddress {
    PeerAddress { node: NodeId(Hash([number; 32])), host: "127.0.0.1".to_owned(), port: 1 }
}

#[test]
fn failed_dials_back_off_up_to_the_maximum() {
    let (mut dialer, mut now) = (Dialer::default(), Instant::now());
    let peer = address(1);
    dialer.add(peer.clone(), false, now);
    let mut waits = Vec::new();
    for _ in 0..8 {
        assert_eq!(dialer.due(now), vec![peer.clone()]);
        assert_eq!(dialer.due(now), vec![], "one attempt at a time");
        dialer.failed(peer.node, now);
        let next = dialer.next().unwrap();
        waits.push(next - now);
        now = next;
    }
    assert_eq!(waits[0], FIRST_BACK_OFF);
    assert!(waits.is_sorted());
    assert_eq!(waits.last(), Some(&MAX_BACK_OFF));
}

#[test]
fn a_disconnected_peer_is_redialed_with_the_initial_backoff() {
    let (mut dialer, mut now) = (Dialer::default(), Instant::now());
    let node = address(1).node;
    dialer.add(address(1), false, now);
    for _ in 0..8 {
        dialer.due(now);
        dialer.failed(node, now);
        now = dialer.next().unwrap();
    }
    dialer.connected(node);
    assert_eq!(dialer.next(), None);
    dialer.lost(node, now);
    assert_eq!(dialer.next(), Some(now + FIRST_BACK_OFF));
}

#[test]
fn a_failed_dial_to_a_connected_peer_is_not_retried() {
    let (mut dialer, now) = (Dialer::default(), Instant::now());
    dialer.add(address(1), false, now);
    assert_eq!(dialer.due(now).len(), 1);
    dialer.connected(address(1).node);
    dialer.failed(address(1).node, now);
    assert_eq!(dialer.next(), None);
}

#[test]
fn a_removed_peer_is_dialed_no_more() {
    let (mut dialer, now) = (Dialer::default(), Instant::now());
    dialer.add(address(1), false, now);
    dialer.remove(address(1).node);
    dialer.lost(address(1).node, now);
    assert_eq!((dialer.due(now), dialer.next()), (vec![], None));
}

#[test]
fn a_discovered_address_alternates_with_the_configured_one_and_outlives_it() {
    let (mut dialer, mut now, node) = (Dialer::default(), Instant::now(), address(1).node);
    dialer.add(address(1), false, now);
    dialer.discover(PeerAddress { port: 2, ..address(1) }, false, now);
    let mut attempt = |dialer: &mut Dialer| {
        now += MAX_BACK_OFF;
        let port = dialer.due(now)[0].port;
        dialer.failed(node, now);
        port
    };
    assert_eq!([(); 4].map(|()| attempt(&mut dialer)), [1, 2, 1, 2]);
    dialer.remove(node);
    assert_eq!([(); 2].map(|()| attempt(&mut dialer)), [2, 2]);
    dialer.retain_discovered(|_| false);
    assert_eq!(dialer.next(), None);
}

//! What a node concludes from its peers' heartbeats.

use crate::cluster::node;
use crate::hosts::Hosts;
use witan_replica::message::Heartbeat;
use witan_replica::{Event, Message, Source};
use witan_types::{GroupId, ValidatorIndex};

#[test]
fn a_member_is_responsive_before_its_clock_is_known() {
    let (mut hosts, member) = (Hosts::running(&[0, 1, 2, 3]), ValidatorIndex(1));
    hosts.step(0, GroupId::ROOT, Event::PeerUp(node(1)));
    assert_eq!(hosts.status(0, GroupId::ROOT).responsive_validators, [2, 3].map(ValidatorIndex));

    let wall_ms = hosts.now().wall_ms - 5_000;
    let late = Heartbeat { wall_ms, executed: 0, sealed: 0, votes: false, reaches_quorum: false };
    let late = hosts.verify(1, 0, GroupId::ROOT, &Message::Heartbeat(late).bytes()).unwrap();
    hosts.step(0, GroupId::ROOT, Event::Message(Source::Node(node(1)), late));

    let status = hosts.status(0, GroupId::ROOT);
    assert!(status.responsive_validators.contains(&member) && !status.connected_validators.contains(&member));
    assert!(status.clocks_ahead_ms.iter().all(|(sender, _)| *sender != member));
}

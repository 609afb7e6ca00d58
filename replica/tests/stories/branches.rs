//! Nodes on different branches, which recoveries without a generation cannot order.

use crate::cluster::{GROUP, client, node};
use crate::hosts::Hosts;
use crate::recovery::copy;
use witan_replica::{Branch, Event, Message, Source, Timer, message::Heartbeat};
use witan_types::{Action, ChangeKind, EngineKind, GroupId};

const ROOT: GroupId = GroupId::ROOT;
const RESTORED: &[usize] = &[0, 1, 2];

/// Recovers three validators from a backup. Validator 3 and the follower are stopped with later blocks and epochs.
fn recovered(generation: u32, epoch: u64) -> Hosts {
    let mut hosts = Hosts::upgraded(&[0, 1], 5);
    let backup = copy(&hosts.machines[0].ledgers);
    for engine in [EngineKind::Pbft, EngineKind::HotStuff] {
        hosts.approve(Action::SetEngine { group: ROOT, engine });
    }
    hosts.stop(&[3, 4]);
    hosts.restore(RESTORED, &backup, RESTORED);
    hosts.recover_root(generation, epoch, RESTORED);
    hosts
}

/// Whether a node has a quorum or is in touch, once `peers` have reported its own height.
fn trusts_level_peers(hosts: &mut Hosts, at: usize, group: GroupId, peers: &[usize]) -> bool {
    let (sealed, wall_ms) = (hosts.status(at, group).sealed, hosts.now().wall_ms);
    let heartbeat = Heartbeat { wall_ms, executed: sealed, sealed, votes: true, reaches_quorum: true };
    for peer in peers {
        let message = hosts.verify(*peer, at, group, &Message::Heartbeat(heartbeat).bytes()).unwrap();
        hosts.step(at, group, Event::Message(Source::Node(node(*peer)), message));
    }
    let status = hosts.status(at, group);
    status.has_quorum || status.is_in_touch
}

#[test]
fn one_certificate_stops_a_lost_node_whatever_epoch_it_has_reached() {
    for epoch in [3, 35] {
        let mut hosts = recovered(0, epoch);
        hosts.stop(&[1, 2]);
        hosts.start(&[3, 4]);
        for (at, group) in [(3, ROOT), (4, ROOT), (4, GROUP)] {
            assert!(hosts.status(at, group).abandoned.is_some() && !hosts.serves_blocks(at, group));
        }
        hosts.start(&[1, 2]);
        hosts.restore(&[3, 4], &Default::default(), &[]);
        hosts.assert_follows(3, ROOT);
        assert!((0..5).all(|at| hosts.status(at, ROOT).is_in_touch));
    }
}

#[test]
fn without_a_certificate_one_member_is_discounted_and_two_are_believed() {
    let mut hosts = recovered(0, 35);
    hosts.loses = |_, message| matches!(message, Message::Recovered { .. });
    hosts.stop(&[1, 2]);
    hosts.start(&[4]);
    for group in [ROOT, GROUP] {
        assert!(!trusts_level_peers(&mut hosts, 4, group, &[0]));
        assert_eq!(hosts.status(4, group).abandoned, None);
    }
    hosts.start(&[1]);
    assert!(hosts.status(4, ROOT).abandoned.is_some());
}

#[test]
fn a_peer_counts_only_once_it_has_stated_its_branch() {
    let mut hosts = Hosts::running(&[0, 1]);
    hosts.stop(&[3]);
    hosts.loses = |_, message| matches!(message, Message::Branch(_));
    hosts.start(&[3]);
    assert!(!trusts_level_peers(&mut hosts, 3, ROOT, RESTORED) && hosts.status(0, ROOT).is_in_touch);
    hosts.loses = |_, _| false;
    hosts.settle();
    assert!(hosts.status(3, ROOT).is_in_touch);
}

#[test]
fn the_later_of_two_restores_prevails_whatever_their_numbers() {
    for (generation, epoch) in [(0, 35), (0, 60), (1, 66)] {
        let mut hosts = Hosts::upgraded(&[0, 1], 5);
        let backup = copy(&hosts.machines[0].ledgers);
        hosts.recover_root(generation, epoch, RESTORED);
        hosts.change(ChangeKind::Operators(hosts.genesis.operators.clone()));
        hosts.stop(&[3, 4]);
        hosts.restore(RESTORED, &backup, RESTORED);
        hosts.recover_root(0, 35, RESTORED);
        // Node 0 has no quorum to rely on when it hears of the first restore.
        hosts.stop(&[1, 2]);
        hosts.start(&[4]);
        hosts.start(&[1, 2]);
        let status = hosts.status(0, ROOT);
        assert!(status.is_in_touch && !status.contradicted, "epoch {epoch}");
        assert!(hosts.status(4, ROOT).abandoned.is_some(), "epoch {epoch}");
    }
}

#[test]
fn a_node_that_lacks_the_block_of_a_shard_recovery_has_no_quorum_in_that_shard() {
    for (protocol, generation) in [(5, 0), (6, 1)] {
        let mut hosts = Hosts::upgraded(&[0, 1], protocol);
        let old = hosts.machines[0].ledgers[&GROUP].copy();
        hosts.put();
        hosts.stop(&[0, 1, 2, 3, 4]);
        (0..4).for_each(|at| drop(hosts.machines[at].ledgers.insert(GROUP, old.copy())));
        hosts.start(&[0, 1, 2, 3]);
        hosts.approve(Action::recover(hosts.plan(GROUP, 3, &[0, 1]), generation));
        hosts.loses = |group, message| group == ROOT && matches!(message, Message::BlocksRequest { .. });
        hosts.start(&[4]);
        assert!(!trusts_level_peers(&mut hosts, 4, GROUP, &[0, 1]) && hosts.status(4, ROOT).has_quorum);
        hosts.loses = |_, _| false;
        hosts.settle();
        hosts.assert_follows(4, GROUP);
        assert!(hosts.status(4, GROUP).is_in_touch);
    }
}

#[test]
fn an_old_release_counts_and_is_sent_no_new_message() {
    for generation in [0, 1] {
        let mut hosts = recovered(generation, 35);
        hosts.stop(&[2]);
        hosts.old = Some(2);
        hosts.start(&[2]);
        assert_eq!(hosts.status(0, ROOT).connected_validators.len(), 3);
    }
}

#[test]
fn a_ledger_stays_abandoned_until_a_quorum_votes_on_its_branch() {
    let mut hosts = Hosts::running(&[0, 1]);
    hosts.stop(&[2]);
    hosts.step(3, ROOT, Event::WasAbandoned);
    hosts.settle();
    assert!(!hosts.serves_blocks(3, GROUP));
    hosts.start(&[2]);
    assert!(hosts.serves_blocks(3, GROUP) && hosts.status(3, ROOT).consensus.is_some());
}

#[test]
fn a_lagging_node_catches_up_although_it_has_met_a_restore_of_an_older_backup() {
    let mut hosts = Hosts::upgraded(&[0, 1], 5);
    let older = copy(&hosts.machines[0].ledgers);
    hosts.change(ChangeKind::Operators(hosts.genesis.operators.clone()));
    hosts.stop(&[4]);
    hosts.change(ChangeKind::Operators(hosts.genesis.operators.clone()));
    let newer = copy(&hosts.machines[0].ledgers);
    hosts.restore(&[0, 1, 2, 3], &older, &[0, 1, 2, 3]);
    hosts.recover_root(0, 35, &[0, 1, 2, 3]);
    hosts.stop(&[3]);
    hosts.restore(RESTORED, &newer, RESTORED);
    hosts.recover_root(0, 36, RESTORED);
    hosts.stop(RESTORED);
    hosts.start(&[3, 4]);
    hosts.start(&[0]);
    assert!(hosts.status(4, ROOT).abandoned.is_some(), "one member may lie");
    hosts.start(&[1, 2]);
    hosts.assert_follows(4, ROOT);
    assert!(hosts.status(4, ROOT).is_in_touch && hosts.status(3, ROOT).abandoned.is_some());
}

#[test]
fn only_a_validator_causes_a_recount_between_heartbeats() {
    let mut hosts = recovered(0, 35);
    hosts.restore(&[4], &Default::default(), &[]);
    let discounted = |hosts: &Hosts| {
        let root = hosts.machines[0].host.as_ref().unwrap().group(ROOT).unwrap();
        [1, 4].map(|peer| root.discounted().contains(ROOT, node(peer)))
    };
    for peer in [1, 4] {
        let message = hosts.verify(peer, 0, ROOT, &Message::Branch(Branch::default()).bytes()).unwrap();
        hosts.step(0, ROOT, Event::Message(Source::Node(node(peer)), message));
    }
    assert_eq!(discounted(&hosts), [true, false]);
    hosts.step(0, ROOT, Event::Timer(Timer::Heartbeat));
    assert_eq!(discounted(&hosts), [true, true]);
}

/// Recovers the root group and then the shard without validator 3, which returns with only later shard blocks.
fn shut_out(protocol: u32, generation: u32) -> Hosts {
    let mut hosts = Hosts::upgraded(&[0, 1], protocol);
    let backup = copy(&hosts.machines[0].ledgers);
    hosts.put();
    hosts.stop(&[3, 4]);
    hosts.machines[3].ledgers.insert(ROOT, backup[&ROOT].copy());
    hosts.restore(RESTORED, &backup, RESTORED);
    hosts.recover_root(generation, 35, RESTORED);
    // A permissioned network serves no blocks to a node that it has removed.
    hosts.loses = |group, message| group == ROOT && matches!(message, Message::BlocksRequest { .. });
    hosts.start(&[3]);
    assert!(hosts.serves_blocks(3, GROUP), "no shard is recovered yet");
    hosts.approve(Action::recover(hosts.plan(GROUP, 3, &[0, 1]), generation));
    hosts
}

#[test]
fn a_removed_validator_withholds_its_shards_until_it_has_the_block_of_their_recovery() {
    for (protocol, generation) in [(5, 0), (6, 1)] {
        let mut hosts = shut_out(protocol, generation);
        assert!(!hosts.serves_blocks(3, GROUP) && hosts.status(3, ROOT).abandoned.is_none());
        hosts.stop(RESTORED);
        hosts.settle();
        assert!(!hosts.serves_blocks(3, GROUP), "it remembers without peers");

        hosts.loses = |_, _| false;
        hosts.start(RESTORED);
        hosts.assert_follows(3, ROOT);
        hosts.assert_follows(3, GROUP);
    }
}

#[test]
fn a_recovery_from_a_removed_validator_releases_its_shards_at_once() {
    let mut hosts = shut_out(6, 1);
    hosts.stop(RESTORED);
    hosts.settle();
    let signed = hosts.sign(hosts.plan(ROOT, 99, &[3]), 2, &client());
    hosts.step(3, ROOT, Event::RecoverSigned(signed));
    assert_eq!(hosts.status(3, GROUP).abandoned, None);
}

//! Consensus logs that depend on a block which another group has lost.

use crate::cluster::GROUP;
use crate::hosts::Hosts;
use witan_ledger::Store as _;
use witan_ledger::snapshot::channel_counts;
use witan_replica::{Message, PlantedFault};
use witan_types::{Action, EngineKind, Epoch, GroupId};

const ROOT: GroupId = GroupId::ROOT;
const VALIDATORS: &[usize] = &[0, 1, 2, 3];

/// The shard has logged, but not decided, a block with a message that the restored root group has not sent.
fn with_lost_message(engine: EngineKind, mutant: Option<PlantedFault>) -> Hosts {
    let mut hosts = Hosts::upgraded(&[0, 1], 6);
    hosts.stop(&[4]);
    if engine != EngineKind::HotStuff {
        hosts.approve(Action::SetEngine { group: GROUP, engine });
    }
    let backup = hosts.machines[0].ledgers[&ROOT].copy();
    hosts.loses = |group, message| group == GROUP && matches!(message, Message::Engine(_));
    hosts.approve(Action::SetEngine { group: GROUP, engine: EngineKind::PrimaryBackup });
    hosts.stop(VALIDATORS);
    for machine in &mut hosts.machines {
        machine.ledgers.insert(ROOT, backup.copy());
        machine.logs.remove(&ROOT);
    }
    hosts.mutant = mutant;
    hosts.start(VALIDATORS);
    hosts
}

fn consumed(hosts: &Hosts) -> u64 {
    channel_counts(|key| hosts.machines[0].ledgers[&GROUP].entry(key), ROOT).1
}

fn recover_root_and_heal(hosts: &mut Hosts) {
    hosts.recover_root(1, 66, VALIDATORS);
    hosts.loses = |_, _| false;
    hosts.put();
    hosts.settle();
}

#[test]
fn a_logged_message_of_a_lost_block_is_reported_and_never_consumed() {
    for engine in [EngineKind::HotStuff, EngineKind::Pbft, EngineKind::Raft, EngineKind::Paxos] {
        let mut hosts = with_lost_message(engine, None);
        let before = consumed(&hosts);
        let waiting = (0..2).filter_map(|at| hosts.status(at, GROUP).waiting_messages.remove(&ROOT)).max();
        assert!(waiting > Some(before), "{engine}");
        recover_root_and_heal(&mut hosts);
        for _ in 0..2 {
            assert_eq!((consumed(&hosts), hosts.status(0, GROUP).has_quorum), (before, false), "{engine}");
            hosts.stop(&[0, 1]);
            hosts.start(&[0, 1]);
        }
        hosts.approve(Action::recover(hosts.plan(GROUP, 1 << 20, &[0, 1]), 1));
        let status = hosts.status(0, GROUP);
        assert!(status.has_quorum && status.tip.epoch >= Epoch(1 << 20), "{engine}");
    }
}

#[test]
fn a_mutant_that_ignores_the_recovery_consumes_the_lost_message() {
    let mut hosts = with_lost_message(EngineKind::Raft, Some(PlantedFault::DecidesDroppedEnvelopes));
    recover_root_and_heal(&mut hosts);
    assert_eq!(hosts.status(0, GROUP).engine, EngineKind::PrimaryBackup);
}

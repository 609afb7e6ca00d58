//! Lazy seal shares and commit notices in crash-fault shards.

use crate::cluster::{GROUP, client, genesis};
use crate::hosts::Hosts;
use std::time::Duration;
use witan_ledger::{Origin, SlotMap};
use witan_replica::host::Subject;
use witan_replica::{Event, PlantedFault};
use witan_types::genesis::GenesisGroup;
use witan_types::{Account, EngineKind, GroupId, Height, Key, Op, Transaction};

const OTHER: GroupId = GroupId(2);
const MILLISECOND: Duration = Duration::from_millis(1);

/// Two shards of four members, and the leader of the first.
struct Shards {
    hosts: Hosts,
    leader: usize,
}

impl Shards {
    fn new(engine: EngineKind, mutant: Option<PlantedFault>) -> Shards {
        let mut genesis = genesis(4);
        genesis.groups.truncate(1);
        genesis.groups.extend([GROUP, OTHER].map(|group| GenesisGroup::of_all(group, engine)));
        let hosts = Hosts::of(genesis, mutant);
        let leader = hosts.status(0, GROUP).consensus.unwrap().leader.unwrap().0.into();
        Shards { hosts, leader }
    }

    fn of_each_engine(mutant: Option<PlantedFault>) -> [Shards; 2] {
        [EngineKind::Raft, EngineKind::Paxos].map(|engine| Shards::new(engine, mutant))
    }

    fn follower(&self) -> usize {
        (self.leader + 1) % 4
    }

    fn key(&self, group: GroupId) -> Key {
        let slots = SlotMap::first(&self.hosts.genesis);
        let mut keys = (0..100).map(|number| Key::from(number.to_string().as_str()));
        keys.find(|key| slots.owner(key) == group).unwrap()
    }

    fn executed(&self, at: usize) -> Height {
        self.hosts.status(at, GROUP).tip.height
    }

    fn sealed(&self, at: usize) -> Height {
        witan_ledger::Store::sealed_tip(&self.hosts.machines[at].ledgers[&GROUP])
    }

    /// Submits a write to these groups, and returns its height at the instant at which the leader has executed it.
    fn write(&mut self, at: usize, groups: &[GroupId]) -> Height {
        let (chain, signer, salt) =
            (self.hosts.genesis.chain(), Account(client().public()), self.executed(self.leader));
        let ops = groups.iter().map(|group| Op::Put { key: self.key(*group), value: vec![] }).collect();
        let expires_at_ms = self.hosts.now().wall_ms + 30_000;
        let tx = Transaction { chain, signer, salt, expires_at_ms, checks: vec![], ops }.sign(&client());
        self.hosts.with_host(at, |host, now| drop(host.submit(now, GROUP, vec![(Origin::Local, tx.into())])));
        self.hosts.pass(Duration::ZERO);
        for _ in 0..100 {
            if self.executed(self.leader) > salt {
                return salt + 1;
            }
            self.hosts.pass(MILLISECOND);
        }
        panic!("the write was not executed");
    }
}

#[test]
fn an_idle_tail_is_announced_and_sealed_after_a_pause() {
    for mutant in [None, Some(PlantedFault::IdleTailStaysUnsealed)] {
        for mut shards in Shards::of_each_engine(mutant) {
            let height = shards.write(shards.leader, &[GROUP]);
            assert_eq!(
                (shards.executed(shards.follower()), shards.sealed(shards.leader)),
                (height - 1, height - 1)
            );
            shards.hosts.pass(5 * MILLISECOND);
            for at in 0..4 {
                assert_eq!((shards.executed(at), shards.sealed(at) == height), (height, mutant.is_none()));
            }
        }
    }
}

#[test]
fn a_client_that_waits_for_a_seal_gets_it_at_once() {
    for mutant in [None, Some(PlantedFault::ClientsWaitForTimer)] {
        for mut shards in Shards::of_each_engine(mutant) {
            for at in [shards.leader, shards.follower()] {
                let height = shards.write(at, &[GROUP]);
                shards.hosts.step(at, GROUP, Event::SealAwaited(height));
                shards.hosts.pass(Duration::ZERO);
                assert_eq!(shards.sealed(at) == height, mutant.is_none());
            }
        }
    }
}

#[test]
fn a_block_with_an_envelope_is_sealed_at_once() {
    for mutant in [None, Some(PlantedFault::EnvelopesWaitForTimer)] {
        for mut shards in Shards::of_each_engine(mutant) {
            let height = shards.write(shards.leader, &[GROUP, OTHER]);
            assert_eq!(shards.sealed(shards.leader) >= height, mutant.is_none());
        }
    }
}

#[test]
fn a_member_that_has_forwarded_a_transaction_learns_of_its_commit_at_once() {
    for mut shards in Shards::of_each_engine(None) {
        let height = shards.write(shards.follower(), &[GROUP]);
        assert_eq!(
            (shards.executed(shards.follower()), shards.executed((shards.leader + 2) % 4)),
            (height, height - 1)
        );
    }
}

#[test]
fn a_strict_read_does_not_wait_for_a_delayed_notice() {
    for mut shards in Shards::of_each_engine(None) {
        let (height, at, mut id) = (shards.write(shards.leader, &[GROUP]), shards.follower(), 0);
        let keys = Subject::Keys([shards.key(GROUP)].into());
        shards.hosts.with_host(at, |host, now| id = host.read(now, keys));
        shards.hosts.pass(Duration::ZERO);
        assert_eq!(shards.hosts.machines[at].reads[&id].as_ref().unwrap().points()[&GROUP].height, height);
    }
}

#[test]
fn consecutive_blocks_are_sealed_eight_at_a_time() {
    for mut shards in Shards::of_each_engine(None) {
        let unsealed = (0..40).map(|_| shards.write(shards.leader, &[GROUP]) - shards.sealed(shards.leader));
        assert_eq!(unsealed.max(), Some(7));
    }
}

#[test]
fn a_bft_shard_delays_nothing() {
    let mut shards = Shards::new(EngineKind::Pbft, None);
    let height = shards.write(shards.leader, &[GROUP]);
    assert!((0..4).all(|at| shards.sealed(at) == height));
}

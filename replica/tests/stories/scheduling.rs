//! Rounds and look-ahead between two shards on the same nodes.

use crate::cluster::{client, put};
use crate::hosts::Hosts;
use std::time::Duration;
use witan_ledger::Store as _;
use witan_replica::{Event, Message, Origin, PlantedFault};
use witan_types::{GroupId, Height, Key, Op, Transaction};

const ONE: GroupId = GroupId(1);
const TWO: GroupId = GroupId(2);
/// Enough for a transaction to be forwarded and executed, and less than any wait for a round.
const MOMENT: Duration = Duration::from_millis(30);

struct Shards {
    hosts: Hosts,
    salt: u64,
}

impl Shards {
    fn start(mutant: Option<PlantedFault>) -> Shards {
        Shards { hosts: Hosts::with_two_shards(mutant), salt: 0 }
    }

    fn key(&self, group: GroupId, name: &str) -> Key {
        let slots = self.hosts.machines[0].host.as_ref().unwrap().directory().slots();
        (0..)
            .map(|number| Key::from(format!("{name}{number}").as_str()))
            .find(|it| slots.owner(it) == group)
            .unwrap()
    }

    fn put(&self, group: GroupId, name: &str) -> Op {
        Op::Put { key: self.key(group, name), value: Vec::new() }
    }

    fn add(&self, group: GroupId) -> Op {
        Op::Add { key: self.key(group, "hot"), delta: 1 }
    }

    fn height(&self, group: GroupId) -> Height {
        self.hosts.status(0, group).tip.height
    }

    /// Submits a transaction to every validator, and returns whether its shard made a block at once.
    fn runs(&mut self, group: GroupId, ops: Vec<Op>) -> bool {
        let height = self.height(group);
        self.submit(group, &[ops]);
        self.hosts.pass(MOMENT);
        self.height(group) > height
    }

    fn submit(&mut self, group: GroupId, transactions: &[Vec<Op>]) {
        let mut signed = Vec::new();
        for ops in transactions {
            self.salt += 1;
            let blank = put(&self.hosts.genesis, self.salt, self.hosts.now().wall_ms + 60_000).transaction;
            signed.push(Transaction { ops: ops.clone(), ..blank }.sign(&client()));
        }
        for at in 0..4 {
            let list = signed.iter().map(|tx| (Origin::Local, tx.clone().into())).collect();
            self.hosts.with_host(at, |host, now| drop(host.submit(now, group, list)));
        }
    }

    /// Spaces the first shard's blocks by 100 ms, unless it is in a round.
    fn apply_cpu_pressure(&mut self) {
        (0..4).for_each(|at| self.hosts.step(at, ONE, Event::Stretch(4)));
    }

    /// Makes a key of the first shard hot, and leaves a cross-shard add to it undecided.
    fn with_undecided_add(mutant: Option<PlantedFault>) -> Shards {
        let mut shards = Shards::start(mutant);
        let stall = |group, message: &Message| group == TWO && matches!(message, Message::Engine(_));
        let read = Op::Get { key: shards.key(ONE, "hot") };
        shards.hosts.loses = stall;
        assert!(shards.runs(ONE, vec![shards.add(ONE), shards.add(TWO)]));
        assert!(shards.runs(ONE, vec![read]), "nothing is withheld before the first conflict");
        shards.hosts.loses = |_, _| false;
        shards.hosts.settles_for = Duration::from_secs(4);
        shards.hosts.settle();
        assert!(shards.hosts.machines[0].ledgers[&TWO].entry(&shards.key(TWO, "hot")).is_some());
        shards.hosts.loses = stall;
        assert!(shards.runs(ONE, vec![shards.add(ONE), shards.add(TWO)]));
        shards.hosts.pass(Duration::from_millis(100));
        shards
    }
}

#[test]
fn a_shard_waits_for_a_neighbour_that_is_sealing_but_not_for_a_stalled_one() {
    for mutant in [None, Some(PlantedFault::RoundsWaitForStalledShards)] {
        let mut shards = Shards::start(mutant);
        shards.hosts.loses =
            |group, message| group == TWO && matches!(message, Message::Shares { .. } | Message::Seals(_));
        assert!(shards.runs(ONE, vec![shards.put(ONE, "a"), shards.put(TWO, "a")]));
        assert!(!shards.runs(ONE, vec![shards.put(ONE, "b")]));
        shards.hosts.pass(Duration::from_millis(400));
        assert_eq!(shards.hosts.status(0, ONE).mempool_count, 0, "the wait is bounded");
        assert!(shards.runs(ONE, vec![shards.put(ONE, "c")]));
        assert_eq!(shards.runs(ONE, vec![shards.put(ONE, "d")]), mutant.is_none());
    }
}

#[test]
fn a_round_starts_once_its_envelopes_are_delivered() {
    for mutant in [None, Some(PlantedFault::RoundsIgnoreDelivery)] {
        let mut shards = Shards::start(mutant);
        assert!(shards.runs(ONE, vec![shards.put(ONE, "a"), shards.put(TWO, "a")]));
        shards.hosts.pass(Duration::from_millis(200));
        shards.hosts.loses_relays = true;
        assert!(shards.runs(TWO, vec![shards.put(TWO, "a")]));
        assert!(shards.runs(ONE, vec![shards.put(ONE, "b"), shards.put(TWO, "b")]));
        assert_eq!(shards.runs(TWO, vec![shards.put(TWO, "c")]), mutant.is_some());
    }
}

#[test]
fn retransmissions_do_not_keep_busy_shards_in_rounds() {
    let mut shards = Shards::start(None);
    assert!(shards.runs(ONE, vec![shards.put(ONE, "a"), shards.put(TWO, "a")]));
    // A busy shard defers its acknowledgement, so the last envelope is resent in every heartbeat.
    for _ in 0..40 {
        shards.runs(TWO, vec![shards.put(TWO, "b")]);
        shards.runs(ONE, vec![shards.put(ONE, "b")]);
    }
    shards.apply_cpu_pressure();
    assert!(!shards.runs(ONE, vec![shards.put(ONE, "c")]));
}

#[test]
fn cpu_pressure_spaces_all_but_the_smallest_blocks_of_a_round() {
    let mut shards = Shards::start(None);
    assert!(shards.runs(ONE, vec![shards.put(ONE, "a"), shards.put(TWO, "a")]));
    shards.hosts.pass(Duration::from_millis(200));
    shards.apply_cpu_pressure();
    assert!(shards.runs(ONE, vec![shards.put(ONE, "b")]));
    assert!(shards.runs(ONE, vec![shards.put(ONE, "c")]));
    shards.submit(ONE, &vec![vec![shards.put(ONE, "d")]; 32]);
    shards.hosts.pass(MOMENT);
    assert_eq!(shards.hosts.status(0, ONE).mempool_count, 0);
    assert!(!shards.runs(ONE, vec![shards.put(ONE, "e")]));
}

#[test]
fn a_conflicting_transaction_is_withheld_for_a_bounded_time() {
    for mutant in [None, Some(PlantedFault::WithholdsForEver)] {
        let mut shards = Shards::with_undecided_add(mutant);
        let height = shards.height(ONE);
        assert!(!shards.runs(ONE, vec![shards.put(ONE, "hot")]));
        shards.hosts.pass(Duration::from_millis(400));
        assert_eq!(shards.height(ONE), height);
        shards.hosts.pass(Duration::from_millis(600));
        assert_eq!(shards.height(ONE) > height, mutant.is_none());
    }
}

#[test]
fn an_add_is_not_withheld_behind_an_add() {
    for mutant in [None, Some(PlantedFault::WithholdsAdds)] {
        let mut shards = Shards::with_undecided_add(mutant);
        assert_eq!(shards.runs(ONE, vec![shards.add(ONE)]), mutant.is_none());
    }
}

#[test]
fn a_withheld_transaction_starts_no_view_timer() {
    for mutant in [None, Some(PlantedFault::WithheldIsWork)] {
        let mut shards = Shards::with_undecided_add(mutant);
        shards.runs(ONE, vec![shards.put(ONE, "hot")]);
        let has_work = (0..4).any(|at| shards.hosts.status(at, ONE).has_work);
        assert_eq!(has_work, mutant.is_some());
    }
}

//! Floods from fresh keys under the open budget.

use crate::cluster::{GROUP, client, put};
use crate::hosts::Hosts;
use witan_ledger::Store as _;
use witan_ledger::configuration::OpenBudget;
use witan_ledger::slots::slot_of;
use witan_replica::{Admission, Event, Message, Origin, PlantedFault, Source};
use witan_types::action::{BUDGET_PROTOCOL, SlotAssignment};
use witan_types::{
    Account, Action, EngineKind, GroupId, Hash, IdentifiedTransaction, NodeId, Op, Scheme, SecretKey,
    Transaction, ValidatorIndex, sha256,
};

const RATE: usize = 30_000;
/// Exceeds the base charge of every transaction here.
const LARGEST: usize = 1_500;
const NODES: &[usize] = &[0, 1, 2, 3, 4];

fn write() -> Op {
    Op::Put { key: "key".into(), value: vec![0; 1_000] }
}

fn read() -> Op {
    Op::Get { key: "key".into() }
}

fn fresh_key(seed: &str) -> SecretKey {
    SecretKey::from_seed(sha256(&[seed.as_bytes()]).0).under(Scheme::StandIn)
}

impl Hosts {
    fn budgeted() -> Hosts {
        let mut hosts = Hosts::upgraded(&[0, 1, 2, 3], BUDGET_PROTOCOL);
        hosts.approve(Action::AllowSigners { accounts: vec![Account(client().public())], allowed: true });
        hosts.approve(Action::SetOpenBudget { bytes_per_minute: RATE as u64 });
        hosts
    }

    fn signed_by(&self, key: &SecretKey, op: Op) -> IdentifiedTransaction {
        let blank = put(&self.genesis, 0, self.now().wall_ms + 25_000).transaction;
        Transaction { signer: Account(key.public()), ops: vec![op], ..blank }.sign(key).into()
    }

    fn offer(&mut self, at: usize, list: Vec<IdentifiedTransaction>) -> Vec<Admission> {
        let (list, mut admissions) = (list.into_iter().map(|tx| (Origin::Local, tx)).collect(), Vec::new());
        self.with_host(at, |host, now| admissions = host.submit(now, GROUP, list));
        admissions
    }

    fn junk(&self, at: usize, op: &Op) -> Vec<IdentifiedTransaction> {
        (0..100).map(|number| self.signed_by(&fresh_key(&format!("{at} {number}")), op.clone())).collect()
    }

    /// Floods all nodes before any hears from another, so that each admits a whole bucket.
    fn flood(&mut self, op: &Op) {
        for &at in NODES {
            assert_eq!(self.offer(at, self.junk(at, op)).last(), Some(&Admission::QuotaExceeded));
        }
    }

    /// Submits a transaction, runs for ten seconds, and returns whether it was applied.
    fn commits(&mut self, key: &SecretKey, op: Op) -> bool {
        let tx = self.signed_by(key, op);
        self.offer(1, vec![tx.clone()]);
        self.settle();
        let found = self.machines[0].ledgers[&GROUP].find_transaction(&tx.id());
        found.is_some_and(|(_, receipt)| receipt.outcome.reason().is_none())
    }

    /// The base charges of all that unlisted signers have in blocks, whatever its outcome.
    fn stored(&self) -> usize {
        let disk = &self.machines[0].ledgers[&GROUP];
        let blocks: Vec<_> = (1..).map_while(|height| disk.block(height)).collect();
        let all = blocks.iter().flat_map(|block| block.payload.transactions()).map(|tx| &tx.transaction);
        all.filter(|tx| tx.signer.0 != client().public()).map(OpenBudget::base_charge).sum()
    }
}

#[test]
fn a_flood_stays_within_the_budget_and_listed_signers_commit() {
    for engine in EngineKind::ALL {
        let mut hosts = Hosts::budgeted();
        hosts.approve(Action::SetEngine { group: GROUP, engine });
        let before = hosts.status(0, GROUP).tip.height;
        for round in 1..=2 {
            hosts.flood(&write());
            assert!(hosts.commits(&client(), write()), "{engine}");
            let stored = hosts.stored();
            assert!(stored.abs_diff(RATE + round * RATE / 6) < LARGEST, "{engine}: {stored}");
        }
        let blocks = hosts.status(0, GROUP).tip.height - before;
        assert!(blocks < 200, "{engine} made {blocks} blocks while transactions waited");
        (0..3).for_each(|_| hosts.settle());
        assert!(hosts.commits(&fresh_key("later"), write()), "{engine}: expiry frees the budget");
    }
}

#[test]
fn mutants_of_batching_and_proposing_exceed_the_budget() {
    for mutant in [None, Some(PlantedFault::BatchesBypassBudget), Some(PlantedFault::ProposalsIgnoreBudget)] {
        let mut hosts = Hosts::budgeted();
        hosts.mutant = mutant;
        hosts.stop(NODES);
        hosts.start(NODES);
        hosts.flood(&write());
        hosts.settle();
        assert_eq!(hosts.stored() > RATE + RATE / 6 + LARGEST, mutant.is_some(), "{mutant:?}");
    }
}

#[test]
fn members_take_no_metered_transactions_from_batches_or_gossip() {
    let (mut hosts, sender) = (Hosts::budgeted(), crate::cluster::node(3));
    let epoch = hosts.status(0, GROUP).tip.epoch;
    for (key, expected) in [(fresh_key("unlisted"), 0), (client(), 2)] {
        for (source, message) in [
            (Source::Node(sender), Message::Batch(vec![hosts.signed_by(&key, write())])),
            (Source::Gossip(sender), Message::Transactions(vec![hosts.signed_by(&key, read())])),
        ] {
            let bytes = witan_replica::message::tag_epoch(epoch, message.bytes());
            hosts.step(0, GROUP, Event::Message(source, hosts.verify(3, 0, GROUP, &bytes).unwrap()));
        }
        assert_eq!(hosts.status(0, GROUP).mempool_count, expected);
    }
}

#[test]
fn a_flood_of_reads_pays_for_its_values_and_spares_writers_and_listed_nodes() {
    let (mut hosts, follower) = (Hosts::budgeted(), fresh_key("follower"));
    hosts.approve(Action::AllowFollower { node: NodeId(Hash(follower.public().0)), allowed: true });
    assert!(hosts.commits(&client(), write()));
    hosts.flood(&read());
    (0..3).for_each(|_| hosts.settle());
    assert!(hosts.stored().abs_diff(RATE) < LARGEST, "{}", hosts.stored());
    assert!(!hosts.commits(&fresh_key("reader"), read()));
    assert!(hosts.commits(&follower, read()) && hosts.commits(&fresh_key("writer"), write()));
}

#[test]
fn a_flood_of_cross_shard_reads_pays_for_its_votes_before_more_start() {
    const VALUE: usize = 20_000;
    let (mut hosts, other, slot) = (Hosts::budgeted(), GroupId(2), slot_of(&"far".into()));
    assert!(hosts.commits(&client(), Op::Put { key: "far".into(), value: vec![0; VALUE] }));
    let places = (0..4).map(ValidatorIndex).collect();
    hosts.approve(Action::AddShard { group: other, engine: EngineKind::HotStuff, places });
    hosts.approve(Action::MoveSlots { ranges: vec![SlotAssignment { first: slot, last: slot, to: other }] });
    let reads = (0..20).map(|number| {
        let (key, ops) = (fresh_key(&number.to_string()), vec![read(), Op::Get { key: "far".into() }]);
        Transaction { ops, ..hosts.signed_by(&key, read()).transaction.clone() }.sign(&key).into()
    });
    assert_eq!(hosts.offer(0, reads.collect()), vec![Admission::Pending; 20]);
    // A vote and a receipt each hold the value, which leaves a debt of about 23 seconds.
    for expected in [1, 1, 2] {
        hosts.settle();
        let disk = &hosts.machines[0].ledgers[&GROUP];
        let blocks: Vec<_> = (1..).map_while(|height| disk.block(height)).collect();
        let messages =
            blocks.iter().flat_map(|it| &it.payload.envelopes).flat_map(|it| &it.contents.messages);
        assert_eq!(messages.filter(|it| it.len() > VALUE).count(), expected);
    }
}

#[test]
fn waiting_transactions_commit_once_the_budget_is_lifted() {
    let mut hosts = Hosts::budgeted();
    hosts.flood(&write());
    hosts.approve(Action::SetOpenBudget { bytes_per_minute: 0 });
    assert!(hosts.stored() >= NODES.len() * RATE, "{}", hosts.stored());
}

//! Recoveries, restored ledgers, and nodes that missed a change.

use crate::cluster::{GROUP, client, key, node, put};
use crate::disk::Disk;
use crate::hosts::Hosts;
use std::collections::BTreeMap;
use witan_ledger::configuration::{Certificate, SignedRecovery, reading};
use witan_replica::host::Action as HostAction;
use witan_replica::{Event, Message, Origin, Source, Standing};
use witan_types::{
    Account, Action, Change, ChangeKind, EngineKind, Epoch, GroupId, Op, Operators, Outcome,
    QuorumSignatures, Recovery, Seal, SealShare, SecretKey, SignedTransaction, Survivor, Transaction,
    ValidatorIndex,
};

const ROOT: GroupId = GroupId::ROOT;
const VALIDATORS: &[usize] = &[0, 1, 2, 3];

type Backup = BTreeMap<GroupId, Disk>;

pub(crate) fn copy(ledgers: &Backup) -> Backup {
    ledgers.iter().map(|(group, disk)| (*group, disk.copy())).collect()
}

impl Hosts {
    pub(crate) fn upgraded(shard: &[u16], protocol: u32) -> Hosts {
        let mut hosts = Hosts::running(shard);
        hosts.approve(Action::Upgrade { protocol });
        hosts
    }

    fn submit(&mut self, group: GroupId, tx: SignedTransaction) {
        self.with_host(0, |host, now| drop(host.submit(now, group, vec![(Origin::Local, tx.into())])));
        self.settle();
    }

    pub(crate) fn put(&mut self) {
        self.submit(GROUP, put(&self.genesis, 0, self.now().wall_ms + 30_000));
    }

    pub(crate) fn approve(&mut self, action: Action) {
        self.change(ChangeKind::Action(action));
    }

    pub(crate) fn change(&mut self, kind: ChangeKind) {
        let current =
            |hosts: &Hosts| reading::configuration(&hosts.machines[0].ledgers[&ROOT]).unwrap().version;
        let version = current(self) + 1;
        let ops = vec![Op::Approve { change: Change { version, kind } }];
        let blank = put(&self.genesis, 0, self.now().wall_ms + 30_000).transaction;
        self.submit(ROOT, Transaction { ops, ..blank }.sign(&client()));
        assert_eq!(current(self), version);
    }

    /// Plans a recovery from the ledger of the first member.
    pub(crate) fn plan(&self, group: GroupId, epoch: u64, members: &[usize]) -> Recovery {
        let Outcome { height, block_id, .. } = self.status(members[0], group).outcome;
        let survivor = |at: &usize| Survivor {
            place: ValidatorIndex(*at as u16),
            validator: self.genesis.validators[*at].clone(),
            log: self.status(*at, group).log.unwrap(),
        };
        let members = members.iter().map(survivor).collect();
        Recovery { group, epoch: Epoch(epoch), engine: EngineKind::HotStuff, height, block_id, members }
    }

    pub(crate) fn sign(&self, recovery: Recovery, generation: u32, by: &SecretKey) -> Box<SignedRecovery> {
        let mut signed =
            SignedRecovery { certificate: Certificate { recovery, approvals: Vec::new() }, generation };
        let approval = signed.approval(self.genesis.chain(), Account(by.public())).sign(by);
        signed.certificate.approvals.push((Account(by.public()), approval.signature));
        Box::new(signed)
    }

    pub(crate) fn recover_root(&mut self, generation: u32, epoch: u64, members: &[usize]) {
        let signed = self.sign(self.plan(ROOT, epoch, members), generation, &client());
        self.with_host(0, |host, _| host.group(ROOT).unwrap().check_signed_recovery(&signed).unwrap());
        self.step(0, ROOT, Event::RecoverSigned(signed));
        self.settle();
        self.assert_vote(ROOT, epoch, members);
    }

    pub(crate) fn restore(&mut self, nodes: &[usize], backup: &Backup, without_log: &[usize]) {
        self.stop(nodes);
        nodes.iter().for_each(|at| self.machines[*at].ledgers = copy(backup));
        without_log.iter().for_each(|at| self.machines[*at].logs.clear());
        self.start(nodes);
    }

    #[track_caller]
    fn assert_vote(&self, group: GroupId, epoch: u64, members: &[usize]) {
        for at in members {
            let status = self.status(*at, group);
            assert!(status.consensus.is_some() && status.tip.epoch == Epoch(epoch), "node {at}: {status:?}");
        }
    }

    #[track_caller]
    pub(crate) fn assert_follows(&self, at: usize, group: GroupId) {
        let (own, reference) = (self.status(at, group), &self.machines[0].ledgers[&group]);
        assert_eq!((own.abandoned, own.tip.epoch), (None, self.status(0, group).tip.epoch));
        assert_eq!(witan_ledger::Store::outcome(reference, own.tip.height), Some(own.outcome));
    }

    pub(crate) fn serves_blocks(&mut self, at: usize, group: GroupId) -> bool {
        let request = self.verify(0, at, group, &Message::BlocksRequest { from: 1 }.bytes()).unwrap();
        let (now, host) = (self.now(), self.machines[at].host.as_mut().unwrap());
        host.on_request(now, node(0), (0, 0), request);
        let actions = host.take_actions();
        actions
            .iter()
            .any(|(_, it)| matches!(it, HostAction::Respond(_, Message::Blocks(list)) if !list.is_empty()))
    }
}

#[test]
fn a_log_that_survives_a_restore_votes_in_an_epoch_that_repeats_its_number() {
    let mut hosts = Hosts::upgraded(&[0, 1, 2, 3], 5);
    hosts.stop(&[4]);
    let backup = copy(&hosts.machines[0].ledgers);
    hosts.approve(Action::SetEngine { group: ROOT, engine: EngineKind::Pbft });
    hosts.restore(VALIDATORS, &backup, &[0, 1, 2]);
    assert_eq!(hosts.status(3, ROOT).highest_epoch, Epoch(3));
    hosts.recover_root(0, 3, VALIDATORS);
    // The surviving head brings the first certificate back, and the second one replaces it.
    hosts.restore(VALIDATORS, &backup, &[0, 1, 2]);
    hosts.recover_root(1, 67, VALIDATORS);
}

#[test]
fn a_validator_syncs_an_empty_ledger_across_two_root_recoveries() {
    for (first, second) in [(0, 0), (0, 1), (1, 2)] {
        let mut hosts = Hosts::upgraded(&[0, 1], 5);
        hosts.recover_root(first, 10, &[0, 1, 2]);
        hosts.approve(Action::SetEngine { group: ROOT, engine: EngineKind::Pbft });
        hosts.recover_root(second, 20, &[0, 1]);
        hosts.restore(&[1, 4], &Backup::new(), &[4]);
        hosts.assert_vote(ROOT, 20, &[1]);
        hosts.assert_follows(4, ROOT);
    }
}

#[test]
fn a_validator_that_missed_the_first_epoch_of_a_shard_votes_unless_it_lost_its_logs() {
    let (mut hosts, group) = (Hosts::upgraded(&[0, 1, 2, 3], 5), GroupId(2));
    hosts.stop(&[3]);
    let places = (0..4).map(ValidatorIndex).collect();
    hosts.approve(Action::AddShard { group, engine: EngineKind::HotStuff, places });
    hosts.approve(Action::SetEngine { group, engine: EngineKind::Pbft });
    hosts.start(&[3]);
    hosts.assert_vote(group, 2, &[3]);
    hosts.restore(&[3], &Backup::new(), &[3]);
    assert_eq!(hosts.status(3, group).standing, Standing::Lost);
}

#[test]
fn the_founders_of_a_shard_vote_in_the_first_epoch_of_its_generation() {
    let (mut hosts, group) = (Hosts::upgraded(&[0, 1, 2, 3], 7), GroupId(2));
    hosts.recover_root(3, 10, VALIDATORS);
    let places = (0..4).map(ValidatorIndex).collect();
    hosts.approve(Action::AddShard { group, engine: EngineKind::HotStuff, places });
    hosts.settle();
    hosts.assert_vote(group, 3 << 20, VALIDATORS);
    hosts.stop(&[3]);
    hosts.start(&[3]);
    hosts.assert_vote(group, 3 << 20, &[3]);
    hosts.restore(&[3], &Backup::new(), &[3]);
    assert_eq!(hosts.status(3, group).standing, Standing::Lost);
}

#[test]
fn a_node_with_discarded_shard_blocks_withholds_them_and_syncs_anew_once_the_shard_runs() {
    let mut hosts = Hosts::upgraded(&[0, 1], 6);
    let old = hosts.machines[0].ledgers[&GROUP].copy();
    hosts.put();
    hosts.stop(&[0, 1, 2, 3, 4]);
    for machine in &mut hosts.machines[..4] {
        machine.ledgers.insert(GROUP, old.copy());
    }
    hosts.start(VALIDATORS);
    let recovery = hosts.plan(GROUP, 1 << 40, &[0, 1]);
    hosts.stop(&[1]);
    hosts.approve(Action::recover(recovery.clone(), 1));
    hosts.start(&[4]);
    assert_eq!(hosts.status(4, GROUP).abandoned, Some(recovery.height));
    assert!(hosts.serves_blocks(4, ROOT) && !hosts.serves_blocks(4, GROUP));
    hosts.start(&[1]);
    hosts.assert_vote(GROUP, 1 << 40, &[0, 1]);
    hosts.assert_follows(4, GROUP);
}

#[test]
fn a_shard_recovery_that_came_too_late_is_replaced_without_losing_a_block() {
    for has_base in [true, false] {
        let mut hosts = Hosts::upgraded(&[0, 1], 6);
        hosts.stop(&[4]);
        let late = hosts.plan(GROUP, 10, &[0, 1]);
        // These hosts do not gossip, so the follower is a heartbeat behind.
        assert!(witan_ledger::Store::sealed_tip(&hosts.machines[4].ledgers[&GROUP]) < late.height);
        if has_base {
            hosts.machines[4].ledgers = copy(&hosts.machines[0].ledgers);
        }
        hosts.put();
        hosts.approve(Action::recover(late.clone(), 1));
        hosts.start(&[4]);
        // All others withhold their blocks, so the follower enters the epoch only if it already has the base.
        assert_eq!(hosts.status(0, GROUP).abandoned, Some(late.height));
        assert_eq!(hosts.status(4, GROUP).epoch.epoch == late.epoch, has_base);
        let next = hosts.plan(GROUP, 20, &[0, 1]);
        assert!(next.height > late.height);
        hosts.approve(Action::recover(next, 2));
        hosts.assert_vote(GROUP, 20, &[0, 1]);
        hosts.assert_follows(4, GROUP);
    }
}

#[test]
fn a_member_that_lacks_the_kept_blocks_passes_the_recovery_that_came_too_late() {
    let mut hosts = Hosts::upgraded(&[0, 1], 6);
    hosts.stop(&[2]);
    let (late, base) = (hosts.plan(GROUP, 10, &[0, 1]), hosts.machines[0].ledgers[&GROUP].copy());
    hosts.machines[2].ledgers.insert(GROUP, base);
    hosts.put();
    hosts.approve(Action::recover(late.clone(), 1));
    hosts.start(&[2]);
    assert_eq!(hosts.status(2, GROUP).epoch.epoch, late.epoch);
    // Only the new epoch's first block tells the root group where the old one ended, and it needs this member.
    hosts.approve(Action::recover(hosts.plan(GROUP, 20, &[0, 2]), 2));
    hosts.settle();
    hosts.assert_vote(GROUP, 20, &[0, 2]);
    hosts.assert_follows(2, GROUP);
}

#[test]
fn a_shard_starts_a_generation_only_once_the_root_group_has_sealed_it() {
    let mut hosts = Hosts::upgraded(&[0, 1], 6);
    hosts.stop(&[1]);
    hosts.loses = |group, message| group == ROOT && matches!(message, Message::Shares { .. });
    hosts.approve(Action::recover(hosts.plan(GROUP, 10, &[0]), 1));
    assert_eq!(hosts.status(0, GROUP).epoch.epoch, Epoch(2));
    hosts.loses = |_, _| false;
    hosts.settle();
    hosts.assert_vote(GROUP, 10, &[0]);
}

#[test]
fn an_unsealed_block_that_took_its_epoch_number_does_not_block_a_certificate() {
    let mut hosts = Hosts::upgraded(&[0, 1], 6);
    let recovery = hosts.plan(ROOT, 3, &[0, 1]);
    hosts.loses = |_, message| matches!(message, Message::Shares { .. });
    hosts.approve(Action::SetEngine { group: ROOT, engine: EngineKind::Pbft });
    let root = hosts.machines[0].host.as_ref().unwrap().group(ROOT).unwrap();
    root.check_signed_recovery(&hosts.sign(recovery.clone(), 1, &client())).unwrap();
    root.check_signed_recovery(&hosts.sign(recovery, 1, &key(1))).unwrap_err();
}

/// Recovers the root group twice from one backup, under one number. The follower is stopped, on the first branch.
fn recovered_twice() -> (Hosts, Backup) {
    let mut hosts = Hosts::upgraded(&[0, 1, 2, 3], 6);
    let backup = copy(&hosts.machines[0].ledgers);
    hosts.restore(&[0, 1, 2, 3, 4], &backup, VALIDATORS);
    hosts.recover_root(1, 66, VALIDATORS);
    hosts.stop(&[4]);
    hosts.restore(VALIDATORS, &backup, VALIDATORS);
    hosts.recover_root(2, 66, VALIDATORS);
    (hosts, backup)
}

#[test]
fn a_node_on_an_abandoned_root_branch_serves_nothing_until_its_ledger_is_replaced() {
    let (mut hosts, _) = recovered_twice();
    hosts.start(&[4]);
    hosts.assert_vote(ROOT, 66, VALIDATORS);
    hosts.stop(&[0, 1, 2, 3, 4]);
    hosts.start(&[4]);
    for group in [ROOT, GROUP] {
        assert!(hosts.status(4, group).abandoned.is_some() && !hosts.serves_blocks(4, group));
    }
    hosts.start(VALIDATORS);
    hosts.restore(&[4], &Backup::new(), &[]);
    hosts.assert_follows(4, ROOT);
    assert!(hosts.serves_blocks(4, GROUP));
}

#[test]
fn a_block_of_another_recovery_with_the_same_number_and_keys_is_dropped() {
    let (mut hosts, backup) = recovered_twice();
    hosts.loses = |_, message| matches!(message, Message::Recovered { seal: Some(_), .. });
    hosts.stop(VALIDATORS);
    hosts.start(&[4]);
    hosts.restore(&[3], &backup, &[]);
    assert_eq!(
        hosts.machines[3].ledgers[&ROOT].read(witan_ledger::Store::tip),
        backup[&ROOT].read(witan_ledger::Store::tip)
    );
    hosts.start(&[0, 1, 2]);
    hosts.assert_follows(3, ROOT);
}

#[test]
fn only_the_operators_certificate_with_a_seal_of_its_epoch_stops_a_node() {
    let mut hosts = Hosts::upgraded(&[0, 1, 2, 3], 6);
    let recovery = hosts.plan(ROOT, 66, &[1]);
    hosts.approve(Action::SetEngine { group: GROUP, engine: EngineKind::Pbft });
    let outcome = Outcome { epoch: recovery.epoch, ..hosts.status(0, ROOT).outcome };
    let share = SealShare::sign(outcome.clone(), ValidatorIndex(0), &key(1));
    let seal = Box::new(Seal {
        outcome,
        signatures: QuorumSignatures::collect([(share.validator, share.signature)]),
    });
    for (signer, seal, stops) in
        [(client(), None, false), (key(1), Some(seal.clone()), false), (client(), Some(seal), true)]
    {
        let message = Message::Recovered { recovery: hosts.sign(recovery.clone(), 1, &signer), seal };
        let verified = hosts.verify(1, 0, ROOT, &message.bytes()).unwrap();
        hosts.step(0, ROOT, Event::Message(Source::Node(node(1)), verified));
        assert_eq!(hosts.status(0, ROOT).abandoned.is_some(), stops);
    }
}

#[test]
fn a_node_whose_abandoned_blocks_revoked_the_signers_believes_more_members_than_may_lie() {
    let mut hosts = Hosts::upgraded(&[0, 1], 6);
    let backup = copy(&hosts.machines[0].ledgers);
    hosts.change(ChangeKind::Operators(Operators { accounts: vec![Account(key(0).public())], threshold: 1 }));
    hosts.stop(&[4]);
    hosts.restore(VALIDATORS, &backup, VALIDATORS);
    hosts.recover_root(1, 66, VALIDATORS);
    hosts.stop(&[1, 2, 3]);
    hosts.start(&[4]);
    assert_eq!(hosts.status(4, ROOT).abandoned, None);
    hosts.start(&[1]);
    assert!(hosts.status(4, ROOT).abandoned.is_some() && !hosts.serves_blocks(4, GROUP));
}

#[test]
fn a_shard_that_a_backup_lacks_waits_for_a_generation() {
    for (places, members) in [(&[0_u16][..], &[0_usize][..]), (&[0, 1, 2, 3], VALIDATORS)] {
        let mut hosts = Hosts::running(places);
        hosts.put();
        hosts.stop(&[4]);
        let backup = Backup::from([(ROOT, hosts.machines[0].ledgers[&ROOT].copy())]);
        hosts.restore(VALIDATORS, &backup, VALIDATORS);
        hosts.recover_root(1, 66, VALIDATORS);
        hosts.stop(VALIDATORS);
        hosts.start(VALIDATORS);
        let status = hosts.status(0, GROUP);
        assert_eq!((status.tip.height, status.has_quorum), (0, false));
        hosts.approve(Action::recover(hosts.plan(GROUP, 1 << 20, members), 1));
        hosts.assert_vote(GROUP, 1 << 20, members);
        assert_eq!(reading::generation(&hosts.machines[0].ledgers[&GROUP]), 1);
    }
}

#[test]
fn block_sync_passes_a_late_recovery_of_an_older_protocol_that_a_generation_replaced() {
    let mut hosts = Hosts::upgraded(&[0, 1], 5);
    let late = hosts.plan(GROUP, 3, &[0, 1]);
    hosts.put();
    hosts.approve(Action::recover(late, 0));
    hosts.approve(Action::Upgrade { protocol: 6 });
    hosts.approve(Action::recover(hosts.plan(GROUP, 1 << 20, &[0, 1]), 1));
    hosts.assert_vote(GROUP, 1 << 20, &[0, 1]);
    hosts.restore(&[4], &Backup::new(), &[4]);
    hosts.assert_follows(4, GROUP);
}

#[test]
fn block_sync_finds_out_which_recoveries_of_an_older_protocol_were_replaced() {
    for are_late in [&[true, false][..], &[false, false], &[false, true, false]] {
        let mut hosts = Hosts::upgraded(&[0, 1], 5);
        for (epoch, is_late) in (3..).zip(are_late) {
            let recovery = hosts.plan(GROUP, epoch, &[0, 1]);
            if *is_late {
                // The follower stays at the base, so it enters the epoch.
                hosts.stop(&[4]);
                hosts.machines[4].ledgers = copy(&hosts.machines[0].ledgers);
                hosts.put();
            }
            hosts.approve(Action::recover(recovery, 0));
            if *is_late {
                hosts.start(&[4]);
                assert!(!hosts.serves_blocks(0, GROUP));
            } else {
                hosts.assert_vote(GROUP, epoch, &[0, 1]);
            }
        }
        (0..2).for_each(|_| hosts.settle());
        hosts.assert_follows(4, GROUP);
        hosts.restore(&[4], &Backup::new(), &[4]);
        (0..2).for_each(|_| hosts.settle());
        hosts.assert_follows(4, GROUP);
    }
}

#[test]
fn the_root_group_survives_a_power_failure_right_after_a_shard_has_changed_epochs() {
    for engine in [EngineKind::HotStuff, EngineKind::Pbft, EngineKind::Raft, EngineKind::Paxos] {
        let mut hosts = Hosts::upgraded(&[0, 1, 2, 3], 6);
        hosts.stop(&[4]);
        hosts.approve(Action::SetEngine { group: ROOT, engine });
        let synced = hosts.machines[0].ledgers[&ROOT].copy();
        hosts.unsynced = Some(ROOT);
        // The only remaining quorum needs a member that has missed these blocks.
        hosts.stop(&[3]);
        hosts.approve(Action::SetEngine { group: GROUP, engine: EngineKind::Pbft });
        hosts.settle();
        let reached = hosts.status(0, ROOT).sealed;
        hosts.stop(&[0, 1, 2]);
        (0..3).for_each(|at| drop(hosts.machines[at].ledgers.insert(ROOT, synced.copy())));
        hosts.unsynced = None;
        hosts.start(&[0, 1, 3]);
        (0..3).for_each(|_| hosts.settle());
        assert!(hosts.status(3, ROOT).sealed >= reached, "{engine}");
    }
}

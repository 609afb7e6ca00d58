//! Epoch changes: who may ask for one, when it starts, and what other groups accept afterwards.

mod views;

use super::*;
use crate::configuration::{Certificate, GroupRecord};
use witan_types::genesis::GenesisValidator;
use witan_types::{
    Action, Epoch, Hash, LogId, NodeId, Recovery, Scheme, SecretKey, Survivor, ValidatorIndex,
};

const SHARD: GroupId = GroupId(1);

fn log(number: u8) -> LogId {
    LogId(Hash([number; 32]))
}

/// A validator whose key is that of an account.
fn candidate(number: u8) -> GenesisValidator {
    GenesisValidator { name: format!("v{number}"), key: account(number).0, node: NodeId(Hash([number; 32])) }
}

impl Network {
    fn upgraded() -> Network {
        let mut network = Network::start();
        network.enact(Action::Upgrade { protocol: 2 }).unwrap();
        network.settle();
        network
    }

    fn next(&self, action: Action) -> Change {
        Change { version: self.configuration().version + 1, kind: ChangeKind::Action(action) }
    }

    fn enact(&mut self, action: Action) -> Result<(), FailureReason> {
        let change = self.next(action);
        self.approve(1, &change).and_then(|()| self.approve(2, &change))
    }

    fn enrol(&mut self, number: u8, epoch: u64, log: LogId) -> Result<(), FailureReason> {
        let change = self.next(Action::Enrol { group: SHARD, epoch: Epoch(epoch), log });
        self.approve(number, &Change { version: 0, ..change })
    }

    /// One block of a group, with everything that was sent to it.
    fn deliver(&mut self, id: u32) -> Executed {
        let envelopes = GROUPS.flat_map(|from| self.said(from, id)).collect();
        self.block(id, vec![], envelopes)
    }

    fn settle(&mut self) {
        (0..6).flat_map(|_| GROUPS).for_each(|id| drop(self.deliver(id)));
    }

    fn record(&self) -> &GroupRecord {
        self.root().directory().record(SHARD).unwrap()
    }

    /// Adds account 7 to the shard.
    fn with_member(mut self) -> Network {
        self.enact(Action::AddValidator { validator: candidate(7), shards: vec![SHARD] }).unwrap();
        self.enrol(7, 2, log(1)).unwrap();
        self.settle();
        self
    }
}

#[test]
fn actions_need_protocol_version_2_which_every_group_adopts_with_an_epoch() {
    let mut network = Network::start();
    let swap = Action::SetEngine { group: SHARD, engine: EngineKind::Pbft };
    assert_eq!(network.enact(swap.clone()), Err(FailureReason::BadChange));
    let mut network = Network::upgraded();
    for id in GROUPS {
        let (terms, _) = network.group(id).epoch();
        assert_eq!((terms.epoch(), terms.protocol), (Epoch(2), 2));
    }
    assert_eq!(network.enact(Action::Upgrade { protocol: 1 }), Err(FailureReason::BadChange));
    network.enact(swap).unwrap();
    let closing = network.deliver(1).commit.outcome.clone();
    assert_eq!(closing.next_epoch, Some(network.record().terms.record.hash()));
    network.restarts_as_it_was();
    network.settle();
    assert_eq!(network.group(1).epoch().0.record.engine, EngineKind::Pbft);
    assert_eq!(network.group(2).epoch().0.epoch(), Epoch(2), "the other shard is left alone");
    network.restarts_as_it_was();
}

#[test]
fn a_second_change_waits_until_the_first_has_a_block() {
    let mut network = Network::upgraded();
    for engine in [EngineKind::Pbft, EngineKind::HotStuff] {
        network.enact(Action::SetEngine { group: SHARD, engine }).unwrap();
        assert_eq!((network.record().terms.epoch(), network.record().is_open), (Epoch(3), false));
    }
    network.settle();
    assert_eq!((network.record().terms.epoch(), network.record().is_open), (Epoch(4), true));
}

#[test]
fn a_joiner_counts_only_once_it_has_enrolled() {
    let mut network = Network::upgraded();
    assert_eq!(network.enrol(7, 2, log(1)), Err(FailureReason::NotPermitted));
    network.enact(Action::AddValidator { validator: candidate(7), shards: vec![SHARD] }).unwrap();
    network.settle();
    assert_eq!(
        (network.record().terms.epoch(), network.record().terms.log_of(&account(7).0)),
        (Epoch(2), None)
    );
    network.enrol(7, 2, log(1)).unwrap();
    network.settle();
    assert_eq!(network.group(1).epoch().0.log_of(&account(7).0), Some(log(1)));
}

#[test]
fn a_rejoin_is_not_replayable_and_is_rate_limited() {
    let mut network = Network::upgraded().with_member();
    assert_eq!(network.enrol(7, 2, log(2)), Err(FailureReason::StaleVersion));
    for (epoch, number) in (3..8).zip(2..) {
        network.enrol(7, epoch, log(number)).unwrap();
        network.settle();
        assert_eq!(network.group(1).epoch().0.log_of(&account(7).0), Some(log(number)));
    }
    assert_eq!(network.enrol(7, 8, log(9)), Err(FailureReason::QuotaExceeded));
}

#[test]
fn an_envelope_of_a_retired_epoch_is_ignored() {
    let mut network = Network::upgraded();
    network.enact(Action::RestrictSigners { restricted: true }).unwrap();
    let envelopes = network.said(0, 1);
    let mut forged = envelopes.clone();
    forged.iter_mut().for_each(|envelope| envelope.seal.outcome.epoch = Epoch(1));
    let write = transaction(1, vec![], vec![Op::Put { key: "a".into(), value: vec![] }]);
    network.block(1, vec![], forged);
    assert_eq!(network.group(1).permits(&write, 0, || 0), Ok(()));
    network.block(1, vec![], envelopes);
    assert_eq!(network.group(1).permits(&write, 0, || 0), Err(FailureReason::NotPermitted));
}

#[test]
fn invalid_rosters_are_rejected() {
    let mut network = Network::upgraded().with_member();
    let add = |validator| Action::AddValidator { validator, shards: vec![] };
    for action in [
        add(candidate(7)),
        add(GenesisValidator { key: account(7).0, ..candidate(8) }),
        add(GenesisValidator { name: "a\nb".into(), ..candidate(8) }),
        Action::AddValidator { validator: candidate(8), shards: vec![GroupId(9)] },
        Action::RemoveValidator { place: ValidatorIndex(99), evidence: Hash::default() },
        Action::SetMembers { group: SHARD, places: vec![] },
        Action::SetMembers { group: GroupId::ROOT, places: vec![ValidatorIndex(0)] },
        Action::SetEngine { group: SHARD, engine: EngineKind::Raft },
        Action::AllowFollower { node: NodeId(Hash([9; 32])), allowed: true },
    ] {
        assert_eq!(network.enact(action.clone()), Err(FailureReason::BadChange), "{action:?}");
    }
}

#[test]
fn execution_enforces_signers_and_quotas() {
    let mut network = Network::upgraded();
    network.enact(Action::AllowSigners { accounts: vec![account(4)], allowed: true }).unwrap();
    network.enact(Action::SetQuota { account: account(4), per_minute: 2 }).unwrap();
    network.enact(Action::RestrictSigners { restricted: true }).unwrap();
    network.settle();
    let slots = network.root().directory().slots().clone();
    let key = (0..).map(|number: u32| witan_types::Key(number.to_string().into_bytes()));
    let key = key.take(100).find(|key| slots.owner(key) == SHARD).unwrap();
    let write = |(salt, signer)| Transaction {
        signer: account(signer),
        ..transaction(salt, vec![], vec![Op::Put { key: key.clone(), value: vec![] }])
    };
    let list: Vec<Transaction> = (100..).zip([4, 5, 4, 4]).map(write).collect();
    network.block(1, list.clone(), vec![]);
    let failure = |it: &Transaction| match network.group(1).find_transaction(&it.id()).unwrap().1.outcome {
        TransactionOutcome::Failed { reason } => Some(reason),
        _ => None,
    };
    let expected = [None, Some(FailureReason::NotPermitted), None, Some(FailureReason::QuotaExceeded)];
    assert_eq!(list.iter().map(failure).collect::<Vec<_>>(), expected);
    network.restarts_as_it_was();
}

#[test]
fn a_certificate_needs_the_threshold_of_distinct_operators() {
    let chain = Network::start().genesis.chain();
    let mut keys = [1, 2, 3, 4].map(|seed| SecretKey::from_seed([seed; 32]));
    keys.sort_by_key(SecretKey::public);
    let accounts = keys.each_ref().map(|key| witan_types::Account(key.public()));
    let authority = crate::configuration::Authority { accounts: accounts[..3].to_vec(), threshold: 2 };
    let recovery = Recovery {
        group: GroupId::ROOT,
        epoch: Epoch(2),
        engine: EngineKind::Pbft,
        height: 5,
        block_id: witan_types::BlockId::default(),
        members: vec![Survivor { place: ValidatorIndex(0), validator: candidate(7), log: log(1) }],
    };
    let unsigned = Certificate { recovery, approvals: vec![] };
    let by = |signers: &[usize]| {
        let sign =
            |it: &usize| (accounts[*it], unsigned.approval(chain, accounts[*it]).sign(&keys[*it]).signature);
        Certificate { approvals: signers.iter().map(sign).collect(), ..unsigned.clone() }
    };
    let is_valid = |certificate: Certificate| certificate.verify(chain, &authority, Scheme::Ed25519).is_ok();
    assert!(is_valid(by(&[0, 1])));
    assert!(!is_valid(by(&[0])) && !is_valid(by(&[0, 0])) && !is_valid(by(&[0, 3])));
    assert!(!is_valid(by(&[1, 0])) && !is_valid(by(&[0, 1, 2])), "only one encoding is valid");
    let later = Recovery { height: 6, ..unsigned.recovery.clone() };
    assert!(!is_valid(Certificate { recovery: later, ..by(&[0, 1]) }));
}

#[test]
fn only_an_operator_may_submit_the_first_upgrade() {
    let mut network = Network::start();
    let change = network.next(Action::Upgrade { protocol: 2 });
    let (operator, stranger) = (network.approval(1, &change), network.approval(9, &change));
    assert_eq!(network.root().permits(&operator, 0, || 0), Ok(()));
    assert_eq!(network.root().permits(&stranger, 0, || 0), Err(FailureReason::NotPermitted));
}

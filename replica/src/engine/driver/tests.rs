use super::*;
use std::time::Duration;
use witan_consensus::engine::{Instance, Setup};
use witan_consensus::hotstuff::HotStuff;
use witan_consensus::raft::{self, Raft, Record};
use witan_types::{
    BlockId, ChainId, Committee, Epoch, FaultModel, GroupId, Hash, Header, SecretKey, ValidatorIndex,
};

fn driver<E: Engine>(durable: Seq) -> Driver<E> {
    let key = SecretKey::from_seed([1; 32]);
    let instance = Instance { chain: ChainId::default(), group: GroupId(1), epoch: Epoch(1) };
    let base = Header {
        chain: instance.chain,
        group: instance.group,
        epoch: instance.epoch,
        height: 0,
        tag: 0,
        parent: BlockId::default(),
        proposer: ValidatorIndex(0),
        time_ms: 0,
        payload_root: Hash::ZERO,
    };
    let setup = Setup {
        instance,
        committee: Committee::new(vec![key.public()], FaultModel::Byzantine),
        me: ValidatorIndex(0),
        key,
        stable: base.clone(),
        stable_seal: None,
        proposers: Vec::new(),
        base,
        durable: 0,
        base_timeout: Duration::from_secs(1),
        max_timeout: Duration::from_secs(1),
        seed: 1,
    };
    Driver::new(E::open(setup, Vec::new()).0, durable, Vec::new())
}

#[test]
fn the_newest_record_outlives_any_truncation() {
    let mut driver = driver::<HotStuff>(7);
    for (wanted, expected) in [(None, None), (Some(5), Some(5)), (Some(7), Some(7)), (Some(8), Some(7))] {
        let mut outputs = Outputs { truncate: wanted, ..Outputs::default() };
        let expected = expected.map(|before| Truncation { before, stable: 0 });
        assert_eq!(driver.hold(&mut outputs), expected);
    }
}

#[test]
fn messages_wait_for_their_records_unless_marked_immediate() {
    let mut driver = driver::<Raft>(7);
    let says = |term| vec![(To::All, raft::Message::HandOver(term))];
    let persist = vec![(8, Record::Ballot(raft::Ballot { term: 2, vote: None }))];
    let mut outputs = Outputs { at_once: says(1), persist, send: says(2), ..Outputs::default() };
    assert_eq!(driver.hold(&mut outputs), None);
    let mut released = || driver.released().into_iter().map(|message| message.bytes).collect::<Vec<_>>();
    let expected = |term| vec![Message::Engine(raft::Message::HandOver(term).encode()).bytes()];
    assert_eq!(released(), expected(1));
    assert!(released().is_empty());
    assert!(driver.step(Tick::default(), Input::Durable(8)).persist.is_empty());
    assert_eq!(driver.released().into_iter().map(|it| it.bytes).collect::<Vec<_>>(), expected(2));
}

#[test]
fn the_end_of_a_view_is_known_while_its_timer_runs() {
    let at = |ms| Tick(Duration::from_millis(ms));
    let mut driver = driver::<HotStuff>(0);
    assert_eq!(driver.next_timeout(at(0)), None, "nothing waits");
    let outputs = driver.step(at(100), Input::Pending(true));
    assert!(!outputs.timers.is_empty());
    let left = driver.next_timeout(at(100)).unwrap();
    assert!(left >= Duration::from_secs(1), "{left:?}");
    assert_eq!(driver.next_timeout(at(400)), Some(left - Duration::from_millis(300)));
    assert_eq!(driver.next_timeout(at(9_000)), None, "it has fired");
    assert!(driver.step(at(500), Input::Pending(false)).timers.is_empty());
    assert_eq!(driver.next_timeout(at(500)), None, "it does not run any more");
}

//! Test vectors for the messages, records and timers of Paxos and primary-backup: see `common/vectors.rs`.

use crate::common::vectors::{block, check, wire};
use witan_consensus::replication::{Accept, Message, Point, Record};
use witan_consensus::{paxos, primary_backup};
use witan_types::{BlockId, Hash, ValidatorIndex, Wire};

const PARENT: Point = Point { height: 4, id: BlockId(Hash([3; 32])) };

fn shared<B, M>(ballot: B) -> Vec<(&'static str, Vec<u8>)>
where
    B: Copy + PartialEq + std::fmt::Debug,
    M: From<Message<B>> + Wire + PartialEq + std::fmt::Debug,
    Record<B>: Wire,
{
    let message = |message: Message<B>| wire(&M::from(message));
    vec![
        (
            "accept",
            message(Message::Accept(Accept { ballot, parent: PARENT, blocks: vec![block(0)], chosen: 3 })),
        ),
        ("accepted", message(Message::Accepted(ballot, PARENT))),
        ("missing", message(Message::Missing(ballot, PARENT))),
        ("chosen", message(Message::Chosen(ballot, 4))),
        ("preempted", message(Message::Preempted(ballot))),
        ("gone", message(Message::Gone(4))),
        ("record-promise", wire(&Record::Promise(ballot))),
        ("record-accepted", wire(&Record::Accepted(ballot, block(0)))),
        ("record-reaccepted", wire(&Record::Reaccepted(ballot, 5))),
    ]
}

#[test]
fn paxos_encodings_match_the_vectors() {
    use paxos::{Message, Promise, Timer};
    let ballot = paxos::Ballot { round: 3, leader: ValidatorIndex(1) };
    let promise =
        Promise { ballot, above: 4, accepted: vec![(ballot, block(0))], has_more: true, chosen: PARENT };
    let own = vec![
        ("probe", wire(&Message::Probe(4))),
        ("support", wire(&Message::Support(ballot))),
        ("prepare", wire(&Message::Prepare(ballot, 4))),
        ("promise", wire(&Message::Promise(promise))),
        ("hand-over", wire(&Message::HandOver(ballot))),
        ("timer-election", wire(&Timer::Election(7))),
        ("timer-heartbeat", wire(&Timer::Heartbeat(8))),
    ];
    check("paxos", &[shared::<_, Message>(ballot), own].concat());
}

#[test]
fn primary_backup_encodings_match_the_vectors() {
    use primary_backup::{Ballot, Message, Timer};
    let own = vec![("ping", wire(&Message::Ping)), ("timer", wire(&Timer(7)))];
    check("backup", &[shared::<_, Message>(Ballot { view: 3, attempt: 2 }), own].concat());
}

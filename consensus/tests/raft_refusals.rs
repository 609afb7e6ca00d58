//! Raft's message verification. Members are assumed honest, but a malformed message must still be rejected before it
//! can affect any state.

use crate::common::raft::{Stage, append, entries, point, root};
use crate::common::{base, instance};
use std::sync::Arc;
use witan_consensus::engine::Rejected;
use witan_consensus::raft::{AppendResult, Appended, End, Message, Point, Reply, Request, Term};
use witan_types::{Block, ChainId, Epoch, GroupId, Hash, Header, ValidatorIndex};

/// The reason, if any, for which member 0 rejects `message` from member 1.
fn refusal(message: Message) -> Option<Rejected> {
    Stage::raft(3, None).verify(1, 0, message).err()
}

fn log(terms: &[Term]) -> Vec<Arc<Block>> {
    entries(Stage::raft(3, None).setup(0), &base(), terms)
}

/// A copy of `block` with `change` applied to its header.
fn with_header(block: &Block, change: impl Fn(&mut Header)) -> Arc<Block> {
    let mut header = block.header.clone();
    change(&mut header);
    Arc::new(Block { header, payload: block.payload.clone() })
}

fn is_broken_log(message: Message) -> bool {
    refusal(message) == Some(Rejected::Inconsistent("entries that do not form a contiguous log"))
}

#[test]
fn well_formed_appends_are_accepted() {
    assert_eq!(refusal(append(1, root(), &[], 100)), None);
    assert_eq!(refusal(append(3, root(), &log(&[1, 1, 2, 3]), 102)), None);
    let all = log(&[1, 1, 2]);
    assert_eq!(refusal(append(5, point(&all[0]), &all[1..], 0)), None);
}

#[test]
fn non_contiguous_entries_are_refused() {
    let all = log(&[1, 2, 2]);
    assert!(is_broken_log(append(2, root(), &all[1..], 100)), "a gap below");
    assert!(
        is_broken_log(append(2, root(), &[Arc::clone(&all[0]), Arc::clone(&all[2])], 100)),
        "a gap between"
    );
    assert!(is_broken_log(append(2, root(), &[Arc::clone(&all[1]), Arc::clone(&all[0])], 100)), "no order");
    let orphan = with_header(&all[1], |header| header.parent.0 = Hash([9; 32]));
    assert!(is_broken_log(append(2, root(), &[Arc::clone(&all[0]), orphan], 100)), "another's child");
    assert!(is_broken_log(append(2, root(), &log(&[2, 1]), 100)), "terms that fall");
    let late = Point { term: 3, ..root() };
    assert!(is_broken_log(append(3, late, &log(&[2]), 100)), "a term below the one before");
    let highest = Point { height: u64::MAX, ..root() };
    assert!(is_broken_log(append(3, highest, &log(&[2]), 100)), "no height follows the highest");
}

#[test]
fn invalid_terms_are_refused() {
    let no_term = Some(Rejected::Inconsistent("an invalid term"));
    let request = |term| Request { term, end: End::default(), handed_over: false };
    for term in [0, (1 << 62) + 1, u64::MAX] {
        assert_eq!(refusal(append(term, root(), &[], 100)), no_term);
        assert_eq!(refusal(Message::PreVote(request(term))), no_term);
        assert_eq!(refusal(Message::RequestVote(request(term))), no_term);
        assert_eq!(refusal(Message::HandOver(term)), no_term);
    }
    let no_entry = Some(Rejected::Inconsistent("an entry with term 0 or a future term"));
    assert_eq!(refusal(append(1, root(), &log(&[0]), 100)), no_entry, "the base's term");
    assert_eq!(refusal(append(1, root(), &log(&[1, 2]), 100)), no_entry, "above the leader's");
    assert_eq!(refusal(append(1, Point { term: 2, ..root() }, &[], 100)), no_entry);
}

#[test]
fn blocks_of_another_chain_or_with_another_payload_are_refused() {
    let [block] = &log(&[1])[..] else { panic!("one block") };
    let changes: [fn(&mut Header); 5] = [
        |header| header.chain = ChainId(Hash([1; 32])),
        |header| header.group = GroupId(instance().group.0 + 1),
        |header| header.epoch = Epoch(instance().epoch.0 + 1),
        |header| header.payload_root = Hash([1; 32]),
        |header| header.height = 0,
    ];
    for change in changes {
        assert!(refusal(append(1, root(), &[with_header(block, change)], 100)).is_some());
    }
}

#[test]
fn all_messages_from_non_members_are_refused() {
    let stage = Stage::raft(3, None);
    let appended = Appended { term: 1, result: AppendResult::Matched(100) };
    let request = Request { term: 1, end: End::default(), handed_over: false };
    let reply = Reply { term: 1, granted: true };
    for message in [
        append(1, root(), &[], 100),
        Message::Appended(appended),
        Message::PreVote(request),
        Message::RequestVote(request),
        Message::PreVoteReply(reply),
        Message::VoteReply(reply),
        Message::HandOver(1),
        Message::Gone(300),
    ] {
        let refused = stage.verify(3, 0, message).err();
        assert_eq!(refused, Some(Rejected::NotAMember(ValidatorIndex(3))));
    }
}

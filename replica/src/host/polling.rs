//! The host's side of [reads](super::reads): its inputs, and the transport of polls.

use super::reads::{self, NoCut, Progress, Replicas, Subject, Surroundings};
use super::{Action, Host, Request};
use crate::event::{Class, Event, Now, Timer};
use crate::message::Message;
use crate::replica::Group;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use witan_types::{GroupId, NodeId};

/// Polls that travel as requests take at most half of the transport's slots, which block sync needs too.
const MAX_POLL_REQUESTS: usize = 256;
const MAX_POLL_REQUESTS_PER_PEER: usize = 16;

/// The shards that may be read.
pub(super) fn inspect(groups: &BTreeMap<GroupId, Box<dyn Group>>) -> Replicas<'_> {
    let shards = groups.iter().filter(|(id, _)| **id != GroupId::ROOT);
    shards.filter_map(|(id, group)| Some((*id, group.inspect()?))).collect()
}

/// The peers that may be sent another poll.
fn peers_with_room<'a>(
    peers: &'a BTreeSet<NodeId>,
    requests: impl Iterator<Item = &'a Request>,
) -> Cow<'a, BTreeSet<NodeId>> {
    let mut pending: BTreeMap<NodeId, usize> = BTreeMap::new();
    let polls = requests.filter(|it| it.poll.is_some());
    polls.for_each(|it| *pending.entry(it.to).or_default() += 1);
    let limit = (MAX_POLL_REQUESTS / peers.len().max(1)).clamp(1, MAX_POLL_REQUESTS_PER_PEER);
    let mut peers = Cow::Borrowed(peers);
    for (node, _) in pending.iter().filter(|(_, count)| **count >= limit) {
        peers.to_mut().remove(node);
    }
    peers
}

impl<R> Host<R> {
    /// Starts a read that reflects every block executed anywhere before this call. Exactly one [`Action::Read`] with the
    /// returned ID follows.
    pub fn read(&mut self, now: Now, subject: Subject) -> u64 {
        let (id, slots) = (self.next_id(), self.directory.slots());
        let is_hosted = |group: GroupId| self.groups.get(&group).is_some_and(|it| it.inspect().is_some());
        let has_shards = match &subject {
            Subject::Keys(keys) => keys.iter().all(|key| is_hosted(slots.owner(key))),
            Subject::Range { .. } => {
                self.directory.shards().all(|it| is_hosted(it) || slots.ranges_of(it).next().is_none())
            }
        };
        let replica = self.groups.values().find_map(|it| it.inspect()).filter(|_| has_shards);
        match replica.map_or(Err(NoCut::NotHosted), |it| self.reads.add(now.tick, id, subject, it.parameters))
        {
            Err(failure) => self.actions.push((GroupId::ROOT, Action::Read(id, Err(failure)))),
            Ok(()) if self.reads.is_collecting(now.tick) => {}
            Ok(()) => self.advance_reads(now),
        }
        id
    }

    /// The answer to a poll, or `None` for any other message. The reader needs the blocks up to the marks next.
    pub(super) fn answer_poll(&mut self, now: Now, from: NodeId, message: &Message) -> Option<Message> {
        let Message::Poll { nonce, groups } = message else { return None };
        let delaying = self.groups().filter(|(id, group)| groups.contains(id) && group.may_delay_news());
        for id in delaying.map(|(id, _)| id).collect::<Vec<GroupId>>() {
            self.step(now, id, Event::Awaited(from));
        }
        Some(reads::answer(*nonce, groups, &inspect(&self.groups)))
    }

    /// Handles a direct message, and returns whether it belonged to a poll.
    pub(super) fn on_poll_message(
        &mut self,
        now: Now,
        (from, id): (NodeId, GroupId),
        message: &Message,
    ) -> bool {
        if let Message::Marks { nonce, marks } = message {
            if self.reads.on_marks(from, *nonce, marks) {
                self.advance_reads(now);
            }
        } else if let Some(answer) = self.answer_poll(now, from, message) {
            self.actions.push((id, Action::Send(vec![from], Class::Consensus, answer.bytes())));
        } else {
            return false;
        }
        true
    }

    pub(super) fn advance_reads(&mut self, now: Now) {
        if self.reads.is_empty() {
            return;
        }
        let available = &peers_with_room(&self.upgraded, self.requests.values());
        let (replicas, peers) = (inspect(&self.groups), &self.upgraded);
        let root = self.groups.get(&GroupId::ROOT).and_then(|root| root.inspect()).map(|root| root.ledger);
        let cx = Surroundings { now: now.tick, clock_ms: now.wall_ms, replicas, root, peers, available };
        let Progress { polls, answers, timer } = self.reads.advance(&cx);
        for (node, nonce, groups) in polls {
            let Some(&group) = groups.first() else { continue };
            let message = Message::Poll { nonce, groups };
            // Only validators have links, which are faster than requests.
            let is_validator = |node: NodeId| self.directory.validators().iter().any(|it| it.node == node);
            let action = if is_validator(self.node) && is_validator(node) {
                Action::Send(vec![node], Class::Consensus, message.bytes())
            } else {
                let id = self.next_id();
                self.requests.insert(id, Request { group, to: node, sent: now.tick, poll: Some(nonce) });
                Action::Request(node, id, message)
            };
            self.actions.push((group, action));
        }
        let answers = answers.into_iter().map(|(id, cut)| Action::Read(id, cut));
        let actions = answers.chain(timer.map(|after| Action::SetTimer(Timer::Reads, after)));
        self.actions.extend(actions.map(|action| (GroupId::ROOT, action)));
    }
}

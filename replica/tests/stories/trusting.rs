//! Forwarding of client transactions by a member of a Raft group.

use crate::cluster::{GROUP, START_MS, credentials, genesis, key, node, put, without_log};
use crate::disk::Disk;
use std::time::Duration;
use witan_consensus::engine::{Instance, Tick};
use witan_consensus::raft::{Append, Message as Inner, Point, Raft};
use witan_replica::{
    Effects, Event, Group, Message, MessageVerifier, NoCache, Now, Recipient, Source, Ticket, Timer,
    open_member,
};
use witan_types::{
    BlockId, Committee, EngineKind, Epoch, FaultModel, Genesis, IdentifiedTransaction, Scheme,
    SignedTransaction, Wire,
};

/// Member 0 of three, driven by scripted messages from the others.
struct Member {
    genesis: Genesis,
    replica: Box<dyn Group>,
    verifier: MessageVerifier,
    base: BlockId,
    elapsed: Duration,
}

impl Member {
    fn new() -> Member {
        let mut genesis = genesis(3);
        genesis.permissioned = true;
        genesis.groups.iter_mut().for_each(|group| group.engine = EngineKind::Raft);
        let disk = Disk::default();
        let open = without_log(&genesis, 0, disk.clone());
        let now = Now { tick: Tick(Duration::ZERO), wall_ms: START_MS };
        let (replica, _, effects) = open_member(open, credentials(&genesis, Some(key(0))), now).unwrap();
        effects.writes.into_iter().for_each(|(_, write)| disk.write(write));
        let keys = genesis.validators.iter().map(|validator| validator.key).collect();
        let committee = Committee::new(keys, FaultModel::Crash).under(Scheme::StandIn);
        let instance = Instance { chain: genesis.chain(), group: GROUP, epoch: Epoch(1) };
        let nodes: Vec<_> = genesis.validators.iter().map(|validator| validator.node).collect();
        let verifier = MessageVerifier::new::<Raft>(instance, committee, &nodes, [].into());
        let base = genesis.base_header(GROUP).id();
        Member { genesis, replica, verifier, base, elapsed: Duration::ZERO }
    }

    fn step(&mut self, event: Event) -> Effects {
        self.elapsed += Duration::from_millis(10);
        let wall_ms = START_MS + self.elapsed.as_millis() as u64;
        self.replica.step(Now { tick: Tick(self.elapsed), wall_ms }, event)
    }

    /// Delivers a member's claim to lead this term.
    fn hears_leader(&mut self, place: usize, term: u64) -> Effects {
        let prev = Point { height: 0, term: 0, id: self.base };
        let append = Inner::Append(Append { term, prev, entries: Vec::new(), commit: 0 });
        let bytes = Message::Engine(append.encode()).bytes();
        let judged = self.verifier.verify(&NoCache, node(place), &bytes).unwrap();
        self.step(Event::Message(Source::Node(node(place)), judged))
    }

    /// Delivers a transaction from another member, and returns the forwarded transactions.
    fn gets(
        &mut self,
        source: Source,
        signed: &SignedTransaction,
    ) -> Vec<(Recipient, Vec<SignedTransaction>)> {
        let bytes = Message::Transactions(vec![IdentifiedTransaction::from(signed.clone())]).bytes();
        let judged = self.verifier.verify(&NoCache, source.node(), &bytes).unwrap();
        handed_over(self.step(Event::Message(source, judged)))
    }

    /// Submits a client transaction, and runs until the buffered transactions are sent.
    fn submit(&mut self, salt: u64) -> (SignedTransaction, Vec<(Recipient, Vec<SignedTransaction>)>) {
        let signed = put(&self.genesis, salt, START_MS + 60_000);
        let event = Event::Submit(Ticket(salt), vec![IdentifiedTransaction::from(signed.clone())]);
        let mut sent = handed_over(self.step(event));
        sent.extend(handed_over(self.step(Event::Timer(Timer::Gather))));
        (signed, sent)
    }
}

/// Returns the forwarded transactions with their recipients.
fn handed_over(effects: Effects) -> Vec<(Recipient, Vec<SignedTransaction>)> {
    let sent =
        effects.send.into_iter().filter_map(|outgoing| match Message::decode(&outgoing.bytes).unwrap() {
            Message::Transactions(list) => {
                Some((outgoing.to, list.into_iter().map(|known| SignedTransaction::clone(&known)).collect()))
            }
            _ => None,
        });
    sent.collect()
}

#[test]
fn a_follower_forwards_only_to_the_leader_and_resends_pending_transactions_to_a_new_one() {
    let mut member = Member::new();
    let (first, sent) = member.submit(1);
    assert_eq!(sent, [(Recipient::Validators, vec![first.clone()])], "nobody leads yet");
    let again = handed_over(member.hears_leader(1, 1));
    assert_eq!(again, [(Recipient::Node(node(1)), vec![first.clone()])]);
    assert_eq!(handed_over(member.hears_leader(1, 1)), [], "it has them");
    let again = handed_over(member.hears_leader(1, 2));
    assert_eq!(again, [(Recipient::Node(node(1)), vec![first.clone()])], "it may have lost them since");
    let (second, sent) = member.submit(2);
    assert_eq!(sent, [(Recipient::Node(node(1)), vec![second.clone()])]);
    let again = handed_over(member.hears_leader(2, 3));
    let expected = vec![first, second];
    assert_eq!(again, [(Recipient::Node(node(2)), expected.clone())]);
    assert_eq!(handed_over(member.step(Event::Leaving)), [(Recipient::Validators, expected)]);
}

#[test]
fn a_follower_forwards_a_peers_transaction_once_in_case_the_peer_cannot_reach_the_leader() {
    let mut member = Member::new();
    let [early, first, second, third] =
        [1, 2, 3, 4].map(|salt| put(&member.genesis, salt, START_MS + 60_000));
    let from_2 = Source::Node(node(2));
    assert_eq!(member.gets(from_2, &early), [], "nobody leads yet");
    let to_leader = Recipient::Node(node(1));
    assert_eq!(handed_over(member.hears_leader(1, 1)), [(to_leader, vec![early])]);
    assert_eq!(member.gets(from_2, &first), [(to_leader, vec![first.clone()])]);
    assert_eq!(member.gets(from_2, &first), [], "said again, it is no news");
    assert_eq!(member.gets(Source::Node(node(1)), &second), [], "the leader has it");
    assert_eq!(member.gets(Source::Gossip(node(2)), &third), [], "gossip reaches the leader too");
}

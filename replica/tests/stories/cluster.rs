//! An in-memory group: its nodes, their disks, and a network without latency.

use crate::disk::Disk;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{Evidence, Instance, Seq, Tick};
use witan_consensus::hotstuff::HotStuff;
use witan_ledger::mempool::Limits;
use witan_ledger::{Directory, LedgerError, Store};
use witan_replica::{
    Admission, Credentials, Effects, Event, Group, GroupStatus, Identity, LedgerWrite, LogHead, Message,
    MessageVerifier, NoCache, Notice, Now, Open, OtherGroup, Recipient, Source, Ticket, Timer, Truncation,
    VerifiedMessage, WriteSeq, open_member,
};
use witan_types::genesis::{GenesisGroup, GenesisValidator, Operators, Parameters};
use witan_types::{
    Account, Committee, EngineKind, Epoch, FaultModel, Genesis, GroupId, Hash, Height, IdentifiedTransaction,
    Key, NodeId, Op, Scheme, SecretKey, SignedTransaction, Transaction, Wire,
};

/// The wall clock when a run starts.
pub(crate) const START_MS: u64 = 1_000_000_000;
pub(crate) const GROUP: GroupId = GroupId(1);

pub(crate) fn key(place: usize) -> SecretKey {
    SecretKey::from_seed([place as u8 + 1; 32]).under(Scheme::StandIn)
}

pub(crate) fn node(place: usize) -> NodeId {
    NodeId(Hash([place as u8 + 101; 32]))
}

pub(crate) fn client() -> SecretKey {
    SecretKey::from_seed([77; 32]).under(Scheme::StandIn)
}

pub(crate) fn genesis(validators: usize) -> Genesis {
    let validator = |place: usize| GenesisValidator {
        name: format!("n{place}"),
        key: key(place).public(),
        node: node(place),
    };
    let group = |id| GenesisGroup::of_all(GroupId(id), EngineKind::HotStuff);
    Genesis {
        name: "stories".into(),
        time_ms: START_MS,
        devnet: true,
        permissioned: false,
        validators: (0..validators).map(validator).collect(),
        followers: Vec::new(),
        operators: Operators::default(),
        groups: vec![group(0), group(1)],
        balances: vec![],
        parameters: Parameters::default(),
    }
}

/// The state of a node that has this ledger and no consensus log.
pub(crate) fn without_log(genesis: &Genesis, place: usize, store: Disk) -> Open<'_, Disk> {
    Open {
        genesis,
        group: GROUP,
        identity: Identity { node: node(place), validator: None },
        store,
        records: Vec::new(),
        stable: 0,
        batches: Vec::new(),
        min_batch_bytes: witan_replica::MIN_BATCH_BYTES,
        mempool: Limits::default(),
        seed: place as u64,
        scheme: Scheme::StandIn,
    }
}

/// The credentials of a new node that skips screening.
pub(crate) fn credentials(genesis: &Genesis, key: Option<SecretKey>) -> Credentials {
    let (keys, directory) = (key.into_iter().collect(), Arc::new(Directory::first(genesis)));
    Credentials { keys, head: None, lost: None, screens: false, entropy: [0; 32], directory }
}

pub(crate) fn verifier(genesis: &Genesis) -> MessageVerifier {
    verifier_under(genesis, FaultModel::Byzantine)
}

/// Returns the verifier of a group with this fault model.
pub(crate) fn verifier_under(genesis: &Genesis, faults: FaultModel) -> MessageVerifier {
    verifier_among(genesis, faults, BTreeMap::new())
}

/// Like `verifier_under`, but the verifier also knows other groups.
pub(crate) fn verifier_among(
    genesis: &Genesis,
    faults: FaultModel,
    others: BTreeMap<GroupId, OtherGroup>,
) -> MessageVerifier {
    verifier_of(GROUP, genesis, faults, others)
}

/// Returns the verifier of any group formed by these validators.
pub(crate) fn verifier_of(
    group: GroupId,
    genesis: &Genesis,
    faults: FaultModel,
    others: BTreeMap<GroupId, OtherGroup>,
) -> MessageVerifier {
    let keys = genesis.validators.iter().map(|validator| validator.key).collect();
    let committee = Committee::new(keys, faults).under(Scheme::StandIn);
    let instance = Instance { chain: genesis.chain(), group, epoch: Epoch(1) };
    let nodes: Vec<NodeId> = genesis.validators.iter().map(|validator| validator.node).collect();
    MessageVerifier::new::<HotStuff>(instance, committee, &nodes, others)
}

/// A transaction that sets a key to its salt.
pub(crate) fn put(genesis: &Genesis, salt: u64, expires_at_ms: u64) -> SignedTransaction {
    put_at(Key::from("key"), genesis, salt, expires_at_ms)
}

/// A transaction that sets this key to its salt.
pub(crate) fn put_at(key: Key, genesis: &Genesis, salt: u64, expires_at_ms: u64) -> SignedTransaction {
    let op = Op::Put { key, value: salt.to_be_bytes().to_vec() };
    let signer = Account(client().public());
    Transaction { chain: genesis.chain(), signer, salt, expires_at_ms, checks: vec![], ops: vec![op] }
        .sign(&client())
}

/// One node: its replica, host state and disks.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) replica: Option<Box<dyn Group>>,
    pub(crate) disk: Disk,
    log: BTreeMap<Seq, Vec<u8>>,
    head: Option<LogHead>,
    stable: Height,
    pub(crate) batches: BTreeMap<u64, Vec<u8>>,
    timers: BTreeMap<Timer, Duration>,
    /// While set, writes queue here and do not become durable.
    pub(crate) log_stalls: bool,
    /// While set, batches do not become durable.
    pub(crate) batches_stall: bool,
    stalled: Vec<(Seq, Vec<u8>)>,
    /// While set, seal writes are dropped.
    pub(crate) loses_seals: bool,
    /// While set, ledger writes are not acknowledged.
    pub(crate) ledger_stalls: bool,
    /// While set, ledger writes are readable but not durable.
    pub(crate) ledger_unsynced: bool,
    /// The offset of this node's wall clock from all others.
    pub(crate) clock_ahead_ms: u64,
    pub(crate) sent: Vec<Message>,
    pub(crate) gossiped: Vec<Message>,
    pub(crate) asked: Vec<(NodeId, Message)>,
    pub(crate) replies: Vec<(Ticket, Message)>,
    pub(crate) admissions: Vec<Admission>,
    pub(crate) notices: Vec<Notice>,
    pub(crate) accused: Vec<Evidence>,
    /// Whether to screen a member without consensus records on startup, as a real node does.
    pub(crate) screens: bool,
    pub(crate) signed_before: Option<Height>,
}

impl Node {
    fn new() -> Node {
        Node {
            replica: None,
            disk: Disk::default(),
            log: BTreeMap::new(),
            head: None,
            stable: 0,
            batches: BTreeMap::new(),
            timers: BTreeMap::new(),
            log_stalls: false,
            batches_stall: false,
            stalled: vec![],
            loses_seals: false,
            ledger_stalls: false,
            ledger_unsynced: false,
            clock_ahead_ms: 0,
            sent: vec![],
            gossiped: vec![],
            asked: vec![],
            replies: vec![],
            admissions: vec![],
            notices: vec![],
            accused: vec![],
            screens: false,
            signed_before: None,
        }
    }
}

/// Messages in flight, with their recipients.
type Parcel = (usize, Event);
/// Decides whether the network drops a message between two node indexes.
pub(crate) type Loses = fn(usize, usize, &Message) -> bool;

#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) genesis: Genesis,
    pub(crate) nodes: Vec<Node>,
    pub(crate) verifier: MessageVerifier,
    /// The size in bytes from which transactions are sent in batches.
    pub(crate) min_batch_bytes: usize,
    pub(crate) elapsed: Duration,
    pub(crate) loses: Loses,
    pub(crate) on_the_way: VecDeque<Parcel>,
    links: BTreeSet<(usize, usize)>,
    next_ticket: u64,
}

impl Cluster {
    /// Opens validators, then followers, without connecting them.
    pub(crate) fn of(validators: usize, followers: usize) -> Cluster {
        Cluster::of_genesis(genesis(validators), followers)
    }

    /// Opens the validators of a genesis, then followers, without connecting them.
    pub(crate) fn of_genesis(genesis: Genesis, followers: usize) -> Cluster {
        let nodes = genesis.validators.len() + followers;
        let mut cluster = Cluster {
            verifier: verifier(&genesis),
            min_batch_bytes: witan_replica::MIN_BATCH_BYTES,
            genesis,
            nodes: (0..nodes).map(|_| Node::new()).collect(),
            elapsed: Duration::ZERO,
            loses: |_, _, _| false,
            on_the_way: VecDeque::new(),
            links: BTreeSet::new(),
            next_ticket: 0,
        };
        (0..nodes).for_each(|place| cluster.open(place).unwrap());
        cluster
    }

    /// Opens and connects the nodes, and runs until the first block exists.
    pub(crate) fn running(validators: usize, followers: usize) -> Cluster {
        let mut cluster = Cluster::of(validators, followers);
        cluster.connect_all();
        cluster.run(Duration::from_millis(200));
        cluster
    }

    pub(crate) fn now(&self) -> Now {
        Now { tick: Tick(self.elapsed), wall_ms: START_MS + self.elapsed.as_millis() as u64 }
    }

    /// Starts a node from its disks.
    pub(crate) fn open(&mut self, place: usize) -> Result<(), LedgerError> {
        let is_validator = place < self.genesis.validators.len();
        let node_state = &mut self.nodes[place];
        node_state.timers.clear();
        let open = Open {
            records: node_state.log.iter().map(|(seq, bytes)| (*seq, bytes.clone())).collect(),
            stable: node_state.stable,
            batches: node_state.batches.iter().map(|(number, bytes)| (*number, bytes.clone())).collect(),
            min_batch_bytes: self.min_batch_bytes,
            ..without_log(&self.genesis, place, node_state.disk.clone())
        };
        let now = Now { tick: Tick(self.elapsed), wall_ms: START_MS + self.elapsed.as_millis() as u64 };
        let credentials = Credentials {
            head: node_state.head.clone(),
            screens: node_state.screens,
            ..credentials(&self.genesis, is_validator.then(|| key(place)))
        };
        let (replica, _, effects) = open_member(open, credentials, now)?;
        node_state.replica = Some(replica);
        self.obey(place, effects);
        Ok(())
    }

    /// Stops a node and drops the messages in flight to it.
    pub(crate) fn crash(&mut self, place: usize) {
        self.nodes[place].replica = None;
        self.nodes[place].stalled.clear();
        (0..self.nodes.len()).for_each(|other| self.disconnect(place, other));
        self.on_the_way.retain(|(to, _)| *to != place);
    }

    /// Stops a node and erases everything except its key.
    pub(crate) fn wipe(&mut self, place: usize) {
        self.crash(place);
        self.nodes[place] = Node { screens: true, ..Node::new() };
    }

    pub(crate) fn restart(&mut self, place: usize) {
        self.open(place).unwrap();
        (0..self.nodes.len()).for_each(|other| self.connect(place, other));
    }

    pub(crate) fn connect(&mut self, one: usize, other: usize) {
        if one != other && self.links.insert((one.min(other), one.max(other))) {
            self.on_the_way.push_back((one, Event::PeerUp(node(other))));
            self.on_the_way.push_back((other, Event::PeerUp(node(one))));
        }
    }

    pub(crate) fn disconnect(&mut self, one: usize, other: usize) {
        if self.links.remove(&(one.min(other), one.max(other))) {
            self.on_the_way.push_back((one, Event::PeerDown(node(other))));
            self.on_the_way.push_back((other, Event::PeerDown(node(one))));
        }
    }

    pub(crate) fn connect_all(&mut self) {
        for one in 0..self.nodes.len() {
            (0..one).for_each(|other| self.connect(one, other));
        }
    }

    pub(crate) fn isolate(&mut self, place: usize) {
        (0..self.nodes.len()).for_each(|other| self.disconnect(place, other));
    }

    pub(crate) fn status(&self, place: usize) -> GroupStatus {
        self.nodes[place].replica.as_ref().unwrap().status(self.now())
    }

    pub(crate) fn height(&self, place: usize) -> Height {
        self.status(place).tip.height
    }

    /// A put that expires in a minute.
    pub(crate) fn put(&self, salt: u64) -> SignedTransaction {
        put(&self.genesis, salt, self.now().wall_ms + 60_000)
    }

    /// Submits a transaction at a node and returns the admission result.
    pub(crate) fn submit(&mut self, place: usize, transaction: &SignedTransaction) -> Admission {
        let pooled = IdentifiedTransaction::from(transaction.clone());
        self.next_ticket += 1;
        self.step(place, Event::Submit(Ticket(self.next_ticket), vec![pooled]));
        self.nodes[place].admissions.pop().unwrap()
    }

    /// Submits a transaction and runs until a block includes it.
    pub(crate) fn execute(&mut self, place: usize, salt: u64) -> SignedTransaction {
        let transaction = self.put(salt);
        assert_eq!(self.submit(place, &transaction), Admission::Pending);
        self.run(Duration::from_millis(20));
        transaction
    }

    pub(crate) fn judged(&self, from: usize, message: &Message) -> VerifiedMessage {
        self.verifier.verify(&NoCache, node(from), &message.bytes()).unwrap()
    }

    /// Delivers a message immediately.
    pub(crate) fn tell(&mut self, from: usize, to: usize, message: &Message) {
        let event = Event::Message(Source::Node(node(from)), self.judged(from, message));
        self.step(to, event);
    }

    /// Delivers a request immediately and returns all responses.
    pub(crate) fn ask(&mut self, from: usize, to: usize, message: &Message) -> Vec<Message> {
        self.next_ticket += 1;
        let ticket = Ticket(self.next_ticket);
        let event = Event::Message(Source::Request(node(from), ticket), self.judged(from, message));
        self.step(to, event);
        let replies = std::mem::take(&mut self.nodes[to].replies);
        replies.into_iter().filter(|(to, _)| *to == ticket).map(|(_, answer)| answer).collect()
    }

    pub(crate) fn step(&mut self, place: usize, event: Event) {
        let mut now = self.now();
        now.wall_ms += self.nodes[place].clock_ahead_ms;
        if let Some(replica) = &mut self.nodes[place].replica {
            let effects = replica.step(now, event);
            self.obey(place, effects);
        }
    }

    /// Applies effects. Writes become durable in the next event.
    pub(crate) fn obey(&mut self, place: usize, effects: Effects) {
        if let Some(head) = effects.head {
            self.nodes[place].head = Some(*head);
        }
        self.persist(place, effects.persist, effects.truncate);
        self.persist_batches(place, effects.batches, &effects.forget_batches);
        self.write(place, effects.writes);
        for outgoing in effects.send {
            let message = Message::decode(&outgoing.bytes).unwrap();
            self.nodes[place].sent.push(message.clone());
            let is_meant = |to: usize| match outgoing.to {
                Recipient::Validators => to < self.genesis.validators.len(),
                Recipient::Node(id) => id == node(to),
            };
            let recipients: Vec<usize> = (0..self.nodes.len()).filter(|to| is_meant(*to)).collect();
            for to in recipients {
                self.send(place, to, &message);
            }
        }
        for (to, message) in effects.requests {
            self.nodes[place].asked.push((to, message.clone()));
            self.request(place, to, &message);
        }
        let elapsed = self.elapsed;
        let node_state = &mut self.nodes[place];
        node_state.timers.extend(effects.timers.into_iter().map(|(timer, after)| (timer, elapsed + after)));
        node_state.gossiped.extend(effects.gossip);
        node_state.replies.extend(effects.replies);
        node_state.admissions.extend(effects.admissions.into_iter().flat_map(|(_, list)| list));
        node_state.notices.extend(effects.notices);
        node_state.accused.extend(effects.accuse);
        node_state.signed_before = node_state.signed_before.or(effects.signed_before);
    }

    fn persist(&mut self, place: usize, records: Vec<(Seq, Vec<u8>)>, truncate: Option<Truncation>) {
        let node_state = &mut self.nodes[place];
        node_state.stalled.extend(records);
        if node_state.log_stalls {
            return;
        }
        let records = std::mem::take(&mut node_state.stalled);
        let newest = records.last().map(|(seq, _)| *seq);
        node_state.log.extend(records);
        if let Some(Truncation { before, stable }) = truncate {
            (node_state.log, node_state.stable) = (node_state.log.split_off(&before), stable);
        }
        if let Some(seq) = newest {
            self.on_the_way.push_back((place, Event::Durable(seq)));
        }
    }

    fn persist_batches(&mut self, place: usize, batches: Vec<(u64, Vec<u8>)>, forgotten: &[u64]) {
        let newest = batches.last().map(|(number, _)| *number);
        if self.nodes[place].batches_stall {
            return;
        }
        let held = &mut self.nodes[place].batches;
        held.extend(batches);
        held.retain(|number, _| !forgotten.contains(number));
        self.on_the_way.extend(newest.map(|number| (place, Event::BatchesDurable(number))));
    }

    /// Ends a stall of the log.
    pub(crate) fn flush_log(&mut self, place: usize) {
        self.nodes[place].log_stalls = false;
        self.persist(place, vec![], None);
    }

    /// Flushes the writes as one batch.
    fn write(&mut self, place: usize, writes: Vec<(WriteSeq, LedgerWrite)>) {
        let node = &mut self.nodes[place];
        let lost = |write: &LedgerWrite| node.loses_seals && matches!(write, LedgerWrite::Seal(_));
        let mut written = None;
        for (seq, write) in writes.into_iter().take_while(|(_, write)| !lost(write)) {
            node.disk.write(write);
            written = Some(seq);
        }
        let (is_synced, stalls) = (!node.ledger_unsynced, node.ledger_stalls);
        let written = written.filter(|_| !stalls);
        self.on_the_way.extend(written.map(|seq| (place, Event::Written(seq))));
        let durable = written.filter(|_| is_synced);
        self.on_the_way.extend(durable.map(|seq| (place, Event::LedgerDurable(seq))));
    }

    fn is_linked(&self, one: usize, other: usize) -> bool {
        self.links.contains(&(one.min(other), one.max(other)))
    }

    fn send(&mut self, from: usize, to: usize, message: &Message) {
        if self.is_linked(from, to) && !(self.loses)(from, to, message) {
            let event = Event::Message(Source::Node(node(from)), self.judged(from, message));
            self.on_the_way.push_back((to, event));
        }
    }

    fn request(&mut self, from: usize, to: NodeId, message: &Message) {
        let place = (0..self.nodes.len()).find(|place| node(*place) == to).unwrap();
        if !self.is_linked(from, place) || (self.loses)(from, place, message) {
            self.on_the_way.push_back((from, Event::RequestFailed(to)));
            return;
        }
        for answer in self.ask(from, place, message) {
            self.send(place, from, &answer);
        }
    }

    /// Delivers the messages in flight and all that they trigger.
    pub(crate) fn deliver(&mut self) {
        for _ in 0..200_000 {
            let Some((to, event)) = self.on_the_way.pop_front() else { return };
            self.step(to, event);
        }
        panic!("this group never comes to rest");
    }

    /// Advances time, firing timers in order.
    pub(crate) fn run(&mut self, time: Duration) {
        let end = self.elapsed + time;
        self.deliver();
        while let Some((at, place, timer)) = self.next_timer().filter(|(at, ..)| *at <= end) {
            self.elapsed = self.elapsed.max(at);
            self.nodes[place].timers.remove(&timer);
            self.step(place, Event::Timer(timer));
            self.deliver();
        }
        self.elapsed = end;
    }

    fn next_timer(&self) -> Option<(Duration, usize, Timer)> {
        let running = self.nodes.iter().enumerate().filter(|(_, node)| node.replica.is_some());
        let timers = running
            .flat_map(|(place, node)| node.timers.iter().map(move |(timer, at)| (*at, place, timer.clone())));
        timers.min()
    }

    /// Asserts that all nodes have the same sealed chain up to this height.
    pub(crate) fn assert_sealed_alike(&self, height: Height) {
        let sealed = |place: usize| {
            self.nodes[place]
                .disk
                .read(|store| (store.outcome(height), store.seal(height).map(|seal| seal.outcome)))
        };
        for place in 0..self.nodes.len() {
            let (executed, sealed_here) = sealed(place);
            assert!(executed.is_some(), "node {place} has no block {height}");
            assert_eq!(executed, sealed_here, "node {place} holds a seal of block {height}");
            assert_eq!(executed, sealed(0).0, "node {place} agrees on block {height}");
        }
    }
}

/// Returns the latest proposal by any of nodes 0 to 3.
pub(crate) fn proposal(cluster: &Cluster) -> (usize, witan_consensus::hotstuff::Proposal) {
    use witan_consensus::hotstuff::Message as Inner;
    let sent = cluster.nodes.iter().enumerate().flat_map(|(place, node)| {
        node.sent.iter().filter_map(move |message| match message {
            Message::Engine(bytes) => match Inner::decode(bytes).unwrap() {
                Inner::Proposal(proposal) => Some((place, proposal)),
                _ => None,
            },
            _ => None,
        })
    });
    sent.max_by_key(|(_, proposal)| proposal.block.header.height).unwrap()
}

//! A simulated cluster of one engine under a seeded scheduler, with delayed, lost and duplicated messages, crashes
//! between any two records, and slow disks. It checks the safety invariants at every step.

use super::Subject;
use super::fixtures::{Choices, sealed, setup};
use crate::engine::{
    Draft, Engine, Input, Outputs, PROPOSERS_A_MEMBER, Seq, Setup, Suspicion, Tick, To, Turn, Verdict,
};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use witan_types::{BlockId, Header, Height, Payload, Seal, ValidatorIndex, View, Wire};

/// The rates of injected faults, and the network and disk latencies.
#[derive(Clone, Copy, Debug)]
pub struct Weather {
    /// On average, one in this many messages is lost; 0 for none.
    pub lost_once_in: u64,
    /// On average, one in this many messages is duplicated; 0 for none.
    pub twice_once_in: u64,
    /// The maximum message delay, in milliseconds.
    pub delay_ms: u64,
    /// On average, a member crashes once in this many events; 0 for never.
    pub crash_once_in: u64,
    /// The maximum latency of a disk write, in milliseconds.
    pub disk_ms: u64,
}

impl Weather {
    /// Short delays and no faults.
    pub const FAIR: Weather =
        Weather { lost_once_in: 0, twice_once_in: 0, delay_ms: 20, crash_once_in: 0, disk_ms: 5 };
    /// Long delays, lost and duplicated messages, and crashes.
    pub const FOUL: Weather =
        Weather { lost_once_in: 8, twice_once_in: 10, delay_ms: 600, crash_once_in: 400, disk_ms: 60 };
}

/// A scheduled event. A `life` field holds the node's crash count at the time of scheduling. The event is ignored if
/// the node has crashed since.
enum Event<E: Engine> {
    Arrives { from: usize, to: usize, bytes: Vec<u8> },
    Fires { node: usize, life: u32, timer: E::Timer, set: u64 },
    Drafted { node: usize, life: u32, turn: Turn, number: u64 },
    ValidationDone { node: usize, life: u32, id: BlockId },
    Synced { node: usize, life: u32 },
    Restarts { node: usize },
    Stabilises { node: usize, life: u32, header: Header },
    IsBehind { node: usize, life: u32, height: Height },
    Reported { node: usize, suspicion: Suspicion },
    ViewSealed { node: usize },
}

/// Outputs that are held until the record `after` is durable.
struct Waiting<E: Engine> {
    after: Option<Seq>,
    outputs: Outputs<E>,
}

/// A member with its disk.
struct Node<E: Engine> {
    setup: Setup,
    engine: Option<E>,
    life: u32,
    disk: Vec<(Seq, Vec<u8>)>,
    unsynced: VecDeque<(Seq, Vec<u8>)>,
    waiting: VecDeque<Waiting<E>>,
    timers: BTreeMap<E::Timer, u64>,
    /// A payload request that is deferred until there is work.
    turn: Option<Turn>,
    newest_turn: u64,
    /// The last height that was decided or fetched. A restart resets it to `durable`.
    last_decided: Height,
    /// The height up to which the host has fetched final blocks from peers, bypassing the engine. The engine's outputs
    /// wait for an fsync, so its decisions for these heights may still reach the host afterwards.
    fetched: Height,
    /// The height up to which the ledger has executed and flushed blocks.
    durable: Height,
    stable: Header,
    stable_seal: Option<Seal>,
    commitments: BTreeMap<String, String>,
    /// Whether this member's report of failed peers is on its way to the service that assigns primary-backup views.
    is_reporting: bool,
}

/// A simulated group that runs one engine, including the members' hosts and the service that assigns primary-backup
/// views. It panics when a safety property is violated.
pub struct Cluster<E: Engine> {
    subject: Subject<E>,
    view: View,
    nodes: Vec<Node<E>>,
    events: BTreeMap<(Duration, u64), Event<E>>,
    now: Duration,
    count: u64,
    choices: Choices,
    /// The current fault rates and latencies.
    pub weather: Weather,
    cut: Option<usize>,
    /// A one-way link `(from, to)` that drops all messages.
    cut_line: Option<(usize, usize)>,
    /// Whether the hosts report pending work.
    work: bool,
    /// The blocks that any member has decided, by height.
    pub chain: BTreeMap<Height, Header>,
    /// Whether hosts periodically report decided blocks as [`Input::Stable`], which lets engines truncate their logs.
    pub stabilises: bool,
    /// Messages sent.
    pub sent: u64,
}

impl<E: Engine> std::fmt::Debug for Cluster<E> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "a cluster of {} at height {}", self.nodes.len(), self.highest())
    }
}

impl<E: Engine> Cluster<E> {
    /// Starts `size` members.
    pub fn new(subject: &Subject<E>, size: usize, seed: u64, weather: Weather) -> Cluster<E> {
        let (scheme, max_timeout) = (subject.scheme, subject.max_timeout);
        let nodes = (0..size).map(|place| {
            let setup = Setup { max_timeout, ..setup::<E>(place, size, scheme, seed) };
            let base = setup.base.clone();
            Node {
                engine: None,
                life: 0,
                disk: Vec::new(),
                unsynced: VecDeque::new(),
                waiting: VecDeque::new(),
                timers: BTreeMap::new(),
                turn: None,
                newest_turn: 0,
                last_decided: base.height,
                fetched: base.height,
                durable: base.height,
                stable: base,
                stable_seal: None,
                commitments: BTreeMap::new(),
                is_reporting: false,
                setup,
            }
        });
        let mut cluster = Cluster {
            subject: subject.clone(),
            view: View::first(size),
            nodes: nodes.collect(),
            events: BTreeMap::new(),
            now: Duration::ZERO,
            count: 0,
            choices: Choices(seed),
            weather,
            cut: None,
            cut_line: None,
            work: true,
            chain: BTreeMap::new(),
            stabilises: true,
            sent: 0,
        };
        (0..size).for_each(|node| cluster.start(node));
        cluster
    }

    /// Processes up to `events` events. Returns false if the queue runs out first.
    pub fn run(&mut self, events: usize) -> bool {
        (0..events).all(|_| self.process_event())
    }

    /// Stops injecting faults, removes partitions, and restarts all stopped members.
    pub fn heal(&mut self) {
        self.weather = Weather::FAIR;
        self.cut = None;
        self.cut_line = None;
        for node in 0..self.nodes.len() {
            if self.nodes[node].engine.is_none() {
                self.start(node);
            }
        }
    }

    /// Sets whether the hosts have pending work.
    pub fn set_work(&mut self, work: bool) {
        self.work = work;
        for node in 0..self.nodes.len() {
            self.deliver(node, Input::Pending(work));
            let turn = self.nodes[node].turn.take_if(|_| work);
            turn.into_iter().for_each(|turn| self.answer(node, turn));
        }
    }

    /// Crashes a member. [`Cluster::heal`] restarts it.
    pub fn stop(&mut self, node: usize) {
        let host = &mut self.nodes[node];
        host.engine = None;
        host.life += 1;
        host.unsynced.clear();
        host.waiting.clear();
        host.timers.clear();
        host.turn = None;
        // In half of the crashes, the peers see the connection close. In the other half, they are not notified.
        if host.life.is_multiple_of(2) {
            let me = host.setup.me;
            (0..self.nodes.len()).for_each(|peer| self.deliver(peer, Input::Disconnected(me)));
        }
    }

    /// Partitions the members with an index below `place` from the others.
    pub fn cut_at(&mut self, place: usize) {
        self.cut = Some(place);
    }

    /// Drops all messages from one member to another, in that direction only.
    pub fn cut_line(&mut self, from: usize, to: usize) {
        self.cut_line = Some((from, to));
    }

    /// The decided height of the member that is furthest behind, among the running members of the current view.
    pub fn lowest(&self) -> Height {
        let members = self.nodes.iter().filter(|node| self.view.members.contains(node.setup.me));
        let running = members.filter_map(|node| node.engine.as_ref());
        running.map(|engine| engine.status().decided).min().unwrap()
    }

    /// The highest height that any member has decided.
    pub fn highest(&self) -> Height {
        self.chain.keys().next_back().copied().unwrap_or(100)
    }

    /// The elapsed simulated time, in milliseconds.
    pub fn now_ms(&self) -> u128 {
        self.now.as_millis()
    }

    fn at(&mut self, delay_ms: u64, event: Event<E>) {
        self.count += 1;
        self.events.insert((self.now + Duration::from_millis(delay_ms), self.count), event);
    }

    fn process_event(&mut self) -> bool {
        let Some(((when, _), event)) = self.events.pop_first() else { return false };
        self.now = when;
        if self.weather.crash_once_in > 0 && self.choices.once_in(self.weather.crash_once_in) {
            let node = self.choices.place(self.nodes.len());
            self.crash(node);
        }
        match event {
            Event::Arrives { from, to, bytes } => self.arrive(from, to, &bytes),
            Event::Fires { node, life, timer, set } => {
                if self.nodes[node].life == life && self.nodes[node].timers.get(&timer) == Some(&set) {
                    self.deliver(node, Input::Timeout(timer));
                }
            }
            Event::Drafted { node, life, turn, number } => {
                // Answer only the node's latest payload request, and only if the node has not crashed since.
                if self.nodes[node].life == life && self.nodes[node].newest_turn == number {
                    self.answer(node, turn);
                }
            }
            Event::ValidationDone { node, life, id } => {
                if self.nodes[node].life == life {
                    self.deliver(node, Input::Validated(id, Verdict::Valid));
                }
            }
            Event::Synced { node, life } => {
                if self.nodes[node].life == life {
                    self.sync(node);
                }
            }
            Event::Stabilises { node, life, header } => {
                if self.nodes[node].life == life && header.height > self.nodes[node].stable.height {
                    self.make_stable(node, &header);
                }
            }
            Event::IsBehind { node, life, height } => {
                if self.nodes[node].life == life {
                    self.catch_up_by_seals(node, height);
                }
            }
            Event::Restarts { node } => {
                if self.nodes[node].engine.is_none() {
                    self.start(node);
                }
            }
            Event::Reported { node, suspicion } => self.change_view(node, &suspicion),
            Event::ViewSealed { node } => self.deliver(node, Input::View(self.view)),
        }
        true
    }

    /// Simulates the service that assigns primary-backup views (the root group, in a real network). When `node` validly
    /// reports peers as failed, the service issues a new view.
    fn change_view(&mut self, node: usize, suspicion: &Suspicion) {
        self.nodes[node].is_reporting = false;
        let is_valid = suspicion.view == self.view.number && (suspicion.has_block || self.chain.is_empty());
        if let Some(next) =
            self.view.after(self.nodes[node].setup.me, &suspicion.suspects).filter(|_| is_valid)
        {
            self.view = next;
            (0..self.nodes.len()).for_each(|node| self.announce_view(node));
        }
    }

    fn announce_view(&mut self, node: usize) {
        if self.view.number > 1 {
            let delay = self.choices.below(4 * self.weather.delay_ms);
            self.at(delay, Event::ViewSealed { node });
        }
    }

    /// Answers a payload request if there is work or the request is urgent, and otherwise defers it.
    fn answer(&mut self, node: usize, turn: Turn) {
        if self.work || turn.at_once {
            let draft = Draft { time_ms: turn.parent_time_ms + 3, payload: Payload::default() };
            self.deliver(node, Input::Payload(turn, draft));
        } else {
            self.nodes[node].turn = Some(turn);
        }
    }

    fn arrive(&mut self, from: usize, to: usize, bytes: &[u8]) {
        let message = E::Message::decode(bytes).expect("what an engine says decodes");
        let Setup { instance, committee, .. } = &self.nodes[to].setup;
        let from = ValidatorIndex(u16::try_from(from).unwrap());
        let verified =
            E::verify(instance, committee, from, message).expect("what an honest member says verifies");
        self.deliver(to, Input::Message(verified));
    }

    fn deliver(&mut self, node: usize, input: Input<E>) {
        let now = Tick(self.now);
        if let Some(engine) = &mut self.nodes[node].engine {
            let (outputs, suspicion) = (engine.step(now, input), engine.suspicion());
            if let Some(suspicion) =
                suspicion.filter(|_| !std::mem::replace(&mut self.nodes[node].is_reporting, true))
            {
                let delay = self.choices.below(4 * self.weather.delay_ms);
                self.at(delay, Event::Reported { node, suspicion });
            }
            self.handle_outputs(node, outputs);
        }
    }

    /// Sends the `at_once` messages and starts writing the records. All other outputs wait for the fsync, in order.
    fn handle_outputs(&mut self, node: usize, mut outputs: Outputs<E>) {
        std::mem::take(&mut outputs.at_once).iter().for_each(|(to, message)| self.send(node, *to, message));
        let records = std::mem::take(&mut outputs.persist);
        let host = &mut self.nodes[node];
        for (seq, record) in &records {
            let newest = host.unsynced.back().or(host.disk.last()).map(|(seq, _)| *seq);
            assert!(newest.is_none_or(|newest| newest + 1 == *seq), "records are numbered without gaps");
            host.unsynced.push_back((*seq, record.encode()));
        }
        let after = host.unsynced.back().map(|(seq, _)| *seq);
        host.waiting.push_back(Waiting { after, outputs });
        if !records.is_empty() {
            let delay = self.choices.below(self.weather.disk_ms + 1);
            let life = self.nodes[node].life;
            self.at(delay, Event::Synced { node, life });
        }
        self.release(node);
    }

    /// Makes a random prefix of the unsynced records durable, so that a crash can fall between any two.
    fn sync(&mut self, node: usize) {
        let host = &mut self.nodes[node];
        let some = 1 + self.choices.place(host.unsynced.len().max(1));
        for record in host.unsynced.drain(..some.min(host.unsynced.len())) {
            host.disk.push(record);
        }
        if !host.unsynced.is_empty() {
            let (delay, life) = (self.choices.below(self.weather.disk_ms + 1), host.life);
            self.at(delay, Event::Synced { node, life });
        }
        self.release(node);
        if let Some(seq) = self.nodes[node].disk.last().map(|(seq, _)| *seq) {
            self.deliver(node, Input::Durable(seq));
        }
    }

    fn release(&mut self, node: usize) {
        let oldest_unsynced = self.nodes[node].unsynced.front().map(|(seq, _)| *seq);
        let durable = |after: Option<Seq>| {
            after.is_none_or(|after| oldest_unsynced.is_none_or(|oldest| after < oldest))
        };
        while let Some(waiting) = self.nodes[node].waiting.pop_front_if(|waiting| durable(waiting.after)) {
            self.carry_out(node, waiting.outputs);
        }
    }

    fn carry_out(&mut self, node: usize, outputs: Outputs<E>) {
        assert!(outputs.accuse.is_empty(), "nobody lied, yet node {node} says {:?}", outputs.accuse);
        let life = self.nodes[node].life;
        if let Some(truncate) = outputs.truncate {
            self.nodes[node].disk.retain(|(seq, _)| *seq >= truncate);
        }
        outputs.send.iter().for_each(|(to, message)| self.send(node, *to, message));
        for (timer, wait) in outputs.timers {
            self.count += 1;
            let set = self.count;
            self.nodes[node].timers.insert(timer, set);
            self.at(u64::try_from(wait.as_millis()).unwrap(), Event::Fires { node, life, timer, set });
        }
        if let Some(turn) = outputs.want {
            let delay = self.choices.below(5);
            self.count += 1;
            let number = self.count;
            self.nodes[node].newest_turn = number;
            self.at(delay, Event::Drafted { node, life, turn, number });
        }
        for block in outputs.validate {
            let delay = self.choices.below(5);
            self.at(delay, Event::ValidationDone { node, life, id: block.id() });
        }
        outputs.decided.iter().for_each(|block| self.decided(node, &block.header));
        if let Some(height) = outputs.behind {
            let delay = self.choices.below(50);
            self.at(delay, Event::IsBehind { node, life, height });
        }
    }

    fn send(&mut self, node: usize, to: To, message: &E::Message) {
        for (question, answer) in (self.subject.commitments)(node, to, message) {
            let earlier = self.nodes[node].commitments.entry(question.clone()).or_insert(answer.clone());
            assert_eq!(*earlier, answer, "node {node} answers {question} in two ways");
        }
        let bytes = message.encode();
        let receivers: Vec<usize> = match to {
            To::All => (0..self.nodes.len()).filter(|other| *other != node).collect(),
            To::One(other) => vec![other.at()],
        };
        for other in receivers {
            assert_ne!(other, node, "an engine never sends to itself");
            self.sent += 1;
            let is_cut = self.cut.is_some_and(|place| (node < place) != (other < place));
            if is_cut || self.cut_line == Some((node, other)) {
                continue;
            }
            if self.weather.lost_once_in > 0 && self.choices.once_in(self.weather.lost_once_in) {
                continue;
            }
            let twice = self.weather.twice_once_in > 0 && self.choices.once_in(self.weather.twice_once_in);
            for _ in 0..=usize::from(twice) {
                let delay = 1 + self.choices.below(self.weather.delay_ms);
                self.at(delay, Event::Arrives { from: node, to: other, bytes: bytes.clone() });
            }
        }
    }

    fn decided(&mut self, node: usize, header: &Header) {
        let host = &mut self.nodes[node];
        if header.height <= host.fetched {
            assert_eq!(self.chain.get(&header.height), Some(header), "node {node} decides what was sealed");
            return;
        }
        assert_eq!(
            header.height,
            host.last_decided + 1,
            "node {node}: decisions ascend, without gaps, each once"
        );
        host.last_decided = header.height;
        let agreed = self.chain.entry(header.height).or_insert_with(|| header.clone());
        assert_eq!(agreed, header, "node {node} decides another block at height {}", header.height);
        if header.height > 101 {
            assert_eq!(self.chain.get(&(header.height - 1)).map(Header::id), Some(header.parent), "a chain");
        }
        host.durable = host.durable.max(header.height.saturating_sub(self.choices.below(3)));
        // Like a real host, limit how far decisions run ahead of the last checkpoint (`stable`).
        let is_far = header.height > host.stable.height + 8;
        if self.choices.once_in(4) || is_far {
            self.stabilise(node);
        }
    }

    /// Schedules a checkpoint (`Input::Stable`) for the blocks that the node has flushed.
    fn stabilise(&mut self, node: usize) {
        let host = &self.nodes[node];
        if self.stabilises && host.durable > host.stable.height {
            let header = self.chain[&host.durable].clone();
            let (delay, life) = (self.choices.below(5), host.life);
            self.at(delay, Event::Stabilises { node, life, header });
        }
    }

    /// Simulates the host's catch-up after peers have truncated blocks that the engine needs. The host fetches each
    /// block with its seal (a quorum's signatures on the execution result), or only the seal if it has the block.
    fn catch_up_by_seals(&mut self, node: usize, height: Height) {
        let highest_stable = self.nodes.iter().map(|node| node.stable.height).max().unwrap();
        let header = self.chain.get(&height.min(highest_stable)).cloned();
        let Some(header) = header.filter(|header| header.height > self.nodes[node].stable.height) else {
            return;
        };
        let host = &mut self.nodes[node];
        host.last_decided = host.last_decided.max(header.height);
        host.durable = host.durable.max(header.height);
        host.fetched = header.height;
        self.make_stable(node, &header);
    }

    /// Tells a member that each block up to `header` is stable: durable, with an execution result signed by a quorum.
    fn make_stable(&mut self, node: usize, header: &Header) {
        let heights = self.nodes[node].stable.height + 1..=header.height;
        let headers: Vec<Header> = self.chain.range(heights).map(|(_, header)| header.clone()).collect();
        for header in headers {
            let sealed = sealed(&header, self.nodes.len(), self.subject.scheme);
            self.nodes[node].stable = header;
            self.nodes[node].stable_seal = Some(sealed.seal.clone());
            self.deliver(node, Input::Stable(sealed));
        }
    }

    fn crash(&mut self, node: usize) {
        if self.nodes[node].engine.is_some() {
            self.stop(node);
            let delay = self.choices.below(3000);
            self.at(delay, Event::Restarts { node });
        }
    }

    fn start(&mut self, node: usize) {
        let host = &mut self.nodes[node];
        host.setup.durable = host.durable;
        host.setup.stable = host.stable.clone();
        host.setup.stable_seal.clone_from(&host.stable_seal);
        let headers = self.chain.range(..=host.stable.height).rev().map(|(_, header)| header.proposer);
        host.setup.proposers = headers.take(host.setup.committee.size() * PROPOSERS_A_MEMBER).collect();
        host.last_decided = host.durable;
        let decode =
            |(seq, bytes): &(Seq, Vec<u8>)| (*seq, E::Record::decode(bytes).expect("records decode"));
        let records = host.disk.iter().map(decode).collect();
        let (engine, outputs) = (self.subject.open)(host.setup.clone(), records);
        host.engine = Some(engine);
        self.handle_outputs(node, outputs);
        self.deliver(node, Input::Pending(self.work));
        self.announce_view(node);
        self.stabilise(node);
    }
}

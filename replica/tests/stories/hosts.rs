//! Whole nodes in memory, which host every group and take part in every epoch. Disks and links have no latency.

use crate::cluster::{START_MS, client, genesis, key, node};
use crate::disk::Disk;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{Seq, Tick};
use witan_consensus::hotstuff::HotStuff;
use witan_ledger::reads::Cut;
use witan_ledger::{Directory, Store as _};
use witan_replica::host::{Action, Host, LogWrite, NoCut};
use witan_replica::message::split_epoch;
use witan_replica::{
    Credentials, Event, GroupStatus, Identity, LogHead, MIN_BATCH_BYTES, Message, MessageVerifier, NoCache,
    Now, Open, PlantedFault, Replica, Source, Timer, VerifiedMessage,
};
use witan_types::genesis::GenesisGroup;
use witan_types::{
    Account, EngineKind, Genesis, GroupId, Height, NodeId, Operators, Scheme, Wire as _, sha256,
};

#[derive(Default)]
pub(crate) struct Log {
    head: Option<LogHead>,
    records: BTreeMap<Seq, Vec<u8>>,
    stable: Height,
}

#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) ledgers: BTreeMap<GroupId, Disk>,
    pub(crate) logs: BTreeMap<GroupId, Log>,
    pub(crate) host: Option<Host<(usize, u64)>>,
    /// The results of its reads, by ID.
    pub(crate) reads: BTreeMap<u64, Result<Cut, NoCut>>,
    verifiers: BTreeMap<GroupId, MessageVerifier>,
    timers: BTreeMap<(GroupId, Timer), Duration>,
}

pub(crate) struct Hosts {
    pub(crate) genesis: Genesis,
    pub(crate) machines: Vec<Machine>,
    /// Selects the messages that the network loses.
    pub(crate) loses: fn(GroupId, &Message) -> bool,
    /// The direct messages that it has lost, with their senders.
    pub(crate) lost: Vec<(usize, Message)>,
    /// Whether no envelope is delivered, not even within a node.
    pub(crate) loses_relays: bool,
    /// The time for which [`Hosts::settle`] runs.
    pub(crate) settles_for: Duration,
    /// The group whose ledger writes are not reported as durable.
    pub(crate) unsynced: Option<GroupId>,
    /// The mutant of the replicas that open from now on.
    pub(crate) mutant: Option<PlantedFault>,
    /// The node that announces protocol version 5.
    pub(crate) old: Option<usize>,
    elapsed: Duration,
    openings: u64,
}

impl Hosts {
    /// Starts a root group of four validators, a shard of the given ones, and a follower. The client is the operator.
    pub(crate) fn running(shard: &[u16]) -> Hosts {
        let operators = Operators { accounts: vec![Account(client().public())], threshold: 1 };
        let mut genesis = Genesis { operators, permissioned: true, ..genesis(4) };
        genesis.groups[1].members = (shard.len() < 4).then(|| shard.to_vec());
        Hosts::of(genesis, None)
    }

    /// Starts a root group and two shards, all of four validators.
    pub(crate) fn with_two_shards(mutant: Option<PlantedFault>) -> Hosts {
        let mut genesis = genesis(4);
        genesis.groups.push(GenesisGroup::of_all(GroupId(2), EngineKind::HotStuff));
        Hosts::of(genesis, mutant)
    }

    pub(crate) fn of(genesis: Genesis, mutant: Option<PlantedFault>) -> Hosts {
        let machines = (0..5).map(|_| Machine::default()).collect();
        let mut hosts = Hosts {
            genesis,
            machines,
            loses: |_, _| false,
            lost: Vec::new(),
            loses_relays: false,
            settles_for: Duration::from_secs(10),
            unsynced: None,
            mutant,
            old: None,
            elapsed: Duration::ZERO,
            openings: 0,
        };
        hosts.start(&[0, 1, 2, 3, 4]);
        hosts
    }

    pub(crate) fn now(&self) -> Now {
        Now { tick: Tick(self.elapsed), wall_ms: START_MS + self.elapsed.as_millis() as u64 }
    }

    pub(crate) fn status(&self, at: usize, group: GroupId) -> GroupStatus {
        self.machines[at].host.as_ref().unwrap().group(group).unwrap().status(self.now())
    }

    /// Starts nodes from their disks, and lets them settle.
    pub(crate) fn start(&mut self, nodes: &[usize]) {
        for &at in nodes {
            (0..self.machines.len()).for_each(|other| self.identify(other, at));
            self.tell_all(|| Event::PeerUp(node(at)));
            let root = self.machines[at].ledgers.entry(GroupId::ROOT).or_default();
            let directory = Arc::new(Directory::read(&self.genesis, root));
            self.machines[at].host = Some(Host::new(node(at), Arc::clone(&directory), 0));
            directory.groups().for_each(|(group, _)| self.open(at, group));
        }
        self.settle();
    }

    pub(crate) fn stop(&mut self, nodes: &[usize]) {
        for &at in nodes {
            let Machine { host, verifiers, timers, .. } = &mut self.machines[at];
            (*host, *verifiers, *timers) = Default::default();
            self.tell_all(|| Event::PeerDown(node(at)));
        }
    }

    pub(crate) fn with_host(&mut self, at: usize, input: impl FnOnce(&mut Host<(usize, u64)>, Now)) {
        let now = self.now();
        if let Some(host) = &mut self.machines[at].host {
            input(host, now);
        }
    }

    pub(crate) fn step(&mut self, at: usize, group: GroupId, event: Event) {
        self.with_host(at, |host, now| host.step(now, group, event));
    }

    fn identify(&mut self, at: usize, peer: usize) {
        let protocol = if self.old == Some(peer) { 5 } else { witan_types::NEWEST_PROTOCOL };
        if self.old != Some(at) {
            self.step(at, GroupId::ROOT, Event::PeerProtocol(node(peer), Some(protocol)));
        }
    }

    fn tell_all(&mut self, event: impl Fn() -> Event) {
        (0..self.machines.len()).for_each(|at| self.with_host(at, |host, now| host.step_all(now, &event)));
    }

    fn open(&mut self, at: usize, group: GroupId) {
        self.openings += 1;
        let (now, machine) = (self.now(), &mut self.machines[at]);
        let (host, log) = (machine.host.as_mut().unwrap(), machine.logs.entry(group).or_default());
        let open = Open {
            genesis: &self.genesis,
            group,
            identity: Identity { node: node(at), validator: None },
            store: machine.ledgers.entry(group).or_default().clone(),
            records: log.records.clone().into_iter().collect(),
            stable: log.stable,
            batches: Vec::new(),
            mempool: Default::default(),
            min_batch_bytes: MIN_BATCH_BYTES,
            seed: at as u64,
            scheme: Scheme::StandIn,
        };
        let credentials = Credentials {
            keys: if at < 4 { vec![key(at)] } else { Vec::new() },
            head: log.head.clone(),
            lost: None,
            screens: true,
            entropy: sha256(&[&self.openings.to_le_bytes()]).0,
            directory: Arc::clone(host.directory()),
        };
        let (replica, verifier, effects) =
            Replica::<HotStuff, Disk>::open_mutant(open, credentials, now, self.mutant).unwrap();
        machine.verifiers.insert(group, verifier);
        host.add_group(now, group, Box::new(replica), effects);
        host.step(now, group, Event::Upgradable(witan_types::NEWEST_PROTOCOL));
        for peer in 0..self.machines.len() {
            if peer != at && self.machines[peer].host.is_some() {
                if group == GroupId::ROOT {
                    self.identify(at, peer);
                }
                self.step(at, group, Event::PeerUp(node(peer)));
            }
        }
    }

    /// Runs for long enough that a few heartbeats and view timeouts pass.
    pub(crate) fn settle(&mut self) {
        self.run(self.settles_for, Duration::from_millis(50));
    }

    /// Runs for a short time, in small steps.
    pub(crate) fn pass(&mut self, duration: Duration) {
        self.run(Duration::ZERO, Duration::ZERO);
        self.run(duration, duration.min(Duration::from_millis(5)));
    }

    pub(crate) fn run(&mut self, duration: Duration, step: Duration) {
        for _ in 0..duration.as_millis().checked_div(step.as_millis()).unwrap_or(1) {
            self.elapsed += step;
            for at in 0..self.machines.len() {
                let due = self.machines[at].timers.extract_if(.., |_, due| *due <= self.elapsed);
                for ((group, timer), _) in due.collect::<Vec<_>>() {
                    self.step(at, group, Event::Timer(timer));
                }
            }
            for _ in 0..20 {
                (0..self.machines.len()).for_each(|at| self.drain(at));
            }
        }
    }

    fn drain(&mut self, at: usize) {
        let mut closed = BTreeSet::new();
        while let Some(actions) =
            self.machines[at].host.as_mut().map(Host::take_actions).filter(|it| !it.is_empty())
        {
            for (group, action) in actions {
                if matches!(action, Action::Rewind(_) | Action::Discard) {
                    closed.insert(group);
                    self.with_host(at, |host, _| host.remove_group(group));
                }
                self.perform(at, group, action);
            }
        }
        self.with_host(at, |host, _| {
            closed.extend(host.directory().shards().filter(|it| host.group(*it).is_none()))
        });
        closed.into_iter().for_each(|group| self.open(at, group));
    }

    pub(crate) fn verify(
        &self,
        from: usize,
        to: usize,
        group: GroupId,
        bytes: &[u8],
    ) -> Option<VerifiedMessage> {
        let message = Message::decode(split_epoch(bytes).1).unwrap();
        assert!(self.old != Some(to) || !matches!(message, Message::Branch(_) | Message::Recovered { .. }));
        if (self.loses)(group, &message) {
            return None;
        }
        Some(self.machines[to].verifiers.get(&group)?.verify(&NoCache, node(from), bytes).unwrap())
    }

    fn send(&mut self, from: usize, nodes: &[NodeId], group: GroupId, bytes: &[u8]) {
        for to in nodes.iter().map(place) {
            if let Some(message) = self.verify(from, to, group, bytes) {
                self.step(to, group, Event::Message(Source::Node(node(from)), message));
            } else {
                self.lost.push((from, Message::decode(split_epoch(bytes).1).unwrap()));
            }
        }
    }

    fn perform(&mut self, at: usize, group: GroupId, action: Action<(usize, u64)>) {
        let machine = &mut self.machines[at];
        match action {
            Action::Store(log, writes) => {
                self.write_log(at, group, log);
                for (seq, write) in writes {
                    self.machines[at].ledgers[&group].write(write);
                    self.step(at, group, Event::Written(seq));
                    if self.unsynced != Some(group) {
                        self.step(at, group, Event::LedgerDurable(seq));
                    }
                }
            }
            Action::Send(nodes, _, bytes) => self.send(at, &nodes, group, &bytes),
            Action::Request(to, id, message) => match self.verify(at, place(&to), group, &message.bytes()) {
                Some(message) => self.with_host(place(&to), |host, now| {
                    host.on_request(now, node(at), (at, id), message);
                }),
                None => self.with_host(at, |host, now| host.on_request_failed(now, id)),
            },
            Action::Respond((to, id), message) => {
                if let Some(message) = self.verify(at, to, group, &message.bytes()) {
                    self.with_host(to, |host, now| assert_eq!(host.on_response(now, id, message), None));
                }
            }
            Action::Relay(relay) if !self.loses_relays => {
                self.send(at, &relay.nodes, relay.to, &relay.bytes());
                self.step(at, relay.to, Event::Envelope(relay.envelope));
            }
            Action::SetTimer(timer, after) => machine.timers.extend([((group, timer), self.elapsed + after)]),
            Action::Verify(verifier) => machine.verifiers.extend([(group, *verifier)]),
            Action::Rewind(height) => {
                assert_eq!(machine.ledgers[&group].tip(), Some(height), "all is sealed")
            }
            Action::Read(id, cut) => assert_eq!(machine.reads.insert(id, cut), None),
            Action::Discard => machine.ledgers.extend([(group, Disk::default())]),
            _ => {}
        }
    }

    fn write_log(&mut self, at: usize, group: GroupId, write: LogWrite) {
        let (log, newest) =
            (self.machines[at].logs.get_mut(&group).unwrap(), write.records.last().map(|it| it.0));
        log.head = write.head.map(|head| *head).or(log.head.take());
        log.records.extend(write.records);
        if let Some(truncation) = write.truncate {
            (log.records, log.stable) = (log.records.split_off(&truncation.before), truncation.stable);
        }
        newest.into_iter().for_each(|seq| self.step(at, group, Event::Durable(seq)));
        if let Some((number, _)) = write.batches.last() {
            self.step(at, group, Event::BatchesDurable(*number));
        }
    }
}

fn place(id: &NodeId) -> usize {
    (0..5).find(|at| node(*at) == *id).unwrap()
}

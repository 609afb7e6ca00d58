use super::*;
use crate::chaos::injector::Injector;
use crate::run::flush;
use crate::runtime::groups::Opening;
use crate::runtime::groups::tests::{directory, genesis};
use crate::wire;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::sync::mpsc::sync_channel;
use tokio::runtime::{Builder, Runtime};
use witan_consensus::engine::{Evidence, Seq};
use witan_ledger::{Directory, ProofWindow};
use witan_p2p::{Limits, Network, NetworkConfig, NetworkEvent, PeerAddress, Priority};
use witan_replica::{Class, GroupStatus, Outgoing, Recipient, Relay};
use witan_storage::{Options, Storage};
use witan_types::merkle_list::ListProof;
use witan_types::{
    BlockId, ChainId, Contents, Epoch, Hash, Outcome, QuorumSignatures, Scheme, Seal, SecretKey, Signed,
    TxId, ValidatorIndex,
};

const GROUP: GroupId = GroupId(1);
const OTHER: GroupId = GroupId(2);

/// The responses that a group received from its host.
type Responses = Arc<Mutex<Vec<&'static str>>>;

/// A group that sends one message on shutdown, which depends on a log record.
#[derive(Debug, Default)]
struct Leader {
    heard: Responses,
    holds_back: bool,
    /// Whether it waits for a record that never becomes durable.
    for_ever: bool,
    backlog: Option<Backlog>,
}

impl Group for Leader {
    fn step(&mut self, _: Now, event: Event) -> Effects {
        let mut effects = Effects::default();
        let heard = match event {
            Event::Leaving => {
                self.holds_back = true;
                effects.persist.push((Seq::from(1_u8), vec![1]));
                "leaving"
            }
            Event::Durable(_) => {
                self.holds_back = self.for_ever;
                let bytes = Arc::from(&b"lead on"[..]);
                effects.send.push(Outgoing { to: Recipient::Validators, class: Class::Consensus, bytes });
                "durable"
            }
            _ => "other",
        };
        self.heard.lock().unwrap().push(heard);
        effects
    }

    fn status(&self, _: Now) -> GroupStatus {
        panic!("nobody asks")
    }

    fn proofs(&self) -> ProofWindow {
        panic!("nobody asks")
    }

    fn is_pending(&self, _: &TxId) -> bool {
        false
    }

    fn holds_back(&self) -> bool {
        self.holds_back
    }

    fn backlog(&self) -> Option<Backlog> {
        self.backlog.clone()
    }
}

/// A group that replies to every message from another group.
#[derive(Debug)]
struct Talker {
    heard: Responses,
    other: GroupId,
}

impl Group for Talker {
    fn step(&mut self, _: Now, event: Event) -> Effects {
        let mut effects = Effects::default();
        if let Event::Envelope(envelope) = event {
            self.heard.lock().unwrap().push("envelope");
            effects.relays.push(Relay { to: self.other, envelope, nodes: Vec::new() });
        }
        effects
    }

    fn status(&self, _: Now) -> GroupStatus {
        panic!("nobody asks")
    }

    fn proofs(&self) -> ProofWindow {
        panic!("nobody asks")
    }

    fn is_pending(&self, _: &TxId) -> bool {
        false
    }

    fn holds_back(&self) -> bool {
        false
    }
}

/// An arbitrary envelope. The receiver ignores its contents.
fn envelope() -> Arc<Envelope> {
    let outcome = Outcome {
        chain: ChainId(Hash([7; 32])),
        group: GROUP,
        epoch: Epoch(1),
        height: 1,
        block_id: BlockId::default(),
        state_root: Hash::ZERO,
        receipts_root: Hash::ZERO,
        outbox_root: Hash::ZERO,
        next_epoch: None,
    };
    let seal = Seal { outcome, signatures: QuorumSignatures::default() };
    let contents = Contents { destination: OTHER, first: 0, consumed: 0, messages: Vec::new() };
    let proof = ListProof { index: 0, length: 1, siblings: Vec::new() };
    Arc::new(Envelope { seal, contents, proof })
}

type Events = tokio::sync::mpsc::Receiver<NetworkEvent>;

/// One of two validators; the second connects to the first.
fn network(runtime: &Runtime, place: u8, peers: Vec<PeerAddress>) -> (Network, Events) {
    let config = NetworkConfig {
        identity_seed: [place; 32],
        listen: SocketAddr::from(([127, 0, 0, 1], 0)),
        peers,
        chain: ChainId(Hash([7; 32])),
        validators: [1, 2].map(|place| witan_p2p::node_id([place; 32]).unwrap()).to_vec(),
        allowed: None,
        groups: vec![GROUP],
        member_of: Vec::new(),
        limits: Limits::default(),
    };
    witan_p2p::start(config, runtime.handle()).unwrap()
}

/// Adds a group without publishing its status.
fn add(looping: &mut EventLoop, id: GroupId, group: impl Group + 'static, effects: Effects) {
    looping.host.add_group(looping.now(), id, Box::new(group), effects);
    looping.perform_actions();
}

/// A loop without groups, with disks in `folder`.
fn event_loop(
    network: &Network,
    folder: &std::path::Path,
) -> (EventLoop, std::sync::mpsc::SyncSender<Command>, Receiver<Command>) {
    let storage = Storage::open(&folder.join("data"), Options::default()).unwrap();
    let (commands, inbox) = sync_channel(16);
    let disk = Arc::default();
    let writers = Writers::start(
        &storage,
        folder.to_owned(),
        [(GROUP, storage.ledger(GROUP))].into(),
        0,
        &disk,
        &commands,
    )
    .unwrap();
    let nodes = [1, 2].map(|place| witan_p2p::node_id([place; 32]).unwrap()).to_vec();
    let mut genesis = genesis();
    genesis.validators.iter_mut().zip(&nodes).for_each(|(validator, node)| validator.node = *node);
    let (members, directory) = (BTreeMap::from([(GROUP, nodes)]), Arc::new(Directory::first(&genesis)));
    let shared = Arc::new(Shared::new());
    let injector = Injector::new(Arc::default(), &genesis, &directory, None);
    let outbound = Outbound::new(members, network.clone(), injector);
    let looping = EventLoop::new(Host::new(network.node(), directory, 0), outbound, writers, shared);
    (looping, commands, inbox)
}

#[test]
fn messages_sent_on_shutdown_are_persisted_and_delivered() {
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    let (other, mut events) = network(&runtime, 1, Vec::new());
    let address = PeerAddress {
        node: other.node(),
        host: "127.0.0.1".parse().unwrap(),
        port: other.listen_address().port(),
    };
    let (own, _own_events) = network(&runtime, 2, vec![address]);
    let folder = tempfile::tempdir().unwrap();
    let (mut looping, commands, inbox) = event_loop(&own, folder.path());
    let heard = Responses::default();
    add(&mut looping, GROUP, Leader { heard: Arc::clone(&heard), ..Leader::default() }, Effects::default());
    runtime.block_on(async {
        while !own.send(other.node(), Priority::Vote, Arc::from(&b"hello"[..])) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    });
    commands.send(Command::Stop).unwrap();
    looping.run(inbox).unwrap();
    assert_eq!(*heard.lock().unwrap(), ["leaving", "durable"]);
    runtime.block_on(async {
        flush(&own).await;
        own.shutdown().await;
        let frames = async {
            loop {
                if let Some(NetworkEvent::Frame { bytes, .. }) = events.recv().await
                    && bytes == wire::frame(GROUP, b"lead on")
                {
                    return;
                }
            }
        };
        tokio::time::timeout(Duration::from_secs(30), frames).await.expect("the last words arrive");
    });
}

#[test]
fn a_shard_is_published_as_abandoned_as_soon_as_it_is_added() {
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    let (own, _events) = network(&runtime, 2, Vec::new());
    let folder = tempfile::tempdir().unwrap();
    let (mut looping, _commands, _inbox) = event_loop(&own, folder.path());
    let opening = Opening {
        genesis: &genesis(),
        directory: directory(),
        home: folder.path(),
        storage: &Storage::open(&folder.path().join("ledgers"), Options::default()).unwrap(),
        config: &crate::config::Config::default(),
        node: own.node(),
        keys: &[],
        now: looping.now(),
    };
    let [root, shard] = [GroupId::ROOT, GROUP].map(|id| opening.open(id).unwrap());
    looping.add_group(GroupId::ROOT, root.group, root.effects);
    looping.step(GroupId::ROOT, Event::WasAbandoned);
    // No periodic publication is due, however slow the machine is.
    (looping.changed, looping.published) = (false, Duration::MAX);

    // After a restart, opening a ledger writes nothing.
    looping.add_group(GROUP, shard.group, Effects::default());

    let view = looping.shared.view(GROUP).expect("the shard is published");
    assert!(view.status.abandoned.is_some());
    looping.writers.finish();
}

#[test]
fn the_last_report_of_a_closed_replica_does_not_keep_the_window_shut() {
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    let (own, _events) = network(&runtime, 2, Vec::new());
    let folder = tempfile::tempdir().unwrap();
    let (mut looping, _commands, _inbox) = event_loop(&own, folder.path());
    let mut backlog = Backlog::new(&genesis().parameters, witan_ledger::Limits::default(), 2);
    backlog.is_cut_off = true;
    add(&mut looping, GROUP, Leader { backlog: Some(backlog), ..Leader::default() }, Effects::default());
    let window = looping.shared.window.clone();
    looping.report_backlog(GROUP);
    assert_eq!(window.lock().limit(GROUP).unwrap().count, 0);
    looping.close_group(GROUP, std::sync::mpsc::channel().0);
    assert_ne!(window.lock().limit(GROUP).unwrap().count, 0);
    looping.writers.finish();
}

/// A signed execution result of one block.
fn signed_result(secret: &SecretKey, state_root: Hash) -> Signed {
    let outcome = Outcome { state_root, ..envelope().seal.outcome };
    let message = outcome.signing_bytes();
    Signed { key: secret.public(), signature: secret.sign_bytes(&message), message }
}

#[test]
fn evidence_is_stored_once_and_verifies_after_a_restart() {
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    let (own, _events) = network(&runtime, 2, Vec::new());
    let folder = tempfile::tempdir().unwrap();
    let (mut looping, commands, inbox) = event_loop(&own, folder.path());
    let secret = SecretKey::from_seed([4; 32]);
    let evidence = Evidence {
        validator: ValidatorIndex(3),
        key: secret.public(),
        conflict: "two results of one block",
        first: signed_result(&secret, Hash([1; 32])),
        second: signed_result(&secret, Hash([2; 32])),
    };
    for accuse in [vec![evidence.clone()], vec![evidence.clone(), evidence.clone()]] {
        add(&mut looping, GROUP, Leader::default(), Effects { accuse, ..Effects::default() });
    }
    commands.send(Command::Stop).unwrap();
    looping.run(inbox).unwrap();
    let storage = Storage::open(&folder.path().join("data"), Options::default()).unwrap();
    let kept = storage.consensus_log().evidence(None, 9).unwrap();
    let [kept] = kept.as_slice() else { panic!("{kept:?}") };
    assert_eq!((kept.group, kept.validator, kept.key), (GROUP, evidence.validator, evidence.key));
    assert_eq!(kept.conflict, evidence.conflict);
    assert_ne!(kept.first.message, kept.second.message);
    for signed in [&kept.first, &kept.second] {
        assert!(Scheme::Ed25519.verify(&kept.key, &signed.message, &signed.signature));
    }
}

#[test]
fn a_hung_group_does_not_block_shutdown() {
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    let (own, _events) = network(&runtime, 2, Vec::new());
    let folder = tempfile::tempdir().unwrap();
    let (mut looping, commands, inbox) = event_loop(&own, folder.path());
    add(&mut looping, GROUP, Leader { for_ever: true, ..Leader::default() }, Effects::default());
    commands.send(Command::Stop).unwrap();
    looping.run(inbox).unwrap();
}

#[test]
fn groups_in_an_endless_exchange_are_each_stepped_once_per_iteration() {
    let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    let (own, _events) = network(&runtime, 2, Vec::new());
    let folder = tempfile::tempdir().unwrap();
    let (mut looping, _commands, _inbox) = event_loop(&own, folder.path());
    let heard = [Responses::default(), Responses::default()];
    add(&mut looping, OTHER, Talker { heard: Arc::clone(&heard[1]), other: GROUP }, Effects::default());
    let count = |heard: &Responses| heard.lock().unwrap().len();
    let relays = vec![Relay { to: OTHER, envelope: envelope(), nodes: Vec::new() }];
    add(
        &mut looping,
        GROUP,
        Talker { heard: Arc::clone(&heard[0]), other: OTHER },
        Effects { relays, ..Effects::default() },
    );
    assert_eq!(heard.each_ref().map(count), [0, 0], "what is said in a step is handed over after it");
    for expected in [[0, 1], [1, 1], [1, 2]] {
        looping.deliver_envelopes();
        assert_eq!(heard.each_ref().map(count), expected);
    }
    // RocksDB aborts the process if a thread closes it during exit.
    looping.writers.finish();
}

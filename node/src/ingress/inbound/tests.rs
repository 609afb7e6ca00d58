use super::*;
use std::net::SocketAddr;
use std::sync::mpsc::sync_channel;
use std::time::Duration;
use witan_consensus::engine::Instance;
use witan_consensus::hotstuff::HotStuff;
use witan_p2p::{GossipToken, Limits, NetworkConfig};
use witan_replica::message::Heartbeat;
use witan_replica::{Message, Source};
use witan_types::{
    Account, BlockId, ChainId, Committee, Epoch, FaultModel, Hash, Header, Key, Op, Outcome,
    QuorumSignatures, Seal, SealShare, SealedHeader, SecretKey, SignedTransaction, Transaction,
    ValidatorIndex,
};

pub(crate) const GROUP: GroupId = GroupId(1);
pub(crate) const CHAIN: ChainId = ChainId(Hash([7; 32]));
/// Timeout that only a failing test reaches.
const DEADLINE: Duration = Duration::from_secs(60);
const TRANSACTIONS: Topic = Topic::Transactions(GROUP);

fn network_config(seed: u8) -> NetworkConfig {
    NetworkConfig {
        identity_seed: [seed; 32],
        listen: SocketAddr::from(([127, 0, 0, 1], 0)),
        peers: Vec::new(),
        chain: CHAIN,
        validators: vec![witan_p2p::node_id([2; 32]).unwrap()],
        allowed: None,
        groups: vec![GROUP],
        member_of: Vec::new(),
        limits: Limits::default(),
    }
}

/// Request events that claim to come from `from`. Their tokens can only be made by a real exchange.
fn requests(
    runtime: &tokio::runtime::Runtime,
    from: NodeId,
    bytes: &[u8],
    count: usize,
) -> Vec<NetworkEvent> {
    let limits = Limits { requests_per_peer: count, ..Limits::default() };
    let config = |seed| NetworkConfig { limits: limits.clone(), ..network_config(seed) };
    let (asked, mut events) = witan_p2p::start(config(4), runtime.handle()).unwrap();
    let (asker, mut connected) = witan_p2p::start(config(5), runtime.handle()).unwrap();
    asker.add_peer(witan_p2p::PeerAddress::new(asked.node(), asked.listen_address())).unwrap();
    let receive = async {
        assert!(matches!(connected.recv().await, Some(NetworkEvent::Connected(_))));
        let mut requests = Vec::new();
        while requests.len() < count {
            asker.request(asked.node(), 0, Vec::new());
            let token = loop {
                if let NetworkEvent::Request { token, .. } = events.recv().await.unwrap() {
                    break token;
                }
            };
            requests.push(NetworkEvent::Request { from, token, bytes: bytes.to_vec() });
        }
        requests
    };
    runtime.block_on(async { tokio::time::timeout(DEADLINE, receive).await }).unwrap()
}

pub(crate) fn peer_verifier(runtime: &tokio::runtime::Runtime) -> PeerVerifier {
    let key = SecretKey::from_seed([1; 32]).public();
    let node = witan_p2p::node_id([2; 32]).unwrap();
    let (network, _) = witan_p2p::start(network_config(2), runtime.handle()).unwrap();
    let committee = Committee::new(vec![key], FaultModel::Byzantine);
    let instance = Instance { chain: CHAIN, group: GROUP, epoch: Epoch(1) };
    let verifier = MessageVerifier::new::<HotStuff>(instance, committee, &[node], BTreeMap::new());
    PeerVerifier {
        state_sync: Inboxes::new().0,
        senders: Senders {
            verifiers: BTreeMap::from([(GROUP, verifier)]).into(),
            validators: BTreeSet::from([node]).into(),
            ..Senders::default()
        },
        signatures: Arc::default(),
        network,
        groups: BTreeSet::from([GROUP, GroupId(2)]),
        commands: sync_channel(1).0,
        queries: Arc::default(),
        asked: mpsc::channel(1).0,
    }
}

pub(crate) fn transaction(chain: ChainId) -> SignedTransaction {
    transaction_with(chain, 0)
}

pub(crate) fn transaction_with(chain: ChainId, salt: u64) -> SignedTransaction {
    let key = SecretKey::from_seed([9; 32]);
    let ops = vec![Op::Put { key: Key::from("a"), value: vec![1] }];
    Transaction { chain, signer: Account(key.public()), salt, expires_at_ms: 1, checks: vec![], ops }
        .sign(&key)
}

fn gossip_of(topic: Topic, bytes: Vec<u8>) -> NetworkEvent {
    NetworkEvent::Gossip { topic, from: NodeId(Hash([3; 32])), token: GossipToken::default(), bytes }
}

fn gossip(topic: Topic, message: &Message) -> NetworkEvent {
    gossip_of(topic, wire::frame(GROUP, &message.bytes()))
}

fn judged(peer_verifier: &PeerVerifier, event: NetworkEvent) -> Option<Command> {
    peer_verifier.handle_all(vec![event]).next()
}

#[test]
fn gossip_delivers_only_valid_messages_of_its_topic() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let peer_verifier = peer_verifier(&runtime);
    let good = Message::Transactions(vec![transaction(CHAIN).into()]);
    assert!(matches!(
        judged(&peer_verifier, gossip(TRANSACTIONS, &good)),
        Some(Command::Message(Source::Gossip(_), ..))
    ));
    assert!(
        judged(&peer_verifier, gossip(Topic::SealedHeaders(GROUP), &good)).is_none(),
        "in the wrong topic"
    );
    let forged =
        Heartbeat { wall_ms: u64::MAX, executed: 0, sealed: u64::MAX, votes: false, reaches_quorum: false };
    let other_chain = Message::Transactions(vec![transaction(ChainId(Hash([8; 32]))).into()]);
    let refused = [Message::Heartbeat(forged), other_chain, Message::Engine(vec![1]), Message::Accepted];
    for message in refused {
        assert!(judged(&peer_verifier, gossip(TRANSACTIONS, &message)).is_none(), "{message:?}");
    }
    assert!(judged(&peer_verifier, gossip_of(TRANSACTIONS, vec![0xff; 99])).is_none());
    // The network counts the report on another thread, so a missing report makes this loop hang.
    while peer_verifier.network.counters().misbehaviours == 0 {
        std::thread::yield_now();
    }
}

#[test]
fn members_ignore_the_gossip_of_their_own_group() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let follower = peer_verifier(&runtime);
    let (chain, group, epoch, height) = (CHAIN, GROUP, Epoch(1), 1);
    let (parent, proposer, payload_root) = (BlockId::default(), ValidatorIndex(0), Hash::ZERO);
    let header = Header { chain, group, epoch, height, tag: 1, parent, proposer, time_ms: 1, payload_root };
    let (state_root, receipts_root, outbox_root) = (Hash::ZERO, Hash::ZERO, Hash::ZERO);
    let block_id = header.id();
    let outcome = Outcome {
        chain,
        group,
        epoch,
        height,
        block_id,
        state_root,
        receipts_root,
        outbox_root,
        next_epoch: None,
    };
    let share = SealShare::sign(outcome.clone(), proposer, &SecretKey::from_seed([1; 32]));
    let signatures = QuorumSignatures::collect([(proposer, share.signature)]);
    let sealed = Message::SealedHeader(SealedHeader { header, seal: Seal { outcome, signatures } });
    let told = || gossip(Topic::SealedHeaders(GROUP), &sealed);
    assert!(matches!(judged(&follower, told()), Some(Command::Message(Source::Gossip(_), ..))));
    follower.senders.own_groups.set(BTreeSet::from([GROUP]));
    assert!(judged(&follower, told()).is_none());
}

#[test]
fn a_message_for_a_remote_group_causes_no_penalty() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let peer_verifier = peer_verifier(&runtime);
    let from = NodeId(Hash([3; 32]));
    let frame = |group: u32| NetworkEvent::Frame {
        from,
        bytes: wire::frame(GroupId(group), &Message::Accepted.bytes()),
        room: LinkRoom::default(),
    };
    assert!(judged(&peer_verifier, frame(2)).is_none());
    assert!(matches!(judged(&peer_verifier, frame(1)), Some(Command::Message(..))));
    // Reports are counted in order, so all earlier ones are counted before this one.
    assert!(judged(&peer_verifier, frame(3)).is_none(), "there is no such group");
    let counted = || peer_verifier.network.counters().misbehaviours;
    while counted() == 0 {
        thread::yield_now();
    }
    assert_eq!(counted(), 1);
}

#[test]
fn transaction_messages_are_identified_by_their_first_byte_and_bounded_in_size() {
    let list = || vec![transaction(CHAIN).into()];
    let long = || vec![transaction(CHAIN).into(); 4_000];
    let heartbeat = Message::Heartbeat(Heartbeat {
        wall_ms: 0,
        executed: 0,
        sealed: 0,
        votes: true,
        reaches_quorum: true,
    });
    let brings = |message: &Message| {
        has_signatures(
            &BTreeMap::new(),
            &NodeId(witan_types::Hash::ZERO),
            &wire::frame(GROUP, &message.bytes()),
        )
    };
    assert!(brings(&Message::Transactions(list())) && brings(&Message::Batch(list())));
    assert!(!brings(&Message::Transactions(long())) && !brings(&Message::Batch(long())));
    assert!(!brings(&heartbeat) && !brings(&Message::Accepted) && !brings(&Message::Engine(vec![10])));
}

#[test]
fn only_transactions_from_a_trusted_member_bypass_the_verification_queue() {
    let (member, stranger) = (NodeId(Hash([2; 32])), NodeId(Hash([3; 32])));
    let frame = wire::frame(GROUP, &Message::Transactions(vec![transaction(CHAIN).into()]).bytes());
    let waits = |faults: FaultModel, from: NodeId| {
        let committee = Committee::new(vec![SecretKey::from_seed([1; 32]).public()], faults);
        let instance = Instance { chain: CHAIN, group: GROUP, epoch: Epoch(1) };
        let verifier = MessageVerifier::new::<HotStuff>(instance, committee, &[member], BTreeMap::new());
        has_signatures(&BTreeMap::from([(GROUP, verifier)]), &from, &frame)
    };
    assert!(!waits(FaultModel::Crash, member));
    assert!(waits(FaultModel::Crash, stranger) && waits(FaultModel::Byzantine, member));
}

#[test]
fn queued_gossip_is_bounded_in_bytes_but_admits_one_message_of_any_size() {
    let (sender, mut jobs) = mpsc::unbounded_channel();
    let queue = Queue { jobs: sender, room: Arc::new(Semaphore::new(QUEUE_BYTES)) };
    let gossip = |bytes| gossip_of(TRANSACTIONS, vec![0; bytes]);
    assert!(queue.put(gossip(2 * QUEUE_BYTES)).is_some());
    assert!(queue.put(gossip(1)).is_none());
    assert!(
        queue.put(NetworkEvent::Connected(NodeId::default())).is_some(),
        "what has bounds elsewhere goes"
    );
    drop(jobs.try_recv().unwrap());
    for _ in 0..QUEUE_BYTES / MIN_REQUEST_BYTES {
        assert!(queue.put(gossip(1)).is_some());
    }
    assert!(queue.put(gossip(1)).is_none());
}

/// A node's inbound workers, whose verification of client signatures the test can stall.
struct Workers {
    runtime: tokio::runtime::Runtime,
    peer_verifier: PeerVerifier,
    events: mpsc::Sender<NetworkEvent>,
    inbox: std::sync::mpsc::Receiver<Command>,
}

/// A validator of another group.
const BYZANTINE: NodeId = NodeId(Hash([3; 32]));

impl Workers {
    fn start(workers: usize) -> Workers {
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let (commands, inbox) = sync_channel(1_024);
        let peer_verifier = peer_verifier(&runtime);
        let validators = Arc::new(BTreeSet::from([peer_verifier.network.node(), BYZANTINE]));
        peer_verifier.senders.validators.set(validators);
        let peer_verifier = PeerVerifier { commands, ..peer_verifier };
        let (load, _) = crate::ingress::client_signatures::start(&peer_verifier, CHAIN, 1).unwrap();
        let (events, received) = mpsc::channel(1_024);
        start(&peer_verifier, workers, load, received, runtime.handle()).unwrap();
        Workers { runtime, peer_verifier, events, inbox }
    }

    fn receive(&self, event: NetworkEvent) {
        self.events.try_send(event).unwrap();
    }

    fn receive_frame(&self, from: NodeId, message: &Message) {
        let (bytes, room) = (wire::frame(GROUP, &message.bytes()), LinkRoom::default());
        self.receive(NetworkEvent::Frame { from, bytes, room });
    }

    /// The sender of the next message that reaches the loop, and whether it is transactions.
    fn delivered(&self) -> (NodeId, bool) {
        match self.inbox.recv_timeout(DEADLINE).expect("a verified message") {
            Command::Message(source, message, _) => (source.node(), message.is_transactions()),
            Command::Request(from, _, message) => (from, message.is_transactions()),
            Command::Response(_, message) => (BYZANTINE, message.is_transactions()),
            Command::CpuPressure { .. } => self.delivered(),
            other => panic!("{other:?}"),
        }
    }
}

/// `count` seal shares of the group's one member: messages with signatures, like votes. Each call has a new height,
/// because the queue drops copies.
fn shares(count: usize) -> Message {
    static HEIGHT: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(1);
    let outcome = Outcome {
        chain: CHAIN,
        group: GROUP,
        epoch: Epoch(1),
        height: HEIGHT.fetch_add(1, std::sync::atomic::Ordering::Relaxed),
        block_id: BlockId::default(),
        state_root: Hash::ZERO,
        receipts_root: Hash::ZERO,
        outbox_root: Hash::ZERO,
        next_epoch: None,
    };
    let share = SealShare::sign(outcome, ValidatorIndex(0), &SecretKey::from_seed([1; 32]));
    Message::Shares { again: false, shares: vec![share; count] }
}

fn transactions(count: usize) -> Message {
    Message::Transactions(vec![transaction(CHAIN).into(); count])
}

#[test]
fn votes_reach_the_loop_while_an_expensive_message_of_another_validator_is_being_verified() {
    let workers = Workers::start(1);
    let honest = workers.peer_verifier.network.node();
    // Too long for the queue of client signatures.
    let bytes = wire::frame(GROUP, &transactions(1_800).bytes());
    let expensive = [
        requests(&workers.runtime, BYZANTINE, &bytes, 1).remove(0),
        NetworkEvent::Frame { from: BYZANTINE, bytes: bytes.clone(), room: LinkRoom::default() },
        NetworkEvent::Response { from: BYZANTINE, id: 1, result: Ok(bytes) },
    ];
    for event in expensive {
        let stalled = workers.peer_verifier.signatures.stall();
        workers.receive(event);
        workers.receive_frame(BYZANTINE, &Message::Accepted);
        (0..100).for_each(|_| workers.receive_frame(honest, &shares(1)));
        (0..100).for_each(|_| assert_eq!(workers.delivered(), (honest, false)));
        drop(stalled);
        assert_eq!([workers.delivered(), workers.delivered()], [(BYZANTINE, true), (BYZANTINE, false)]);
    }
}

#[test]
fn one_validator_occupies_only_one_worker_for_large_messages() {
    let workers = Workers::start(2);
    let honest = workers.peer_verifier.network.node();
    let stalled = workers.peer_verifier.signatures.stall();
    let bytes = wire::frame(GROUP, &transactions(100).bytes());
    requests(&workers.runtime, BYZANTINE, &bytes, 8).into_iter().for_each(|event| workers.receive(event));
    for count in [64, 1, 64, 1] {
        workers.receive_frame(honest, &shares(count));
    }
    (0..4).for_each(|_| assert_eq!(workers.delivered(), (honest, false)));
    drop(stalled);
    (0..8).for_each(|_| assert_eq!(workers.delivered(), (BYZANTINE, true)));
}

#[test]
fn gossip_that_overflows_its_queue_is_counted_as_dropped() {
    let workers = Workers::start(1);
    let _stalled = workers.peer_verifier.signatures.stall();
    for _ in 0..QUEUE_BYTES / MIN_REQUEST_BYTES + 7 {
        workers.receive(gossip(TRANSACTIONS, &transactions(1)));
    }
    // Events are dispatched in order, so all gossip is queued or dropped once this is delivered.
    workers.receive_frame(BYZANTINE, &Message::Accepted);
    workers.delivered();
    assert_eq!(workers.peer_verifier.network.counters().gossip_dropped, 7);
}

#[test]
fn an_unlisted_peer_can_supply_blocks_but_neither_read_nor_write() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let (asked, mut queries) = mpsc::channel(1);
    let (verifier, from) = (PeerVerifier { asked, ..peer_verifier(&runtime) }, NodeId(Hash([3; 32])));
    let framed = |message: Message| wire::frame(GROUP, &message.bytes());
    let write = framed(Message::Transactions(vec![transaction(CHAIN).into()]));
    let is_served = |bytes: &[u8]| judged(&verifier, requests(&runtime, from, bytes, 1).remove(0)).is_some();
    let is_used = |bytes: &[u8]| {
        let response = NetworkEvent::Response { from, id: 1, result: Ok(bytes.to_vec()) };
        matches!(judged(&verifier, response), Some(Command::Response(..)))
    };
    for is_listed in [true, false] {
        verifier.senders.listed.set(Some(is_listed.then_some(from).into_iter().collect::<BTreeSet<_>>()));
        assert_eq!(is_served(&framed(Message::BlocksRequest { from: 1 })), is_listed);
        assert_eq!((is_served(&write), is_used(&write)), (is_listed, is_listed));
        is_served(&wire::frame(wire::QUERIES, &[]));
        assert_eq!(queries.try_recv().is_ok(), is_listed);
        assert!(is_used(&framed(Message::Blocks(Vec::new()))));
    }
}

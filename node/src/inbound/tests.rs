use super::*;
use std::net::SocketAddr;
use std::sync::mpsc::sync_channel;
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
const TRANSACTIONS: Topic = Topic::Transactions(GROUP);

pub(crate) fn judge(runtime: &tokio::runtime::Runtime) -> Judge {
    let key = SecretKey::from_seed([1; 32]).public();
    let node = witan_p2p::node_id([2; 32]).unwrap();
    let config = NetworkConfig {
        identity_seed: [2; 32],
        listen: SocketAddr::from(([127, 0, 0, 1], 0)),
        peers: Vec::new(),
        chain: CHAIN,
        validators: vec![node],
        allowed: None,
        groups: vec![GROUP],
        member_of: Vec::new(),
        limits: Limits::default(),
    };
    let (network, _) = witan_p2p::start(config, runtime.handle()).unwrap();
    let committee = Committee::new(vec![key], FaultModel::Byzantine);
    let instance = Instance { chain: CHAIN, group: GROUP, epoch: Epoch(1) };
    let verifier = MessageVerifier::new::<HotStuff>(instance, committee, &[node], BTreeMap::new());
    Judge {
        verifiers: Arc::new(BTreeMap::from([(GROUP, verifier)])),
        signatures: Arc::default(),
        network,
        validators: Arc::new(BTreeSet::from([node])),
        groups: BTreeSet::from([GROUP, GroupId(2)]),
        own_groups: BTreeSet::new(),
        commands: sync_channel(1).0,
        questions: Arc::default(),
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

fn judged(judge: &Judge, event: NetworkEvent) -> Option<Command> {
    judge.judge_all(vec![event]).next()
}

#[test]
fn gossip_brings_what_proves_itself_in_its_topic() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let judge = judge(&runtime);
    let good = Message::Transactions(vec![transaction(CHAIN).into()]);
    assert!(matches!(
        judged(&judge, gossip(TRANSACTIONS, &good)),
        Some(Command::Message(Source::Gossip(_), ..))
    ));
    assert!(judged(&judge, gossip(Topic::SealedHeaders(GROUP), &good)).is_none(), "in the wrong topic");
    let forged =
        Heartbeat { wall_ms: u64::MAX, executed: 0, sealed: u64::MAX, votes: false, reaches_quorum: false };
    let other_chain = Message::Transactions(vec![transaction(ChainId(Hash([8; 32]))).into()]);
    let refused = [Message::Heartbeat(forged), other_chain, Message::Engine(vec![1]), Message::Accepted];
    for message in refused {
        assert!(judged(&judge, gossip(TRANSACTIONS, &message)).is_none(), "{message:?}");
    }
    assert!(judged(&judge, gossip_of(TRANSACTIONS, vec![0xff; 99])).is_none());
    // The network hears of it on another thread: without an end of this loop, never.
    while judge.network.counters().misbehaviours == 0 {
        std::thread::yield_now();
    }
}

#[test]
fn members_learn_nothing_from_what_their_group_tells_others() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let follower = judge(&runtime);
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
    let member = Judge { own_groups: BTreeSet::from([GROUP]), ..follower };
    assert!(judged(&member, told()).is_none());
}

#[test]
fn a_message_for_a_group_that_is_hosted_elsewhere_is_held_against_nobody() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let judge = judge(&runtime);
    let from = NodeId(Hash([3; 32]));
    let frame = |group: u32| NetworkEvent::Frame {
        from,
        bytes: wire::frame(GroupId(group), &Message::Accepted.bytes()),
        room: LinkRoom::default(),
    };
    assert!(judged(&judge, frame(2)).is_none());
    assert!(matches!(judged(&judge, frame(1)), Some(Command::Message(..))));
    // Reports are counted in their order, so once this one is, all are.
    assert!(judged(&judge, frame(3)).is_none(), "there is no such group");
    let counted = || judge.network.counters().misbehaviours;
    while counted() == 0 {
        thread::yield_now();
    }
    assert_eq!(counted(), 1);
}

#[test]
fn what_brings_transactions_is_known_by_its_first_byte_and_is_no_longer_than_members_send() {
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
        brings_signatures(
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
fn only_what_a_trusted_member_passes_on_does_not_wait_for_verification() {
    let (member, stranger) = (NodeId(Hash([2; 32])), NodeId(Hash([3; 32])));
    let frame = wire::frame(GROUP, &Message::Transactions(vec![transaction(CHAIN).into()]).bytes());
    let waits = |faults: FaultModel, from: NodeId| {
        let committee = Committee::new(vec![SecretKey::from_seed([1; 32]).public()], faults);
        let instance = Instance { chain: CHAIN, group: GROUP, epoch: Epoch(1) };
        let verifier = MessageVerifier::new::<HotStuff>(instance, committee, &[member], BTreeMap::new());
        brings_signatures(&BTreeMap::from([(GROUP, verifier)]), &from, &frame)
    };
    assert!(!waits(FaultModel::Crash, member));
    assert!(waits(FaultModel::Crash, stranger) && waits(FaultModel::Byzantine, member));
}

#[test]
fn gossip_that_waits_is_bounded_by_its_bytes_and_however_large_one_is_it_goes() {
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
    for _ in 0..QUEUE_BYTES / LEAST_BYTES {
        assert!(queue.put(gossip(1)).is_some());
    }
    assert!(queue.put(gossip(1)).is_none());
}

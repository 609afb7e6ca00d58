mod links;

use super::*;
use crate::host::Retention;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::records::Record;
use witan_ledger::snapshot::{Export, Part, PartId, Rules, SnapshotVerifier};
use witan_ledger::{Directory, Entry, EpochRecord, Ledger, MemoryStore, Store as _, Value, Version};
use witan_types::genesis::{GenesisBalance, GenesisGroup, GenesisValidator, Operators, Parameters};
use witan_types::{
    Account, Block, EngineKind, Epoch, Genesis, GroupId, Hash, Header, Height, NodeId, Payload, PublicKey,
    QuorumSignatures, Scheme, Seal, SealShare, SecretKey, ValidatorIndex, Wire as _,
};

const GROUP: GroupId = GroupId(1);
const JOINER: NodeId = NodeId(Hash([99; 32]));
const TIP: Height = 60;
const STEP: Duration = Duration::from_millis(50);

fn genesis() -> Genesis {
    let key = SecretKey::from_seed([1; 32]).public();
    let balance = |n| GenesisBalance { account: Account(PublicKey([n; 32])), balance: 1 };
    Genesis {
        name: "state sync".into(),
        time_ms: 1,
        devnet: true,
        permissioned: false,
        validators: vec![GenesisValidator { name: "n0".into(), key, node: NodeId(Hash([100; 32])) }],
        followers: Vec::new(),
        operators: Operators::default(),
        groups: (0..2).map(|id| GenesisGroup::of_all(GroupId(id), EngineKind::HotStuff)).collect(),
        balances: (0..=255).map(balance).collect(),
        parameters: Parameters { max_tx_lifetime_ms: 5_000, ..Parameters::default() },
    }
}

fn rules() -> Rules {
    rules_of(GROUP)
}

fn rules_of(group: GroupId) -> Rules {
    Rules::new(&Directory::first(&genesis()), group, 5_000, Scheme::Ed25519).unwrap()
}

/// A chain that is sealed in `epoch`, and pruned to `floor`.
fn store(epoch: Epoch, floor: Height) -> MemoryStore {
    let (mut ledger, first) = Ledger::open(MemoryStore::default(), &genesis(), GROUP).unwrap();
    ledger.store_mut().apply(&first.unwrap());
    for height in 1..=TIP {
        let tip = ledger.tip();
        let header = Header { height, parent: tip.id(), time_ms: tip.time_ms + 1_000, ..tip.clone() };
        let header = Header { epoch, payload_root: Payload::default().root(), ..header };
        let commit = ledger.execute(Arc::new(Block { header, payload: Payload::default() })).commit;
        let share =
            SealShare::sign(commit.outcome.clone(), ValidatorIndex(0), &SecretKey::from_seed([1; 32]));
        let signatures = QuorumSignatures::collect([(share.validator, share.signature)]);
        ledger.store_mut().apply(&commit);
        ledger.store_mut().put_seal(Seal { outcome: share.outcome, signatures });
    }
    ledger.store_mut().prune(floor, &Default::default());
    ledger.store().clone()
}

/// Rewrites a peer's responses. `None` is a failed request.
type Behaviour = Box<dyn FnMut(SyncResponse) -> Option<SyncResponse>>;

struct Peer {
    server: SnapshotServer<Vec<u8>>,
    store: MemoryStore,
    rules: Rules,
    behaviour: Behaviour,
    chunks: usize,
}

fn peer(floor: Height, behaviour: impl FnMut(SyncResponse) -> Option<SyncResponse> + 'static) -> Peer {
    Peer {
        server: SnapshotServer::new(1 << 30),
        store: store(Epoch(1), floor),
        rules: rules(),
        behaviour: Box::new(behaviour),
        chunks: 0,
    }
}

impl Peer {
    fn respond(&mut self, now: Tick, is_validator: bool, request: SyncRequest) -> Option<SyncResponse> {
        let holdings = || vec![Holding { group: self.rules.group(), floor: self.store.floor(), sealed: TIP }];
        let response = self.server.respond(now, (JOINER, is_validator), request, holdings);
        if let Some((_, height)) = self.server.take_build() {
            let export =
                Export::build((&self.store, height), &self.rules, Default::default(), 600, &mut |_| Ok(()));
            self.server.on_built(now, export.ok());
        }
        self.chunks += usize::from(matches!(response, SyncResponse::Part(Part::State(_))));
        (self.behaviour)(response)
    }
}

struct Network {
    sync: StateSync,
    peers: BTreeMap<NodeId, Peer>,
    now: Tick,
    sealed: Height,
    in_flight: VecDeque<(NodeId, u64, SyncRequest)>,
    staged: Vec<Part>,
    reported: Vec<u8>,
    discards: usize,
}

fn client(mode: SyncMode) -> StateSync {
    StateSync::new(
        Arc::new(Directory::first(&genesis())),
        vec![(rules(), 0)],
        (mode, Retention::default()),
        0,
    )
}

impl Network {
    fn new(mode: SyncMode, peers: Vec<Peer>) -> Network {
        let peers = (0..).map(|n| NodeId(Hash([n; 32]))).zip(peers).collect();
        let (now, sealed, in_flight, staged, reported, discards) = Default::default();
        Network { sync: client(mode), peers, now, sealed, in_flight, staged, reported, discards }
    }

    /// Runs until the install is due or `stop` holds, for at most `seconds`. Returns whether the install is due.
    fn run(&mut self, seconds: u64, stop: impl Fn(&Network) -> bool) -> bool {
        let end = self.now.0 + Duration::from_secs(seconds);
        while self.now.0 < end && !stop(self) {
            self.now.0 += STEP;
            for (node, id, request) in std::mem::take(&mut self.in_flight) {
                let response = self.peers.get_mut(&node).unwrap().respond(self.now, false, request);
                self.sync.on_response(self.now, id, response);
            }
            self.sync.tick(self.now, &self.peers.keys().copied().collect::<Vec<_>>(), |_| self.sealed);
            for action in self.sync.take_actions() {
                match action {
                    SyncAction::Request(node, id, request) => self.in_flight.push_back((node, id, request)),
                    SyncAction::Stage(_, part) => self.staged.push(part),
                    SyncAction::Discard(..) => (self.staged, self.discards) = (Vec::new(), self.discards + 1),
                    SyncAction::Report(node, _) => self.reported.push(node.0.0[0]),
                    SyncAction::Install(_) => return self.verifier().is_complete(),
                    SyncAction::PeerPruned(..) | SyncAction::HoldBlockSync(..) => {}
                }
            }
        }
        false
    }

    fn verifier(&self) -> SnapshotVerifier {
        let Some(Part::Head(head)) = self.staged.first() else { panic!("the head must come first") };
        let mut verifier = SnapshotVerifier::new(rules_of(head.block.block.header.group), head).unwrap();
        self.staged[1..].iter().for_each(|part| assert!(verifier.accept(part.clone()).unwrap().is_some()));
        verifier
    }
}

fn falsify(mut response: SyncResponse) -> Option<SyncResponse> {
    if let SyncResponse::Part(Part::State(chunk)) = &mut response {
        chunk.entries.iter_mut().for_each(|(_, entry)| entry.value = Value::Balance(1_000_000));
    }
    Some(response)
}

#[test]
fn chunks_come_from_several_peers_despite_a_liar_and_a_peer_that_dies() {
    let mut lives = 0..8;
    let dying = peer(40, move |response| lives.next().map(|_| response));
    let mut network =
        Network::new(SyncMode::Auto, vec![peer(40, Some), dying, peer(40, falsify), peer(40, Some)]);
    assert!(network.run(20, |_| false));
    assert_eq!((network.reported.as_slice(), network.discards), ([2].as_slice(), 0));
    assert!(network.peers.values().all(|peer| peer.chunks > 0));
    let restored = MemoryStore::from_snapshot(network.staged.clone(), &network.verifier());
    assert_eq!(Ledger::open(restored, &genesis(), GROUP).unwrap().0.tip().height, TIP);
}

#[test]
fn a_restart_resumes_without_fetching_the_stored_parts_again() {
    let mut network = Network::new(SyncMode::Auto, vec![peer(40, Some)]);
    assert!(!network.run(20, |network| network.staged.len() > 30));
    let fetched = |network: &Network| network.peers.values().map(|peer| peer.chunks).sum::<usize>();
    let before = fetched(&network);
    (network.sync, network.in_flight) = (client(SyncMode::Auto), VecDeque::new());
    network.sync.resume(network.now, network.verifier());
    assert!(network.run(20, |_| false));
    assert_eq!(network.discards, 0);
    assert!(
        fetched(&network) - before < network.staged.len() - 20,
        "{before} chunks came before the restart"
    );
}

/// A peer in the shard's second epoch, and a directory that knows it.
fn peer_of_a_later_epoch(
    behaviour: impl FnMut(SyncResponse) -> Option<SyncResponse> + 'static,
) -> (Peer, Directory) {
    let (mut directory, epoch) = (Directory::first(&genesis()), Epoch(2));
    let record = EpochRecord { epoch, ..directory.epochs(GROUP).next().unwrap().clone() };
    let entry = Entry { value: Value::Record(record.encode()), version: Version(1) };
    directory.learn(&Record::Epoch(GROUP, epoch).key(), &entry);
    (
        Peer { store: store(epoch, 40), rules: rules().with_epochs(&directory), ..peer(40, behaviour) },
        directory,
    )
}

#[test]
fn a_download_continues_once_the_root_group_knows_its_epoch() {
    let (sender, heads) = std::sync::mpsc::channel();
    let (ahead, directory) = peer_of_a_later_epoch(move |response| {
        sender.send(matches!(response, SyncResponse::Part(_))).unwrap();
        Some(response)
    });
    let mut network = Network::new(SyncMode::Auto, vec![ahead]);
    assert!(!network.run(10, |_| false) && network.staged.is_empty());
    let heads = heads.try_iter().filter(|is_head| *is_head).count();
    assert!((1..=35).contains(&heads), "it must pause between its {heads} requests");
    network.sync.set_directory(&Arc::new(directory));
    network.run(60, |network| !network.staged.is_empty());
    assert_eq!((network.staged.len(), network.discards, network.reported.len()), (1, 0, 0));
}

#[test]
fn a_lead_that_never_delivers_is_replaced() {
    let stalling = peer(40, |response| match response {
        SyncResponse::Holdings(_) => Some(response),
        _ => Some(SyncResponse::Preparing(1_000_000)),
    });
    let mut network = Network::new(SyncMode::Auto, vec![stalling, peer(40, Some)]);
    assert!(network.run(45, |_| false));
    assert_eq!(network.discards, 1);
}

#[test]
fn a_peer_with_the_blocks_is_preferred_unless_it_only_drips_them() {
    let mut network = Network::new(SyncMode::Auto, vec![peer(55, Some), peer(55, Some), peer(0, Some)]);
    assert!(!network.run(20, |_| false));
    network.sealed = 31;
    assert!(!network.run(20, |_| false) && network.staged.is_empty());
    network.sealed += 1;
    assert!(!network.run(20, |network| network.staged.len() > 3));
    network.sealed += 1;
    assert!(network.run(20, |_| false) && network.discards == 0);
}

#[test]
fn one_peer_cannot_make_a_node_that_has_caught_up_fetch_a_snapshot() {
    let liar = peer(0, |_| {
        Some(SyncResponse::Holdings(vec![Holding { group: GROUP, floor: u64::MAX, sealed: u64::MAX }]))
    });
    let mut network = Network::new(SyncMode::Snapshot, vec![liar, peer(0, Some), peer(0, Some)]);
    network.sealed = TIP;
    network.run(1, |_| false);
    network.run(24, |network| !network.sync.progress().is_empty());
    assert_eq!((network.sync.progress().len(), network.now.0.as_secs()), (0, 25));
}

#[test]
fn the_only_peer_with_data_is_used_after_a_while() {
    let empty =
        || peer(0, |_| Some(SyncResponse::Holdings(vec![Holding { group: GROUP, floor: 0, sealed: 0 }])));
    assert!(Network::new(SyncMode::Auto, vec![empty(), empty(), peer(40, Some)]).run(40, |_| false));
}

#[test]
fn a_download_ends_when_block_sync_resumes() {
    let mut network = Network::new(SyncMode::Auto, vec![peer(40, Some)]);
    network.run(20, |network| network.staged.len() > 3);
    network.sealed = 45;
    assert!(!network.run(60, |_| false));
    assert_eq!((network.discards, network.sync.progress().len()), (1, 0));
}

#[test]
fn a_group_is_known_to_be_pruned_past_before_its_sync_starts() {
    for (mode, floor, expected) in
        [(SyncMode::Auto, 40, true), (SyncMode::Auto, 0, false), (SyncMode::Blocks, 40, false)]
    {
        let mut network = Network::new(mode, vec![peer(floor, Some)]);
        network.run(1, |_| false);
        assert!(network.sync.progress().is_empty());
        assert_eq!(network.sync.pruned_past().contains(&GROUP), expected, "{mode:?}, floor {floor}");
    }
}

#[test]
fn the_mode_overrides_the_choice() {
    assert!(Network::new(SyncMode::Snapshot, vec![peer(0, Some)]).run(5, |_| false));
    let mut network = Network::new(SyncMode::Blocks, vec![peer(40, Some)]);
    assert!(!network.run(60, |_| false));
    assert_eq!(network.sync.progress()[&GROUP].phase, SyncPhase::Blocked);
}

#[test]
fn a_server_bounds_its_exports_and_its_rate_and_holds_back_pruning_for_a_limited_time() {
    let at = |seconds| Tick(Duration::from_secs(seconds));
    let mut peer = Peer { server: SnapshotServer::new(20_000), ..peer(0, Some) };
    let mut prepare = |now, height| {
        peer.respond(now, true, SyncRequest::Prepare { group: GROUP, heights: (height, height) })
    };
    assert_eq!([50, 51, 52].map(|height| prepare(at(1), height).unwrap())[2], SyncResponse::Busy);
    assert_eq!(prepare(at(10), 51), Some(SyncResponse::Ready(51)));
    assert_eq!(prepare(at(20), 52), Some(SyncResponse::Preparing(52)), "the idle export makes room");
    assert_eq!(prepare(at(20), TIP + 1), Some(SyncResponse::Unavailable));
    assert_eq!(peer.server.max_floor(GROUP), 51);

    let head = SyncRequest::Part(GROUP, 52, PartId::Head);
    let served = (0..10).filter(|_| peer.respond(at(21), true, head) != Some(SyncResponse::Busy)).count();
    assert_eq!(served, 3);
    for second in (30..7_300).step_by(10) {
        peer.respond(at(second), true, SyncRequest::Retain(GROUP, 52));
        peer.server.expire(at(second), false);
        let expected = if second < 130 {
            51
        } else if second < 7_220 {
            52
        } else {
            Height::MAX
        };
        assert_eq!(peer.server.max_floor(GROUP), expected, "second {second}");
    }
}

//! Queries to a remote group with Byzantine members. A response needs a proof, or enough members that agree.

mod vectors;

use super::message::Stamp;
use super::*;
use crate::maintenance::fixture::{Chains, SHARD};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use tokio::runtime::{Builder, Runtime};
use witan_ledger::absence::{Finding, Search};
use witan_ledger::records::Record;
use witan_ledger::{
    Entry, EpochRecord, Participant, Receipt, SLOTS, SentDecision, TransactionOutcome, Tree, Value, Version,
    first_slots,
};
use witan_p2p::{NetworkConfig, NetworkEvent, PeerAddress};
use witan_types::genesis::{GenesisGroup, GenesisValidator, Operators, Parameters};
use witan_types::{
    Account, Action, ChainId, EngineKind, Epoch, Hash, Header, Op, Outcome, QuorumSignatures, Seal,
    SealShare, SealedHeader, SecretKey, Transaction, ValidatorIndex, merkle_list,
};

/// The remote group, hosted by the first four validators.
pub(crate) const GROUP: GroupId = GroupId(2);
pub(crate) const CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
const MEMBERS: u8 = 4;
/// The index of the querying node.
const ASKER: u8 = 4;

fn secret(place: u8) -> SecretKey {
    SecretKey::from_seed([place + 1; 32])
}

fn seed(place: u8) -> [u8; 32] {
    [place + 101; 32]
}

pub(crate) fn genesis() -> Genesis {
    let validator = |place: u8| GenesisValidator {
        name: format!("n{place}"),
        key: secret(place).public(),
        node: witan_p2p::node_id(seed(place)).unwrap(),
    };
    let group = |id, members| GenesisGroup { id: GroupId(id), engine: EngineKind::HotStuff, members };
    Genesis {
        name: "elsewhere".into(),
        time_ms: 1_700_000_000_000,
        devnet: true,
        permissioned: false,
        validators: (0..=ASKER).map(validator).collect(),
        followers: Vec::new(),
        operators: Operators::default(),
        groups: vec![group(0, None), group(1, Some(vec![4])), group(2, Some(vec![0, 1, 2, 3]))],
        balances: Vec::new(),
        parameters: Parameters::default(),
    }
}

fn network(
    runtime: &Runtime,
    place: u8,
    peers: Vec<PeerAddress>,
) -> (Network, tokio::sync::mpsc::Receiver<NetworkEvent>) {
    let genesis = genesis();
    let config = NetworkConfig {
        identity_seed: seed(place),
        listen: SocketAddr::from(([127, 0, 0, 1], 0)),
        peers,
        chain: genesis.chain(),
        validators: genesis.validators.iter().map(|validator| validator.node).collect(),
        allowed: None,
        groups: Vec::new(),
        member_of: Vec::new(),
        limits: witan_p2p::Limits::default(),
    };
    witan_p2p::start(config, runtime.handle()).unwrap()
}

/// The behaviour of one member.
type Says = fn(&QueryKind) -> Answer;

/// Returns a querying node, once it is connected to members with these behaviours.
pub(crate) struct Stage {
    pub(crate) runtime: Runtime,
    pub(crate) elsewhere: Arc<RemoteGroups>,
    pub(crate) shared: Arc<Shared>,
}

impl Stage {
    pub(super) fn new(says: [Says; MEMBERS as usize]) -> Stage {
        let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
        let mut peers = Vec::new();
        for (place, says) in (0..).zip(says) {
            let (member, mut events) = network(&runtime, place, Vec::new());
            peers.push(PeerAddress {
                node: member.node(),
                host: "127.0.0.1".parse().unwrap(),
                port: member.listen_address().port(),
            });
            runtime.spawn(async move {
                while let Some(event) = events.recv().await {
                    let NetworkEvent::Request { token, bytes, .. } = event else { continue };
                    let query = Query::decode(wire::split(&bytes).unwrap().1).unwrap();
                    assert_eq!(query.group, GROUP);
                    member.respond(token, wire::frame(wire::QUERIES, &says(&query.what).encode()));
                }
            });
        }
        let (own, mut events) = network(&runtime, ASKER, peers);
        let queries = Arc::new(PendingQueries::default());
        let shared = Arc::new(Shared::new());
        let elsewhere = RemoteGroups::new(
            &genesis(),
            Topology::new(Directory::first(&genesis()), [GroupId::ROOT, GroupId(1)]),
            Limits::default(),
            own.clone(),
            Arc::clone(&queries),
            &shared,
        );
        runtime.spawn(async move {
            while let Some(event) = events.recv().await {
                if let NetworkEvent::Response { id, result, .. } = event {
                    queries.answered(id, result);
                }
            }
        });
        while own.peers().iter().filter(|peer| peer.protocol.is_some()).count() < usize::from(MEMBERS) {
            std::thread::yield_now();
        }
        Stage { runtime, elsewhere: Arc::new(elsewhere.unwrap()), shared }
    }

    /// A node that has come to host all groups.
    pub(crate) fn hosting() -> (Stage, Topology) {
        let stage = Stage::new([honest; 4]);
        let topology = stage.elsewhere.topology.clone();
        topology.hosted.set(BTreeSet::from([GroupId::ROOT, GroupId(1), GROUP]));
        (stage, topology)
    }

    pub(crate) fn read(&self, at: Option<Height>) -> Result<RemoteRead, RpcError> {
        self.runtime.block_on(self.elsewhere.state(GROUP, &keys(), at))
    }

    fn standing(&self) -> RemoteStatus {
        self.runtime.block_on(self.elsewhere.standing(GROUP, id()))
    }
}

pub(crate) fn keys() -> Vec<Key> {
    let owned = |key: &Key| first_slots(&genesis(), GROUP).contains(&witan_ledger::slot_of(key));
    (0..).map(|number| Key::from(&*format!("key/{number}"))).filter(owned).take(2).collect()
}

/// A put of this many bytes in the remote group.
pub(crate) fn put(salt: u64, bytes: usize) -> IdentifiedTransaction {
    let key = SecretKey::from_seed([77; 32]);
    let ops = vec![Op::Put { key: keys()[0].clone(), value: vec![1; bytes] }];
    let (chain, signer): (ChainId, _) = (genesis().chain(), Account(key.public()));
    let expires_at_ms = Clock::default().wall_ms() + 60_000;
    Transaction { chain, signer, salt, expires_at_ms, checks: vec![], ops }.sign(&key).into()
}

pub(crate) fn id() -> TxId {
    TxId(Hash([9; 32]))
}

fn entry(text: &str) -> Entry {
    Entry { value: Value::Bytes(text.into()), version: Version::new(0, 1, 0) }
}

fn sealed(height: Height, state_root: Hash, receipts_root: Hash) -> SealedHeader {
    let header = Header { height, ..genesis().base_header(GROUP) };
    let outcome = Outcome {
        chain: header.chain,
        group: GROUP,
        epoch: Epoch(1),
        height,
        block_id: header.id(),
        state_root,
        receipts_root,
        outbox_root: Hash::ZERO,
        next_epoch: None,
    };
    let share = |place: u8| SealShare::sign(outcome.clone(), ValidatorIndex(place.into()), &secret(place));
    let shares = (0..3).map(share).map(|share| (share.validator, share.signature));
    SealedHeader {
        header,
        seal: Seal { outcome: outcome.clone(), signatures: QuorumSignatures::collect(shares) },
    }
}

/// The value of both keys after a block.
fn proofs(height: Height) -> Vec<PortableStateProof> {
    let keys = keys();
    let tree = Tree::new(0..SLOTS, 0);
    let hashes: Vec<_> = keys.iter().map(|key| (key, Some(entry("true").hash()))).collect();
    let tree = tree.update(hashes);
    let header = sealed(height, tree.root(), Hash::ZERO);
    let proof = |key: &Key| PortableStateProof {
        header: header.clone(),
        key: key.clone(),
        entry: Some(entry("true")),
        proof: tree.prove(key),
    };
    keys.iter().map(proof).collect()
}

/// The receipt of a transaction in block 7.
fn receipt(id: TxId) -> PortableReceipt {
    let receipt = Receipt {
        id,
        expires_at_ms: 1,
        index: 0,
        outcome: TransactionOutcome::Applied { reads: Vec::new() },
        participants: Vec::new(),
    };
    let hashes = [receipt.hash()];
    let header = sealed(7, Hash::ZERO, merkle_list::root(&hashes));
    PortableReceipt { header, receipt, proof: merkle_list::prove(&hashes, 0).unwrap() }
}

fn stamp(height: Height) -> Stamp {
    Stamp { version: Version::new(0, height, 0), expires_at_ms: None }
}

fn ending(commits: bool) -> Answer {
    Answer::Ending(Some(witan_ledger::records::reading::Ending { commits, has_reads: false, height: 5 }))
}

fn honest(what: &QueryKind) -> Answer {
    match what {
        QueryKind::State { keys: asked, at, .. } => {
            let all = proofs(at.unwrap_or(7));
            // Each response has one key, so the client must request the rest.
            Answer::State(all.into_iter().filter(|proof| asked.contains(&proof.key)).take(1).collect())
        }
        QueryKind::Transaction(id) | QueryKind::Search(Search { id, .. }) => {
            Answer::Stands(TxStatus::Ended(receipt(*id)))
        }
        QueryKind::Space | QueryKind::SpaceWhileLow => Answer::LowSpace(false),
        QueryKind::Stamps(_, reads) => Answer::Stamps(vec![Some(stamp(5)); reads.len()]),
        QueryKind::Ending(_) => ending(true),
        QueryKind::Part { .. } => Answer::Part { heard: true, step: PartStep::Applied(Some(5)) },
        QueryKind::Submit(list) => Answer::Admitted(vec![Admission::Pending; list.len()]),
    }
}

fn forged_value(_: &QueryKind) -> Answer {
    let mut proofs = proofs(7);
    proofs[0].entry = Some(entry("false"));
    Answer::State(proofs)
}

fn other_keys(_: &QueryKind) -> Answer {
    let mut proofs = proofs(7);
    proofs.reverse();
    Answer::State(proofs)
}

fn nothing(_: &QueryKind) -> Answer {
    Answer::State(Vec::new())
}

fn old(what: &QueryKind) -> Answer {
    let QueryKind::State { keys: asked, .. } = what else { return Answer::Busy };
    Answer::State(proofs(3).into_iter().filter(|proof| asked.contains(&proof.key)).collect())
}

fn reads_true(read: &RemoteRead, height: Height) {
    assert_eq!(read.height, height);
    let entries: Vec<_> = read.proofs.iter().map(|proof| proof.entry.clone()).collect();
    assert_eq!(entries, [Some(entry("true")), Some(entry("true"))]);
}

#[test]
fn a_proven_value_is_accepted_and_byzantine_members_are_skipped() {
    let stage = Stage::new([forged_value, other_keys, nothing, honest]);
    reads_true(&stage.read(None).unwrap(), 7);
    reads_true(&stage.read(Some(5)).unwrap(), 5);
}

#[test]
fn a_value_from_only_byzantine_members_is_not_returned() {
    let stage = Stage::new([forged_value, other_keys, nothing, forged_value]);
    assert!(matches!(stage.read(None), Err(RpcError::NotReady { .. })));
}

#[test]
fn a_read_is_never_older_than_an_earlier_proof() {
    let stage = Stage::new([old, old, old, honest]);
    while stage.read(None).unwrap().height < 7 {}
    for _ in 0..4 {
        reads_true(&stage.read(None).unwrap(), 7);
    }
    reads_true(&stage.read(Some(3)).unwrap(), 3);
}

#[test]
fn a_read_outlasts_a_members_wait_for_its_quorum() {
    static OPENED: std::sync::LazyLock<Instant> = std::sync::LazyLock::new(Instant::now);
    let waiting: Says = |what| match OPENED.elapsed() < READ_TIMEOUT + 4 * READ_RETRY {
        true => Answer::Future(7),
        false => honest(what),
    };
    let stage = Stage::new([waiting, |_| Answer::Busy, |_| Answer::Future(0), |_| Answer::Busy]);
    reads_true(&stage.read(None).unwrap(), 7);
}

#[test]
fn members_cannot_make_a_read_wait_forever() {
    assert_eq!(Stage::new([|_| Answer::Future(7); 4]).read(None).unwrap_err().reason(), "NO_QUORUM");
}

#[test]
fn pruned_and_future_height_errors_are_passed_through() {
    let pruned = Stage::new([|_| Answer::Pruned(9), |_| Answer::Busy, |_| Answer::Busy, |_| Answer::Busy]);
    assert!(matches!(pruned.read(Some(5)), Err(RpcError::Pruned { oldest_height: 9 })));
    let future = Stage::new([|_| Answer::Future(4); 4]);
    assert!(matches!(future.read(Some(5)), Err(RpcError::FutureHeight { height: 4 })));
}

#[test]
fn a_transaction_outcome_is_accepted_with_a_proven_receipt() {
    let of_another = |_: &QueryKind| Answer::Stands(TxStatus::Ended(receipt(TxId(Hash([8; 32])))));
    let changed = |what: &QueryKind| {
        let QueryKind::Transaction(id) = what else { return Answer::Busy };
        let mut proved = receipt(*id);
        proved.receipt.outcome = TransactionOutcome::Aborted { reason: witan_ledger::AbortReason::Deadline };
        Answer::Stands(TxStatus::Ended(proved))
    };
    let stage = Stage::new([of_another, changed, of_another, changed]);
    for _ in 0..4 {
        assert!(matches!(stage.standing(), RemoteStatus::Unheard), "who proves nothing has said nothing");
    }
    let stage = Stage::new([honest; 4]);
    let RemoteStatus::Ended(proved) = stage.standing() else { panic!("it ended") };
    assert_eq!((proved.header.header.height, proved.receipt.id), (7, id()));
}

#[test]
fn an_unproven_response_needs_more_members_than_may_be_faulty() {
    let expired = |_: &QueryKind| Answer::Stands(TxStatus::Expired);
    let unknown = |_: &QueryKind| Answer::Stands(TxStatus::Unknown);
    let one = Stage::new([expired, unknown, unknown, unknown]);
    for _ in 0..4 {
        assert!(matches!(one.standing(), RemoteStatus::Unknown), "one of four may lie");
    }
    assert!(matches!(Stage::new([expired; 4]).standing(), RemoteStatus::Expired));

    let decided = Some(SentDecision { to: Participant { group: GROUP, place: 0 }, commits: true });
    let part =
        |stage: &Stage| stage.runtime.block_on(stage.elsewhere.part(GROUP, GroupId(1), id(), decided)).0;
    let behind = |_: &QueryKind| Answer::Part { heard: false, step: PartStep::Asked };
    let one = Stage::new([honest, behind, behind, behind]);
    assert!((0..4).all(|_| !part(&one)));
    assert!(part(&Stage::new([honest; 4])));
}

#[test]
fn a_transaction_stays_queued_until_more_members_reject_it_than_may_be_faulty() {
    let pooled = put(1, 1);
    let submit = |stage: &Stage| {
        let admissions =
            stage.runtime.block_on(stage.elsewhere.submit(Origin::Local, GROUP, vec![pooled.clone()]));
        assert!(admissions[0].may_commit, "a Byzantine member may keep it");
        (vec![admissions[0].admission.clone()], stage.elsewhere.keeps(&pooled.id()))
    };
    let refuses = |_: &QueryKind| Answer::Admitted(vec![Admission::Expired]);
    let busy = |_: &QueryKind| Answer::Busy;
    assert_eq!(submit(&Stage::new([refuses; 4])), (vec![Admission::Expired], None));
    assert_eq!(submit(&Stage::new([refuses, busy, honest, honest])), (vec![Admission::Pending], Some(GROUP)));
    assert_eq!(submit(&Stage::new([busy; 4])), (vec![Admission::Pending], Some(GROUP)), "nobody took it yet");

    let over_quota = |_: &QueryKind| Answer::Admitted(vec![Admission::QuotaExceeded]);
    assert_eq!(submit(&Stage::new([over_quota; 4])), (vec![Admission::QuotaExceeded], None));
    let half_silent = Stage::new([busy, over_quota, busy, over_quota]);
    assert_eq!(submit(&half_silent), (vec![Admission::Pending], Some(GROUP)));
}

#[test]
fn pruned_lagging_and_lying_members_cannot_deny_a_receipt() {
    let absent: Says = |_| Answer::Finding(Finding::Absent);
    let pruned: Says = |_| Answer::Finding(Finding::Pruned(9));
    let unknown: Says = |_| Answer::Stands(TxStatus::Unknown);
    let search = |members: [Says; 4]| {
        let search = Search { id: id(), expires_at_ms: 1, latest_move: 0, left_in: None };
        let stage = Stage::new(members);
        let (findings, receipt) = stage.runtime.block_on(stage.elsewhere.search(GROUP, search));
        receipt.map_or(findings.agreed(), |_| Finding::Recorded)
    };
    assert_eq!(search([absent, pruned, pruned, honest]), Finding::Recorded);
    assert_eq!(search([absent, pruned, pruned, pruned]), Finding::Pruned(9));
    assert_eq!(search([absent, unknown, unknown, unknown]), Finding::Inconclusive);
    assert_eq!(search([absent, pruned, pruned, absent]), Finding::Absent);
}

#[test]
fn a_final_version_needs_more_members_than_may_be_faulty() {
    let (lying, behind): (Says, Says) =
        (|_| Answer::Stamps(vec![Some(stamp(6)); 3]), |_| Answer::Stamps(vec![None]));
    let stamps = |members: [Says; 4]| {
        let (stage, reads) = (Stage::new(members), [(keys()[0].clone(), stamp(4))]);
        stage.runtime.block_on(stage.elsewhere.stamps(GROUP, id(), &reads))
    };
    assert_eq!(stamps([lying, behind, behind, honest]), [None]);
    assert_eq!(stamps([lying, behind, honest, honest]), [Some(stamp(5))]);
}

#[test]
fn a_three_phase_ending_needs_more_members_than_may_be_faulty() {
    let (lying, silent): (Says, Says) = (|_| ending(false), |_| Answer::Busy);
    let commits = |members: [Says; 4]| {
        let stage = Stage::new(members);
        stage.runtime.block_on(stage.elsewhere.ending(GROUP, id())).map(|it| it.commits)
    };
    assert_eq!(commits([lying, silent, silent, honest]), None);
    assert_eq!(commits([lying, silent, honest, honest]), Some(true));
}

#[test]
fn an_epoch_that_has_ended_proves_history_but_not_the_latest_state() {
    let stage = Stage::new([honest; 4]);
    let mut record = witan_ledger::EpochRecord::first(&genesis(), GROUP).unwrap();
    record.closed = Some((9, BlockId(Hash([1; 32]))));
    let key = witan_ledger::records::Record::Epoch(GROUP, Epoch(1)).key();
    let closed = Entry { value: Value::Record(record.encode()), version: Version::new(0, 1, 0) };
    stage.elsewhere.topology.directory.update(|directory| directory.learn(&key, &closed));
    let member = genesis().validators[0].node;
    let latest = stage.runtime.block_on(stage.elsewhere.read_from(member, GROUP, &keys(), None));
    assert!(matches!(latest, Err(Some(RpcError::FutureHeight { height: 7 }))));
    reads_true(&stage.read(Some(5)).unwrap(), 5);
}

#[test]
fn a_recovery_without_a_block_already_rules_out_the_blocks_that_it_drops() {
    use witan_ledger::configuration::{Certificate, ImposedEpoch, RecoveryRecord};
    let (stage, epoch) = (Stage::new([honest; 4]), Epoch(7 << 20));
    let (engine, block_id) = (witan_types::EngineKind::HotStuff, BlockId(Hash([1; 32])));
    let recovery =
        witan_types::Recovery { group: GROUP, epoch, engine, height: 5, block_id, members: Vec::new() };
    let certificate = Certificate { recovery, approvals: Vec::new() };
    let imposed =
        ImposedEpoch { record: RecoveryRecord { certificate, protocol: 6, proof: None }, generation: 7 };
    let key = witan_ledger::records::Record::Recovery(GROUP, epoch).key();
    let entry = Entry { value: Value::Record(imposed.encode()), version: Version::new(0, 1, 0) };
    stage.elsewhere.topology.directory.update(|directory| directory.learn(&key, &entry));
    let member = genesis().validators[0].node;
    let dropped = stage.runtime.block_on(stage.elsewhere.read_from(member, GROUP, &keys(), Some(6)));
    assert!(matches!(dropped, Err(None)));
    reads_true(&stage.read(Some(5)).unwrap(), 5);
}

#[test]
fn members_on_another_branch_are_neither_counted_nor_asked() {
    let stage = Stage::new([honest; 4]);
    let (remote, topology) = (&stage.elsewhere, &stage.elsewhere.topology);
    for (group, count, expected) in [
        (GROUP, 1, (true, true)),
        (GROUP, 2, (false, true)),
        (GroupId::ROOT, 4, (false, false)),
        (GroupId(1), 4, (true, true)),
    ] {
        let members = genesis().validators.into_iter().take(count);
        let discounted: witan_replica::Discounted = members.map(|it| (group, it.node)).collect();
        topology.eligibility.set(witan_replica::Eligibility::from(discounted));
        assert_eq!((remote.reaches_quorum(GROUP), stage.read(None).is_ok()), expected);
    }
    let mut node = crate::runtime::groups::tests::RootHost::new();
    node.host.step(node.now, GroupId::ROOT, witan_replica::Event::WasAbandoned);
    topology.eligibility.set(Arc::clone(node.host.eligibility()));
    assert!(stage.read(None).unwrap_err().to_string().contains("discarded"));
}

#[test]
fn a_block_that_a_replaced_recovery_may_have_discarded_is_left_to_the_hosts() {
    let mut chains = Chains::new(1, 2);
    chains.approve(Action::recover(chains.plan(SHARD, 3), 0));
    let mut imposed = chains.directory().imposed(SHARD, Epoch(3)).unwrap();
    for bases in [&[6, 8][..], &[8, 6, 50]] {
        let mut directory = Directory::first(&genesis());
        let mut learn = |record: Record, bytes| {
            directory.learn(&record.key(), &Entry { value: Value::Record(bytes), ..entry("") })
        };
        for (epoch, end) in (1..).map(Epoch).zip(bases.iter().copied().map(Some).chain([None])) {
            let recovery = &mut imposed.record.certificate.recovery;
            let closed = end.map(|height| (height, recovery.block_id));
            let record = EpochRecord { epoch, closed, ..EpochRecord::first(&genesis(), GROUP).unwrap() };
            learn(Record::Epoch(GROUP, epoch), record.encode());
            let Some(height) = end else { break };
            (recovery.group, recovery.epoch, recovery.height) = (GROUP, Epoch(epoch.0 + 1), height);
            learn(Record::Recovery(GROUP, recovery.epoch), imposed.encode());
        }
        let stage = Stage::new([honest; 4]);
        stage.elsewhere.topology.directory.set(directory);
        assert!(matches!(stage.standing(), RemoteStatus::Unprovable), "{bases:?}");
        assert!(matches!(stage.read(Some(7)), Err(RpcError::NotHosted { .. })), "{bases:?}");
        reads_true(&stage.read(Some(5)).unwrap(), 5);
    }
}

#[test]
fn a_member_without_the_ledger_does_not_refer_clients_to_itself() {
    let stage = Stage::new([honest; 4]);
    stage.elsewhere.topology.hosted.set(BTreeSet::from([GroupId::ROOT]));
    let refusal = |group| stage.elsewhere.not_hosted(group).to_string();
    assert_eq!(refusal(GroupId(1)), "this node does not host group 1, which has no other member");
    assert_eq!(refusal(GROUP), "this node does not host group 2; try n0, n1, n2, n3");
}

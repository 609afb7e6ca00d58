//! Sealed chains without consensus, and the home of a stopped node that holds them.

use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;
use tempfile::TempDir;
use witan_ledger::configuration::{Certificate, ImposedEpoch, SignedRecovery, reading};
use witan_ledger::{BlockCommit, Directory, Ledger, MemoryStore};
use witan_storage::{LedgerDb, Options};
use witan_types::genesis::{GenesisGroup, GenesisValidator, Operators, Parameters};
use witan_types::{
    Account, Action, Batch, Block, Change, ChangeKind, EngineKind, Envelope, Epoch, Genesis, GroupId, Hash,
    Header, LogId, NodeId, Op, Payload, QuorumSignatures, Recovery, Seal, SealShare, SecretKey, Survivor,
    Transaction, ValidatorIndex,
};

pub(crate) const ROOT: GroupId = GroupId::ROOT;
pub(crate) const SHARD: GroupId = GroupId(1);
pub(crate) const GENERATION: u32 = 200_000_000;

struct Chain {
    ledger: Ledger<MemoryStore>,
    commits: Vec<Arc<BlockCommit>>,
    seals: Vec<Seal>,
}

/// A permissioned network whose first validator is its operator.
pub(crate) struct Chains {
    pub(crate) genesis: Genesis,
    keys: Vec<SecretKey>,
    groups: BTreeMap<GroupId, Chain>,
    inboxes: BTreeMap<GroupId, Vec<Envelope>>,
}

impl Chains {
    /// A root group and a shard that have both reached epoch 2, at version `protocol`.
    pub(crate) fn new(validators: u8, protocol: u32) -> Chains {
        let key = |seed: u8| SecretKey::from_seed([seed; 32]);
        let validator = |place: u8| GenesisValidator {
            name: format!("n{place:063}"),
            key: key(place).public(),
            node: NodeId(Hash(key(!place).public().0)),
        };
        let genesis = Genesis {
            name: "chains".into(),
            time_ms: 1_700_000_000_000,
            devnet: true,
            permissioned: true,
            validators: (0..validators).map(validator).collect(),
            followers: Vec::new(),
            operators: Operators { accounts: vec![Account(key(0).public())], threshold: 1 },
            groups: [ROOT, SHARD].map(|id| GenesisGroup::of_all(id, EngineKind::Raft)).into(),
            balances: Vec::new(),
            parameters: Parameters::default(),
        };
        let keys = (0..validators).map(key).collect();
        let mut chains = Chains { genesis, keys, groups: BTreeMap::new(), inboxes: BTreeMap::new() };
        chains.block(ROOT);
        chains.approve(Action::Upgrade { protocol });
        [ROOT, SHARD, SHARD, ROOT].into_iter().for_each(|group| chains.block(group));
        chains
    }

    pub(crate) fn directory(&self) -> Arc<Directory> {
        let root = self.groups.get(&ROOT).map(|root| Arc::clone(root.ledger.directory()));
        root.unwrap_or_else(|| Arc::new(Directory::first(&self.genesis)))
    }

    pub(crate) fn tip(&self, group: GroupId) -> &Header {
        self.groups[&group].ledger.tip()
    }

    /// Adds a block that consumes the group's envelopes.
    pub(crate) fn block(&mut self, group: GroupId) {
        self.execute(group, None, None);
    }

    pub(crate) fn put(&mut self, value: &str) {
        self.execute(SHARD, Some(Op::Put { key: "key".into(), value: value.into() }), None);
    }

    pub(crate) fn approve(&mut self, action: Action) {
        let current = |it: &Chains| reading::configuration(it.groups[&ROOT].ledger.store()).unwrap().version;
        let version = current(self) + 1;
        let change = Change { version, kind: ChangeKind::Action(action) };
        self.execute(ROOT, Some(Op::Approve { change }), None);
        assert_eq!(current(self), version);
    }

    /// A recovery from a group's tip, which keeps only the first validator.
    pub(crate) fn plan(&self, group: GroupId, epoch: u64) -> Recovery {
        let (tip, validator) = (self.tip(group), self.genesis.validators[0].clone());
        let members = vec![Survivor { place: ValidatorIndex(0), validator, log: LogId::GENESIS }];
        Recovery {
            group,
            epoch: Epoch(epoch),
            engine: EngineKind::Raft,
            height: tip.height,
            block_id: tip.id(),
            members,
        }
    }

    pub(crate) fn recover_root(&mut self, epoch: u64) {
        let certificate = Certificate { recovery: self.plan(ROOT, epoch), approvals: Vec::new() };
        let mut signed = SignedRecovery { certificate, generation: GENERATION };
        let signer = Account(self.keys[0].public());
        let signature = signed.approval(self.genesis.chain(), signer).sign(&self.keys[0]).signature;
        signed.certificate.approvals.push((signer, signature));
        self.impose(self.groups[&ROOT].ledger.certify_recovery(&signed).unwrap());
    }

    pub(crate) fn impose(&mut self, imposed: ImposedEpoch) {
        self.execute(imposed.recovery().group, None, Some(imposed));
    }

    /// Leaves the group's latest seal out of the home.
    pub(crate) fn unseal(&mut self, group: GroupId) {
        self.groups.get_mut(&group).unwrap().seals.pop();
    }

    fn execute(&mut self, group: GroupId, op: Option<Op>, imposed: Option<ImposedEpoch>) {
        let directory = self.directory();
        let Chain { ledger, commits, seals } = self.groups.entry(group).or_insert_with(|| {
            let (mut ledger, first) = Ledger::open(MemoryStore::default(), &self.genesis, group).unwrap();
            let first = first.unwrap();
            ledger.store_mut().apply(&first);
            Chain { ledger: ledger.founded(&directory), commits: vec![first], seals: Vec::new() }
        });
        let (tip, key) = (ledger.tip().clone(), &self.keys[0]);
        let next = imposed.as_ref().map(ImposedEpoch::terms).or(ledger.next_epoch().cloned());
        let epoch = next.map_or(tip.epoch, |terms| terms.epoch());
        imposed.into_iter().for_each(|it| ledger.impose_epoch(it));
        let (chain, signer, time_ms) = (tip.chain, Account(key.public()), tip.time_ms + 1_000);
        let batch = op.map(|op| {
            let (expires_at_ms, ops) = (time_ms + 1_000, vec![op]);
            Batch::of([
                Transaction { chain, signer, salt: 0, expires_at_ms, checks: Vec::new(), ops }.sign(key)
            ])
        });
        let envelopes = self.inboxes.remove(&group).unwrap_or_default();
        let payload = Payload { batches: batch.into_iter().collect(), envelopes };
        let header = Header {
            epoch,
            height: tip.height + 1,
            time_ms,
            parent: tip.id(),
            payload_root: payload.root(),
            ..tip
        };
        let commit = ledger.execute(Arc::new(Block { header, payload })).commit;
        let signers =
            (0..).map(ValidatorIndex).zip(&self.keys).take(ledger.epoch().0.record.committee().quorum());
        let shares =
            signers.map(|(at, key)| (at, SealShare::sign(commit.outcome.clone(), at, key).signature));
        let seal = Seal { outcome: commit.outcome.clone(), signatures: QuorumSignatures::collect(shares) };
        for other in (0..=directory.next_group().0).map(GroupId) {
            self.inboxes.entry(other).or_default().extend(ledger.envelope(&seal, other));
        }
        ledger.store_mut().apply(&commit);
        ledger.flushed(commit.outcome.height);
        commits.push(commit);
        seals.push(seal);
    }

    pub(crate) fn home(&self) -> TempDir {
        let home = tempfile::tempdir().unwrap();
        fs::write(home.path().join("genesis.json"), serde_json::to_vec(&self.genesis).unwrap()).unwrap();
        fs::create_dir(home.path().join("keys")).unwrap();
        fs::write(home.path().join("keys/node.key"), "").unwrap();
        let db = LedgerDb::open(&home.path().join("data"), self.genesis.chain(), Options::default()).unwrap();
        for (group, chain) in &self.groups {
            db.ledger(*group).write_blocks(&chain.commits, &chain.seals).unwrap();
            db.ledger(*group).sync().unwrap();
        }
        home
    }
}

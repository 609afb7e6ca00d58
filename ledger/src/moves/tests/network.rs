//! The ledgers of a root group, three shards and those that are added, at the protocol version with moves.

use crate::configuration::{Certificate, ImposedEpoch, SignedRecovery};
use crate::fixtures::{self, GENESIS_MS, child, transaction};
use crate::ledger::{Executed, Ledger};
use crate::memory_store::MemoryStore;
use crate::moves::{MoveMessage, MoveStage, Role, Sender};
use crate::store::{BlockCommit, Store as _};
use crate::two_phase::{Message, PlantedFault};
use crate::value::{Entry, TransactionOutcome};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use witan_types::action::MOVES_PROTOCOL;
use witan_types::genesis::{GenesisBalance, GenesisGroup};
use witan_types::{
    Account, Action, Batch, Change, ChangeKind, EngineKind, Envelope, Epoch, Genesis, GroupId, Key, Op,
    Operators, Payload, QuorumSignatures, Recovery, Scheme, Seal, SecretKey, SignedTransaction,
    SlotAssignment, Transaction, Wire,
};

const GROUPS: std::ops::RangeInclusive<u32> = 0..=3;

pub(super) struct Network {
    genesis: Genesis,
    ledgers: Vec<Ledger<MemoryStore>>,
    /// The undelivered envelopes of each channel.
    sent: BTreeMap<(u32, u32), Vec<Envelope>>,
    /// The blocks of each group that its store lacks.
    held: BTreeMap<u32, Vec<Arc<BlockCommit>>>,
    salt: u64,
    pub(super) now_ms: u64,
    pub(super) lifetime_ms: u64,
    /// The channels that deliver nothing.
    pub(super) cut: BTreeSet<(u32, u32)>,
    /// A group whose block time hardly advances.
    pub(super) slow: Option<u32>,
    pub(super) tamper: fn(&mut MoveMessage),
    pub(super) checks_restarts: bool,
}

/// The stores of all groups at one moment, and the envelopes that they would relay.
pub(super) struct Backup(Vec<MemoryStore>, BTreeMap<(u32, u32), Vec<Envelope>>);

fn secret() -> SecretKey {
    SecretKey::from_seed([1; 32]).under(Scheme::StandIn)
}

impl Network {
    pub(super) fn start() -> Network {
        Network::with_genesis(|_| {})
    }

    /// A network whose signer has a balance.
    pub(super) fn funded(balance: u128) -> Network {
        Network::funded_under(balance, |_| {})
    }

    /// The same under a changed genesis.
    pub(super) fn funded_under(balance: u128, change: fn(&mut Genesis)) -> Network {
        Network::with_genesis(|genesis| {
            genesis.balances.push(GenesisBalance { account: Account(secret().public()), balance });
            change(genesis);
        })
    }

    fn with_genesis(change: impl FnOnce(&mut Genesis)) -> Network {
        let mut genesis = Genesis {
            groups: GROUPS.map(|id| GenesisGroup::of_all(GroupId(id), EngineKind::HotStuff)).collect(),
            operators: Operators { accounts: vec![Account(secret().public())], threshold: 1 },
            balances: Vec::new(),
            ..fixtures::genesis()
        };
        change(&mut genesis);
        let open = |id| {
            let (mut ledger, commit) = Ledger::open(MemoryStore::default(), &genesis, GroupId(id)).unwrap();
            ledger.store_mut().apply(&commit.unwrap());
            ledger.under(Scheme::StandIn)
        };
        let (ledgers, sent, cut) = (GROUPS.map(open).collect(), BTreeMap::new(), BTreeSet::new());
        let (now_ms, lifetime_ms, slow) = (GENESIS_MS, 1_000, None);
        let tamper = |_: &mut MoveMessage| {};
        let mut network = Network {
            genesis,
            ledgers,
            sent,
            held: BTreeMap::new(),
            salt: 0,
            now_ms,
            lifetime_ms,
            cut,
            slow,
            tamper,
            checks_restarts: false,
        };
        network.enact(Action::Upgrade { protocol: MOVES_PROTOCOL });
        (0..3).for_each(|_| network.round());
        Network { checks_restarts: true, ..network }
    }

    pub(super) fn ledger(&self, id: u32) -> &Ledger<MemoryStore> {
        &self.ledgers[id as usize]
    }

    /// A key that a shard owns at genesis.
    pub(super) fn key(&self, id: u32, name: &str) -> String {
        let is_own =
            |key: &String| self.ledger(0).directory().first_slots().owner(&key.as_str().into()).0 == id;
        (0..).map(|number| format!("{name}{number}")).find(is_own).unwrap()
    }

    /// A key's entry at its owner by the root group's map.
    pub(super) fn entry(&self, key: &str) -> Option<Entry> {
        let key = Key::from(key);
        self.ledger(self.ledger(0).directory().slots().owner(&key).0).entry(&key)
    }

    pub(super) fn user_keys(&self, id: u32) -> usize {
        self.entries(id).iter().filter(|(key, _)| !key.is_reserved()).count()
    }

    /// A group's whole state.
    pub(super) fn entries(&self, id: u32) -> Vec<(Key, Entry)> {
        let (mut entries, mut store) = (Vec::new(), self.ledger(id).store().clone());
        self.unflushed(id).iter().for_each(|commit| store.apply(commit));
        store.visit_entries(&mut |key, entry| entries.push((key, entry)));
        entries
    }

    pub(super) fn stage(&self, id: u32) -> MoveStage {
        self.ledger(0).directory().find_move(id).unwrap().stage
    }

    pub(super) fn sender(&self, id: u32) -> Option<&Sender> {
        self.ledger(id)
            .transfers()
            .find_map(|it| if let Role::Sending(sender) = &it.role { Some(sender) } else { None })
    }

    pub(super) fn signed(&mut self, ops: Vec<Op>) -> SignedTransaction {
        self.checked(vec![], ops)
    }

    pub(super) fn checked(&mut self, checks: Vec<witan_types::Check>, ops: Vec<Op>) -> SignedTransaction {
        self.salt += 1;
        let (chain, signer) = (self.genesis.chain(), Account(secret().public()));
        let expires_at_ms = self.now_ms + self.lifetime_ms;
        Transaction { chain, signer, expires_at_ms, ..transaction(self.salt, checks, ops) }.sign(&secret())
    }

    /// Executes a transaction in a block of its own.
    pub(super) fn run(&mut self, id: u32, ops: Vec<Op>) -> SignedTransaction {
        let tx = self.signed(ops);
        let executed = self.block(id, vec![tx.clone()]);
        let applied = executed
            .commit
            .receipts
            .iter()
            .any(|it| matches!(it.outcome, TransactionOutcome::Applied { .. }));
        assert!(applied || executed.started == [tx.id()], "{executed:?}");
        tx
    }

    pub(super) fn run_unchecked(&mut self, id: u32, ops: Vec<Op>) {
        self.checks_restarts = false;
        self.run(id, ops);
        self.checks_restarts = true;
    }

    /// Executes an action that needs no approvals.
    pub(super) fn request(&mut self, action: Action) -> TransactionOutcome {
        let tx = self
            .signed(vec![Op::Approve { change: Change { version: 0, kind: ChangeKind::Action(action) } }]);
        self.block(0, vec![tx]).commit.receipts[0].outcome.clone()
    }

    pub(super) fn signer(&self) -> Account {
        self.genesis.operators.accounts[0]
    }

    pub(super) fn enact(&mut self, action: Action) {
        let version = self.ledger(0).parameters_version() + 1;
        self.run(0, vec![Op::Approve { change: Change { version, kind: ChangeKind::Action(action) } }]);
    }

    pub(super) fn move_all(&mut self, from: u32, to: u32) {
        let owned = self.ledger(0).directory().slots().ranges_of(GroupId(from));
        let ranges = owned.map(|(first, last)| SlotAssignment { first, last, to: GroupId(to) }).collect();
        self.enact(Action::MoveSlots { ranges });
    }

    /// A block of a group with these transactions and no envelopes.
    pub(super) fn block(&mut self, id: u32, list: Vec<SignedTransaction>) -> Executed {
        self.execute(id, Payload { batches: vec![Batch::of(list)], envelopes: Vec::new() })
    }

    /// A block of a group with the envelopes that have arrived.
    pub(super) fn receive(&mut self, id: u32) -> Executed {
        let envelopes = self.deliver(id);
        self.execute(id, Payload { batches: Vec::new(), envelopes })
    }

    /// Simultaneous blocks of two groups, the first with transactions. A round trip between them takes two calls.
    pub(super) fn blocks_at_once(&mut self, (id, list): (u32, Vec<SignedTransaction>), other: u32) {
        let envelopes = self.deliver(id);
        self.receive(other);
        self.execute(id, Payload { batches: vec![Batch::of(list)], envelopes });
    }

    /// The envelopes that a relay would retransmit.
    pub(super) fn unacknowledged(&self, from: u32, to: u32) -> Vec<Envelope> {
        let ledger = self.ledger(from);
        let envelope = |(_, height)| {
            let held =
                self.unflushed(from).iter().map(|it| it.outcome.clone()).find(|it| it.height == height);
            let outcome = held.or_else(|| ledger.store().outcome(height)).unwrap();
            ledger.envelope(&Seal { outcome, signatures: QuorumSignatures::default() }, GroupId(to)).unwrap()
        };
        ledger.outbox().filter(|(group, _)| group.0 == to).map(envelope).collect()
    }

    pub(super) fn retransmit(&mut self, from: u32, to: u32) {
        self.sent.insert((from, to), self.unacknowledged(from, to));
    }

    /// Removes the undelivered messages of a channel.
    pub(super) fn take_messages(&mut self, from: u32, to: u32) -> Vec<Message> {
        let envelopes = self.sent.remove(&(from, to)).into_iter().flatten();
        envelopes.flat_map(|it| it.contents.messages).map(|bytes| Message::decode(&bytes).unwrap()).collect()
    }

    /// Appends messages to a channel, as a faulty group would.
    pub(super) fn forge(&mut self, from: u32, to: u32, messages: &[Message]) {
        let last = self.sent.get(&(from, to)).and_then(|it| it.last()).map(|it| it.contents.next());
        let first = last.unwrap_or(self.ledger(to).consumed(GroupId(from)));
        let messages = messages.iter().map(Wire::encode).collect();
        let contents = witan_types::Contents { destination: GroupId(to), first, consumed: 0, messages };
        let proof = witan_types::merkle_list::prove(&[contents.leaf()], 0).unwrap();
        let seal = Seal {
            outcome: self.ledger(from).tip_outcome().clone(),
            signatures: QuorumSignatures::default(),
        };
        self.sent.entry((from, to)).or_default().push(Envelope { seal, contents, proof });
    }

    pub(super) fn backup(&mut self) -> Backup {
        self.groups().for_each(|id| self.flush(id));
        Backup(self.ledgers.iter().map(|it| it.store().clone()).collect(), self.sent.clone())
    }

    /// Returns to a backup of the groups of genesis. The clock goes on.
    pub(super) fn restore(&mut self, Backup(stores, sent): &Backup) {
        let open = |(id, store): (u32, &MemoryStore)| {
            Ledger::open(store.clone(), &self.genesis, GroupId(id)).unwrap().0.under(Scheme::StandIn)
        };
        self.ledgers = GROUPS.zip(stores).map(open).collect();
        (self.sent, self.held) = (sent.clone(), BTreeMap::new());
    }

    /// Returns one group to a backup. The others keep what they have consumed from it.
    pub(super) fn restore_group(&mut self, Backup(stores, _): &Backup, id: u32) {
        let (ledger, _) = Ledger::open(stores[id as usize].clone(), &self.genesis, GroupId(id)).unwrap();
        self.ledgers[id as usize] = ledger.under(Scheme::StandIn);
        self.held.remove(&id);
        self.sent.retain(|(source, _), _| *source != id);
    }

    /// Reopens the groups of genesis from their stores.
    pub(super) fn restart(&mut self, mutant: Option<PlantedFault>) {
        let backup = self.backup();
        self.restore(&backup);
        self.ledgers =
            self.ledgers.drain(..).map(|it| mutant.into_iter().fold(it, Ledger::planted)).collect();
    }

    pub(super) fn sign_recovery(&self, recovery: Recovery, generation: u32) -> SignedRecovery {
        let certificate = Certificate { recovery, approvals: Vec::new() };
        let mut signed = SignedRecovery { certificate, generation };
        let approval = signed.approval(self.genesis.chain(), self.signer()).sign(&secret());
        signed.certificate.approvals.push((self.signer(), approval.signature));
        signed
    }

    /// Executes the first block of an imposed epoch.
    pub(super) fn impose(&mut self, imposed: ImposedEpoch) {
        let (id, epoch) = (imposed.recovery().group.0, imposed.recovery().epoch);
        self.ledgers[id as usize].impose_epoch(imposed);
        self.execute_in(id, epoch, Payload::default());
    }

    fn execute(&mut self, id: u32, payload: Payload) -> Executed {
        let epoch = self.ledger(id).next_epoch().unwrap_or(self.ledger(id).epoch().0).epoch();
        self.execute_in(id, epoch, payload)
    }

    fn execute_in(&mut self, id: u32, epoch: Epoch, payload: Payload) -> Executed {
        self.now_ms += 10;
        let (others, ledger) = (self.groups(), &mut self.ledgers[id as usize]);
        let time_ms = if self.slow == Some(id) { ledger.tip().time_ms + 1 } else { self.now_ms };
        let mut block = child(ledger.tip(), time_ms, vec![]);
        block.header.epoch = epoch;
        (block.header.payload_root, block.payload) = (payload.root(), payload);
        let executed = ledger.execute(Arc::new(block));
        let seal = Seal { outcome: executed.commit.outcome.clone(), signatures: QuorumSignatures::default() };
        for other in 0..=others.end {
            self.sent.entry((id, other)).or_default().extend(ledger.envelope(&seal, GroupId(other)));
        }
        self.held.entry(id).or_default().push(Arc::clone(&executed.commit));
        // Two of three blocks stay unflushed for a while, so that scans must merge them.
        if seal.outcome.height.is_multiple_of(3) {
            self.flush(id);
        }
        let (directory, next) = (Arc::clone(self.ledger(0).directory()), self.groups().end);
        if directory.group(GroupId(next)).is_some() {
            let (mut ledger, commit) =
                Ledger::open(MemoryStore::default(), &self.genesis, GroupId(next)).unwrap();
            ledger.store_mut().apply(&commit.unwrap());
            self.ledgers.push(ledger.founded(&directory).under(Scheme::StandIn));
        }
        executed
    }

    fn groups(&self) -> std::ops::Range<u32> {
        0..self.ledgers.len().try_into().unwrap()
    }

    fn unflushed(&self, id: u32) -> &[Arc<BlockCommit>] {
        self.held.get(&id).map_or(&[], Vec::as_slice)
    }

    /// Writes a group's blocks, and checks that a restart would restore the same state and tree.
    pub(super) fn flush(&mut self, id: u32) {
        let directory = Arc::clone(self.ledger(0).directory());
        let ledger = &mut self.ledgers[id as usize];
        self.held.remove(&id).into_iter().flatten().for_each(|commit| ledger.store_mut().apply(&commit));
        ledger.flushed(ledger.tip().height);
        if self.checks_restarts {
            let (reopened, _) = Ledger::open(ledger.store().clone(), &self.genesis, GroupId(id)).unwrap();
            let reopened = reopened.founded(&directory).under(Scheme::StandIn);
            let (before, after) = (ledger.state(), reopened.state());
            assert_eq!((before.ownership(), before.routes()), (after.ownership(), after.routes()));
            assert!(before.moves().transfers().eq(after.moves().transfers()));
            assert_eq!(before.moves().backlogs(), after.moves().backlogs());
            assert_eq!((before.locks(), before.directory()), (after.locks(), after.directory()));
            assert_eq!((before.expiries(), before.access()), (after.expiries(), after.access()));
            assert_eq!((before.channels(), before.epochs()), (after.channels(), after.epochs()));
            assert_eq!((before.effects(), before.three_phase()), (after.effects(), after.three_phase()));
            assert_eq!(before.repairs(), after.repairs());
            assert_eq!(before.configuration().shards(), after.configuration().shards());
        }
    }

    fn deliver(&mut self, id: u32) -> Vec<Envelope> {
        let open = self.groups().filter(|from| !self.cut.contains(&(*from, id)));
        let mut envelopes: Vec<Envelope> =
            open.flat_map(|from| self.sent.remove(&(from, id))).flatten().collect();
        for bytes in envelopes.iter_mut().flat_map(|envelope| &mut envelope.contents.messages) {
            if let Ok(Message::Move(mut message)) = Message::decode(bytes) {
                (self.tamper)(&mut message);
                *bytes = Message::Move(message).encode();
            }
        }
        envelopes
    }

    /// One block of each group that has envelopes, a due deadline or a new epoch. If none has, time skips to the next
    /// deadline, so a move that fails to ask for its blocks never finishes.
    pub(super) fn round(&mut self) {
        let mut is_idle = true;
        for id in self.groups() {
            let (envelopes, ledger) = (self.deliver(id), self.ledger(id));
            if self.ledger(0).directory().is_retired(GroupId(id)) {
                continue;
            }
            let is_due = ledger.next_due_ms().is_some_and(|due_ms| due_ms <= self.now_ms);
            if is_due || ledger.next_epoch().is_some() || !envelopes.is_empty() {
                self.execute(id, Payload { batches: Vec::new(), envelopes });
                is_idle = false;
            }
        }
        let next_due_ms = self.ledgers.iter().filter_map(Ledger::next_due_ms).min();
        self.now_ms = next_due_ms.filter(|_| is_idle).unwrap_or(self.now_ms);
    }

    pub(super) fn until(&mut self, condition: impl Fn(&Network) -> bool) {
        for _ in 0..1_000 {
            if condition(self) {
                return;
            }
            self.round();
        }
        panic!("never happened: {:?}", self.ledgers.iter().flat_map(Ledger::transfers).collect::<Vec<_>>());
    }

    pub(super) fn until_settled(&mut self) {
        self.until(|it| {
            it.ledger(0).directory().active_moves().next().is_none()
                && it
                    .ledgers
                    .iter()
                    .all(|ledger| ledger.next_due_ms().is_none() && ledger.next_epoch().is_none())
                && it.sent.iter().all(|(channel, envelopes)| envelopes.is_empty() || it.cut.contains(channel))
        });
    }
}

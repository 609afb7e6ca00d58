//! One group's ledger. It executes decided blocks in order, and serves reads from the store and the unflushed blocks.

mod budget;
mod cross_group;
mod epochs;
mod latest;
mod moves;
mod proofs;
mod recover;
mod seen;
#[cfg(test)]
mod tests;
mod unflushed;
mod validate;

pub use proofs::{PROOF_WINDOW, ProofWindow, StateTrees};
pub use validate::{MAX_BLOCK_MESSAGES, MAX_ENVELOPES_BYTES, MAX_NAMED_BATCHES, Validity};

use crate::execute::{Execution, Footprint, GroupState, SignatureCheck, Stopped, enter_epoch, execute_block};
use crate::model::configuration::at_genesis;
use crate::model::error::LedgerError;
use crate::model::slots::{first_slots, slot_of};
use crate::model::transaction::{Place, keys};
use crate::model::value::{Entry, Receipt, Value, Version};
use crate::store::{BlockCommit, Store};
use crate::tables::moves::markers::Markers;
use crate::tables::recovery::ImposedEpoch;
use crate::tree::{Parallel, Tree, Workers};
use latest::Latest;
use seen::SeenSet;
use std::collections::BTreeSet;
use std::sync::Arc;
use unflushed::Unflushed;
use witan_types::genesis::Parameters;
use witan_types::{
    Block, Genesis, GroupId, Hash, Header, Height, IdentifiedTransaction, Key, Outcome, Payload, Scheme,
    Transaction, TxId, merkle_list,
};
use witan_wasm::CodeCache;

/// The result of executing a block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Executed {
    /// What to write, atomically.
    pub commit: Arc<BlockCommit>,
    /// The deferred transactions, each with the reason.
    pub deferred: Vec<(TxId, Stopped)>,
    /// The cross-shard transactions that the block started.
    pub started: Vec<TxId>,
    /// The keys that lost a lock or a claim.
    pub freed: BTreeSet<Key>,
    /// The details that only readers and schedulers need.
    pub footprint: Footprint,
}

/// The ledger of one group on one node.
#[derive(Debug)]
pub struct Ledger<S> {
    store: S,
    /// Voters validate by these. They never change, so no vote depends on how far a voter has executed.
    genesis_parameters: Parameters,
    tip: Header,
    outcome: Outcome,
    trees: StateTrees,
    unflushed: Unflushed,
    seen: SeenSet,
    state: GroupState,
    code: CodeCache,
    /// The epoch that operators imposed after the tip. It enters the state with its first block.
    imposed: Option<ImposedEpoch>,
}

/// A tree without entries, of the slots that a group owns from the start.
fn empty_tree(store: &impl Store, genesis: &Genesis, group: GroupId) -> Tree {
    Tree::new(first_slots(genesis, group), 0).paged(store.paging())
}

impl<S: Store> Ledger<S> {
    /// Opens the ledger in `store`, or creates one from genesis. A new one comes with the genesis commit, which the caller
    /// writes like any other.
    ///
    /// # Errors
    /// If the stored ledger is incomplete, damaged, or another network's.
    pub fn open(
        store: S,
        genesis: &Genesis,
        group: GroupId,
    ) -> Result<(Ledger<S>, Option<Arc<BlockCommit>>), LedgerError> {
        match store.tip() {
            None => {
                let (ledger, commit) = Ledger::start(store, genesis, group);
                Ok((ledger, Some(commit)))
            }
            Some(tip) => Ledger::resume(store, genesis, group, tip).map(|ledger| (ledger, None)),
        }
    }

    fn start(store: S, genesis: &Genesis, group: GroupId) -> (Ledger<S>, Arc<BlockCommit>) {
        let header = genesis.base_header(group);
        let block = Arc::new(Block { header: header.clone(), payload: Payload::default() });
        let changes = first_state(genesis, group);
        let tree = empty_tree(&store, genesis, group).update(hashes(&changes, &Parallel::default()));
        let outcome = outcome_of(&header, tree.root(), Receipt::root_of(&[]), merkle_list::root(&[]));
        let commit = Arc::new(BlockCommit {
            block,
            outcome: outcome.clone(),
            receipts: Vec::new(),
            parties: Vec::new(),
            changes,
        });
        let mut unflushed = Unflushed::default();
        unflushed.push(Arc::clone(&commit));
        let ledger = Ledger {
            store,
            genesis_parameters: genesis.parameters.clone(),
            tip: header,
            outcome,
            trees: StateTrees::new(0, tree),
            unflushed,
            seen: SeenSet::default(),
            state: GroupState::first(genesis, group, Scheme::Ed25519),
            code: CodeCache::default(),
            imposed: None,
        };
        (ledger, commit)
    }

    fn resume(store: S, genesis: &Genesis, group: GroupId, tip: Height) -> Result<Ledger<S>, LedgerError> {
        let missing = |what| LedgerError::Missing { what, height: tip, tip };
        let outcome = store.outcome(tip).ok_or_else(|| missing("outcome"))?;
        let header = store.block_header(tip).ok_or_else(|| missing("block"))?;
        if (outcome.chain, outcome.group) != (genesis.chain(), group) {
            return Err(LedgerError::OtherChain { chain: outcome.chain, group: outcome.group });
        }
        let mut state = GroupState::first(genesis, group, Scheme::Ed25519);
        let records = recover::read_records(&store, &mut state)?;
        let mut empty = empty_tree(&store, genesis, group);
        if let Some(markers) = state.moves().markers() {
            empty.mark(&markers.by_slot());
        }
        let tree = recover::from_checkpoint(&store, empty.clone(), tip, &records)
            .filter(|tree| tree.root() == outcome.state_root)
            .unwrap_or_else(|| recover::from_entries(&store, empty));
        if tree.root() != outcome.state_root {
            let (expected, found) = (outcome.state_root, tree.root());
            return Err(LedgerError::Corrupt { height: tip, expected, found });
        }
        let genesis_parameters = genesis.parameters.clone();
        let seen = SeenSet::rebuild(&store, &header, genesis_parameters.max_tx_lifetime_ms)?;
        let (unflushed, trees) = (Unflushed::default(), StateTrees::new(tip, tree));
        trees.set_tenure(state.moves().markers().map(|_| state.ownership().tenure()));
        Ok(Ledger {
            store,
            genesis_parameters,
            tip: header,
            outcome,
            trees,
            unflushed,
            seen,
            state,
            code: CodeCache::default(),
            imposed: None,
        })
    }

    /// Executes the next decided block.
    ///
    /// # Panics
    /// If the block is not the child of the tip: engines decide in order and without gaps.
    pub fn execute(&mut self, block: Arc<Block>) -> Executed {
        let scheme = self.state.group().scheme;
        self.execute_checking(block, &|all| {
            scheme.verify_batch(&all.iter().map(|it| it.signed()).collect::<Vec<_>>())
        })
    }

    /// Like [`Ledger::execute`], with the caller's check of the users' signatures in prepares, which may use a cache.
    ///
    /// # Panics
    /// If the block is not the child of the tip.
    pub fn execute_checking(&mut self, block: Arc<Block>, check: SignatureCheck<'_>) -> Executed {
        let header = &block.header;
        assert_eq!(header.height, self.tip.height + 1, "blocks must execute in order");
        assert_eq!(header.parent, self.outcome.block_id, "a block must execute on its parent's state");
        if header.epoch != self.tip.epoch {
            enter_epoch(&mut self.state, &self.tip, self.imposed.take());
        }
        let Ledger { store, unflushed, seen, state, trees, code, .. } = self;
        let view = Latest { store: &*store, unflushed, trees, seen, code };
        let is_seen =
            |known: &IdentifiedTransaction| seen.contains(&known.id(), known.transaction.expires_at_ms);
        let execution = execute_block(&view, &block, (&is_seen, check), state);
        let Execution {
            receipts, parties, changes, deferred, started, freed, outbox_root, footprint, ..
        } = execution;
        let markers = Markers::written_in(&changes).map(|markers| markers.by_slot());
        let (parallel, mut root, mut receipts_root) =
            (trees.parallel().for_changes(changes.len()), Hash::ZERO, Hash::ZERO);
        parallel.join(
            || root = trees.advance_marked(hashes(&changes, &parallel), markers.as_deref()),
            || {
                receipts_root = Receipt::root_of(&receipts);
                seen.advance(header.time_ms);
                seen.extend(receipts.iter().map(|receipt| (receipt.id, receipt.expires_at_ms)));
            },
        );
        self.trees.set_tenure(self.state.moves().markers().map(|_| self.state.ownership().tenure()));
        let next_epoch = self.state.epochs().next().map(|next| next.record.hash());
        self.outcome = Outcome { next_epoch, ..outcome_of(header, root, receipts_root, outbox_root) };
        self.tip = header.clone();
        let outcome = self.outcome.clone();
        let commit = Arc::new(BlockCommit { block, outcome, receipts, parties, changes });
        self.unflushed.push(Arc::clone(&commit));
        Executed { commit, deferred, started, freed, footprint }
    }

    /// Has the host's threads hash the state and the receipts of large blocks.
    pub fn set_workers(&mut self, workers: Arc<dyn Workers>) {
        self.trees.set_parallel(Parallel(Some(workers)));
    }

    /// Reports that the store holds every block up to this height.
    pub fn flushed(&mut self, height: Height) {
        self.unflushed.drop_up_to(height);
    }

    /// The header of the newest executed block.
    pub fn tip(&self) -> &Header {
        &self.tip
    }

    /// The outcome of the latest block.
    pub fn tip_outcome(&self) -> &Outcome {
        &self.outcome
    }

    /// The outcome of the block at a height.
    pub fn outcome(&self, height: Height) -> Option<Outcome> {
        let unflushed = self.unflushed.commit(height).map(|commit| commit.outcome.clone());
        unflushed.or_else(|| self.store.outcome(height))
    }

    /// The executed block at a height.
    pub fn block(&self, height: Height) -> Option<Arc<Block>> {
        let unflushed = self.unflushed.commit(height).map(|commit| Arc::clone(&commit.block));
        unflushed.or_else(|| self.store.block(height))
    }

    /// The header of the executed block at a height.
    pub fn header(&self, height: Height) -> Option<Header> {
        let unflushed = self.unflushed.commit(height).map(|commit| commit.block.header.clone());
        unflushed.or_else(|| self.store.block_header(height))
    }

    /// Starts reading the pages of the state tree that these transactions may change, so that executing them does not
    /// wait for the disk.
    pub fn prefetch<'a>(&self, transactions: impl Iterator<Item = &'a IdentifiedTransaction>) {
        self.trees.prefetch(transactions.flat_map(|known| keys(&known.transaction)));
    }

    /// The parameters of the next block.
    pub fn parameters(&self) -> &Parameters {
        self.state.configuration().parameters()
    }

    /// The configuration version of these parameters.
    pub fn parameters_version(&self) -> u64 {
        self.state.configuration().version()
    }

    /// Whether a transaction executed already, or is pending, and could otherwise execute again.
    pub fn is_seen(&self, known: &IdentifiedTransaction) -> bool {
        self.seen.contains(&known.id(), known.transaction.expires_at_ms)
            || self.state.coordinator().get(&known.id()).is_some()
            || self.state.is_inherited(known.id(), known.transaction.expires_at_ms)
    }

    /// Like [`Ledger::is_seen`], by ID alone.
    pub fn remembers(&self, id: &TxId) -> bool {
        self.seen.contains_id(id) || self.state.coordinator().get(id).is_some()
    }

    /// Whether another group owns a transaction's first key, and so admits it.
    pub fn is_elsewhere(&self, transaction: &Transaction) -> bool {
        self.place(transaction) == Place::Elsewhere
    }

    /// The groups in which a transaction executes.
    pub(crate) fn place(&self, transaction: &Transaction) -> Place {
        self.state.ownership().place(transaction)
    }

    /// Verifies users' signatures under another scheme, for the simulator.
    #[must_use]
    pub fn under(mut self, scheme: Scheme) -> Ledger<S> {
        self.state.set_scheme(scheme);
        self
    }

    /// The highest block that the store holds, as far as it was [reported](Ledger::flushed).
    pub(crate) fn flushed_height(&self) -> Option<Height> {
        self.unflushed.first().map_or(Some(self.tip.height), |first| first.checked_sub(1))
    }

    pub(crate) fn state(&self) -> &GroupState {
        &self.state
    }

    /// Enables a mutant, which tests must catch.
    #[cfg(any(test, feature = "planted-faults"))]
    #[must_use]
    pub fn planted(mut self, fault: crate::model::faults::PlantedFault) -> Ledger<S> {
        self.state.plant(fault);
        self
    }

    /// A key's entry after the latest block.
    pub fn entry(&self, key: &Key) -> Option<Entry> {
        self.unflushed.entry(key).map_or_else(|| self.store.entry(key), Option::clone)
    }

    /// Where a transaction executed, and its receipt.
    pub fn find_transaction(&self, id: &TxId) -> Option<(Height, Receipt)> {
        self.unflushed.find_transaction(id).or_else(|| self.store.find_transaction(id))
    }

    /// A handle that builds state proofs for the latest heights, on any thread.
    pub fn proofs(&self) -> ProofWindow {
        self.trees.window().clone()
    }

    /// The underlying store.
    pub fn store(&self) -> &S {
        &self.store
    }

    /// The underlying store, for writing.
    pub fn store_mut(&mut self) -> &mut S {
        &mut self.store
    }
}

/// A group's state at genesis: the configuration in the root group, and the balances in a shard.
fn first_state(genesis: &Genesis, group: GroupId) -> Vec<(Key, Option<Entry>)> {
    if group == GroupId::ROOT {
        return at_genesis(genesis).into_changes(0);
    }
    issue(genesis, group)
}

/// The balances of genesis that are this group's. Their versions count from 1, since version 0 stands for absent.
fn issue(genesis: &Genesis, group: GroupId) -> Vec<(Key, Option<Entry>)> {
    let slots = first_slots(genesis, group);
    let mut changes: Vec<(Key, Option<Entry>)> = (1..)
        .zip(&genesis.balances)
        .map(|(index, issued)| {
            let entry = Entry { value: Value::Balance(issued.balance), version: Version::new(0, 0, index) };
            (Key::balance_of(&issued.account), Some(entry))
        })
        .filter(|(key, _)| slots.contains(&slot_of(key)))
        .collect();
    changes.sort_by(|(one, _), (other, _)| one.cmp(other));
    changes
}

fn hashes<'a>(
    changes: &'a [(Key, Option<Entry>)],
    parallel: &Parallel,
) -> impl Iterator<Item = (&'a Key, Option<Hash>)> + use<'a> {
    let entries: Vec<&Entry> = changes.iter().filter_map(|(_, entry)| entry.as_ref()).collect();
    let mut hashes = parallel.hash(&entries, Entry::hash_each).into_iter();
    changes.iter().map(move |(key, entry)| (key, entry.as_ref().and_then(|_| hashes.next())))
}

fn outcome_of(header: &Header, state_root: Hash, receipts_root: Hash, outbox_root: Hash) -> Outcome {
    Outcome {
        chain: header.chain,
        group: header.group,
        epoch: header.epoch,
        height: header.height,
        block_id: header.id(),
        state_root,
        receipts_root,
        outbox_root,
        next_epoch: None,
    }
}

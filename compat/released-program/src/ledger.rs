//! `witan-ledger`.

use std::sync::Arc;
use witan_ledger::{
    BlockCommit, Entry, EpochLink, EpochRecord, Executed, Ledger, LedgerError, Limits, MemoryStore, Mempool,
    PageId, PageStore, Paging, Participant, Parties, PortableEpoch, PortableOutcome, PortablePart,
    PortableReceipt, PortableSlotProof, PortableStateProof, ProofWindow, Read, Receipt, Refusal, SlotEntry,
    SlotMap, SlotProof, StateProof, StateView, Store, TransactionOutcome, Tree, Validity, Value, Version,
    slot_of,
};
use witan_types::genesis::Parameters;
use witan_types::merkle_list::ListProof;
use witan_types::{
    Block, Genesis, GroupId, Hash, Header, IdentifiedTransaction, Key, Outcome, Seal, SealedHeader,
    SignedTransaction, TxId,
};

built!(BlockCommit {
    block: Arc<Block>, outcome: Outcome, receipts: Vec<Receipt>, parties: Vec<Parties>,
    changes: Vec<(Key, Option<Entry>)>,
});
built!(Entry { value: Value, version: Version });
built!(Read { key: Key, entry: Option<Entry> });
built!(Receipt {
    id: TxId, expires_at_ms: u64, index: u32, outcome: TransactionOutcome, participants: Vec<Participant>,
});
built!(Limits { max_transactions: usize, max_bytes: usize, max_per_signer: usize });
built!(Paging { store: Arc<dyn PageStore>, resident_keys: usize });
built!(PortableStateProof { header: SealedHeader, key: Key, entry: Option<Entry>, proof: StateProof });
built!(PortableReceipt { header: SealedHeader, receipt: Receipt, proof: ListProof });
built!(PortableSlotProof { header: SealedHeader, slot: u16, entries: Vec<SlotEntry>, proof: SlotProof });
built!(PortableOutcome {
    transaction: Option<SignedTransaction>, receipt: PortableReceipt, parts: Vec<PortablePart>,
});
built!(PortableEpoch { links: Vec<EpochLink>, record: PortableStateProof });
built!(EpochLink { closing: SealedHeader, record: EpochRecord });
read!(Executed { commit: Arc<BlockCommit>, started: Vec<TxId> });

type InMemory = Ledger<MemoryStore>;

signatures! {
    Value::Bytes => fn(Vec<u8>) -> Value;
    Value::List => fn(Vec<Vec<u8>>) -> Value;
    Value::Counter => fn(i128) -> Value;
    Value::Balance => fn(u128) -> Value;
    Version::new => fn(u32, u64, u32) -> Version;
    Entry::hash => fn(&Entry) -> Hash;
    InMemory::open =>
        fn(MemoryStore, &Genesis, GroupId) -> Result<(InMemory, Option<Arc<BlockCommit>>), LedgerError>;
    InMemory::validate => fn(&InMemory, &Block, u64, u64) -> Validity;
    InMemory::execute => fn(&mut InMemory, Arc<Block>) -> Executed;
    InMemory::flushed => fn(&mut InMemory, u64);
    InMemory::tip => fn(&InMemory) -> &Header;
    InMemory::parameters => fn(&InMemory) -> &Parameters;
    InMemory::entry => fn(&InMemory, &Key) -> Option<Entry>;
    InMemory::find_transaction => fn(&InMemory, &TxId) -> Option<(u64, Receipt)>;
    InMemory::proofs => fn(&InMemory) -> ProofWindow;
    ProofWindow::prove => fn(&ProofWindow, u64, &Key) -> Option<StateProof>;
    ProofWindow::prove_slot => fn(&ProofWindow, u64, u16) -> Option<SlotProof>;
    MemoryStore::apply => fn(&mut MemoryStore, &BlockCommit);
    MemoryStore::put_seal => fn(&mut MemoryStore, Seal);
    Mempool::new => fn(Limits) -> Mempool;
    Mempool::add => fn(&mut Mempool, IdentifiedTransaction) -> Result<(), Refusal>;
    Mempool::remove => fn(&mut Mempool, &TxId) -> bool;
    Mempool::expire => fn(&mut Mempool, u64) -> Vec<TxId>;
    slot_of => fn(&Key) -> u16;
    SlotMap::first => fn(&Genesis) -> SlotMap;
    SlotMap::owner => fn(&SlotMap, &Key) -> GroupId;
    Tree::root => fn(&Tree) -> Hash;
    Tree::prove => fn(&Tree, &Key) -> StateProof;
}

/// A store defined outside the crate, with only the required methods.
#[derive(Debug, Default)]
pub(crate) struct OwnStore(MemoryStore);

impl Store for OwnStore {
    fn tip(&self) -> Option<u64> {
        self.0.tip()
    }
    fn entry(&self, key: &Key) -> Option<Entry> {
        Store::entry(&self.0, key)
    }
    fn visit_entries(&self, visit: &mut dyn FnMut(Key, Entry)) {
        self.0.visit_entries(visit);
    }
    fn block(&self, height: u64) -> Option<Arc<Block>> {
        self.0.block(height)
    }
    fn outcome(&self, height: u64) -> Option<Outcome> {
        self.0.outcome(height)
    }
    fn seal(&self, height: u64) -> Option<Seal> {
        self.0.seal(height)
    }
    fn sealed_tip(&self) -> u64 {
        self.0.sealed_tip()
    }
    fn receipts(&self, height: u64) -> Vec<Receipt> {
        self.0.receipts(height)
    }
    fn find_transaction(&self, id: &TxId) -> Option<(u64, Receipt)> {
        self.0.find_transaction(id)
    }
}

struct OwnView(Box<dyn StateView>);

impl StateView for OwnView {
    fn entry(&self, key: &Key) -> Option<Entry> {
        self.0.entry(key)
    }
}

#[derive(Debug)]
struct OwnPages(Box<dyn PageStore>);

impl PageStore for OwnPages {
    fn put(&self, page: &[u8]) -> PageId {
        self.0.put(page)
    }
    fn get(&self, id: PageId, page: &mut [u8]) {
        self.0.get(id, page);
    }
    fn free(&self, id: PageId) {
        self.0.free(id);
    }
}

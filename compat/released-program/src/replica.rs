//! `witan-replica`.

use crate::ledger::OwnStore;
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{EngineStatus, Evidence, Tick};
use witan_ledger::{BlockCommit, LedgerError, Limits, ProofWindow};
use witan_replica::attack::Chance;
use witan_replica::{
    Admission, Class, Effects, Event, Group, GroupStatus, Identity, LedgerWrite, Message, MessageVerifier,
    Notice, Now, Open, Outgoing, Recipient, Rejection, Relay, SignatureCache, Source, Ticket, Timer,
    Truncation, VerifiedMessage, open_group,
};
use witan_types::{
    EngineKind, Genesis, GroupId, Header, IdentifiedTransaction, NodeId, Outcome, Scheme, Seal, SecretKey,
    TxId, ValidatorIndex,
};

built!(Now { tick: Tick, wall_ms: u64 });
built!(Identity { node: NodeId, validator: Option<(ValidatorIndex, SecretKey)> });
built!(Open<'static, OwnStore> {
    genesis: &'static Genesis, group: GroupId, identity: Identity, store: OwnStore, records: Vec<(u64, Vec<u8>)>,
    stable: u64, batches: Vec<(u64, Vec<u8>)>, mempool: Limits, min_batch_bytes: usize, seed: u64, scheme: Scheme,
});
read!(Effects {
    persist: Vec<(u64, Vec<u8>)>, truncate: Option<Truncation>, batches: Vec<(u64, Vec<u8>)>,
    forget_batches: Vec<u64>, writes: Vec<(u64, LedgerWrite)>, send: Vec<Outgoing>,
    requests: Vec<(NodeId, Message)>, replies: Vec<(Ticket, Message)>, relays: Vec<Relay>, gossip: Vec<Message>,
    timers: Vec<(Timer, Duration)>, admissions: Vec<(Ticket, Vec<Admission>)>, notices: Vec<Notice>,
    accuse: Vec<Evidence>,
});
read!(Outgoing { to: Recipient, class: Class, bytes: Arc<[u8]> });
read!(Truncation { before: u64, stable: u64 });
read!(GroupStatus {
    group: GroupId, engine: EngineKind, tip: Header, outcome: Outcome, sealed: u64, consensus: Option<EngineStatus>,
    mempool_count: usize, quorum: usize, has_quorum: bool,
});

signatures! {
    open_group::<OwnStore> =>
        fn(Open<'_, OwnStore>, Now) -> Result<(Box<dyn Group>, MessageVerifier, Effects), LedgerError>;
    MessageVerifier::verify =>
        fn(&MessageVerifier, &dyn SignatureCache, NodeId, &[u8]) -> Result<VerifiedMessage, Rejection>;
    Message::bytes => fn(&Message) -> Arc<[u8]>;
    Source::Request => fn(NodeId, Ticket) -> Source;
    Event::Message => fn(Source, VerifiedMessage) -> Event;
    Event::Submit => fn(Ticket, Vec<IdentifiedTransaction>) -> Event;
    Event::Timer => fn(Timer) -> Event;
    Event::Durable => fn(u64) -> Event;
    Event::BatchesDurable => fn(u64) -> Event;
    Event::Written => fn(u64) -> Event;
    Event::LedgerDurable => fn(u64) -> Event;
    Event::PeerUp => fn(NodeId) -> Event;
    Event::PeerDown => fn(NodeId) -> Event;
    LedgerWrite::Block => fn(Arc<BlockCommit>) -> LedgerWrite;
    LedgerWrite::Seal => fn(Box<Seal>) -> LedgerWrite;
    Notice::Committed => fn(Arc<BlockCommit>) -> Notice;
}

#[derive(Debug)]
struct OwnGroup(Box<dyn Group>);

impl Group for OwnGroup {
    fn step(&mut self, now: Now, event: Event) -> Effects {
        self.0.step(now, event)
    }
    fn status(&self, now: Now) -> GroupStatus {
        self.0.status(now)
    }
    fn proofs(&self) -> ProofWindow {
        self.0.proofs()
    }
    fn is_pending(&self, id: &TxId) -> bool {
        self.0.is_pending(id)
    }
    fn holds_back(&self) -> bool {
        self.0.holds_back()
    }
}

struct OwnCache(Box<dyn SignatureCache>);

impl SignatureCache for OwnCache {
    fn unknown(&self, transactions: &[&IdentifiedTransaction]) -> Vec<usize> {
        self.0.unknown(transactions)
    }
    fn learn(&self, transactions: &[&IdentifiedTransaction]) {
        self.0.learn(transactions);
    }
}

struct Constant(u64);

impl Chance for Constant {
    fn number(&mut self) -> u64 {
        self.0
    }
}

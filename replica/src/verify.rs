//! Verification of peer messages before a replica sees them: decoding, membership and signatures. It borrows no
//! replica state, so it can run on any thread.

mod epochs;
mod together;

pub use together::{Sent, verify_together};

use crate::branch::Branch;
use crate::deferred::Early;
use crate::message::{Message, split_epoch};
use crate::triage::{Triage, Triaged};
use std::any::Any;
use std::collections::BTreeMap;
use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::Arc;
use witan_consensus::engine::{Engine, Instance, Rejected, Tick, Verified};
use witan_ledger::Directory;
use witan_ledger::configuration::SignedRecovery;
use witan_types::{
    BatchName, Block, BlockId, CodecError, Committee, Envelope, Epoch, GroupId, Header, Holders,
    IdentifiedTransaction, NodeId, Outcome, Scheme, Seal, SealedBlock, SealedHeader, Signature,
    SignatureCounts, Signed, TransactionError, ValidatorIndex, Wire,
};

/// The reason for rejecting a message. It counts against the peer that sent it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// The bytes do not decode as a message.
    #[error(transparent)]
    Malformed(#[from] CodecError),
    /// A non-member sent a message that only members may send.
    #[error("the sender is not a member of the group, and only members may send this message")]
    NotAValidator,
    /// The engine rejected the message.
    #[error(transparent)]
    Engine(#[from] Rejected),
    /// A transaction is malformed.
    #[error(transparent)]
    Transaction(#[from] TransactionError),
    /// A transaction has another network's chain ID.
    #[error("a transaction has the chain ID of another network")]
    WrongChain,
    /// A client signature is invalid.
    #[error("a transaction has an invalid signature")]
    ClientSignature,
    /// A cross-group envelope, standalone or in a block, has an invalid proof.
    #[error("a cross-group message has an invalid proof")]
    Envelope,
    /// A batch acknowledgement lacks the sender's valid signature.
    #[error("a batch acknowledgement has an invalid signature")]
    Held,
    /// A seal, seal share, sealed block or availability certificate is invalid.
    #[error("a seal, seal share, sealed block or availability certificate is invalid")]
    Seal,
}

/// A cache of verified client signatures, which avoids verifying transactions again when they appear in a
/// block. An implementation may evict any entry.
pub trait SignatureCache: Send + Sync {
    /// Returns the ascending indices of the transactions whose exact signature is not cached.
    fn unknown(&self, transactions: &[&IdentifiedTransaction]) -> Vec<usize>;
    /// Caches the signatures of these transactions as valid.
    fn learn(&self, transactions: &[&IdentifiedTransaction]);
}

/// A host's signature cache, for its replicas.
#[derive(Clone)]
pub struct SharedSignatures(pub Arc<dyn SignatureCache + RefUnwindSafe>);

impl fmt::Debug for SharedSignatures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a signature cache")
    }
}

/// A signature cache that stores nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoCache;

impl SignatureCache for NoCache {
    fn unknown(&self, transactions: &[&IdentifiedTransaction]) -> Vec<usize> {
        (0..transactions.len()).collect()
    }
    fn learn(&self, _: &[&IdentifiedTransaction]) {}
}

/// The host's bound on a message's age.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Arrival {
    /// The host reports nothing, and the message is taken for fresh.
    Fresh,
    /// It may have waited for any time.
    Unrequested,
    /// It answers a request that was sent at this time.
    Answer(Tick),
}

/// A message verified for one group, and valid only for that group. Only [`MessageVerifier`] constructs one.
pub struct VerifiedMessage {
    group: GroupId,
    /// The verifier's epoch, which the replica may have left since.
    pub(crate) epoch: Epoch,
    pub(crate) content: Content,
    pub(crate) arrival: Arrival,
}

pub(crate) enum Content {
    /// A peer's unproved statement.
    Branch(Branch),
    /// An engine's `Verified<E::Message>` and the IDs of its blocks. Each payload matches its header, and its
    /// transactions have a valid format, chain ID and (unless the sender is trusted) signature.
    Engine(Box<dyn Any + Send>, Vec<BlockId>),
    /// Transactions whose signatures are verified or whose sender is a trusted member.
    Transactions(Vec<IdentifiedTransaction>),
    /// A member's batch, verified like `Transactions`.
    Batch(VerifiedBatch),
    /// A recovery of the root group, perhaps with a verified seal of its epoch. Only the replica knows the operators.
    Recovery(Box<SignedRecovery>, Option<Box<Seal>>),
    /// The first header of a response with another epoch's blocks. It is not verified.
    OtherEpoch(Box<Header>),
    /// Any other message, unchanged.
    Plain(Box<Message>),
    /// A validator's message that needs an epoch which the verifier does not know. It is not verified.
    Early(Box<Early>),
    /// A message of another epoch, which is neither used nor held against its sender.
    Ignored,
}

/// A verified batch with its name and the encoding that its digest covers.
#[derive(Debug)]
pub(crate) struct VerifiedBatch {
    /// The sender.
    pub(crate) author: ValidatorIndex,
    pub(crate) name: BatchName,
    pub(crate) transactions: Vec<IdentifiedTransaction>,
    pub(crate) encoding: Vec<u8>,
}

impl VerifiedMessage {
    /// The group that the message was verified for.
    pub fn group(&self) -> GroupId {
        self.group
    }

    /// Whether the message holds unbatched transactions.
    pub fn is_transactions(&self) -> bool {
        matches!(self.content, Content::Transactions(..))
    }

    /// Whether the message belongs to another epoch and is therefore unverified. It must not be forwarded.
    pub fn is_of_another_epoch(&self) -> bool {
        matches!(self.content, Content::Early(_) | Content::Ignored)
    }

    /// Whether the message holds a transaction that releases of protocol version 1 cannot decode.
    pub fn has_actions(&self) -> bool {
        matches!(&self.content, Content::Transactions(list) if list.iter().any(|tx| tx.transaction.action().is_some()))
    }

    /// Whether the message holds an unbatched transaction that needs a later protocol version than this.
    pub fn exceeds_protocol(&self, protocol: u32) -> bool {
        matches!(&self.content, Content::Transactions(list) if list.iter().any(|tx| tx.transaction.protocol() > protocol))
    }

    /// The message, unless it is an engine's or holds transactions.
    pub(crate) fn plain(&self) -> Option<&Message> {
        if let Content::Plain(message) = &self.content { Some(message) } else { None }
    }

    /// Whether the message is a cross-group envelope.
    pub fn is_envelope(&self) -> bool {
        matches!(&self.content, Content::Plain(message) if matches!(**message, Message::Envelope(_)))
    }

    /// Whether the message is a sealed header.
    pub fn is_sealed_header(&self) -> bool {
        matches!(&self.content, Content::Plain(message) if matches!(**message, Message::SealedHeader(_)))
    }
}

impl fmt::Debug for VerifiedMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.content {
            Content::Engine(..) => f.write_str("engine message"),
            Content::Transactions(list) => write!(f, "{} transactions", list.len()),
            Content::Batch(batch) => write!(f, "a batch of {} transactions", batch.transactions.len()),
            Content::Plain(message) => message.fmt(f),
            Content::Recovery(..) => f.write_str("a recovery"),
            Content::Branch(_) => f.write_str("a branch"),
            Content::OtherEpoch(_) | Content::Early(_) | Content::Ignored => {
                f.write_str("a message of another epoch")
            }
        }
    }
}

/// A decoded message whose signatures are not verified yet.
#[derive(Debug)]
pub struct ReadMessage {
    from: NodeId,
    is_trusted: bool,
    /// The sender's epoch.
    epoch: Epoch,
    message: Message,
}

impl ReadMessage {
    /// The sender.
    pub fn from(&self) -> NodeId {
        self.from
    }

    /// The transactions whose signatures need verification. Empty if the sender is trusted.
    pub fn to_verify(&self) -> &[IdentifiedTransaction] {
        if self.is_trusted { &[] } else { self.transactions() }
    }

    fn transactions(&self) -> &[IdentifiedTransaction] {
        match &self.message {
            Message::Transactions(list) | Message::Batch(list) => list,
            _ => &[],
        }
    }
}

/// The policy for the client signatures in a message.
#[derive(Clone, Copy)]
enum Clients<'a> {
    /// Verify those that are not cached.
    Check(&'a dyn SignatureCache),
    /// Skip verification, because a trusted member has done it. Nothing is cached, since that trust does not
    /// extend to other groups.
    Trust,
}

/// A verified, type-erased engine message, and its blocks, whose transactions and envelopes are still
/// unverified.
type VerifiedEngineMessage = (Box<dyn Any + Send>, Vec<Arc<Block>>);
pub(crate) type EngineVerify =
    fn(&Instance, &Committee, ValidatorIndex, &[u8]) -> Result<VerifiedEngineMessage, Rejection>;

/// The members of another group, who sign its seals and may deliver its envelopes.
#[derive(Clone, Debug)]
pub struct OtherGroup {
    /// The members' keys.
    pub committee: Committee,
    /// The members' node IDs, in committee order.
    pub nodes: Vec<NodeId>,
}

/// Verifies the messages of one group in one epoch.
#[derive(Clone)]
pub struct MessageVerifier {
    instance: Instance,
    committee: Committee,
    validators: Arc<BTreeMap<NodeId, ValidatorIndex>>,
    /// The other groups' members, for verifying the seals on envelopes.
    others: Arc<BTreeMap<GroupId, OtherGroup>>,
    /// All epochs of the other groups. It replaces `others` in the verifiers that replicas make.
    directory: Option<Arc<Directory>>,
    engine: EngineVerify,
    triage: Triage,
}

impl fmt::Debug for MessageVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "message verifier of group {}", self.instance.group)
    }
}

impl MessageVerifier {
    /// Creates a verifier for engine `E`. `validators` are the members' node IDs, in committee order.
    pub fn new<E: Engine>(
        instance: Instance,
        committee: Committee,
        validators: &[NodeId],
        others: BTreeMap<GroupId, OtherGroup>,
    ) -> MessageVerifier {
        let indexes = committee.validators();
        let validators = Arc::new(validators.iter().copied().zip(indexes).collect());
        let others = Arc::new(others);
        MessageVerifier {
            triage: Triage::new(E::KIND, &committee),
            instance,
            committee,
            validators,
            others,
            directory: None,
            engine: verify_engine::<E>,
        }
    }

    /// Decides whether a one-way message from `from` is still worth verifying. A host may skip this step. If it does
    /// not, it must pass all of a sender's one-way messages, in order.
    pub fn triage(&self, from: &NodeId, bytes: &[u8]) -> Triaged {
        match (self.validators.get(from), split_epoch(bytes)) {
            (Some(member), (epoch, message)) if epoch == self.instance.epoch => {
                self.triage.sort(*member, bytes, message)
            }
            _ => Triaged::NEEDED,
        }
    }

    /// The number of validators' signatures in this epoch's messages, and of those that had to be verified.
    pub fn signature_counts(&self) -> SignatureCounts {
        self.committee.signature_counts()
    }

    /// Decodes and verifies a message that `from` sent directly, as opposed to forwarding it as gossip.
    ///
    /// # Errors
    /// If the message is malformed or invalid, or `from` may not send it.
    pub fn verify(
        &self,
        cache: &dyn SignatureCache,
        from: NodeId,
        bytes: &[u8],
    ) -> Result<VerifiedMessage, Rejection> {
        let (epoch, bytes) = split_epoch(bytes);
        self.verify_in_epoch(self.clients(cache, from), from, epoch, Message::decode(bytes)?)
    }

    /// Decodes a direct message from `from` and checks the format of its transactions. The caller can then
    /// batch-verify the signatures of several messages, and finish each with
    /// [`MessageVerifier::verify_read`].
    ///
    /// # Errors
    /// If the message or a transaction is malformed, or a transaction is for another chain.
    pub fn read(&self, from: NodeId, bytes: &[u8]) -> Result<ReadMessage, Rejection> {
        let (epoch, bytes) = split_epoch(bytes);
        let read =
            ReadMessage { from, is_trusted: self.trusts(&from), epoch, message: Message::decode(bytes)? };
        self.check_forms(read.transactions().iter())?;
        Ok(read)
    }

    /// Completes the verification of a decoded message, skipping cached signatures.
    ///
    /// # Errors
    /// If the message is invalid, or its sender may not send it.
    pub fn verify_read(
        &self,
        cache: &dyn SignatureCache,
        read: ReadMessage,
    ) -> Result<VerifiedMessage, Rejection> {
        self.verify_in_epoch(self.clients(cache, read.from), read.from, read.epoch, read.message)
    }

    /// Decodes and verifies a message that `from` forwarded unverified. Client signatures are checked even if
    /// `from` is trusted.
    ///
    /// # Errors
    /// If the message is malformed or invalid, or `from` may not send it.
    pub fn verify_passed_on(
        &self,
        cache: &dyn SignatureCache,
        from: NodeId,
        bytes: &[u8],
    ) -> Result<VerifiedMessage, Rejection> {
        self.verify_in_epoch(Clients::Check(cache), from, Epoch(1), Message::decode(bytes)?)
    }

    fn clients<'a>(&self, cache: &'a dyn SignatureCache, from: NodeId) -> Clients<'a> {
        if self.trusts(&from) { Clients::Trust } else { Clients::Check(cache) }
    }

    /// Whether `from` is trusted to have verified client signatures on admission, as members of a crash-fault
    /// group are.
    pub fn trusts(&self, from: &NodeId) -> bool {
        self.committee.faults().trusts_members() && self.validators.contains_key(from)
    }

    fn verify_message(
        &self,
        clients: Clients<'_>,
        from: NodeId,
        message: Message,
    ) -> Result<Content, Rejection> {
        Ok(match message {
            Message::Engine(bytes) => {
                let index = *self.validators.get(&from).ok_or(Rejection::NotAValidator)?;
                let (message, blocks) = (self.engine)(&self.instance, &self.committee, index, &bytes)?;
                let unknown = self.unknown_source(blocks.iter().flat_map(|block| &block.payload.envelopes));
                // The root group may learn that epoch only by committing these very blocks.
                let is_vouched = self.instance.group == GroupId::ROOT && self.trusts(&from);
                if let Some(needs) = unknown.filter(|_| !is_vouched) {
                    return Ok(self.early(from, self.instance.epoch, Message::Engine(bytes), needs));
                }
                let check_block = |block: &Arc<Block>| {
                    if unknown.is_none() {
                        self.check_envelopes(&block.payload.envelopes)?;
                    }
                    self.check_transactions(clients, block.payload.transactions())?;
                    Ok(block.id())
                };
                let blocks: Result<Vec<BlockId>, Rejection> = blocks.iter().map(check_block).collect();
                Content::Engine(message, blocks?)
            }
            Message::Transactions(list) => {
                self.check_transactions(clients, list.iter())?;
                Content::Transactions(list)
            }
            Message::Batch(list) => {
                let author = *self.validators.get(&from).ok_or(Rejection::NotAValidator)?;
                self.check_transactions(clients, list.iter())?;
                let (name, encoding) = BatchName::with_encoding(&list);
                Content::Batch(VerifiedBatch { author, name, transactions: list, encoding })
            }
            Message::BatchHeld { name, by, signature } => {
                self.check_holder(from, &name, by, &signature)?;
                Content::Plain(Box::new(Message::BatchHeld { name, by, signature }))
            }
            Message::Envelope(envelope) => {
                if let Some(needs) = self.unknown_source([&*envelope].into_iter()) {
                    return Ok(self.early(from, self.instance.epoch, Message::Envelope(envelope), needs));
                }
                // Envelopes from other senders would only add verification cost.
                if !self.may_relay(&from, envelope.source()) {
                    return if self.may_be_outdated() {
                        Ok(Content::Ignored)
                    } else {
                        Err(Rejection::NotAValidator)
                    };
                }
                self.check_envelopes(std::slice::from_ref(&*envelope))?;
                Content::Plain(Box::new(Message::Envelope(envelope)))
            }
            Message::Recovery(certificate) => self.verify_recovery(Box::new((*certificate).into()), None)?,
            Message::Branch(branch) => Content::Branch(branch),
            Message::Recovered { recovery, seal } => self.verify_recovery(recovery, seal)?,
            other => {
                self.check_seals(from, &other)?;
                Content::Plain(Box::new(other))
            }
        })
    }

    /// Checks the format, chain ID and signature of client transactions. Uncached signatures are
    /// batch-verified.
    ///
    /// # Errors
    /// The first check that any transaction fails.
    pub fn check_signatures<'a>(
        &self,
        cache: &dyn SignatureCache,
        transactions: impl Iterator<Item = &'a IdentifiedTransaction>,
    ) -> Result<(), Rejection> {
        self.check_transactions(Clients::Check(cache), transactions)
    }

    fn check_forms<'a>(
        &self,
        mut transactions: impl Iterator<Item = &'a IdentifiedTransaction>,
    ) -> Result<(), Rejection> {
        transactions.try_for_each(|tx| match tx.transaction.chain == self.instance.chain {
            true => tx.transaction.check_form_of(tx.size()).map_err(Rejection::from),
            false => Err(Rejection::WrongChain),
        })
    }

    /// Checks the format, the chain ID and, unless the sender is trusted, the signatures.
    fn check_transactions<'a>(
        &self,
        clients: Clients<'_>,
        transactions: impl Iterator<Item = &'a IdentifiedTransaction>,
    ) -> Result<(), Rejection> {
        let transactions: Vec<&IdentifiedTransaction> = transactions.collect();
        self.check_forms(transactions.iter().copied())?;
        let Clients::Check(cache) = clients else { return Ok(()) };
        // One invalid signature rejects the whole message. Identifying it would cost many times more.
        match learn_together(self.committee.scheme(), cache, &transactions) {
            true => Ok(()),
            false => Err(Rejection::ClientSignature),
        }
    }

    fn check_seals(&self, from: NodeId, message: &Message) -> Result<(), Rejection> {
        let valid = match message {
            Message::Shares { .. } | Message::BatchReady(_) if !self.validators.contains_key(&from) => {
                return Err(Rejection::NotAValidator);
            }
            Message::Shares { shares, .. } => {
                shares.iter().all(|share| self.is_ours(&share.outcome)) && self.committee.are_signed(shares)
            }
            Message::Seals(seals) => {
                seals.iter().all(|seal| self.is_ours(&seal.outcome) && seal.verify(&self.committee).is_ok())
            }
            Message::Blocks(blocks) => blocks.iter().all(|sealed| self.is_sealed_block(sealed)),
            Message::SealedHeader(sealed) => self.is_sealed_header(sealed),
            Message::BatchReady(held) => held.verify(&self.holders(), &self.committee).is_ok(),
            Message::Engine(_)
            | Message::Transactions(_)
            | Message::Envelope(_)
            | Message::Accepted
            | Message::Heartbeat(_)
            | Message::Batch(_)
            | Message::BatchHeld { .. }
            | Message::BatchesRequest(_)
            | Message::Batches(_)
            | Message::Recovery(_)
            | Message::Recovered { .. }
            | Message::Branch(_)
            | Message::Poll { .. }
            | Message::Marks { .. }
            | Message::BlocksRequest { .. } => true,
        };
        if valid { Ok(()) } else { Err(Rejection::Seal) }
    }

    fn holders(&self) -> Holders {
        let Instance { chain, group, epoch } = self.instance;
        Holders { chain, group, epoch }
    }

    /// Verifies a batch acknowledgement, which must come from its signer.
    fn check_holder(
        &self,
        from: NodeId,
        name: &BatchName,
        by: ValidatorIndex,
        signature: &Signature,
    ) -> Result<(), Rejection> {
        if self.validators.get(&from) != Some(&by) {
            return Err(Rejection::NotAValidator);
        }
        let message = name.signing_bytes(&self.holders());
        match self.committee.is_signed(by, &message, signature) {
            true => Ok(()),
            false => Err(Rejection::Held),
        }
    }

    /// Verifies each envelope against a seal of its source group in a known epoch.
    fn check_envelopes(&self, envelopes: &[Envelope]) -> Result<(), Rejection> {
        if envelopes.iter().all(|envelope| self.is_authentic(envelope)) {
            Ok(())
        } else {
            Err(Rejection::Envelope)
        }
    }

    fn is_authentic(&self, envelope: &Envelope) -> bool {
        let outcome = &envelope.seal.outcome;
        outcome.chain == self.instance.chain
            && envelope.contents.destination == self.instance.group
            && envelope.is_consistent()
            && self.committee_of(outcome.group, outcome.epoch).is_some_and(|committee| {
                envelope.seal.verify(&self.committee.believed_like_this(&committee)).is_ok()
            })
    }

    fn is_ours(&self, outcome: &Outcome) -> bool {
        let instance = &self.instance;
        outcome.chain == instance.chain && outcome.group == instance.group && outcome.epoch == instance.epoch
    }

    fn is_sealed_header(&self, sealed: &SealedHeader) -> bool {
        self.is_ours(&sealed.seal.outcome)
            && sealed.is_consistent()
            && sealed.seal.verify(&self.committee).is_ok()
    }

    fn is_sealed_block(&self, sealed: &SealedBlock) -> bool {
        let header = SealedHeader { header: sealed.block.header.clone(), seal: sealed.seal.clone() };
        self.is_sealed_header(&header) && sealed.block.is_whole()
    }
}

/// Returns whether all the transactions have valid signatures. Uncached ones are batch-verified, and are
/// cached only if all are valid.
pub fn learn_together(
    scheme: Scheme,
    cache: &dyn SignatureCache,
    transactions: &[&IdentifiedTransaction],
) -> bool {
    let unknown = cache.unknown(transactions);
    let unknown: Vec<&IdentifiedTransaction> =
        unknown.into_iter().filter_map(|index| transactions.get(index).copied()).collect();
    let are_valid = IdentifiedTransaction::are_signed(scheme, &unknown);
    if are_valid {
        cache.learn(&unknown);
    }
    are_valid
}

/// Returns the ascending indices of the transactions with invalid signatures. Uncached signatures are
/// batch-verified, and the valid ones are cached.
pub fn wrong_signatures(
    scheme: Scheme,
    cache: &dyn SignatureCache,
    transactions: &[&IdentifiedTransaction],
) -> Vec<usize> {
    let unknown = cache.unknown(transactions);
    let at = |index: &usize| transactions.get(*index).copied();
    let items: Vec<Signed> = unknown.iter().filter_map(at).map(|tx| tx.signed()).collect();
    let invalid = scheme.verify_batch(&items);
    let invalid: Vec<usize> = invalid.into_iter().filter_map(|index| unknown.get(index).copied()).collect();
    let valid = unknown.iter().filter(|index| invalid.binary_search(index).is_err());
    cache.learn(&valid.filter_map(at).collect::<Vec<_>>());
    invalid
}

pub(crate) fn verify_engine<E: Engine>(
    instance: &Instance,
    committee: &Committee,
    from: ValidatorIndex,
    bytes: &[u8],
) -> Result<VerifiedEngineMessage, Rejection> {
    let message = E::Message::decode(bytes)?;
    let verified: Verified<E::Message> = E::verify(instance, committee, from, message)?;
    let blocks = E::blocks(verified.message()).into_iter().cloned().collect();
    Ok((Box::new(verified), blocks))
}

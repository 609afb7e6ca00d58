//! State that all components of a replica read, and the input and output of the current step.

use crate::event::{Class, Effects, Now, Outgoing, Recipient, Round};
use crate::faults::Mutant;
use crate::membership::Membership;
use crate::message::{Message, tag_epoch};
use crate::peers::Peers;
use crate::signer::SignerView;
use crate::verify::{NoCache, SharedSignatures, SignatureCache, wrong_signatures};
use std::sync::Arc;
use witan_ledger::{Directory, Executed, Ledger, Store};
use witan_types::{Block, Epoch, IdentifiedTransaction};

/// The shared state. Components borrow it immutably, and only the pipeline changes it.
#[derive(Debug)]
pub(crate) struct Context<S> {
    pub(crate) members: Membership,
    /// The latest directory of the root group's replica on this node.
    pub(crate) directory: Arc<Directory>,
    pub(crate) ledger: Ledger<S>,
    pub(crate) peers: Peers,
    /// Whether this node runs an engine.
    pub(crate) has_engine: bool,
    /// The batching delay factor for blocks and batches.
    pub(crate) stretch: u32,
    pub(crate) round: Round,
    pub(crate) signatures: Option<SharedSignatures>,
    /// The remote signer, while it is connected.
    pub(crate) signer: Option<Arc<SignerView>>,
    pub(crate) mutant: Mutant,
}

impl<S> Context<S> {
    pub(crate) fn new(
        members: Membership,
        directory: Arc<Directory>,
        ledger: Ledger<S>,
        mutant: Mutant,
    ) -> Context<S> {
        let (peers, round, signatures, signer) = Default::default();
        Context {
            members,
            directory,
            ledger,
            peers,
            has_engine: false,
            stretch: 1,
            round,
            signatures,
            signer,
            mutant,
        }
    }

    /// Whether this member's key is remote, and no connected signer can sign with it in this epoch.
    pub(crate) fn lacks_signer(&self) -> bool {
        let Some((_, key)) = self.members.signer().filter(|(_, key)| key.is_remote()) else { return false };
        !self.signer.as_ref().is_some_and(|signer| signer.signs_for(&key.public(), &self.members.instance()))
    }
}

impl<S: Store> Context<S> {
    /// Executes the next block. Only the prepares whose signatures are not cached are verified.
    pub(crate) fn execute(&mut self, block: Arc<Block>) -> Executed {
        let scheme = self.members.committee().scheme();
        let cache: &dyn SignatureCache = self.signatures.as_ref().map_or(&NoCache, |it| it.0.as_ref());
        self.ledger.execute_checking(block, &|prepared| {
            let all = IdentifiedTransaction::each(prepared.iter().map(|it| (*it).clone()).collect());
            wrong_signatures(scheme, cache, &all.iter().collect::<Vec<_>>())
        })
    }

    /// The median of the validators' wall clocks, in Unix milliseconds.
    pub(crate) fn clock_ms(&self, now: Now) -> u64 {
        self.peers.median_clock(now, self.members.nodes())
    }

    /// The latest expiry that a block proposed now could include. It uses the median clock instead of the
    /// local one, since a transaction that the validators reject would only sit in the mempool.
    pub(crate) fn latest_expiry(&self, now: Now) -> u64 {
        let time_ms = self.ledger.tip().time_ms.max(self.clock_ms(now));
        time_ms.saturating_add(self.ledger.parameters().max_tx_lifetime_ms)
    }
}

/// The time of the current step, and its effects so far.
#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) now: Now,
    pub(crate) effects: Effects,
    /// The number of outgoing messages that already carry their epoch.
    tagged: usize,
}

impl Step {
    pub(crate) fn new(now: Now) -> Step {
        Step { now, effects: Effects::default(), tagged: 0 }
    }

    /// Marks the messages queued since the last call as sent in `epoch`.
    pub(crate) fn tag(&mut self, epoch: Epoch) {
        for outgoing in self.effects.send.iter_mut().skip(self.tagged).filter(|_| epoch > Epoch(1)) {
            outgoing.bytes = tag_epoch(epoch, Arc::clone(&outgoing.bytes));
        }
        self.tagged = self.effects.send.len();
    }

    /// Sends a one-way message.
    pub(crate) fn send(&mut self, to: Recipient, class: Class, message: &Message) {
        self.effects.send.push(Outgoing { to, class, bytes: message.bytes() });
    }
}

//! One batch: what is here of it, who holds it, and what blocks make of it.

use std::collections::BTreeMap;
use witan_consensus::engine::Tick;
use witan_types::{BatchName, HeldBatch, IdentifiedTransaction, QuorumSignatures, Signature, ValidatorIndex};

/// A batch that this node knows.
#[derive(Debug)]
pub(crate) struct Known {
    pub(crate) name: BatchName,
    /// What is here of it, unless that is its name alone.
    pub(super) contents: Option<Contents>,
    pub(super) availability: Availability,
    /// When it was last sent to who may not have it, or first heard of.
    pub(super) since: Tick,
}

/// A batch that is here.
#[derive(Debug)]
pub(super) struct Contents {
    /// Who sent it first: it takes that member's room.
    pub(super) author: ValidatorIndex,
    pub(super) transactions: Vec<IdentifiedTransaction>,
    /// Under which number it is on disk.
    pub(super) number: u64,
    /// Whether it survives a loss of power.
    pub(super) is_durable: bool,
    /// Whether its transactions wait for it to bring them into a block.
    pub(super) carries: bool,
    /// Whose room its bytes take; nobody's once a block that carries it was executed.
    pub(super) room: Option<Room>,
}

/// Where bytes are counted.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Room {
    Author(ValidatorIndex),
    /// Of all that is spent.
    Spent,
}

/// Who holds a batch, as far as this node knows.
#[derive(Debug)]
pub(super) enum Availability {
    /// No quorum yet. These members say that they do, to whoever made it.
    Acknowledged(BTreeMap<ValidatorIndex, Signature>),
    /// A quorum, whose word this is: blocks may name it.
    Certified { held_by: QuorumSignatures, stage: Stage },
}

/// What blocks make of a batch that a quorum holds.
#[derive(Debug)]
pub(super) enum Stage {
    /// It may go into one; this is its place among all that may.
    Ready(u64),
    /// It is in a final one.
    Final,
    /// They carried all of its transactions without it.
    Spent,
    /// It is too expensive to execute in one: this node proposes its transactions inline.
    Dissolved,
}

impl Contents {
    /// What is being written under this number.
    pub(super) fn new(
        number: u64,
        author: ValidatorIndex,
        transactions: Vec<IdentifiedTransaction>,
    ) -> Contents {
        Contents { author, transactions, number, is_durable: false, carries: false, room: None }
    }
}

impl Known {
    /// One of which nothing but the name is known yet.
    pub(super) fn named(now: Tick, name: BatchName) -> Known {
        let availability = Availability::Acknowledged(BTreeMap::new());
        Known { name, contents: None, availability, since: now }
    }

    /// Whose room it takes here, if it is here.
    pub(crate) fn author(&self) -> Option<ValidatorIndex> {
        self.contents.as_ref().map(|contents| contents.author)
    }

    /// What is in it; nothing if it is not here.
    pub(crate) fn transactions(&self) -> &[IdentifiedTransaction] {
        self.contents.as_ref().map_or(&[], |contents| &contents.transactions)
    }

    /// It is sent again now.
    pub(crate) fn sent(&mut self, now: Tick) {
        self.since = now;
    }

    /// Its transactions wait for it no longer: those that did.
    pub(crate) fn release(&mut self) -> impl Iterator<Item = &IdentifiedTransaction> {
        let waited = self.contents.as_mut().is_some_and(|contents| std::mem::take(&mut contents.carries));
        self.transactions().iter().filter(move |_| waited)
    }

    /// Whether a member said that it holds it, while no quorum is known to.
    pub(crate) fn is_acknowledged_by(&self, member: ValidatorIndex) -> bool {
        matches!(&self.availability, Availability::Acknowledged(by) if by.contains_key(&member))
    }

    /// Its name with a quorum's word, if there is one.
    pub(crate) fn held(&self) -> Option<HeldBatch> {
        match &self.availability {
            Availability::Acknowledged(_) => None,
            Availability::Certified { held_by, .. } => {
                Some(HeldBatch { name: self.name, held_by: held_by.clone() })
            }
        }
    }

    /// Whether blocks carried all of its transactions without it, or are to.
    pub(super) fn is_spent(&self) -> bool {
        matches!(self.availability, Availability::Certified { stage: Stage::Spent | Stage::Dissolved, .. })
    }
}

//! A group's own epoch and generation. They are in its own state, because a node's root replica may lag behind its shards.

use crate::model::configuration::{EpochRecord, Terms};
use crate::model::records::{Record, Records};
use crate::model::rules::Rule;
use borsh::{BorshDeserialize, BorshSerialize};
use std::fmt::Debug;
use witan_types::genesis::GenesisGroup;
use witan_types::{CodecError, EngineKind, Epoch, Genesis, GroupId, Header, Wire};

/// The value of [`Record::OwnEpoch`].
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(super) struct OwnEpoch {
    /// The terms of the latest block's epoch.
    pub(super) terms: Terms,
    /// The block before that epoch's first.
    base: Header,
    /// The terms of the next block's epoch, if the latest block has ended this one.
    next: Option<Terms>,
}

impl Wire for OwnEpoch {
    const MAX_BYTES: usize = 2 * Terms::MAX_BYTES + Header::MAX_BYTES + 1;
}

/// The value of [`Record::Generation`].
#[derive(BorshSerialize, BorshDeserialize)]
pub(super) struct OwnGeneration(pub(super) u32);

impl Wire for OwnGeneration {
    const MAX_BYTES: usize = 4;
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Epochs {
    own: OwnEpoch,
    first: Epoch,
    generation: u32,
    changes: Records,
}

impl Epochs {
    pub(crate) fn first(genesis: &Genesis, group: GroupId) -> Epochs {
        let listed = genesis.groups.iter().find(|entry| entry.id == group).cloned();
        let listed = listed.unwrap_or_else(|| GenesisGroup::of_all(group, EngineKind::HotStuff));
        let terms = Terms::of_genesis(genesis, EpochRecord::of_genesis(genesis, &listed));
        let own = OwnEpoch { terms, base: genesis.base_header(group), next: None };
        Epochs { own, first: Epoch(1), generation: 0, changes: Records::default() }
    }

    /// The terms of the latest block's epoch.
    pub(crate) fn terms(&self) -> &Terms {
        &self.own.terms
    }

    /// The block before that epoch's first.
    pub(crate) fn base(&self) -> &Header {
        &self.own.base
    }

    /// The terms of the next block's epoch, if the latest block has ended this one.
    pub(crate) fn next(&self) -> Option<&Terms> {
        self.own.next.as_ref()
    }

    /// Whether the latest block is of the group's first epoch.
    pub(crate) fn is_first(&self) -> bool {
        self.own.terms.epoch() == self.first
    }

    pub(crate) fn protocol(&self) -> u32 {
        self.own.terms.protocol
    }

    /// Whether a rule applies in this epoch.
    pub(crate) fn has(&self, rule: Rule) -> bool {
        rule.applies_in(self.protocol())
    }

    /// The generation of the group's latest recovery, or 0.
    pub(crate) fn generation(&self) -> u32 {
        self.generation
    }

    /// Starts a generation, and returns whether it is new.
    pub(crate) fn raise_generation(&mut self, generation: u32) -> bool {
        let is_new = generation > self.generation;
        if is_new {
            self.generation = generation;
            self.changes.put(Record::Generation, &OwnGeneration(generation));
        }
        is_new
    }

    /// Starts the epoch that follows the block `base`.
    pub(crate) fn open(&mut self, terms: Terms, base: &Header) {
        self.own = OwnEpoch { terms, base: base.clone(), next: None };
        self.changes.put(Record::OwnEpoch, &self.own);
    }

    /// Ends the epoch with the current block, if `next` directly follows it. An order from before a recovery does not.
    pub(crate) fn close(&mut self, next: Terms) {
        let (current, record) = (&self.own.terms.record, &next.record);
        let follows = record.group == current.group && current.epoch.0.checked_add(1) == Some(record.epoch.0);
        let is_valid = follows && record.check().is_ok() && next.logs.len() == record.members.len();
        if self.own.next.is_none() && is_valid {
            self.own.next = Some(next);
            self.changes.put(Record::OwnEpoch, &self.own);
        }
    }

    /// Takes the first terms of a shard that was added after genesis. They never change, so they need no record.
    pub(crate) fn found(&mut self, terms: Terms) {
        self.first = terms.epoch();
        if self.own.terms.epoch() == Epoch(1) {
            self.own.terms = terms;
        }
    }

    pub(crate) fn restore(&mut self, record: Record, bytes: &[u8]) -> Result<(), CodecError> {
        match record {
            Record::OwnEpoch => self.own = OwnEpoch::decode(bytes)?,
            Record::Generation => self.generation = OwnGeneration::decode(bytes)?.0,
            _ => {}
        }
        Ok(())
    }

    pub(crate) fn flush(&mut self, records: &mut Records) {
        records.append(&mut self.changes);
    }
}

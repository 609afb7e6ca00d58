//! The right to sign: which keys this node has, and whether its consensus log is the one that an epoch lists.
//!
//! A validator that votes without its earlier records can contradict itself, and nothing on its disk can prove that no
//! record is missing: an old backup looks like a new validator. So every log has a random ID, each epoch lists the ID of
//! each member's log, and a node signs only under the ID that it holds. A node that loses its log draws a new ID, which
//! no existing epoch can list, and enrols it for a later one.
//!
//! A log can also be ahead of the chain, after a restore. Its node cannot tell that from a ledger that is catching up, so it
//! keeps the log and offers a successor ID, which it takes only when an epoch lists it.

use crate::event::{Effects, Truncation};
use crate::faults::{Mutant, PlantedFault};
use crate::log_head::{Grant, LogHead, Standing};
use std::sync::Arc;
use witan_consensus::engine::{Engine, Seq};
use witan_consensus::with_engine;
use witan_ledger::configuration::{SignedRecovery, Terms};
use witan_ledger::{Directory, Member};
use witan_types::action::ACTIONS_PROTOCOL;
use witan_types::codec::encode;
use witan_types::{
    Block, EngineKind, Epoch, GroupId, Hash, Header, Height, LogId, NodeId, PublicKey, SecretKey,
    ValidatorIndex, Wire as _, sha256,
};

/// The record that is written with a head whose durability matters. No engine reads it.
const FILLER: &[u8] = b"head";

/// A node's keys and the state of its consensus log, for `open_member`.
#[derive(Clone, Debug)]
pub struct Credentials {
    /// The validator keys: two during a rotation, none for a follower.
    pub keys: Vec<SecretKey>,
    /// The last [`Effects::head`] that was stored.
    pub head: Option<LogHead>,
    /// The position that the log should have reached, if it has lost records: see
    /// `LogWitnesses::lost`.
    pub lost: Option<Seq>,
    /// Whether a member without records in an epoch first searches the sealed chain for its own signature.
    pub screens: bool,
    /// Fresh random bytes, from which log IDs are drawn.
    pub entropy: [u8; 32],
    /// The directory that the root group's ledger on this node holds.
    pub directory: Arc<Directory>,
}

impl Credentials {
    /// Adds the [`LogHead::highest_epoch`] that the signing marker has kept, which outlives a lost log.
    #[must_use]
    pub fn after_epoch(mut self, marked: Epoch) -> Credentials {
        if self.head.is_some() || self.lost.is_some() {
            let lineage = &mut self.head.get_or_insert_with(LogHead::first).lineage;
            lineage.highest = lineage.highest.max(marked);
        }
        self
    }

    /// Adds every [`LogHead::founding`] that the signing markers have kept. A root recovery can drop a shard and free its
    /// number, and lost records matter only to the shard that they were written for.
    #[must_use]
    pub fn after_foundings(self, group: GroupId, marked: &[Hash]) -> Credentials {
        match founding_of(&self.directory, group) {
            Some(current) => self.of_founding(current, marked),
            None => self,
        }
    }

    fn of_founding(mut self, current: Hash, marked: &[Hash]) -> Credentials {
        let stored = self.head.as_ref().and_then(LogHead::founding);
        if stored == Some(current) {
            return self;
        }
        if marked.contains(&current) {
            // A later restore has brought back a shard whose records another has replaced.
            self.lost = self.lost.or(stored.map(|_| 0));
        } else if let Some((dropped, required)) = marked.first().zip(self.lost) {
            let head = self.head.get_or_insert_with(LogHead::first);
            (head.start, head.lineage.founding, self.lost) = (required, Some(*dropped), None);
        }
        self
    }
}

/// Identifies an added shard among those that have had its number.
pub fn founding_of(directory: &Directory, group: GroupId) -> Option<Hash> {
    let (terms, fences) = directory.founding(group)?;
    Some(sha256(&[b"witan founding", &encode(&(terms, fences, directory.generation_of(group, Epoch(1))))]))
}

/// The records of the epoch that an engine starts in.
#[derive(Debug, Default)]
pub(crate) struct Records {
    pub(crate) list: Vec<(Seq, Vec<u8>)>,
    /// They depend on the blocks up to this height.
    pub(crate) stable: Height,
}

impl Records {
    pub(crate) fn blocks(&self, engine: EngineKind) -> Vec<Arc<Block>> {
        with_engine!(engine, E => {
            let records = self.list.iter().filter_map(|(_, bytes)| <E as Engine>::Record::decode(bytes).ok());
            records.filter_map(|record| E::recorded_block(&record).cloned()).collect()
        })
    }

    fn are_of(&self, engine: EngineKind) -> bool {
        with_engine!(engine, E => self.list.iter().all(|(_, bytes)| <E as Engine>::Record::decode(bytes).is_ok()))
    }
}

#[derive(Debug)]
pub(crate) struct SigningLog {
    group: GroupId,
    /// The group's first epoch, which lists the genesis ID for every member.
    first: Epoch,
    node: NodeId,
    keys: Vec<SecretKey>,
    head: LogHead,
    /// Whether the head differs from the stored one in a way that must survive a restart.
    is_dirty: bool,
    /// The record that confirms the head, until it is durable. An ID that is enrolled before then could be lost in a
    /// crash, and the epoch that lists it would start without this member.
    unconfirmed: Option<Seq>,
    /// Whether the genesis ID is only assumed, because the log is empty. Screening in the first epoch confirms it.
    is_assumed: bool,
    /// Whether the chain has another epoch under the head's number.
    is_foreign: bool,
    /// Whether the records up to the head's start have yet to be deleted, because they belong to another ID.
    has_disowned: bool,
    /// The stored records of the head's epoch, until the ledger reaches it.
    records: Records,
    newest: Seq,
    entropy: [u8; 32],
    mutant: Mutant,
}

impl SigningLog {
    /// Takes over a stored log. `first` are the terms of the group's first epoch.
    pub(crate) fn open(
        node: NodeId,
        credentials: Credentials,
        mut records: Records,
        first: &Terms,
        mutant: Mutant,
    ) -> SigningLog {
        let Credentials { keys, head, lost, entropy, directory, .. } = credentials;
        let (group, is_empty) = (first.record.group, head.is_none() && records.list.is_empty());
        // The heads of release 0.1.1 name no founding.
        let predates_group = lost.is_none() && head.as_ref().is_some_and(|it| it.epoch < first.epoch());
        let mut head = head.unwrap_or_else(LogHead::first);
        let newest = records.list.last().map_or(0, |(seq, _)| *seq).max(head.start);
        let founding = founding_of(&directory, group);
        // A recovery of the root group has dropped the shard of this log, and another has its number.
        let is_refounded =
            predates_group || head.lineage.founding.is_some_and(|stored| Some(stored) != founding);
        if is_refounded {
            (head, records) = (LogHead { start: newest, ..LogHead::first() }, Records::default());
        }
        head.lineage.founding = founding;
        head.epoch = head.epoch.max(first.epoch());
        head.lineage.highest = head.lineage.highest.max(first.epoch());
        records.list.retain(|(seq, _)| *seq > head.start);
        let is_unscreened = head.is_unscreened();
        if is_unscreened {
            (head.id, head.grant) = (LogId::GENESIS, Grant::Granted);
        }
        let is_founder = keys.iter().any(|key| first.log_of(&key.public()).is_some());
        let mut log = SigningLog {
            group,
            first: first.epoch(),
            node,
            keys,
            head,
            is_dirty: false,
            unconfirmed: None,
            is_assumed: is_empty || is_refounded || (is_unscreened && records.list.is_empty()),
            is_foreign: false,
            has_disowned: is_refounded,
            records,
            newest,
            entropy,
            mutant,
        };
        if let Some(required) = lost {
            log.newest = log.newest.max(required);
            // The lost records may have been written under the reserved ID.
            log.head.lineage.reserved = None;
            log.lose();
        } else if log.is_assumed && !is_founder {
            // The ID is stored at once, because a recovery can list it without an enrolment.
            log.lose();
            log.is_dirty &= !mutant.is(PlantedFault::EnrolsBeforeDurable);
        }
        log
    }

    /// Replaces the log's ID, so that no existing epoch lists it, and disowns its records.
    pub(crate) fn lose(&mut self) {
        self.draw();
        self.is_dirty = !self.keys.is_empty();
    }

    fn draw(&mut self) {
        (self.head.id, self.head.grant, self.head.start) = (self.next_drawn(), Grant::Drawn, self.newest);
        self.head.lineage.reserved = None;
        self.entropy = sha256(&[b"witan entropy", &self.entropy]).0;
        (self.records, self.is_assumed, self.is_foreign) = Default::default();
        self.has_disowned = self.newest > 0;
    }

    fn next_drawn(&self) -> LogId {
        let fresh = sha256(&[b"witan entropy", &self.entropy]).0;
        let entropy = if self.mutant.is(PlantedFault::ReplaysRejoin) { self.node.0.0 } else { fresh };
        let drawn = LogId(sha256(&[b"witan log", &entropy, &self.group.0.to_le_bytes()]));
        self.head.lineage.reserved.unwrap_or(drawn)
    }

    /// Stores the ID that a founder offers during screening, because a recovery can list it. A new network has nothing
    /// to recover, and its logs stay empty so that older releases can still start them.
    pub(crate) fn reserve(&mut self, sealed: Height, directory: &Directory) {
        let has_history = || sealed > 0 || directory.roster().protocol >= ACTIONS_PROTOCOL;
        if self.is_assumed && self.head.lineage.reserved.is_none() && has_history() {
            (self.head.lineage.reserved, self.is_dirty) = (Some(self.next_drawn()), true);
        }
    }

    /// Confirms an assumed genesis ID: screening has passed in the first epoch, or the group is new to this node.
    pub(crate) fn confirm(&mut self) {
        let needs_head = self.head.lineage.founding.is_some() || self.head.lineage.reserved.is_some();
        self.is_dirty |= std::mem::take(&mut self.is_assumed) && needs_head;
    }

    /// The epoch from which on this log has lost no record, if it is known to be a member's.
    pub(crate) fn unbroken_since(&self) -> Option<Epoch> {
        (self.head.grant == Grant::Granted && !self.is_assumed).then_some(self.head.lineage.since)
    }

    /// The ID that an epoch after `running` has to list, if this node has a validator key.
    pub(crate) fn offered_id(&self, running: Epoch) -> Option<LogId> {
        let is_ahead = self.head.grant == Grant::Granted && (self.head.epoch > running || self.is_foreign);
        (!self.keys.is_empty()).then(|| match self.is_assumed {
            true => self.next_drawn(),
            false if is_ahead && !self.mutant.is(PlantedFault::KeepsOldLog) => self.head.successor(),
            false => self.head.id,
        })
    }

    /// Whether `listed` is an ID that this node may have offered, and has never used.
    fn is_offered(&self, listed: LogId) -> bool {
        listed != self.head.id && (listed == self.head.successor() || listed == self.next_drawn())
    }

    /// This node's committee index and key in an epoch, with the log that the epoch lists for it.
    fn own_seat(&self, terms: &Terms) -> Option<(ValidatorIndex, &SecretKey, LogId)> {
        let mut seats = (0..).map(ValidatorIndex).zip(terms.seats());
        seats.find_map(|(index, (member, log))| Some((index, self.key_of(member)?, log)))
    }

    fn key_of(&self, member: &Member) -> Option<&SecretKey> {
        let is_this_node = member.validator.node == self.node;
        self.keys.iter().find(|key| is_this_node && key.public() == member.validator.key)
    }

    /// Moves to an epoch that follows the block `base`. Returns this node's committee index and key if it may sign in
    /// it, and its records of that epoch.
    pub(crate) fn enter(
        &mut self,
        terms: &Terms,
        base: &Header,
        effects: &mut Effects,
    ) -> Option<((ValidatorIndex, SecretKey), Records)> {
        let epoch = terms.epoch();
        if self.is_assumed && epoch > self.first {
            self.lose();
        }
        let (index, key, listed) = self.own_seat(terms)?;
        let seat = (index, key.clone());
        let is_rash =
            self.mutant.is(PlantedFault::OldBackupVotes) || self.mutant.is(PlantedFault::KeepsOldLog);
        if is_rash && self.head.grant != Grant::Granted && epoch > self.first {
            self.head.id = listed;
        }
        let origin = sha256(&[b"witan epoch origin", &encode(&(terms, base.id()))]);
        let is_unused = self.head.grant != Grant::Granted && self.records.list.is_empty();
        if self.is_offered(listed) || (listed == self.head.id && (is_unused || epoch > self.head.epoch)) {
            self.begin(listed, epoch, origin);
            effects.truncate =
                Some(Truncation { before: self.newest.saturating_add(1), stable: base.height });
        } else if listed != self.head.id || epoch < self.head.epoch {
            // A ledger that was wiped replays epochs that the log has left behind.
            return None;
        } else if epoch > self.first && !self.mutant.is(PlantedFault::KeepsOldLog) {
            let known = self.head.lineage.origin;
            self.is_foreign =
                !known.map_or_else(|| self.records.are_of(terms.record.engine), |it| it == origin);
            if self.is_foreign {
                return None;
            }
            self.is_dirty |= self.head.lineage.origin.replace(origin).is_none();
        }
        Some((seat, std::mem::take(&mut self.records)))
    }

    /// Starts an epoch without records.
    fn begin(&mut self, id: LogId, epoch: Epoch, origin: Hash) {
        if id != self.head.id && id == self.next_drawn() {
            self.draw();
        }
        let (since, lineage) = (self.unbroken_since(), &mut self.head.lineage);
        lineage.reserved = None;
        lineage.since = since.map_or(epoch, |since| since.min(epoch));
        (lineage.origin, lineage.highest) = (Some(origin), lineage.highest.max(epoch));
        self.head = LogHead { id, grant: Grant::Granted, epoch, start: self.newest, ..self.head.clone() };
        (self.records, self.is_assumed, self.is_foreign) = Default::default();
        self.is_dirty = true;
    }

    pub(crate) fn head(&self) -> &LogHead {
        &self.head
    }

    pub(crate) fn public_keys(&self) -> Vec<PublicKey> {
        self.keys.iter().map(SecretKey::public).collect()
    }

    /// Notes the newest record that the engine has written.
    pub(crate) fn on_recorded(&mut self, seq: Seq) {
        self.newest = self.newest.max(seq);
    }

    /// Notes that the records up to `seq` are durable. Returns whether an enrolment was waiting for that.
    pub(crate) fn on_durable(&mut self, seq: Seq) -> bool {
        self.unconfirmed.take_if(|record| *record <= seq).is_some()
    }

    /// Stores the head if it has changed. Disowned records go in the same write, or later ones would follow a gap.
    pub(crate) fn store_head(&mut self, effects: &mut Effects) {
        if std::mem::take(&mut self.is_dirty) {
            let mut head = self.head.clone();
            // Release 0.1.1 would take a stored genesis ID as confirmed.
            if let Some(reserved) = head.lineage.reserved.filter(|_| self.is_assumed) {
                (head.id, head.grant) = (reserved, Grant::Drawn);
            }
            effects.head = Some(Box::new(head));
            let truncation = Truncation { before: self.head.start, stable: 0 };
            effects.truncate =
                effects.truncate.max(std::mem::take(&mut self.has_disowned).then_some(truncation));
        }
    }

    pub(crate) fn recovery(&self) -> Option<&SignedRecovery> {
        self.head.recovery.as_ref()
    }

    pub(crate) fn is_recovery_sealed(&self) -> bool {
        self.head.lineage.is_recovery_sealed
    }

    pub(crate) fn set_recovery(&mut self, certificate: Option<SignedRecovery>, is_sealed: bool) {
        // A stored head claims its ID for good.
        if self.is_assumed {
            self.draw();
        }
        (self.head.lineage.highest, self.head.lineage.is_recovery_sealed) =
            (self.head.highest_epoch(), is_sealed);
        (self.head.recovery, self.is_dirty) = (certificate, true);
    }

    /// This node's standing under the `latest` terms that it knows.
    pub(crate) fn standing(&self, latest: &Terms, directory: &Directory) -> Standing {
        let latest = &*directory.seated(latest);
        let is_foreign = self.is_foreign && latest.epoch() == self.head.epoch;
        match self.own_seat(latest) {
            Some((_, _, listed)) if (listed == self.head.id && !is_foreign) || self.is_offered(listed) => {
                Standing::Voter
            }
            // A ledger that was wiped replays epochs from before this log. A rejoin would discard a valid log.
            Some(_) if self.head.grant == Grant::Granted && latest.epoch() < self.head.epoch => {
                Standing::Voter
            }
            Some(_) if self.head.grant == Grant::Requested => Standing::Rejoining,
            Some(_) => Standing::Lost,
            None if self.joining_key(latest, directory).is_some() => Standing::Joining,
            None => Standing::Follower,
        }
    }

    fn joining_key(&self, latest: &Terms, directory: &Directory) -> Option<&SecretKey> {
        let joiners =
            directory.candidates(self.group).filter(|it| latest.log_of(&it.validator.key).is_none());
        joiners.filter_map(|member| self.key_of(member)).next()
    }

    /// Starts asking for the vote of a member whose standing is [`Standing::Lost`].
    pub(crate) fn request_rejoin(&mut self, effects: &mut Effects) {
        // Another node has taken this seat with a later log, and copies of this log may exist.
        if self.head.grant == Grant::Granted {
            self.head.lineage.reserved = None;
            self.draw();
        }
        self.request(effects);
    }

    /// Stores the request for a vote. Hosts report only the durability of records, so one accompanies the head.
    fn request(&mut self, effects: &mut Effects) {
        self.newest = self.newest.saturating_add(1);
        (self.head.grant, self.head.start, self.is_dirty) = (Grant::Requested, self.newest, true);
        effects.persist.push((self.newest, FILLER.to_vec()));
        self.unconfirmed = Some(self.newest).filter(|_| !self.mutant.is(PlantedFault::EnrolsBeforeDurable));
    }

    /// The key with which to enrol this log in the group's next epoch, if that is needed and its ID is durable.
    pub(crate) fn key_to_enrol(&mut self, directory: &Directory, effects: &mut Effects) -> Option<SecretKey> {
        let record = directory.record(self.group)?;
        let seated = directory.seated(&record.terms);
        let is_rejoining = self.standing(&record.terms, directory) == Standing::Rejoining;
        let rejoiner = self.own_seat(&seated).filter(|_| is_rejoining).map(|(_, key, _)| key);
        let key = self.joining_key(&seated, directory).or(rejoiner)?.clone();
        // A view has removed this member before screening could confirm its ID.
        if self.is_assumed {
            self.draw();
        }
        if self.head.grant == Grant::Drawn {
            self.request(effects);
        }
        let is_enrolled = record.enrolment(&key.public()) == self.offered_id(record.terms.epoch());
        (self.unconfirmed.is_none() && !is_enrolled).then_some(key)
    }
}

#[cfg(test)]
mod tests;

//! The right to sign: which keys this node has, and whether its consensus log is the one that an epoch lists.
//!
//! A validator that votes without its earlier records can contradict itself, and nothing on its disk can prove that no
//! record is missing: an old backup looks like a new validator. So every log has a random ID, each epoch lists the ID of
//! each member's log, and a node signs only under the ID that it holds. A node that loses its log draws a new ID, which
//! no existing epoch can list, and enrols it for a later one.

use crate::event::{Effects, Truncation};
use crate::faults::{Mutant, PlantedFault};
use crate::log_head::{Grant, LogHead, Standing};
use std::sync::Arc;
use witan_consensus::engine::Seq;
use witan_ledger::configuration::{Certificate, Terms};
use witan_ledger::{Directory, Member};
use witan_types::{Epoch, GroupId, Height, LogId, NodeId, SecretKey, ValidatorIndex, sha256};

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

/// The records of the epoch that an engine starts in.
#[derive(Debug, Default)]
pub(crate) struct Records {
    pub(crate) list: Vec<(Seq, Vec<u8>)>,
    /// They depend on the blocks up to this height.
    pub(crate) stable: Height,
}

#[derive(Debug)]
pub(crate) struct SigningLog {
    group: GroupId,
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
        let Credentials { keys, head, lost, entropy, .. } = credentials;
        let is_assumed = head.is_none() && records.list.is_empty();
        let head = head.unwrap_or(LogHead {
            id: LogId::GENESIS,
            grant: Grant::Granted,
            epoch: Epoch(1),
            start: 0,
            recovery: None,
        });
        let newest = records.list.last().map_or(0, |(seq, _)| *seq).max(head.start);
        records.list.retain(|(seq, _)| *seq > head.start);
        let group = first.record.group;
        let mut log = SigningLog {
            group,
            node,
            keys,
            head,
            is_dirty: false,
            unconfirmed: None,
            is_assumed,
            records,
            newest,
            entropy,
            mutant,
        };
        if let Some(required) = lost {
            log.newest = log.newest.max(required);
            log.lose();
        } else if is_assumed && log.own_seat(first).is_none() {
            log.draw();
        }
        log
    }

    /// Replaces the log's ID, so that no existing epoch lists it, and disowns its records.
    pub(crate) fn lose(&mut self) {
        self.draw();
        self.is_dirty = !self.keys.is_empty();
    }

    fn draw(&mut self) {
        self.entropy = sha256(&[b"witan entropy", &self.entropy]).0;
        let entropy = if self.mutant.is(PlantedFault::ReplaysRejoin) { self.node.0.0 } else { self.entropy };
        let id = LogId(sha256(&[b"witan log", &entropy, &self.group.0.to_le_bytes()]));
        (self.head.id, self.head.grant, self.head.start) = (id, Grant::Drawn, self.newest);
        (self.records, self.is_assumed) = (Records::default(), false);
    }

    /// Confirms an assumed genesis ID, after screening in the first epoch.
    pub(crate) fn confirm(&mut self) {
        self.is_assumed = false;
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

    /// Moves to an epoch that follows the block at `base`. Returns this node's committee index and key if it may sign in
    /// it, and its records of that epoch.
    pub(crate) fn enter(
        &mut self,
        terms: &Terms,
        base: Height,
        effects: &mut Effects,
    ) -> Option<((ValidatorIndex, SecretKey), Records)> {
        let epoch = terms.epoch();
        if self.is_assumed && epoch > Epoch(1) {
            if self.own_seat(terms).is_some() { self.lose() } else { self.draw() }
        }
        let (index, key, listed) = self.own_seat(terms)?;
        let seat = (index, key.clone());
        if self.mutant.is(PlantedFault::OldBackupVotes)
            && self.head.grant != Grant::Granted
            && epoch > Epoch(1)
        {
            self.head.id = listed;
        }
        // A ledger that was wiped replays epochs that the log has left behind.
        if listed != self.head.id || epoch < self.head.epoch {
            return None;
        }
        if epoch > self.head.epoch {
            self.head = LogHead { grant: Grant::Granted, epoch, start: self.newest, ..self.head.clone() };
            (self.records, self.is_dirty, self.is_assumed) = (Records::default(), true, false);
            effects.truncate = Some(Truncation { before: self.newest.saturating_add(1), stable: base });
        }
        Some((seat, std::mem::take(&mut self.records)))
    }

    pub(crate) fn head(&self) -> &LogHead {
        &self.head
    }

    /// The log's ID, if this node has a validator key.
    pub(crate) fn id(&self) -> Option<LogId> {
        (!self.keys.is_empty()).then_some(self.head.id)
    }

    /// Notes the newest record that the engine has written.
    pub(crate) fn on_recorded(&mut self, seq: Seq) {
        self.newest = self.newest.max(seq);
    }

    /// Notes that the records up to `seq` are durable. Returns whether an enrolment was waiting for that.
    pub(crate) fn on_durable(&mut self, seq: Seq) -> bool {
        self.unconfirmed.take_if(|record| *record <= seq).is_some()
    }

    /// Returns the head if it has to be stored.
    pub(crate) fn take_changed_head(&mut self) -> Option<Box<LogHead>> {
        std::mem::take(&mut self.is_dirty).then(|| Box::new(self.head.clone()))
    }

    pub(crate) fn recovery(&self) -> Option<&Certificate> {
        self.head.recovery.as_ref()
    }

    pub(crate) fn set_recovery(&mut self, certificate: Option<Certificate>) {
        // A stored head claims its ID for good.
        if self.is_assumed {
            self.draw();
        }
        (self.head.recovery, self.is_dirty) = (certificate, true);
    }

    /// This node's standing under the `latest` terms that it knows.
    pub(crate) fn standing(&self, latest: &Terms, directory: &Directory) -> Standing {
        let latest = &*directory.seated(latest);
        match self.own_seat(latest) {
            Some((_, _, listed)) if listed == self.head.id => Standing::Voter,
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
        (self.unconfirmed.is_none() && record.enrolment(&key.public()) != Some(self.head.id)).then_some(key)
    }
}

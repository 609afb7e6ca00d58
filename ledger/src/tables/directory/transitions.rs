//! The root group's side of epoch changes: enrolments, the decision to start a group's next epoch, and its completion.

use super::Directory;
use super::shards::Founding;
use crate::model::configuration::{EpochRecord, Member, Roster, Terms};
use crate::model::records::{Record, Records};
use crate::model::rules::Rule;
use crate::model::value::FailureReason;
use crate::tables::recovery::ImposedEpoch;
use borsh::{BorshDeserialize, BorshSerialize};
use std::fmt::Debug;
use witan_types::codec::bounded;
use witan_types::committee::MAX_VALIDATORS;
use witan_types::{BlockId, Epoch, GroupId, Height, LogId, PublicKey, Wire};

/// Each rejoin costs an epoch, which verifiers keep for good. A validator may rejoin a group `REJOIN_BURST` times at
/// once, and regains one rejoin per interval of block time.
const REJOIN_INTERVAL_MS: u64 = 8 * 60 * 60 * 1000;
const REJOIN_BURST: u64 = 5;
/// The limits in a primary-backup shard, where every restart costs a member its seat. They apply to all enrolments.
const FAILOVER_INTERVAL_MS: u64 = 60 * 60 * 1000;
const FAILOVER_BURST: u64 = 64;

/// The root group's record of a group's latest epoch.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct GroupRecord {
    /// The terms of the latest epoch.
    pub terms: Terms,
    /// Whether that epoch has a block. Until then the change is in flight, and no other starts.
    pub is_open: bool,
    /// The logs with which joining and rejoining validators want to vote.
    #[borsh(deserialize_with = "bounded::<{ 2 * MAX_VALIDATORS }, _, _>")]
    pub enrolments: Vec<(PublicKey, LogId)>,
    /// For members that have rejoined: the block time at which they have regained all rejoins.
    #[borsh(deserialize_with = "bounded::<MAX_VALIDATORS, _, _>")]
    rejoins: Vec<(PublicKey, u64)>,
}

impl Wire for GroupRecord {
    const MAX_BYTES: usize = Terms::MAX_BYTES + 9 + MAX_VALIDATORS * (2 * 64 + 40);
}

impl GroupRecord {
    pub(super) fn first(terms: Terms) -> GroupRecord {
        GroupRecord { terms, is_open: true, enrolments: Vec::new(), rejoins: Vec::new() }
    }

    /// The log that a validator has enrolled for the next epoch.
    pub fn enrolment(&self, key: &PublicKey) -> Option<LogId> {
        self.enrolments.iter().find(|(enrolled, _)| enrolled == key).map(|(_, log)| *log)
    }

    /// The block time from which a member may rejoin, in Unix milliseconds.
    pub fn may_rejoin_at_ms(&self, key: &PublicKey) -> u64 {
        let (burst, interval_ms) = self.rejoin_limits();
        self.rested_at_ms(key).saturating_sub((burst - 1) * interval_ms)
    }

    fn rejoin_limits(&self) -> (u64, u64) {
        if self.has_views() {
            (FAILOVER_BURST, FAILOVER_INTERVAL_MS)
        } else {
            (REJOIN_BURST, REJOIN_INTERVAL_MS)
        }
    }

    fn has_views(&self) -> bool {
        self.terms.record.engine.has_views()
    }

    /// Whether a validator's enrolments count against the rejoin limit.
    fn is_limited(&self, key: &PublicKey) -> bool {
        self.has_views() || self.terms.log_of(key).is_some()
    }

    fn rested_at_ms(&self, key: &PublicKey) -> u64 {
        self.rejoins.iter().find(|(member, _)| member == key).map_or(0, |(_, at_ms)| *at_ms)
    }
}

impl Directory {
    /// The log that a validator would have in a group's next epoch, or `None` if it has no seat and has not enrolled.
    pub fn next_log(&self, group: GroupId, member: &Member) -> Option<LogId> {
        let (record, key) = (self.record(group)?, &member.validator.key);
        record.enrolment(key).or_else(|| self.seated(&record.terms).log_of(key))
    }

    /// The terms of a group's next epoch, unless they equal the latest. The roster's members take over only when every joiner
    /// has enrolled, so that a replacement never lowers the fault tolerance.
    fn next_terms(&self, latest: &GroupRecord) -> Option<Terms> {
        let (roster, seated, group) = (self.roster(), self.seated(&latest.terms), latest.terms.record.group);
        let seats = |members: &mut dyn Iterator<Item = &Member>| -> Option<(Vec<Member>, Vec<LogId>)> {
            members.map(|member| Some((member.clone(), self.next_log(group, member)?))).collect()
        };
        let interim = || match latest.has_views() {
            true => seats(&mut self.interim_members(latest, &seated.record.members).into_iter()),
            false => seats(&mut seated.record.members.iter()),
        };
        let (members, logs) = seats(&mut roster.members(group)).or_else(interim)?;
        // Other engines cannot replace a failed member, so they would inherit a vacancy for good.
        let has_vacancy = latest.has_views() && members.len() < roster.members(group).count();
        let engine = if has_vacancy { seated.record.engine } else { roster.plan(group)?.engine };
        let record = EpochRecord { engine, members, ..seated.record.clone() };
        let mut next = Terms { record, protocol: roster.protocol, logs };
        (next != *seated).then_some(())?;
        next.record.epoch = Epoch(seated.epoch().0.checked_add(1)?);
        Some(next)
    }

    /// Records a validator's request for a vote in a group's next epoch.
    pub(super) fn enrol(
        &mut self,
        (key, log): (PublicKey, LogId),
        (group, epoch): (GroupId, Epoch),
        now_ms: u64,
        records: &mut Records,
    ) -> Result<(), FailureReason> {
        let mut record = self.check_enrolment(&key, group, epoch, now_ms)?.clone();
        if record.enrolment(&key).or(self.seated(&record.terms).log_of(&key)) == Some(log) {
            return Ok(());
        }
        if record.is_limited(&key) {
            let rested_at_ms = record.rested_at_ms(&key).max(now_ms).saturating_add(record.rejoin_limits().1);
            record.rejoins.retain(|(member, _)| *member != key);
            record.rejoins.push((key, rested_at_ms));
        }
        record.enrolments.retain(|(enrolled, _)| *enrolled != key);
        record.enrolments.push((key, log));
        self.put_group(record, records);
        Ok(())
    }

    /// Checks an enrolment, and returns the group's record.
    pub(crate) fn check_enrolment(
        &self,
        key: &PublicKey,
        group: GroupId,
        epoch: Epoch,
        now_ms: u64,
    ) -> Result<&GroupRecord, FailureReason> {
        let record =
            self.record(group).filter(|_| !self.is_retired(group)).ok_or(FailureReason::BadChange)?;
        let is_member = self.seated(&record.terms).log_of(key).is_some();
        if !is_member && !self.candidates(group).any(|member| member.validator.key == *key) {
            Err(FailureReason::NotPermitted)
        } else if epoch != record.terms.epoch() {
            Err(FailureReason::StaleVersion)
        } else if record.is_limited(key) && now_ms < record.may_rejoin_at_ms(key) {
            Err(FailureReason::QuotaExceeded)
        } else {
            Ok(record)
        }
    }

    /// The epochs that are due to start.
    pub(crate) fn due_epochs(&self, ignores_changes_in_flight: bool) -> Vec<Terms> {
        let records = self.groups().filter_map(|(group, _)| self.record(group));
        let settled = records.filter(|record| record.is_open || ignores_changes_in_flight);
        settled.filter_map(|record| self.next_terms(record)).collect()
    }

    /// Adds a group with its first epoch.
    pub(super) fn found_group(&mut self, first: EpochRecord, protocol: u32, records: &mut Records) {
        if Rule::FoundingRecords.applies_in(protocol) {
            records.put(Record::Founding(first.group), &Founding { protocol });
            self.set_founding(first.group, Founding { protocol });
        }
        self.put_epoch(first.clone(), records);
        self.put_group(GroupRecord::first(self.founding_terms(first)), records);
    }

    /// Makes `terms` a group's latest epoch.
    pub(super) fn start_epoch(&mut self, terms: Terms, records: &mut Records) {
        let Some(mut record) = self.record(terms.record.group).cloned() else { return };
        if record.has_views() != terms.record.engine.has_views() {
            record.rejoins.clear();
        }
        self.put_epoch(terms.record.clone(), records);
        self.put_group(GroupRecord { terms, is_open: false, ..record }, records);
    }

    /// Records that the epochs of a group below `epoch` end with the block `last`, except those that ended earlier.
    pub(super) fn close_epochs(
        &mut self,
        group: GroupId,
        epoch: Epoch,
        last: (Height, BlockId),
        records: &mut Records,
    ) {
        let unclosed =
            self.groups.get(&group).into_iter().flat_map(|history| history.unclosed.range(..epoch));
        for record in
            unclosed.filter_map(|it| Some(self.epoch(group, *it)?.record.clone())).collect::<Vec<_>>()
        {
            self.put_epoch(EpochRecord { closed: Some(last), ..record }, records);
        }
    }

    /// Records that an epoch's first block follows `base`.
    pub(super) fn open_epoch(
        &mut self,
        group: GroupId,
        epoch: Epoch,
        base: (Height, BlockId),
        records: &mut Records,
    ) {
        self.close_epochs(group, epoch, base, records);
        if let Some(record) = self.record(group).filter(|record| record.terms.epoch() == epoch) {
            self.put_group(GroupRecord { is_open: true, ..record.clone() }, records);
        }
    }

    /// Imposes an epoch on a group. A generation leaves it to its first block to close the earlier epochs, because another
    /// recovery may still replace it with a different base.
    pub(super) fn recover(&mut self, imposed: ImposedEpoch, records: &mut Records) {
        let recovery = imposed.recovery();
        if imposed.generation > 0 {
            self.reopen_epochs(recovery.group, records);
            // Pending enrolments may name lost logs, which would cost the survivors their votes in the next epoch.
            if let Some(record) = self.record(recovery.group).cloned() {
                self.set_record(GroupRecord { enrolments: Vec::new(), ..record });
            }
        } else if let Some(latest) =
            self.group(recovery.group).map(|it| &it.record).filter(|it| it.closed.is_none())
        {
            // An earlier epoch that is still in flight may have ended by itself, so only the group can report its end.
            let closed = Some((recovery.height, recovery.block_id));
            self.put_epoch(EpochRecord { closed, ..latest.clone() }, records);
        }
        self.start_epoch(imposed.terms(), records);
        records.put(Record::Recovery(recovery.group, recovery.epoch), &imposed);
        self.set_recovery(imposed);
    }

    /// Withdraws the ends that a recovery without a generation stated in advance, if it is replaced before its first block
    /// is known. The shard's next report says where those epochs ended.
    fn reopen_epochs(&mut self, group: GroupId, records: &mut Records) {
        let starting = self.record(group).filter(|record| !record.is_open);
        let replaced = starting.and_then(|record| self.imposed(group, record.terms.epoch()));
        let Some(replaced) = replaced.filter(|it| it.generation == 0) else { return };
        let base = Some((replaced.recovery().height, replaced.recovery().block_id));
        for record in self.epochs(group).filter(|it| it.closed == base).cloned().collect::<Vec<_>>() {
            self.put_epoch(EpochRecord { closed: None, ..record }, records);
        }
    }

    /// Replaces the roster.
    pub(super) fn put_roster(&mut self, roster: Roster, records: &mut Records) {
        for former in self.roster().validators.iter().filter(|it| !roster.validators.contains(it)) {
            records.delete(Record::Validator(former.place));
        }
        for new in roster.validators.iter().filter(|it| !self.roster().validators.contains(it)) {
            records.put(Record::Validator(new.place), &new.validator);
        }
        records.put(Record::Roster, &roster);
        self.set_roster(roster);
        let enrolled =
            self.groups().filter_map(|(group, _)| self.record(group)).filter(|it| !it.enrolments.is_empty());
        enrolled.cloned().collect::<Vec<_>>().into_iter().for_each(|record| self.put_group(record, records));
    }

    fn put_epoch(&mut self, record: EpochRecord, records: &mut Records) {
        records.put(Record::Epoch(record.group, record.epoch), &record);
        self.set_epoch(record);
    }

    fn put_group(&mut self, mut record: GroupRecord, records: &mut Records) {
        // The candidates depend on the new terms.
        self.set_record(record.clone());
        self.tidy(&mut record);
        records.put(Record::Group(record.terms.record.group), &record);
        self.set_record(record);
    }

    /// Drops the enrolments that are granted or that no epoch can grant, and the limits of former members.
    fn tidy(&self, record: &mut GroupRecord) {
        let (seated, has_views) = (self.seated(&record.terms), record.has_views());
        let is_wanted =
            |key: &PublicKey| self.candidates(seated.record.group).any(|it| it.validator.key == *key);
        record
            .enrolments
            .retain(|(key, log)| seated.log_of(key).map_or_else(|| is_wanted(key), |it| it != *log));
        let is_validator =
            |key: &PublicKey| self.roster().validators.iter().any(|it| it.validator.key == *key);
        record
            .rejoins
            .retain(|(key, _)| if has_views { is_validator(key) } else { seated.log_of(key).is_some() });
    }
}

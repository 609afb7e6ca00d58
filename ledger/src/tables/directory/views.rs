//! The root group as the view service of primary-backup shards: it removes suspected members, and invites spare validators
//! to stand in for them.
//!
//! The roster stays as the operators set it. A stand-in keeps its seat until a member of the roster enrols again.

use super::Directory;
use super::transitions::GroupRecord;
use crate::model::configuration::{Member, Terms};
use crate::model::records::{Record, Records};
use crate::model::value::FailureReason;
use borsh::{BorshDeserialize, BorshSerialize};
use std::borrow::Cow;
use std::fmt::Debug;
use witan_types::codec::bounded;
use witan_types::committee::MAX_VALIDATORS;
use witan_types::{Action, Epoch, GroupId, Height, NodeId, PublicKey, ValidatorIndex, View, Wire};

/// The block time after which a second spare is invited, in case the first is down. It doubles with each further one, so a
/// long state sync does not draw in every validator.
const INVITE_AGAIN_MS: u64 = 5_000;
/// The number of times that it doubles.
const MAX_DOUBLINGS: usize = 8;

/// The latest view of one epoch. An epoch without this record is in its first view.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct ViewRecord {
    /// The shard.
    pub group: GroupId,
    /// The epoch.
    pub epoch: Epoch,
    /// The view.
    pub view: View,
    /// The root group's block that named the view, or 0 for the first view. Members obey it once that block is sealed.
    pub since: Height,
    /// The places of the validators that are invited to stand in, in the order of their invitation.
    #[borsh(deserialize_with = "bounded::<MAX_VALIDATORS, _, _>")]
    pub spares: Vec<ValidatorIndex>,
    /// The block time of the next invitation.
    invite_at_ms: u64,
}

impl Wire for ViewRecord {
    const MAX_BYTES: usize = 64 + 2 * MAX_VALIDATORS;
}

/// The places of the only validators that a shard may recruit. A shard without this record may recruit any.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(super) struct Spares(#[borsh(deserialize_with = "bounded::<MAX_VALIDATORS, _, _>")] Vec<ValidatorIndex>);

impl Wire for Spares {
    const MAX_BYTES: usize = 4 + 2 * MAX_VALIDATORS;
}

impl Directory {
    /// The validators that a shard may recruit, if operators have limited them.
    pub fn spares(&self, group: GroupId) -> Option<impl Iterator<Item = &Member>> {
        self.spares.contains_key(&group).then(|| self.allowed_spares(group))
    }

    fn allowed_spares(&self, group: GroupId) -> impl Iterator<Item = &Member> {
        let limit = self.spares.get(&group);
        self.roster()
            .validators
            .iter()
            .filter(move |it| limit.is_none_or(|limit| limit.0.contains(&it.place)))
    }

    pub(super) fn put_spares(
        &mut self,
        group: GroupId,
        limit: Option<&[ValidatorIndex]>,
        records: &mut Records,
    ) {
        if let Some(spares) = limit.map(|places| Spares(places.to_vec())) {
            records.put(Record::Spares(group), &spares);
            self.spares.insert(group, spares);
        } else if self.spares.remove(&group).is_some() {
            records.delete(Record::Spares(group));
        }
    }

    /// Whether a returning member would displace a stand-in that has used up its enrolments. If that member failed again,
    /// its seat would stay vacant.
    pub fn needs_stand_in(&self, group: GroupId, now_ms: u64) -> bool {
        let record =
            self.record(group).filter(|it| it.terms.record.engine.has_views() && self.vacancies(group) == 0);
        record.is_some_and(|record| {
            let is_stand_in = |spare: &&Member| {
                record.terms.record.members.contains(spare)
                    && self.roster().members(group).all(|it| it != *spare)
            };
            let mut stand_ins = self.allowed_spares(group).filter(is_stand_in);
            stand_ins.any(|it| now_ms < record.may_rejoin_at_ms(&it.validator.key))
        })
    }

    /// The latest view of an epoch, if its engine has views.
    pub fn view(&self, group: GroupId, epoch: Epoch) -> Option<View> {
        let entry = self.epoch(group, epoch).filter(|entry| entry.engine.has_views())?;
        Some(self.view_record(group, epoch).map_or(View::first(entry.members.len()), |record| record.view))
    }

    /// These terms without the members that a view has removed. The result's indices are not committee indices.
    pub fn seated<'a>(&self, terms: &'a Terms) -> Cow<'a, Terms> {
        let Some(ViewRecord { view, .. }) = self.view_record(terms.record.group, terms.epoch()) else {
            return Cow::Borrowed(terms);
        };
        let seats = view.members.iter().filter_map(|index| terms.seats().nth(index.at()));
        let mut seated = terms.clone();
        (seated.record.members, seated.logs) = seats.map(|(member, log)| (member.clone(), log)).unzip();
        Cow::Owned(seated)
    }

    /// The nodes of a group's latest epoch, without those that a view has removed.
    pub fn serving_nodes(&self, group: GroupId) -> Vec<NodeId> {
        let seated = self.record(group).map(|record| self.seated(&record.terms));
        seated.iter().flat_map(|terms| &terms.record.members).map(|member| member.validator.node).collect()
    }

    /// The number of members that a primary-backup shard has fewer than the roster wants.
    pub fn vacancies(&self, group: GroupId) -> usize {
        let view = self.record(group).and_then(|record| self.view(group, record.terms.epoch()));
        view.map_or(0, |view| self.roster().members(group).count().saturating_sub(view.members.count()))
    }

    /// The validators that may enrol for a group's next epoch: its members in the roster and, while it has vacancies, its
    /// latest stand-ins and the invited spares.
    pub fn candidates(&self, group: GroupId) -> impl Iterator<Item = &Member> {
        let latest = self.record(group).filter(|_| self.vacancies(group) > 0).map(|record| &record.terms);
        let spares =
            latest.and_then(|terms| self.view_record(group, terms.epoch())).map(|record| &record.spares);
        let is_stand_in = move |member: &&Member| {
            let is_invited = spares.is_some_and(|spares| spares.contains(&member.place))
                || latest.is_some_and(|terms| terms.record.members.contains(member));
            is_invited && !self.roster().members(group).any(|planned| planned == *member)
        };
        self.roster().members(group).chain(self.allowed_spares(group).filter(is_stand_in))
    }

    /// The members of a shard's next epoch while some of the roster's have not enrolled. Those that have are seated at once,
    /// because an old enrolment may be that of a node which has died since. Stand-ins fill the remaining seats.
    pub(super) fn interim_members<'a>(
        &'a self,
        latest: &GroupRecord,
        seated: &'a [Member],
    ) -> Vec<&'a Member> {
        let (roster, group) = (self.roster(), latest.terms.record.group);
        // One key seals a block, so a removed validator does not wait for its successor.
        let is_listed = |member: &&Member| roster.validators.iter().any(|it| it.place == member.place);
        let mut kept: Vec<&Member> = seated.iter().filter(is_listed).collect();
        if kept.is_empty() {
            kept.extend(seated);
        }
        let seats = kept.len().max(roster.members(group).count());
        let has_enrolled = |member: &&Member| latest.enrolment(&member.validator.key).is_some();
        let planned = roster.members(group).filter(|member| kept.contains(member) || has_enrolled(member));
        let mut members: Vec<&Member> = Vec::new();
        for member in planned.chain(kept.iter().copied()).chain(self.candidates(group).filter(has_enrolled)) {
            if members.len() < seats && !members.iter().any(|other| member.overlaps(other)) {
                members.push(member);
            }
        }
        members.sort_by_key(|member| member.place);
        members
    }

    /// Whether an [`Action::Suspect`] would change a view.
    pub fn accepts_suspicion(&self, signer: &PublicKey, action: &Action) -> bool {
        self.check_suspicion(signer, action).is_ok()
    }

    /// Checks an [`Action::Suspect`], and returns the record of the view that it asks for.
    pub(crate) fn check_suspicion(
        &self,
        signer: &PublicKey,
        action: &Action,
    ) -> Result<ViewRecord, FailureReason> {
        let &Action::Suspect { group, epoch, view: number, ref suspects, has_block } = action else {
            return Err(FailureReason::BadChange);
        };
        let (latest, view) =
            self.record(group).zip(self.view(group, epoch)).ok_or(FailureReason::BadChange)?;
        let reporter =
            self.epoch(group, epoch).and_then(|it| it.index_of(signer)).ok_or(FailureReason::NotPermitted)?;
        // While a change is in flight, either epoch may be the running one.
        let age = latest.terms.epoch().0.saturating_sub(epoch.0);
        if number != view.number || age > u64::from(!latest.is_open) || self.is_retired(group) {
            return Err(FailureReason::StaleVersion);
        }
        // Every member of the view holds the epoch's first block, unless it has lost its data.
        if !has_block && (latest.is_open || age > 0) {
            return Err(FailureReason::NotPermitted);
        }
        let view = view.after(reporter, suspects).ok_or(FailureReason::BadChange)?;
        let spares = self.view_record(group, epoch).map(|record| record.spares.clone()).unwrap_or_default();
        Ok(ViewRecord { group, epoch, view, since: 0, spares, invite_at_ms: 0 })
    }

    pub(super) fn put_view(&mut self, record: ViewRecord, records: &mut Records) {
        records.put(Record::View(record.group, record.epoch), &record);
        self.set_view(record);
    }

    /// The block time at which the next spare is to be invited.
    pub(crate) fn next_invitation_ms(&self) -> Option<u64> {
        let due = |(latest, _): (&GroupRecord, _)| {
            self.view_record(latest.terms.record.group, latest.terms.epoch())
                .map(|record| record.invite_at_ms)
        };
        self.short_of_members().filter_map(due).min()
    }

    /// The view records with the invitations that are due.
    pub(crate) fn due_invitations(&self, now_ms: u64) -> Vec<ViewRecord> {
        let invite = |(latest, spare): (&GroupRecord, ValidatorIndex)| {
            let (group, epoch) = (latest.terms.record.group, latest.terms.epoch());
            let Some(mut record) = self.view_record(group, epoch).cloned() else {
                // No member was removed from this epoch, so the roster's own joiners get a head start.
                let (view, invite_at_ms) = (self.view(group, epoch)?, now_ms.saturating_add(INVITE_AGAIN_MS));
                return Some(ViewRecord { group, epoch, view, since: 0, spares: Vec::new(), invite_at_ms });
            };
            (record.invite_at_ms <= now_ms).then_some(())?;
            record.spares.retain(|place| self.roster().validators.iter().any(|it| it.place == *place));
            record.invite_at_ms =
                now_ms.saturating_add(INVITE_AGAIN_MS << record.spares.len().min(MAX_DOUBLINGS));
            record.spares.push(spare);
            Some(record)
        };
        self.short_of_members().filter_map(invite).collect()
    }

    /// The shards that have a vacancy, each with the best spare that it has not invited: the one with the fewest seats.
    fn short_of_members(&self) -> impl Iterator<Item = (&GroupRecord, ValidatorIndex)> {
        let plans = self.roster().groups.iter().filter(|plan| self.vacancies(plan.group) > 0);
        plans.filter_map(|plan| {
            let invited: Vec<ValidatorIndex> =
                self.candidates(plan.group).map(|member| member.place).collect();
            let places = self.allowed_spares(plan.group).map(|member| member.place);
            let seats = |place: &ValidatorIndex| {
                self.groups().filter(|(_, entry)| entry.members.iter().any(|it| it.place == *place)).count()
            };
            Some((
                self.record(plan.group)?,
                places.filter(|place| !invited.contains(place)).min_by_key(seats)?,
            ))
        })
    }
}

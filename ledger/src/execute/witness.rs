//! The root group's side of [three-phase commit](super::three_phase): the first appeal on an attempt decides it.

use super::group::Group;
use crate::model::faults::PlantedFault;
use crate::model::messages::Message;
use crate::model::messages::three_phase::{Attempt, Case, ThreePhaseMessage};
use crate::model::rules::Rule;
use crate::tables::channels::Channels;
use crate::tables::directory::Directory;
use crate::tables::verdicts::{VerdictRecord, VerdictTable};
use witan_types::envelope::MAX_ENVELOPE_MESSAGES;
use witan_types::genesis::MAX_GROUPS;
use witan_types::{GroupId, Height, Wire as _};

pub(super) struct Witness<'a> {
    pub(super) verdicts: &'a mut VerdictTable,
    pub(super) channels: &'a mut Channels,
    pub(super) directory: &'a Directory,
    pub(super) group: &'a Group,
}

/// Whether a verdict waits for a block that sends it.
pub(super) fn has_news(verdicts: &VerdictTable, directory: &Directory) -> bool {
    verdicts.shards().any(|shard| verdicts.next_for(shard).is_some() && obeys_verdicts(directory, shard))
}

/// A shard would drop a verdict that arrived before its own upgrade.
fn obeys_verdicts(directory: &Directory, shard: GroupId) -> bool {
    directory.record(shard).is_some_and(|it| it.is_open && Rule::ThreePhase.applies_in(it.terms.protocol))
}

impl Witness<'_> {
    pub(super) fn on_message(&mut self, from: GroupId, message: ThreePhaseMessage, height: Height) {
        match message {
            ThreePhaseMessage::Appeal { attempt, commits } => self.on_appeal(from, attempt, commits, height),
            ThreePhaseMessage::Confirm { case, has_ended } => self.on_confirm(from, case, has_ended),
            _ => {}
        }
    }

    /// An outsider that lists itself describes another attempt, for which no shard holds locks.
    fn on_appeal(&mut self, from: GroupId, attempt: Attempt, commits: bool, height: Height) {
        let (case, planted) = (attempt.case(), self.group.planted);
        let is_party =
            attempt.shards().any(|shard| shard == from) || planted.is(PlantedFault::OutsiderAppeals);
        let stands =
            |first: &&VerdictRecord| first.commits == commits || !planted.is(PlantedFault::SecondAppealWins);
        if !is_party || !self.is_well_formed(&attempt) {
            return;
        } else if let Some(mut first) = self.verdicts.get(&case).filter(stands).cloned() {
            // The shard has confirmed the verdict before it got the prepare, and needs it again.
            if !first.awaits(from) {
                first.unsent.push(from);
                self.verdicts.put(case, first);
            }
            return;
        }
        let Some(behind) = attempt.shards().find(|shard| !self.verdicts.has_room(from, *shard)) else {
            let unsent = attempt.shards().filter(|shard| !self.directory.is_retired(*shard)).collect();
            let (appellant, is_final, unconfirmed) = (from, commits, Vec::new());
            let record = VerdictRecord { attempt, appellant, commits, is_final, height, unsent, unconfirmed };
            return self.verdicts.put(case, record);
        };
        if self.channels.drafted(from) < MAX_ENVELOPE_MESSAGES / 2 {
            // Only a faulty shard appeals so often in one block that the replies would not fit.
            self.channels.send(from, &Message::ThreePhase(ThreePhaseMessage::Postponed { case, behind }));
        }
    }

    fn is_well_formed(&self, attempt: &Attempt) -> bool {
        attempt.participants.len() < MAX_GROUPS
            && attempt.participants.is_sorted_by(|one, next| one < next)
            && !attempt.participants.contains(&attempt.coordinator)
            && attempt.shards().all(|shard| self.directory.stage(shard).is_some())
    }

    fn on_confirm(&mut self, from: GroupId, case: Case, has_ended: bool) {
        let Some(mut record) = self.verdicts.get(&case).filter(|it| it.unconfirmed.contains(&from)).cloned()
        else {
            return;
        };
        record.unconfirmed.retain(|shard| *shard != from);
        record.is_final |= has_ended;
        self.verdicts.put(case, record);
    }

    /// Sends each shard the verdicts that its channel has room for.
    pub(super) fn announce(&mut self) {
        for shard in self.verdicts.shards().collect::<Vec<GroupId>>() {
            if self.directory.is_retired(shard) {
                self.verdicts.excuse(shard);
            } else if obeys_verdicts(self.directory, shard) {
                while self.send_next(shard).is_some() {}
            }
        }
    }

    fn send_next(&mut self, shard: GroupId) -> Option<()> {
        let has_room = self.channels.has_room_for_message(shard)
            && self.channels.has_room_for_bytes(shard, Attempt::MAX_BYTES + 8);
        let case = self.verdicts.next_for(shard).filter(|_| has_room)?;
        let mut record = self.verdicts.get(&case)?.clone();
        let verdict = ThreePhaseMessage::Verdict { attempt: record.attempt.clone(), commits: record.commits };
        self.channels.send(shard, &Message::ThreePhase(verdict));
        record.unsent.retain(|other| *other != shard);
        record.unconfirmed.push(shard);
        self.verdicts.put(case, record);
        Some(())
    }
}

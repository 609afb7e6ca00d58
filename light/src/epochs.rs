//! Who seals when: the committees of epochs, from genesis or from a checkpoint on.

use crate::checkpoint::Retirements;
use crate::error::{Bound, LightError};
use crate::{VerifiedBlock, Verifier};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use witan_ledger::configuration::ImposedEpoch;
use witan_ledger::directory::GroupEntry;
use witan_ledger::records::Record;
use witan_ledger::{
    Directory, EpochLink, EpochRecord, PortableEpoch, PortableStateProof, ValidatorRecord, Value,
};
use witan_types::{
    BlockId, EngineKind, Epoch, Genesis, GroupId, Height, Scheme, Seal, SealedHeader, ValidatorIndex, Wire,
    generation,
};

/// The maximum number of links that are fetched for one document. A verifier keeps every epoch that is proved to it.
pub const MAX_EPOCHS: usize = 65_536;

/// What is known of an epoch.
#[derive(Clone, Debug)]
pub(crate) struct Era {
    entry: Arc<GroupEntry>,
    /// Its last block, if that is known.
    last: Option<(Height, BlockId)>,
}

impl Era {
    fn of(entry: Arc<GroupEntry>) -> Era {
        Era { last: entry.record.closed, entry }
    }
}

/// The epochs that are known, by group.
#[derive(Clone, Debug, Default)]
pub(crate) struct Eras(BTreeMap<(GroupId, Epoch), Era>);

/// A proved epoch of a group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VerifiedEpoch {
    /// The block of the root group after which its record stood.
    pub at: VerifiedBlock,
    /// Who runs the group in it, and how; and its last block, if it was over then.
    pub record: EpochRecord,
}

impl Eras {
    /// The first epochs of all groups.
    pub(crate) fn of_genesis(genesis: &Genesis) -> Result<Eras, LightError> {
        let mut eras = Eras::default();
        for record in genesis.groups.iter().filter_map(|group| EpochRecord::first(genesis, group.id)) {
            eras.learn(&record)?;
        }
        Ok(eras)
    }

    pub(crate) fn engine(&self, group: GroupId, epoch: Epoch) -> Option<EngineKind> {
        self.0.get(&(group, epoch)).map(|era| era.entry.engine)
    }

    /// The oldest and the newest epoch of the root group that are known.
    fn root(&self) -> Option<(Epoch, Epoch)> {
        let mut known = self.0.range((GroupId::ROOT, Epoch(0))..=(GroupId::ROOT, Epoch(u64::MAX)));
        let first = known.next().map(|((_, epoch), _)| *epoch)?;
        Some((first, known.next_back().map_or(first, |((_, epoch), _)| *epoch)))
    }

    /// The last height of the root group's oldest known epoch, if that is known.
    fn end_of_first_root(&self) -> Option<Height> {
        let (first, _) = self.root()?;
        self.0.get(&(GroupId::ROOT, first))?.last.map(|(height, _)| height)
    }

    /// Takes in what a record says, which was proved.
    pub(crate) fn learn(&mut self, record: &EpochRecord) -> Result<(), LightError> {
        let (group, epoch) = (record.group, record.epoch);
        record.check().map_err(|why| LightError::UnsoundEpoch(group, epoch, why))?;
        match self.0.get_mut(&(group, epoch)) {
            None => drop(self.0.insert((group, epoch), Era::of(Arc::new(GroupEntry::of(record.clone()))))),
            Some(known) => {
                let agree = known.last.is_none() || record.closed.is_none() || known.last == record.closed;
                if known.entry.record.hash() != record.hash() || !agree {
                    return Err(LightError::ConflictingEpoch(group, epoch));
                }
                known.last = known.last.or(record.closed);
            }
        }
        Ok(())
    }

    /// Whether the committee of the seal's group and epoch signed it, and the block may be one of that epoch.
    pub(crate) fn verify(&self, seal: &Seal) -> Result<(), LightError> {
        let outcome = &seal.outcome;
        let (group, epoch, height) = (outcome.group, outcome.epoch, outcome.height);
        let Some(era) = self.0.get(&(group, epoch)) else {
            let mut others = self.0.range((group, Epoch(0))..=(group, Epoch(u64::MAX)));
            return Err(match others.next() {
                Some(_) => LightError::UnknownEpoch(group, epoch),
                None => LightError::UnknownGroup(group),
            });
        };
        let outside = |bound| LightError::OutsideEpoch { group, epoch, height, bound };
        let before = self.previous(group, epoch);
        if let Some((after, _)) = before.and_then(|era| era.last).filter(|(after, _)| height <= *after) {
            return Err(outside(Bound::After(after)));
        }
        if let Some((last, id)) = era.last
            && (height > last || (height == last && outcome.block_id != id))
        {
            return Err(outside(Bound::Last(last)));
        }
        Ok(seal.verify(&era.entry.committee)?)
    }

    /// The known epoch whose end precedes this one's blocks. A shard without generations has no gaps, and an epoch
    /// further back may state too late an end, if its recovery was replaced.
    fn previous(&self, group: GroupId, epoch: Epoch) -> Option<&Era> {
        let has_gaps = group == GroupId::ROOT || epoch >= generation::first_epoch(1);
        let oldest = if has_gaps { 0 } else { epoch.0.saturating_sub(1) };
        self.0.range((group, Epoch(oldest))..(group, epoch)).next_back().map(|(_, era)| era)
    }

    /// The root group's epoch ended with this block.
    fn end_root(&mut self, epoch: Epoch, height: Height, id: BlockId) -> Result<(), LightError> {
        let Some(era) = self.0.get_mut(&(GroupId::ROOT, epoch)) else {
            return Err(LightError::UnknownEpoch(GroupId::ROOT, epoch));
        };
        if era.last.is_some_and(|last| last != (height, id)) {
            return Err(LightError::ConflictingEpoch(GroupId::ROOT, epoch));
        }
        era.last = Some((height, id));
        Ok(())
    }
}

impl Verifier {
    /// A verifier that trusts every epoch of a directory: for a node, which has executed the root group's chain itself.
    ///
    /// # Errors
    /// If a group's latest epoch has no valid committee.
    pub fn of_directory(directory: &Directory) -> Result<Verifier, LightError> {
        for (group, latest) in directory.groups() {
            latest.record.check().map_err(|why| LightError::UnsoundEpoch(group, latest.epoch, why))?;
        }
        // A node does this after every change, so the records are shared and not checked again.
        let groups = directory.groups().map(|(group, _)| group).chain(directory.retired());
        let entries = groups.flat_map(|group| directory.epochs_from(group, Epoch(0)));
        let eras = Eras(entries.map(|it| ((it.record.group, it.epoch), Era::of(Arc::clone(it)))).collect());
        Ok(Verifier { chain: directory.chain(), eras, retirements: Retirements::default() })
    }

    /// The oldest and the newest known epoch of the root group.
    pub fn root_epochs(&self) -> RangeInclusive<Epoch> {
        let (first, newest) = self.eras.root().unwrap_or((Epoch(1), Epoch(1)));
        first..=newest
    }

    /// Goes from the newest epoch of the root group that is known to the next: its last block, sealed by its own validators,
    /// names the record. A step to an epoch that is known already must say the same; one from before the start is passed over,
    /// since nothing is to be believed of it: then this is `false`.
    ///
    /// # Errors
    /// If an epoch is left out, the block is not proved or ends no epoch, or the record is another than it names.
    pub fn learn_root_epoch(&mut self, link: &EpochLink) -> Result<bool, LightError> {
        let EpochLink { closing, record } = link;
        let (header, outcome) = (&closing.header, &closing.seal.outcome);
        for group in [header.group, record.group] {
            if group != GroupId::ROOT {
                return Err(LightError::NotTheRoot(group));
            }
        }
        let (first, newest) = self.eras.root().ok_or(LightError::UnknownGroup(GroupId::ROOT))?;
        let (closed, opened) = (header.epoch, record.epoch);
        if opened <= first {
            return Ok(false);
        }
        let follows = closed.0.checked_add(1) == Some(opened.0);
        if !follows || closed < first || closed > newest {
            return Err(LightError::EpochSkipped { known: newest, found: opened });
        }
        self.verify_header(closing)?;
        let named = outcome.next_epoch.ok_or(LightError::NotTheEnd(outcome.height))?;
        let found = record.hash();
        if named != found {
            return Err(LightError::ForgedEpoch { named, found });
        }
        // When it closes in turn is no part of the hash, so it is not believed.
        let opened = EpochRecord { closed: None, ..record.clone() };
        self.eras.end_root(closed, outcome.height, outcome.block_id)?;
        self.eras.learn(&opened)?;
        Ok(true)
    }

    /// Follows a recovery of the root group from its last kept block. This trusts the operators of that block, even if
    /// they were revoked later, so no other method does it.
    ///
    /// # Errors
    /// If the block is not proved, its operators did not approve the recovery, or a later block is known to end an epoch.
    pub fn learn_root_recovery(
        &mut self,
        base: &SealedHeader,
        imposed: &ImposedEpoch,
    ) -> Result<(), LightError> {
        let (group, epoch, record) = (base.header.group, base.header.epoch, imposed.terms().record);
        if group != GroupId::ROOT {
            return Err(LightError::NotTheRoot(group));
        }
        self.verify_header(base)?;
        let era = self.eras.0.get(&(group, epoch)).ok_or(LightError::UnknownEpoch(group, epoch))?;
        if !imposed.follows(base, &era.entry.record, Scheme::Ed25519) {
            return Err(LightError::UnapprovedRecovery(record.epoch));
        }
        // The base may have named a next epoch, which then has no block.
        let (ended, last) = ((group, epoch)..(group, record.epoch), (base.header.height, base.header.id()));
        if self.eras.0.range(ended.clone()).any(|(_, era)| era.last.is_some_and(|known| known != last)) {
            return Err(LightError::ConflictingEpoch(group, epoch));
        }
        self.eras.learn(&record)?;
        self.eras.0.range_mut(ended).for_each(|(_, era)| era.last = Some(last));
        Ok(())
    }

    /// Learns the epochs of the root group that a proof leads over, and then that of a group from its record in the root
    /// group's state.
    ///
    /// # Errors
    /// If a step or the record is not proved. The steps before it are known all the same.
    pub fn learn_epoch(&mut self, portable: &PortableEpoch) -> Result<VerifiedEpoch, LightError> {
        for link in &portable.links {
            self.learn_root_epoch(link)?;
        }
        let verified = self.verify_epoch(&portable.record)?;
        let record = &verified.record;
        if record.group == GroupId::ROOT && self.eras.root().is_some_and(|(first, _)| record.epoch < first) {
            return Err(LightError::BeforeTheStart(record.epoch));
        }
        self.eras.learn(record)?;
        let written = portable.record.entry.as_ref().map_or(0, |entry| entry.version.height());
        self.retirements.observe(record, written, verified.at.height, self.eras.end_of_first_root());
        Ok(verified)
    }

    /// Checks the record of an epoch in a sealed state of the root group, without taking it in.
    ///
    /// # Errors
    /// If the header is not proved, is not of the root group, or the path does not lead from a record of an epoch to the state
    /// root.
    pub fn verify_epoch(&self, portable: &PortableStateProof) -> Result<VerifiedEpoch, LightError> {
        let PortableStateProof { header, key, entry, proof } = portable;
        if header.header.group != GroupId::ROOT {
            return Err(LightError::NotTheRoot(header.header.group));
        }
        self.verify_header(header)?;
        let Some(Record::Epoch(group, epoch)) = Record::of(key).filter(|record| record.key() == *key) else {
            return Err(LightError::NotAnEpoch);
        };
        let root = &header.seal.outcome.state_root;
        if !proof.verify(root, key, entry.as_ref().map(witan_ledger::Entry::hash)) {
            return Err(LightError::WrongPath(key.clone()));
        }
        let Some(entry) = entry else {
            return Err(LightError::NoSuchEpoch(group, epoch, header.header.height));
        };
        let Value::Record(bytes) = &entry.value else { return Err(LightError::NotAnEpoch) };
        let record = EpochRecord::decode(bytes).map_err(|_| LightError::NotAnEpoch)?;
        if (record.group, record.epoch) != (group, epoch) {
            return Err(LightError::NotAnEpoch);
        }
        record.check().map_err(|why| LightError::UnsoundEpoch(group, epoch, why))?;
        Ok(VerifiedEpoch { at: VerifiedBlock::of(&header.header), record })
    }

    /// The member at a committee index, in an epoch that is known.
    pub fn member(&self, group: GroupId, epoch: Epoch, index: ValidatorIndex) -> Option<&ValidatorRecord> {
        self.eras.0.get(&(group, epoch))?.entry.record.members.get(index.at()).map(|member| &member.validator)
    }

    /// The engine of a group in an epoch that is known.
    pub fn engine(&self, group: GroupId, epoch: Epoch) -> Option<EngineKind> {
        self.eras.engine(group, epoch)
    }
}

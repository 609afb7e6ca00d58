//! Whether a whole network can be recovered from one snapshot.

use super::{CutError, Survey};
use crate::model::configuration::Configuration;
use crate::model::records::Record;
use crate::model::value::{Entry, Value};
use crate::snapshot::Part;
use crate::tables::directory::Directory;
use crate::tables::recovery::Authority;
use std::collections::BTreeMap;
use witan_types::{Genesis, GroupId, Header, Key, Operators, Wire as _};

/// A pass over the verified parts of a snapshot.
#[derive(Debug)]
pub struct RecoveryCheck {
    survey: Survey,
    directory: Directory,
    operators: Operators,
    heads: BTreeMap<GroupId, Header>,
}

/// The network that a recovery from a snapshot starts with.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Recoverable {
    /// Its validators, groups and moves.
    pub directory: Directory,
    /// The accounts that must approve the recovery.
    pub authority: Authority,
    /// The number of cross-shard transactions that hold locks at a participant.
    pub prepared: usize,
}

impl RecoveryCheck {
    /// Starts a pass.
    pub fn new(genesis: &Genesis) -> RecoveryCheck {
        let (directory, operators) = (Directory::first(genesis), genesis.operators.clone());
        RecoveryCheck { survey: Survey::default(), directory, operators, heads: BTreeMap::new() }
    }

    /// Notes a verified part. Parts may come in any order.
    ///
    /// # Errors
    /// If it overlaps an earlier one.
    pub fn add(&mut self, group: GroupId, part: &Part) -> Result<(), CutError> {
        match part {
            Part::Head(head) => {
                self.heads.insert(group, head.block.block.header.clone());
            }
            Part::State(chunk) => {
                self.survey.add_chunk(group, chunk)?;
                if group == GroupId::ROOT {
                    chunk.entries.iter().for_each(|(key, entry)| self.learn(key, entry));
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn learn(&mut self, key: &Key, entry: &Entry) {
        self.directory.learn(key, entry);
        if let (Some(Record::Configuration), Value::Record(bytes)) = (Record::of(key), &entry.value)
            && let Ok(configuration) = Configuration::decode(bytes)
        {
            self.operators = configuration.operators;
        }
    }

    /// Ends the pass.
    ///
    /// # Errors
    /// If a group is missing, or one depends on a block that the snapshot lacks.
    pub fn finish(self) -> Result<Recoverable, CutError> {
        let RecoveryCheck { survey, directory, operators, heads } = self;
        let root = heads.get(&GroupId::ROOT).and_then(|head| directory.epoch(GroupId::ROOT, head.epoch));
        let authority = Authority::of(&operators, &root.ok_or(CutError::MissingGroup(GroupId::ROOT))?.record);
        let prepared = survey.prepared_count();
        survey.finish(&directory)?;
        let mut live = heads.values().filter(|head| !directory.is_retired(head.group));
        live.try_for_each(|head| check_head(&directory, head))?;
        Ok(Recoverable { directory, authority, prepared })
    }
}

/// Checks that a group's block fits the root group's state. A new shard and a recovery take effect without a message,
/// so consistent channels do not imply this.
///
/// # Errors
/// If one depends on a later block of the other, or a recovery has discarded the block.
pub fn check_head(directory: &Directory, head: &Header) -> Result<(), CutError> {
    let Header { group, epoch, height, .. } = *head;
    let epoch = if height == 0 { directory.first_epoch(group) } else { epoch };
    directory.epoch(group, epoch).ok_or(CutError::Ahead(group, GroupId::ROOT))?;
    match directory.last_kept(group, epoch) {
        Some(kept) if height > kept => Err(CutError::Discarded(group)),
        Some(kept) if height < kept => Err(CutError::Ahead(GroupId::ROOT, group)),
        _ => Ok(()),
    }
}

//! The chain of the root group's epochs, by which a snapshot of a later epoch verifies from genesis.

#[cfg(test)]
mod tests;

use super::export::sealed_header;
use super::{Head, Rules, SnapshotError};
use crate::model::configuration::EpochRecord;
use crate::model::records::Record;
use crate::model::value::Value;
use crate::portable::EpochLink;
use crate::store::Store;
use crate::tables::recovery::{ImposedEpoch, RecoveryRecord};
use borsh::io::{Read, Result as IoResult, Write};
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::codec::{bounded, encoded_length};
use witan_types::{Epoch, GroupId, Header, SealedBlock, SealedHeader, Wire as _};

/// More links than fit in the largest frame of a snapshot file.
const MAX_ROOT_LINKS: usize = 1 << 24;

/// A step from one epoch of the root group to a later one.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum RootLink {
    /// The epoch's quorum named the next one.
    Closed(Box<EpochLink>),
    /// Operators imposed an epoch after this block.
    Recovered(Box<(SealedHeader, RecoveryRecord)>),
    /// Operators started a generation after this block.
    Generation(Box<(SealedHeader, ImposedEpoch)>),
}

impl RootLink {
    /// The epoch that it leads to.
    pub(super) fn epoch(&self) -> Epoch {
        match self {
            RootLink::Closed(link) => link.record.epoch,
            RootLink::Recovered(pair) => pair.1.certificate.recovery.epoch,
            RootLink::Generation(pair) => pair.1.recovery().epoch,
        }
    }
}

/// The number of leading links that fit in `max_bytes`.
pub(super) fn count_within<'a>(links: impl Iterator<Item = &'a RootLink>, max_bytes: usize) -> usize {
    let fit =
        |left: &mut usize, link: &RootLink| left.checked_sub(encoded_length(link)).map(|rest| *left = rest);
    links.scan(max_bytes, fit).count()
}

impl Head {
    /// A copy with only the newest links that fit in a part of `max_bytes`.
    pub(super) fn within(&self, max_bytes: usize) -> Head {
        let mut head = Head { block: self.block.clone(), keys: self.keys, links: Vec::new() };
        // One byte is the part's tag.
        let kept = count_within(self.links.iter().rev(), max_bytes.saturating_sub(1 + encoded_length(&head)));
        head.links.extend(self.links.iter().skip(self.links.len() - kept).cloned());
        head
    }
}

/// Collects the links of a head that was too large to be sent with all of them. It keeps only verified links, so the
/// network's history bounds its memory.
#[derive(Debug)]
pub struct HeadAssembler {
    rules: Rules,
    head: Head,
}

impl HeadAssembler {
    /// Starts from the first epoch.
    pub fn new(rules: Rules, head: Head) -> HeadAssembler {
        HeadAssembler { rules, head: Head { links: Vec::new(), ..head } }
    }

    /// The epoch that the links have reached.
    pub fn epoch(&self) -> Epoch {
        self.head.links.last().map_or(Epoch(1), RootLink::epoch)
    }

    /// Verifies the next links.
    ///
    /// # Errors
    /// If there are none, or one is invalid or leads to no later epoch.
    pub fn extend(&mut self, links: Vec<RootLink>) -> Result<(), SnapshotError> {
        if links.is_empty() {
            return Err(SnapshotError::Unexpected);
        }
        for link in links {
            if link.epoch() <= self.epoch() {
                return Err(SnapshotError::Unexpected);
            }
            self.rules.follow(&link)?;
            self.head.links.push(link);
        }
        Ok(())
    }

    /// Whether the links have reached the head's epoch.
    pub fn is_complete(&self) -> bool {
        self.epoch() >= self.head.block.block.header.epoch
    }

    /// The head with the collected links. Its block is not verified yet.
    pub fn finish(self) -> Head {
        self.head
    }
}

fn has_links(header: &Header) -> bool {
    header.group == GroupId::ROOT && header.epoch > Epoch(1)
}

impl BorshSerialize for Head {
    fn serialize<W: Write>(&self, writer: &mut W) -> IoResult<()> {
        (&self.block, self.keys).serialize(writer)?;
        if has_links(&self.block.block.header) { self.links.serialize(writer) } else { Ok(()) }
    }
}

impl BorshDeserialize for Head {
    fn deserialize_reader<R: Read>(reader: &mut R) -> IoResult<Head> {
        let (block, keys) = <(SealedBlock, u64)>::deserialize_reader(reader)?;
        let links = if has_links(&block.block.header) {
            bounded::<MAX_ROOT_LINKS, _, _>(reader)?
        } else {
            Vec::new()
        };
        Ok(Head { block, keys, links })
    }
}

impl Rules {
    /// Collects the links that lead to the epoch of `header`.
    pub(super) fn links_to(
        &self,
        store: &dyn Store,
        header: &Header,
    ) -> Result<Vec<RootLink>, SnapshotError> {
        let records =
            self.epochs.range(..=header.epoch).map(|(_, record)| record).filter(|_| has_links(header));
        let link = |(before, record): (&EpochRecord, &EpochRecord)| {
            let (last, _) = before.closed.ok_or(SnapshotError::Missing("end of an epoch", header.height))?;
            let closing = sealed_header(store, last)?;
            let imposed =
                match store.entry(&Record::Recovery(GroupId::ROOT, record.epoch).key()).map(|it| it.value) {
                    Some(Value::Record(bytes)) => ImposedEpoch::decode(&bytes).ok(),
                    _ => None,
                };
            Ok(match imposed {
                Some(ImposedEpoch { record, generation: 0 }) => {
                    RootLink::Recovered(Box::new((closing, record)))
                }
                Some(imposed) => RootLink::Generation(Box::new((closing, imposed))),
                None => {
                    let record = EpochRecord { closed: None, ..record.clone() };
                    RootLink::Closed(Box::new(EpochLink { closing, record }))
                }
            })
        };
        records.clone().zip(records.skip(1)).map(link).collect()
    }

    /// Verifies a link and learns the epoch that it leads to.
    pub(super) fn follow(&mut self, link: &RootLink) -> Result<(), SnapshotError> {
        let (last, record) = match link {
            RootLink::Closed(link) => (&link.closing, link.record.clone()),
            RootLink::Recovered(pair) => (&pair.0, pair.1.terms().record),
            RootLink::Generation(pair) => (&pair.0, pair.1.terms().record),
        };
        self.verify_seal(last)?;
        let (outcome, invalid) = (&last.seal.outcome, SnapshotError::Seal(last.header.height));
        let before = self.epochs.get_mut(&outcome.epoch).ok_or(invalid.clone())?;
        let follows = match link {
            RootLink::Closed(_) => outcome.next_epoch == Some(record.hash()) && record.epoch > outcome.epoch,
            RootLink::Recovered(pair) => pair.1.follows(last, before, self.scheme),
            RootLink::Generation(pair) => pair.1.follows(last, before, self.scheme),
        };
        if !follows || record.check().is_err() {
            return Err(invalid);
        }
        before.closed = Some((outcome.height, outcome.block_id));
        let known = self.epochs.entry(record.epoch).or_insert(EpochRecord { closed: None, ..record.clone() });
        if known.hash() == record.hash() { Ok(()) } else { Err(invalid) }
    }
}

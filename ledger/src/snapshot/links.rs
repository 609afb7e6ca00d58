//! The chain of the root group's epochs, by which a snapshot of a later epoch verifies from genesis.

use super::export::sealed_header;
use super::{Head, Rules, SnapshotError};
use crate::configuration::{EpochRecord, RecoveryRecord};
use crate::portable::EpochLink;
use crate::records::Record;
use crate::store::Store;
use crate::value::Value;
use borsh::io::{Read, Result as IoResult, Write};
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::codec::bounded;
use witan_types::{Epoch, GroupId, Header, SealedBlock, SealedHeader, Wire as _};

/// The maximum number of links in a head. The size limit of a part is usually reached first.
const MAX_ROOT_LINKS: usize = 16_384;

/// A step from one epoch of the root group to a later one.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum RootLink {
    /// The epoch's quorum named the next one.
    Closed(Box<EpochLink>),
    /// Operators imposed an epoch after this block.
    Recovered(Box<(SealedHeader, RecoveryRecord)>),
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
                    Some(Value::Record(bytes)) => RecoveryRecord::decode(&bytes).ok(),
                    _ => None,
                };
            Ok(match imposed {
                Some(imposed) => RootLink::Recovered(Box::new((closing, imposed))),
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
        };
        self.verify_seal(last)?;
        let (outcome, invalid) = (&last.seal.outcome, SnapshotError::Seal(last.header.height));
        let before = self.epochs.get_mut(&outcome.epoch).ok_or(invalid.clone())?;
        let follows = match link {
            RootLink::Closed(_) => outcome.next_epoch == Some(record.hash()) && record.epoch > outcome.epoch,
            RootLink::Recovered(pair) => pair.1.follows(last, before, self.scheme),
        };
        if !follows || record.check().is_err() {
            return Err(invalid);
        }
        before.closed = Some((outcome.height, outcome.block_id));
        let known = self.epochs.entry(record.epoch).or_insert(EpochRecord { closed: None, ..record.clone() });
        if known.hash() == record.hash() { Ok(()) } else { Err(invalid) }
    }
}

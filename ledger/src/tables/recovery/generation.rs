//! A recovery's certificate and record, together with its [generation](witan_types::generation).
//!
//! Both are frozen formats that start with a group's number. A generation precedes them, behind a number that no group
//! has. Generation 0 has no prefix, so the bytes of earlier protocol versions keep their meaning.

use super::{Authority, Certificate, RecoveryRecord};
use crate::model::configuration::{EpochRecord, Terms};
use borsh::io::{Error, ErrorKind, Read, Result as IoResult, Write};
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::{Account, ChainId, Change, Recovery, Scheme, SealedHeader, Transaction, Wire};

const MARKER: [u8; 4] = [0xff; 4];
const PREFIX_BYTES: usize = 8;

/// A recovery of the root group with its approvals, which also cover the generation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SignedRecovery {
    /// The recovery, with signatures on [`SignedRecovery::approval`].
    pub certificate: Certificate,
    /// The generation that it starts, or 0 before protocol version 6.
    pub generation: u32,
}

impl SignedRecovery {
    /// The change that it certifies.
    pub fn change(&self) -> Change {
        self.certificate.change_in(self.generation)
    }

    /// The transaction that an approver signs. It is already expired, so it can never execute.
    pub fn approval(&self, chain: ChainId, signer: Account) -> Transaction {
        self.certificate.approval_in(self.generation, chain, signer)
    }

    /// Verifies that it recovers the root group, and that enough of `authority` have signed it.
    ///
    /// # Errors
    /// The reason, as a sentence for users.
    pub fn verify(&self, chain: ChainId, authority: &Authority, scheme: Scheme) -> Result<(), String> {
        self.certificate.verify_in(self.generation, chain, authority, scheme)
    }
}

impl From<Certificate> for SignedRecovery {
    fn from(certificate: Certificate) -> SignedRecovery {
        SignedRecovery { certificate, generation: 0 }
    }
}

impl BorshSerialize for SignedRecovery {
    fn serialize<W: Write>(&self, writer: &mut W) -> IoResult<()> {
        write_prefixed(self.generation, &self.certificate, writer)
    }
}

impl BorshDeserialize for SignedRecovery {
    fn deserialize_reader<R: Read>(reader: &mut R) -> IoResult<SignedRecovery> {
        read_prefixed(reader).map(|(generation, certificate)| SignedRecovery { certificate, generation })
    }
}

impl Wire for SignedRecovery {
    const MAX_BYTES: usize = PREFIX_BYTES + Certificate::MAX_BYTES;
}

/// The root group's record of a recovery.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ImposedEpoch {
    /// The recovery and its evidence.
    pub record: RecoveryRecord,
    /// The generation that it starts, or 0 before protocol version 6.
    pub generation: u32,
}

impl ImposedEpoch {
    /// The recovery.
    pub fn recovery(&self) -> &Recovery {
        &self.record.certificate.recovery
    }

    /// The terms of the epoch.
    pub fn terms(&self) -> Terms {
        self.record.terms()
    }

    /// The recovery with its approvals. A shard's has none.
    pub fn signed(&self) -> SignedRecovery {
        SignedRecovery { certificate: self.record.certificate.clone(), generation: self.generation }
    }

    /// Like [`RecoveryRecord::follows`], for any generation.
    pub fn follows(&self, base: &SealedHeader, before: &EpochRecord, scheme: Scheme) -> bool {
        self.record.follows_in(self.generation, base, before, scheme)
    }
}

impl From<RecoveryRecord> for ImposedEpoch {
    fn from(record: RecoveryRecord) -> ImposedEpoch {
        ImposedEpoch { record, generation: 0 }
    }
}

impl BorshSerialize for ImposedEpoch {
    fn serialize<W: Write>(&self, writer: &mut W) -> IoResult<()> {
        write_prefixed(self.generation, &self.record, writer)
    }
}

impl BorshDeserialize for ImposedEpoch {
    fn deserialize_reader<R: Read>(reader: &mut R) -> IoResult<ImposedEpoch> {
        read_prefixed(reader).map(|(generation, record)| ImposedEpoch { record, generation })
    }
}

impl Wire for ImposedEpoch {
    const MAX_BYTES: usize = PREFIX_BYTES + RecoveryRecord::MAX_BYTES;
}

fn write_prefixed<W: Write>(generation: u32, value: &impl BorshSerialize, writer: &mut W) -> IoResult<()> {
    if generation > 0 {
        (MARKER, generation).serialize(writer)?;
    }
    value.serialize(writer)
}

fn read_prefixed<T: BorshDeserialize, R: Read>(reader: &mut R) -> IoResult<(u32, T)> {
    let start = <[u8; 4]>::deserialize_reader(reader)?;
    if start != MARKER {
        return Ok((0, T::deserialize_reader(&mut Read::chain(start.as_slice(), reader))?));
    }
    match u32::deserialize_reader(reader)? {
        0 => Err(Error::new(ErrorKind::InvalidData, "generation 0 has no prefix")),
        generation => Ok((generation, T::deserialize_reader(reader)?)),
    }
}

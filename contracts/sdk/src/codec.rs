//! Values that cross the boundary of a contract.

use alloc::vec::Vec;
use borsh::io::{Read, Result, Write};
use borsh::{BorshDeserialize, BorshSerialize};

/// A signer's public key, or a contract's address.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub struct Account(pub [u8; 32]);

/// Bytes without a length prefix, for other encodings than borsh, such as JSON. As an argument, it takes the rest of the
/// input.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Raw(pub Vec<u8>);

impl BorshSerialize for Raw {
    fn serialize<W: Write>(&self, writer: &mut W) -> Result<()> {
        writer.write_all(&self.0)
    }
}

impl BorshDeserialize for Raw {
    fn deserialize_reader<R: Read>(reader: &mut R) -> Result<Raw> {
        let (mut bytes, mut chunk) = (Vec::new(), [0; 256]);
        loop {
            match reader.read(&mut chunk)? {
                0 => return Ok(Raw(bytes)),
                length => bytes.extend_from_slice(chunk.get(..length).unwrap_or_default()),
            }
        }
    }
}

/// Encodes a value after a prefix. It panics on what borsh cannot encode, such as a NaN.
pub(crate) fn encode_after(prefix: &[u8], value: &(impl BorshSerialize + ?Sized)) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(128);
    bytes.extend_from_slice(prefix);
    assert!(value.serialize(&mut bytes).is_ok(), "borsh cannot encode this value");
    bytes
}

pub(crate) fn encode(value: &(impl BorshSerialize + ?Sized)) -> Vec<u8> {
    encode_after(&[], value)
}

/// Decodes a value that takes all of the bytes.
pub(crate) fn decode<T: BorshDeserialize>(mut bytes: &[u8]) -> Option<T> {
    T::deserialize(&mut bytes).ok().filter(|_| bytes.is_empty())
}

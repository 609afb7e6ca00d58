//! A remote signer's state: one value for each validator key and group.

use crate::error::StorageError;
use crate::families::{Family, Shape};
use crate::formats;
use crate::instance::Instance;
use crate::options::Role;
use crate::original;
use rocksdb::{Cache, WriteBatch};
use std::fmt;
use std::path::Path;
use witan_types::{ChainId, GroupId, PublicKey};

const STATES: &str = "states";
const FAMILIES: [Family; 2] = [("default", Shape::Small), (STATES, Shape::Small)];
/// The block cache is small, because the state is read only at startup.
const CACHE_BYTES: usize = 1024 * 1024;

/// A validator key and a group, with the signer's state for them.
pub type SignerEntry = ((PublicKey, GroupId), Vec<u8>);

/// The open database of a signer.
pub struct SignerStore(Instance);

impl fmt::Debug for SignerStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "signer state in {}", self.0.dir().display())
    }
}

impl SignerStore {
    /// Whether `dir` holds a database.
    pub fn exists(dir: &Path) -> bool {
        dir.join("CURRENT").exists()
    }

    /// Opens the database in `dir`, or creates an empty one.
    ///
    /// # Errors
    /// If the database is in use, damaged, a copy, of a newer format or of another chain.
    pub fn open(dir: &Path, chain: ChainId) -> Result<SignerStore, StorageError> {
        Instance::inspect(dir, Role::Signer, &FAMILIES, &formats::SIGNER)?;
        let instance = Instance::open(
            dir,
            Role::Signer,
            &FAMILIES,
            &formats::SIGNER,
            &Cache::new_lru_cache(CACHE_BYTES),
        )?;
        instance.set_chain(chain)?;
        original::require(dir)?;
        Ok(SignerStore(instance))
    }

    /// Reads all entries.
    ///
    /// # Errors
    /// If the disk cannot be read, or is corrupt.
    pub fn load(&self) -> Result<Vec<SignerEntry>, StorageError> {
        let (mut entries, mut iterator) = (Vec::new(), self.0.iterate(STATES, None));
        iterator.seek_to_first();
        while let Some((key, value)) = iterator.item() {
            entries.push((decode_key(key).ok_or_else(|| self.0.malformed("key"))?, value.to_vec()));
            iterator.next();
        }
        self.0.finish(&iterator).map(|()| entries)
    }

    /// Writes entries atomically. When this returns, they survive a power failure.
    ///
    /// # Errors
    /// If the disk fails. The signer must then release no further signature.
    pub fn commit(&self, entries: Vec<SignerEntry>) -> Result<(), StorageError> {
        let mut batch = WriteBatch::new();
        for ((key, group), value) in entries {
            batch.put_cf(self.0.family(STATES), [&key.0[..], &group.0.to_be_bytes()].concat(), value);
        }
        if batch.is_empty() { Ok(()) } else { self.0.write(batch, true) }
    }
}

fn decode_key(bytes: &[u8]) -> Option<(PublicKey, GroupId)> {
    let (key, group) = bytes.split_first_chunk()?;
    Some((PublicKey(*key), GroupId(u32::from_be_bytes(group.try_into().ok()?))))
}

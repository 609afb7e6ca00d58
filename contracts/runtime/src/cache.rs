//! A bounded cache of compiled contracts. No result and no charge may depend on what it holds.

use crate::error::ModuleError;
use crate::program::Program;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use witan_types::{Hash, sha256};

/// The maximum size of the cached modules, which is more than a block can load. Compiled, they take several times as much.
const MAX_BYTES: usize = 2 * 1024 * 1024;
/// The size that a module counts for beyond its own, for its engine.
const OVERHEAD_BYTES: usize = 2 * 1024;

/// The most recently used programs, by the hash of their module. Clones share their contents.
#[derive(Clone, Debug, Default)]
pub struct CodeCache(Arc<Mutex<Programs>>);

#[derive(Debug, Default)]
struct Programs {
    by_hash: BTreeMap<Hash, Cached>,
    /// The hashes by the time of their last use.
    by_use: BTreeMap<u64, Hash>,
    clock: u64,
    bytes: usize,
}

#[derive(Debug)]
struct Cached {
    program: Arc<Program>,
    bytes: usize,
    used_at: u64,
}

impl Programs {
    fn remove(&mut self, hash: &Hash) -> Option<Cached> {
        let cached = self.by_hash.remove(hash)?;
        self.by_use.remove(&cached.used_at);
        self.bytes -= cached.bytes;
        Some(cached)
    }

    fn insert(&mut self, hash: Hash, program: Arc<Program>, bytes: usize) {
        self.remove(&hash);
        while self.bytes + bytes > MAX_BYTES
            && let Some((_, oldest)) = self.by_use.pop_first()
        {
            self.remove(&oldest);
        }
        (self.clock, self.bytes) = (self.clock + 1, self.bytes + bytes);
        self.by_use.insert(self.clock, hash);
        self.by_hash.insert(hash, Cached { program, bytes, used_at: self.clock });
    }
}

impl CodeCache {
    /// Returns the program with this hash. If it is not cached, `code` supplies its module.
    ///
    /// # Errors
    /// If that module has another hash, or is not a valid contract.
    pub fn load(&self, hash: Hash, code: impl FnOnce() -> Vec<u8>) -> Result<Arc<Program>, ModuleError> {
        {
            let mut programs = self.lock();
            if let Some(Cached { program, bytes, .. }) = programs.remove(&hash) {
                programs.insert(hash, Arc::clone(&program), bytes);
                return Ok(program);
            }
        }
        let code = code();
        if sha256(&[&code]) != hash {
            return Err(ModuleError::WrongHash);
        }
        let program = Arc::new(Program::compile(&code)?);
        self.lock().insert(hash, Arc::clone(&program), code.len() + OVERHEAD_BYTES);
        Ok(program)
    }

    fn lock(&self) -> MutexGuard<'_, Programs> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

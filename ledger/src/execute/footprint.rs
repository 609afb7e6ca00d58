//! The details of a block's execution that its stored result omits. They never affect the state.

use crate::model::value::Version;
use std::collections::BTreeSet;
use witan_types::{Key, TxId};

/// The cross-shard steps and the lock conflicts of one block.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Footprint {
    /// In the order of execution.
    pub(crate) parts: Vec<PartEvent>,
    pub(crate) contended: BTreeSet<Key>,
}

impl Footprint {
    /// The keys on which a transaction met another's lock or claim.
    pub fn contended(&self) -> &BTreeSet<Key> {
        &self.contended
    }
}

/// A step in a cross-shard transaction: a participant's, or that of a coordinator that has precommitted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PartEvent {
    /// It voted yes on a part that may change these keys.
    Prepared { writes: Vec<Key> },
    /// The coordinator precommitted, and its own part may change these keys.
    Precommitted { id: TxId, writes: Vec<Key> },
    /// It applied the decision, which made no writes unless it was a commit.
    Released { id: TxId, writes: Vec<KeyWrite> },
}

/// A key's versions around one transaction; 0 stands for absent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeyWrite {
    pub(crate) key: Key,
    /// Known only if the write depends on the old value, as an add does.
    pub(crate) before: Version,
    pub(crate) after: Version,
}

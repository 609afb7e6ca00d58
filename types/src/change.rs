//! Changes of the configuration: what operators approve.

use crate::action::{Action, MAX_ACTION_BYTES};
use crate::codec::{Wire, encode};
use crate::genesis::{Operators, Parameters};
use crate::hash::{Hash, sha256};
use borsh::{BorshDeserialize, BorshSerialize};

/// A change of the configuration. It is signed whole, so that who approves it sees what is signed.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Change {
    /// The version of the configuration that it makes: the next one.
    pub version: u64,
    /// What becomes other.
    pub kind: ChangeKind,
}

/// What a change makes other. It names the whole new value, never a difference.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum ChangeKind {
    /// The numbers that all groups go by.
    Parameters(Parameters),
    /// Who may change the configuration.
    Operators(Operators),
    /// A change to validators, engines or permissions.
    Action(Action),
}

impl Change {
    /// Its short name, for people to compare.
    pub fn hash(&self) -> Hash {
        sha256(&[b"witan change", &encode(self)])
    }

    /// Judges whether it is possible while these parameters hold.
    ///
    /// # Errors
    /// The rule it breaks, for people.
    pub fn check(&self, now: &Parameters) -> Result<(), String> {
        match &self.kind {
            ChangeKind::Parameters(parameters) => parameters.check_change(now),
            ChangeKind::Operators(operators) if operators.is_empty() => {
                Err("at least one operator is required, or the configuration could never be changed again"
                    .into())
            }
            ChangeKind::Operators(operators) => operators.check(),
            // Its validity depends on the membership, which the ledger holds.
            ChangeKind::Action(_) => Ok(()),
        }
    }
}

impl Wire for Change {
    const MAX_BYTES: usize = 8 + 1 + MAX_ACTION_BYTES;
}

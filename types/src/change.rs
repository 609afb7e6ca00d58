//! Configuration changes, which operators approve.

use crate::action::{Action, MAX_ACTION_BYTES};
use crate::codec::{Wire, encode};
use crate::genesis::{Operators, Parameters};
use crate::hash::{Hash, sha256};
use borsh::{BorshDeserialize, BorshSerialize};

/// A configuration change. An approval contains the whole change, so operators can see what they sign.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Change {
    /// The configuration version that the change creates: the current version plus one.
    pub version: u64,
    /// The content of the change.
    pub kind: ChangeKind,
}

/// The content of a change. Parameters and operators are replaced in full, never patched.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum ChangeKind {
    /// New consensus parameters for all groups.
    Parameters(Parameters),
    /// New operators and their approval threshold.
    Operators(Operators),
    /// A change to validators, engines or permissions.
    Action(Action),
}

impl Change {
    /// The change's hash: a short identifier that operators can compare.
    pub fn hash(&self) -> Hash {
        sha256(&[b"witan change", &encode(self)])
    }

    /// Validates the change against the current parameters, `now`.
    ///
    /// # Errors
    /// A description of the violated rule.
    pub fn check(&self, now: &Parameters) -> Result<(), String> {
        match &self.kind {
            ChangeKind::Parameters(parameters) => parameters.check_change(now),
            ChangeKind::Operators(operators) if operators.is_empty() => {
                Err("at least one operator is required, or the configuration could never be changed again"
                    .into())
            }
            ChangeKind::Operators(operators) => operators.check(),
            // An action's validity depends on the membership, which the ledger holds.
            ChangeKind::Action(_) => Ok(()),
        }
    }
}

impl Wire for Change {
    const MAX_BYTES: usize = 8 + 1 + MAX_ACTION_BYTES;
}

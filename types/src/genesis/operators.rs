//! Operators: the accounts that may change a network's configuration.

use super::json::text_list;
use crate::account::Account;
use crate::codec::bounded;
use borsh::{BorshDeserialize, BorshSerialize};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The maximum number of operators of a network.
pub const MAX_OPERATORS: usize = 64;

/// The accounts that may change the configuration together.
#[derive(Clone, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Operators {
    /// The operators' accounts.
    #[serde(with = "text_list")]
    #[cfg_attr(feature = "schema", schemars(with = "Vec<Account>"))]
    #[borsh(deserialize_with = "bounded::<MAX_OPERATORS, _, _>")]
    pub accounts: Vec<Account>,
    /// The number of operators who must approve the same change before it takes effect.
    pub threshold: u16,
}

impl Operators {
    /// Whether there are no operators, which makes the configuration immutable.
    pub fn is_empty(&self) -> bool {
        self.accounts.is_empty()
    }

    /// Whether `account` is an operator.
    pub fn contains(&self, account: &Account) -> bool {
        self.accounts.contains(account)
    }

    /// Validates the accounts and the threshold.
    ///
    /// # Errors
    /// A description of the violated rule.
    pub fn check(&self) -> Result<(), String> {
        let count = self.accounts.len();
        if count > MAX_OPERATORS {
            return Err(format!("{count} are listed, but the limit is {MAX_OPERATORS}"));
        }
        let mut seen = BTreeSet::new();
        if let Some(twice) = self.accounts.iter().find(|account| !seen.insert(**account)) {
            return Err(format!("{twice} is listed twice"));
        }
        if let Some(nobody) = self.accounts.iter().find(|account| account.0.is_of_small_order()) {
            return Err(format!("{nobody} is a small-order key, whose approvals anyone can forge"));
        }
        let least = usize::from(count > 0);
        if !(least..=count).contains(&usize::from(self.threshold)) {
            return Err(format!(
                "the threshold for {count} operators must be {least} to {count}, not {}",
                self.threshold
            ));
        }
        Ok(())
    }
}

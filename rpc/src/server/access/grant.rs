//! What a token may do. A refusal depends on no stored value, and quotes nothing but the request.

use crate::encoding::write_hex;
use crate::error::RpcError;
use crate::server::ScanRange;
use crate::view::TxStatusView;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use witan_types::contract::{code_keys, data_key, descriptor_key, result_owner};
use witan_types::{Key, Op, Transaction};

/// A kind of access.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Scope {
    /// Learn values: by reads, subscriptions and dry runs, and by the checks and gets of transactions.
    Read,
    /// Submit transactions.
    Submit,
}

impl Scope {
    /// The name in commands and files.
    pub fn name(self) -> &'static str {
        match self {
            Scope::Read => "read",
            Scope::Submit => "submit",
        }
    }
}

/// The scopes of a token, and the keys to which they apply.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Grant {
    scopes: BTreeSet<Scope>,
    /// `None` for all keys.
    prefixes: Option<Vec<Vec<u8>>>,
}

impl Grant {
    /// Grants `scopes` on the keys that start with one of `prefixes`, or on everything with `None`.
    pub fn new(scopes: impl IntoIterator<Item = Scope>, prefixes: Option<Vec<Vec<u8>>>) -> Grant {
        Grant { scopes: scopes.into_iter().collect(), prefixes }
    }

    pub(crate) fn full() -> Grant {
        Grant::new([Scope::Read, Scope::Submit], None)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.is_unlimited(Scope::Read) && self.is_unlimited(Scope::Submit)
    }

    fn is_unlimited(&self, scope: Scope) -> bool {
        self.prefixes.is_none() && self.scopes.contains(&scope)
    }

    fn covers(&self, key: &[u8]) -> bool {
        self.prefixes.as_ref().is_none_or(|prefixes| prefixes.iter().any(|prefix| key.starts_with(prefix)))
    }

    pub(crate) fn require_scope(&self, scope: Scope, what: &str) -> Result<(), RpcError> {
        require(self.scopes.contains(&scope), || {
            format!("{what} needs a token with the {} scope", scope.name())
        })
    }

    /// For a request that may involve any key.
    pub(crate) fn require_unlimited(&self, scope: Scope, what: &str) -> Result<(), RpcError> {
        self.require_scope(scope, what)?;
        require(self.prefixes.is_none(), || format!("{what} needs a token without prefixes"))
    }

    fn require_covered(&self, key: &[u8]) -> Result<(), RpcError> {
        require(self.covers(key), || format!("{} is outside the token's prefixes", quoted(key)))
    }

    /// For a key, or for all keys that start with it.
    pub(crate) fn require_read(&self, key: &[u8]) -> Result<(), RpcError> {
        self.require_scope(Scope::Read, "a read")?;
        self.require_covered(key)
    }

    /// A wider range is refused, because a filtered result would look complete.
    pub(crate) fn require_range(&self, range: &ScanRange) -> Result<(), RpcError> {
        self.require_scope(Scope::Read, "a scan")?;
        let contains = |prefix: &Vec<u8>| {
            let limit = ScanRange::prefix(prefix.clone()).end;
            range.start.starts_with(prefix)
                && limit.is_none_or(|limit| range.end.as_ref().is_some_and(|end| *end <= limit))
        };
        require(self.prefixes.as_ref().is_none_or(|prefixes| prefixes.iter().any(contains)), || {
            "a scan must stay within one of the token's prefixes".into()
        })
    }

    /// For the content of a submission or a dry run. An outcome shows whether a condition holds, so conditions are reads.
    pub(crate) fn require_transaction(&self, transaction: &Transaction) -> Result<(), RpcError> {
        if self.is_full() {
            return Ok(());
        }
        for check in transaction.conditions() {
            self.require_scope(Scope::Read, "a transaction with a check")?;
            self.require_covered(&check.key().0)?;
        }
        transaction.ops.iter().try_for_each(|op| match op {
            Op::Put { key, .. }
            | Op::PutExpiring { key, .. }
            | Op::Renew { key, .. }
            | Op::Delete { key }
            | Op::Append { key, .. }
            | Op::Add { key, .. } => self.require_covered(&key.0),
            Op::Get { key } | Op::AddBounded { key, .. } => {
                self.require_scope(Scope::Read, "a transaction with a get or a bounded add")?;
                self.require_covered(&key.0)
            }
            Op::Transfer { to, .. } => {
                self.require_covered(&Key::balance_of(&transaction.signer).0)?;
                self.require_covered(&Key::balance_of(to).0)
            }
            Op::Approve { .. } => {
                require(self.prefixes.is_none(), || "an approval needs a token without prefixes".into())
            }
            Op::Force { .. } | Op::ForceContract { .. } => {
                require(self.prefixes.is_none(), || "a forced write needs a token without prefixes".into())
            }
            Op::Deploy { .. } | Op::Upgrade { .. } | Op::Call { .. } => {
                self.require_contract_op(transaction, op)
            }
        })
    }

    /// A dry run also returns the keys and values that contracts would write.
    pub(crate) fn require_dry_run(&self, transaction: &Transaction) -> Result<(), RpcError> {
        self.require_transaction(transaction)?;
        let mut contracts = transaction.ops.iter().filter_map(|op| op.contract(&transaction.signer));
        contracts.try_for_each(|contract| self.require_covered(&data_key(&contract, b"").0))
    }

    /// A contract's result can show any of its state, so its ops are reads of its descriptor.
    fn require_contract_op(&self, transaction: &Transaction, op: &Op) -> Result<(), RpcError> {
        self.require_scope(Scope::Read, "a transaction with a contract op")?;
        let Some(contract) = op.contract(&transaction.signer) else { return Ok(()) };
        self.require_covered(&descriptor_key(&contract).0)?;
        match op {
            Op::Call { deposit: 0, withdraw: 0, .. } => Ok(()),
            Op::Call { .. } => self.require_covered(&Key::balance_of(&transaction.signer).0),
            _ => code_keys(&contract).iter().try_for_each(|key| self.require_covered(&key.0)),
        }
    }

    /// For a status that was looked up by its id, and may be another application's.
    pub(crate) fn require_status(&self, status: &TxStatusView) -> Result<(), RpcError> {
        let mut reads = status.result.iter().flat_map(|result| &result.reads);
        let covers = |key: &[u8]| {
            result_owner(key).map_or_else(|| self.covers(key), |it| self.covers(&descriptor_key(&it).0))
        };
        require(reads.all(|read| self.scopes.contains(&Scope::Read) && covers(read.key.bytes())), || {
            "the transaction's result has keys that the token may not read".into()
        })
    }
}

fn require(is_allowed: bool, detail: impl FnOnce() -> String) -> Result<(), RpcError> {
    if is_allowed { Ok(()) } else { Err(RpcError::Forbidden { detail: detail() }) }
}

fn quoted(key: &[u8]) -> String {
    std::str::from_utf8(key).map_or_else(|_| write_hex(key), |text| format!("{text:?}"))
}

#[cfg(test)]
mod tests;

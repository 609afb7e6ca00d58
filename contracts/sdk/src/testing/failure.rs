//! Why a transaction fails on the test host.

use crate::Error;

/// A transaction that had no effect. A [`Cause`] or an error code converts into a failure of the first op.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Failure {
    /// The index of the op that failed; 0 if the transaction as a whole is too large.
    pub op: u32,
    /// Why it failed.
    pub cause: Cause,
}

impl Failure {
    /// A failure of the op at this index.
    pub fn at(op: u32, cause: impl Into<Cause>) -> Failure {
        Failure { op, cause: cause.into() }
    }
}

impl<C: Into<Cause>> From<C> for Failure {
    fn from(cause: C) -> Failure {
        Failure::at(0, cause)
    }
}

/// Why an op failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Cause {
    /// The contract returned an error code.
    Rejected(Error),
    /// The contract panicked. A network reports `UNREACHABLE`.
    Panicked,
    /// A key, a value, an input, an amount, the output and events, or the transaction exceeded its limit.
    LimitExceeded,
    /// A query tried to write, pay or emit an event.
    ReadOnly,
    /// The contract's payments differ from the call's `withdraw`.
    WrongWithdrawal,
    /// The signer or the contract lacks the native balance.
    InsufficientBalance,
    /// There is no contract at this address.
    NoContract,
    /// The contract has no such method, or no `_init` or `_migrate` to take the input.
    NoMethod,
    /// The signer is not the contract's admin.
    NotAdmin,
}

impl<E: Into<Error>> From<E> for Cause {
    fn from(error: E) -> Cause {
        Cause::Rejected(error.into())
    }
}

//! Why a deploy, an upgrade or a call fails.

use borsh::{BorshDeserialize, BorshSerialize};
use std::fmt;

/// The failure of a contract op, which leaves its whole transaction without effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct CallFailure {
    /// The op's index in the transaction.
    pub op: u8,
    /// Why it failed.
    pub cause: CallCause,
    /// The contract's error code if the cause is [`CallCause::Rejected`], and otherwise 0.
    pub code: u32,
}

impl fmt::Display for CallFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.cause {
            CallCause::Rejected => write!(f, "the contract returned error code {}", self.code),
            cause => f.write_str(cause.describe()),
        }
    }
}

macro_rules! causes {
    ($($variant:ident $name:literal $text:literal,)*) => {
        /// The cause of a [`CallFailure`]. The order of the variants is part of the format.
        #[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
        #[non_exhaustive]
        pub enum CallCause {
            $(#[doc = $text] $variant,)*
        }

        impl CallCause {
            /// All causes, in the order of their encoded tags.
            pub const ALL: &[CallCause] = &[$(CallCause::$variant),*];

            /// The cause's name in the API.
            pub fn name(self) -> &'static str {
                match self {
                    $(CallCause::$variant => $name,)*
                }
            }

            /// A description for users.
            pub fn describe(self) -> &'static str {
                match self {
                    $(CallCause::$variant => $text,)*
                }
            }
        }
    };
}

causes! {
    Rejected "REJECTED" "the contract returned an error code",
    OutOfFuel "OUT_OF_FUEL" "the contract ran out of fuel",
    Unreachable "UNREACHABLE" "the contract panicked, or reached an unreachable instruction",
    BadPointer "BAD_POINTER" "the contract accessed memory out of bounds",
    BadIndirectCall "BAD_INDIRECT_CALL" "the contract called an invalid function pointer",
    Arithmetic "ARITHMETIC" "the contract divided by zero, or a division or conversion overflowed",
    CallDepth "CALL_DEPTH" "the contract nested more than 256 function calls",
    LimitExceeded "LIMIT_EXCEEDED" "a key, a value, a payment, or the output and events exceeded their limit",
    ReadOnly "READ_ONLY" "a query tried to write, pay or emit an event",
    WrongWithdrawal "WRONG_WITHDRAWAL" "the contract's payments differ from the call's withdraw amount",
    NoContract "NO_CONTRACT" "there is no contract at this address",
    NoMethod "NO_METHOD" "the contract has no such method, or no _init or _migrate to take the input",
    ContractExists "CONTRACT_EXISTS" "the signer has already deployed a contract with this salt",
    NotAdmin "NOT_ADMIN" "the signer is not the contract's admin, or the contract has none",
    InvalidCode "INVALID_CODE" "the module is not a valid contract; `witan contract check` says why",
    TooMuchCode "TOO_MUCH_CODE" "the transaction's contracts in one shard have more than 240 KiB of code",
}

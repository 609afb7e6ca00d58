//! Contracts: their ops, keys, descriptors, results and failures. `docs/protocol.md`, "Contracts", has the rules.

mod failure;
mod keys;

pub use failure::{CallCause, CallFailure};
pub(crate) use keys::state_owner;
pub use keys::{
    code_keys, data_key, descriptor_key, descriptor_key_of, event_count_key, guarded_prefixes, module_owner,
    result_key, result_owner,
};

use crate::account::Account;
use crate::codec::{Wire, bounded, bounded_bytes};
use crate::crypto::PublicKey;
use crate::hash::{Hash, sha256};
use crate::transaction::{Op, Transaction, TransactionError};
use borsh::io::{Error, ErrorKind, Read};
use borsh::{BorshDeserialize, BorshSerialize};

/// The version of the interface between contracts and the ledger.
pub const ABI_VERSION: u32 = 1;
/// The maximum number of deploys, upgrades and calls in a transaction.
pub const MAX_CONTRACT_OPS: usize = 8;
/// The maximum size of a contract's code, in bytes.
pub const MAX_CODE_BYTES: usize = 120 * 1024;
/// The maximum size of an op's input.
pub const MAX_INPUT_BYTES: usize = 64 * 1024;
/// The maximum length of a method's name.
pub const MAX_METHOD_BYTES: usize = 64;
/// The maximum fuel of all ops of a transaction together.
pub const MAX_FUEL: u64 = 5_000_000;
/// The maximum size of a key in a contract's storage.
pub const MAX_DATA_KEY_BYTES: usize = 160;
/// The maximum total size of an op's output and events, counting 4 bytes of overhead per event.
pub const MAX_RESULT_BYTES: usize = 16 * 1024;

/// The account of the contract that `creator` deploys with this salt.
pub fn address(creator: &Account, salt: u64) -> Account {
    Account(PublicKey(sha256(&[b"witan contract", &creator.0.0, &salt.to_le_bytes()]).0))
}

/// Whether `name` is a valid method name for a contract call. It must consist of 1 to 64 ASCII letters, digits and
/// underscores, and must not start with an underscore.
pub fn is_method_name(name: &str) -> bool {
    (1..=MAX_METHOD_BYTES).contains(&name.len())
        && !name.starts_with('_')
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

pub(crate) fn read_method<R: Read>(reader: &mut R) -> Result<String, Error> {
    String::from_utf8(bounded_bytes::<MAX_METHOD_BYTES, _>(reader)?)
        .map_err(|_| Error::new(ErrorKind::InvalidData, "a method's name is not UTF-8"))
}

/// The value of a contract's [`descriptor_key`]. Only a deploy or an upgrade writes it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Descriptor {
    /// The [`ABI_VERSION`] of the contract's code.
    pub abi: u32,
    /// The SHA-256 hash of the contract's code.
    pub code_hash: Hash,
    /// The size of the contract's code, in bytes.
    pub code_bytes: u32,
    /// The account that may upgrade the contract. If this is `None`, the code can never change.
    pub admin: Option<Account>,
}

impl Wire for Descriptor {
    const MAX_BYTES: usize = 4 + 32 + 4 + 33;
}

/// The result of a contract deploy, upgrade or call. The transaction's receipt lists it among the values read, under
/// the contract's [`result_key`].
#[derive(Clone, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct CallResult {
    /// The least fuel with which the op succeeds.
    pub fuel_used: u64,
    /// The contract's output.
    #[borsh(deserialize_with = "bounded_bytes::<MAX_RESULT_BYTES, _>")]
    pub output: Vec<u8>,
    /// The number of events that the contract emitted before this op, or 0 if `events` is empty.
    pub first_event: u64,
    /// The events, in order.
    #[borsh(deserialize_with = "bounded::<{ MAX_RESULT_BYTES / 4 }, _, _>")]
    pub events: Vec<Vec<u8>>,
}

impl Wire for CallResult {
    const MAX_BYTES: usize = 24 + MAX_RESULT_BYTES;
}

impl Op {
    /// The contract that this op deploys, upgrades or calls in a transaction of `signer`.
    pub fn contract(&self, signer: &Account) -> Option<Account> {
        match self {
            Op::Deploy { salt, .. } => Some(address(signer, *salt)),
            Op::Upgrade { contract, .. } | Op::Call { contract, .. } => Some(*contract),
            _ => None,
        }
    }

    /// The fuel limit of a deploy, an upgrade or a call.
    pub fn fuel(&self) -> Option<u64> {
        match self {
            Op::Deploy { fuel, .. } | Op::Upgrade { fuel, .. } | Op::Call { fuel, .. } => Some(*fuel),
            _ => None,
        }
    }

    /// The module of a deploy or an upgrade.
    pub fn code(&self) -> Option<&[u8]> {
        match self {
            Op::Deploy { code, .. } | Op::Upgrade { code, .. } => Some(code),
            _ => None,
        }
    }
}

impl Transaction {
    /// Whether the transaction deploys, upgrades or calls a contract.
    pub fn has_contract_ops(&self) -> bool {
        self.ops.iter().any(|op| op.fuel().is_some())
    }
}

/// Checks that a transaction stays within `MAX_CONTRACT_OPS` and `MAX_FUEL`. Returns the number of its contract ops.
pub(crate) fn check_totals(ops: &[Op]) -> Result<usize, TransactionError> {
    let add = |(count, sum): (usize, u64), fuel| (count + 1, sum.saturating_add(fuel));
    match ops.iter().filter_map(Op::fuel).fold((0, 0), add) {
        (count, _) if count > MAX_CONTRACT_OPS => Err(TransactionError::TooManyContractOps(count)),
        (_, fuel) if fuel > MAX_FUEL => Err(TransactionError::TooMuchFuel(fuel)),
        (count, _) => Ok(count),
    }
}

pub(crate) fn check_code(code: &[u8]) -> Result<(), TransactionError> {
    if code.len() > MAX_CODE_BYTES { Err(TransactionError::CodeTooLarge(code.len())) } else { Ok(()) }
}

pub(crate) fn check_input(input: &[u8]) -> Result<(), TransactionError> {
    if input.len() > MAX_INPUT_BYTES { Err(TransactionError::InputTooLarge(input.len())) } else { Ok(()) }
}

pub(crate) fn check_method(method: &str) -> Result<(), TransactionError> {
    if is_method_name(method) {
        return Ok(());
    }
    Err(TransactionError::MethodName(method.chars().take(MAX_METHOD_BYTES).collect()))
}

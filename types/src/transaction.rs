//! Transactions: atomic lists of checks and ops, signed by clients.

use crate::account::Account;
use crate::action::{
    CONTRACTS_PROTOCOL, FIRST_PROTOCOL, FORCE_PROTOCOL, LEASES_PROTOCOL, THREE_PHASE_PROTOCOL,
};
use crate::change::Change;
use crate::codec::{Wire, bounded, bounded_bytes};
use crate::contract::{self, MAX_CODE_BYTES, MAX_CONTRACT_OPS, MAX_FUEL, MAX_INPUT_BYTES, MAX_METHOD_BYTES};
use crate::crypto::{Domain, PublicKey, Scheme, SecretKey, Signature, Signed};
use crate::force::{self, ForcedValue};
use crate::hash::sha256;
use crate::ids::{ChainId, TxId};
use borsh::{BorshDeserialize, BorshSerialize};
use std::borrow::Cow;
use std::fmt;

/// The maximum size of a state key. The minimum is one byte.
pub const MAX_KEY_BYTES: usize = 256;
/// The maximum size of a value, in bytes.
pub const MAX_VALUE_BYTES: usize = 64 * 1024;
/// The maximum number of ops in a transaction (minimum: 1). A contract op counts twice, because it can use two keys.
pub const MAX_OPS: usize = 128;
/// The maximum number of checks in a transaction.
pub const MAX_CHECKS: usize = 128;
/// The maximum size of a signed transaction, in bytes.
pub const MAX_TRANSACTION_BYTES: usize = 128 * 1024;
/// The longest TTL of a key: 3,650 days, in milliseconds.
pub const MAX_TTL_MS: u64 = 3_650 * 24 * 60 * 60 * 1000;
const SIGNATURE_BYTES: usize = 64;
/// The size of the domain separation prefix that precedes the encoded transaction in the bytes to sign.
const SIGNING_DOMAIN_BYTES: usize = 53;

/// A state key: 1 to 256 bytes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, BorshSerialize, BorshDeserialize)]
pub struct Key(#[borsh(deserialize_with = "bounded_bytes::<MAX_KEY_BYTES, _>")] pub Vec<u8>);

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", String::from_utf8_lossy(&self.0))
    }
}

impl From<&str> for Key {
    fn from(text: &str) -> Key {
        Key(text.as_bytes().to_vec())
    }
}

impl Key {
    /// The key of an account's balance. Only transfers, including those of contract calls, change its value.
    pub fn balance_of(account: &Account) -> Key {
        Key(format!("@{account}/balance").into_bytes())
    }

    /// Whether the key starts with a zero byte. Such keys hold the ledger's internal records, such as the state of
    /// cross-shard transactions, and no transaction may use them.
    pub fn is_reserved(&self) -> bool {
        self.0.first() == Some(&0)
    }

    /// The `<account>` text of a key that starts with `@<account>/`. It is not validated as an address.
    pub fn owner(&self) -> Option<&str> {
        let rest = self.0.strip_prefix(b"@")?;
        let end = rest.iter().position(|byte| *byte == b'/')?;
        std::str::from_utf8(rest.get(..end)?).ok()
    }
}

/// A condition on the state before the transaction.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Check {
    /// The key has no value.
    Absent {
        /// The key.
        key: Key,
    },
    /// The key has a value.
    Exists {
        /// The key.
        key: Key,
    },
    /// The key holds exactly these bytes.
    Value {
        /// The key.
        key: Key,
        /// The expected value.
        #[borsh(deserialize_with = "bounded_bytes::<MAX_VALUE_BYTES, _>")]
        value: Vec<u8>,
    },
    /// The key's current version is exactly `version`. An absent key has version 0.
    Version {
        /// The key.
        key: Key,
        /// The expected version.
        version: u128,
    },
    /// The account has at least this balance.
    Balance {
        /// The account.
        account: Account,
        /// The lowest balance that passes.
        at_least: u128,
    },
    /// The key holds a counter of at least this value. An absent key counts as 0.
    AtLeast {
        /// The key.
        key: Key,
        /// The lowest value that passes.
        bound: i128,
    },
    /// The key holds a counter of at most this value. An absent key counts as 0.
    AtMost {
        /// The key.
        key: Key,
        /// The highest value that passes.
        bound: i128,
    },
    /// Always passes, and selects three-phase commit if the transaction spans shards. The participants then release
    /// their locks even while the coordinator's shard is down.
    ThreePhase,
}

impl Check {
    /// The key that the check reads. [`Check::ThreePhase`] reads none, and returns the empty key.
    pub fn key(&self) -> Cow<'_, Key> {
        match self {
            Check::Absent { key }
            | Check::Exists { key }
            | Check::Value { key, .. }
            | Check::Version { key, .. }
            | Check::AtLeast { key, .. }
            | Check::AtMost { key, .. } => Cow::Borrowed(key),
            Check::Balance { account, .. } => Cow::Owned(Key::balance_of(account)),
            Check::ThreePhase => Cow::Owned(Key(Vec::new())),
        }
    }
}

/// One step of a transaction.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Op {
    /// Sets a key.
    Put {
        /// The key.
        key: Key,
        /// Its new value.
        #[borsh(deserialize_with = "bounded_bytes::<MAX_VALUE_BYTES, _>")]
        value: Vec<u8>,
    },
    /// Removes a key, if it exists.
    Delete {
        /// The key.
        key: Key,
    },
    /// Adds an item to the list at a key; an absent key becomes a list.
    Append {
        /// The key.
        key: Key,
        /// The item.
        #[borsh(deserialize_with = "bounded_bytes::<MAX_VALUE_BYTES, _>")]
        item: Vec<u8>,
    },
    /// Adds to the counter at a key; an absent key counts from 0.
    Add {
        /// The key.
        key: Key,
        /// The amount to add; may be negative.
        delta: i128,
    },
    /// Moves balance from the signer.
    Transfer {
        /// The recipient.
        to: Account,
        /// The amount to transfer.
        amount: u128,
    },
    /// Reads a key into the receipt.
    Get {
        /// The key.
        key: Key,
    },
    /// Approves a configuration change as an operator. It must be the transaction's only op, and executes in the root
    /// group.
    Approve {
        /// The change to approve.
        change: Change,
    },
    /// Sets a key that expires. A later `Put` makes it permanent.
    PutExpiring {
        /// The key.
        key: Key,
        /// Its new value.
        #[borsh(deserialize_with = "bounded_bytes::<MAX_VALUE_BYTES, _>")]
        value: Vec<u8>,
        /// Its lifetime from the time of the block that writes it: 1 to [`MAX_TTL_MS`] milliseconds.
        ttl_ms: u64,
    },
    /// Gives an expiring key a new lifetime, and keeps its value and version. The op fails if the key is absent or
    /// permanent.
    Renew {
        /// The key.
        key: Key,
        /// Its lifetime from the time of the block that renews it: 1 to [`MAX_TTL_MS`] milliseconds.
        ttl_ms: u64,
    },
    /// Like `Add`, but fails unless the result is within `min..=max`. A [`Check`] on the key could enforce the same
    /// bounds, but would prevent other transactions from adding to the key concurrently.
    AddBounded {
        /// The key.
        key: Key,
        /// The amount to add; may be negative.
        delta: i128,
        /// The lowest permitted result.
        min: i128,
        /// The highest permitted result.
        max: i128,
    },
    /// Creates a contract and runs its `_init`. [`contract::address`] derives its address from the signer and `salt`.
    Deploy {
        /// An input to the contract's address, so that one signer can deploy several contracts.
        salt: u64,
        /// The WebAssembly module.
        #[borsh(deserialize_with = "bounded_bytes::<MAX_CODE_BYTES, _>")]
        code: Vec<u8>,
        /// The account that may upgrade the contract. `None` makes the code immutable.
        admin: Option<Account>,
        /// The input of `_init`.
        #[borsh(deserialize_with = "bounded_bytes::<MAX_INPUT_BYTES, _>")]
        input: Vec<u8>,
        /// The op's fuel limit.
        fuel: u64,
    },
    /// Replaces a contract's code and admin, and runs the new code's `_migrate`. Only the admin may sign it.
    Upgrade {
        /// The contract.
        contract: Account,
        /// The WebAssembly module.
        #[borsh(deserialize_with = "bounded_bytes::<MAX_CODE_BYTES, _>")]
        code: Vec<u8>,
        /// The account that may upgrade the contract. `None` makes the code immutable.
        admin: Option<Account>,
        /// The input of `_migrate`.
        #[borsh(deserialize_with = "bounded_bytes::<MAX_INPUT_BYTES, _>")]
        input: Vec<u8>,
        /// The op's fuel limit.
        fuel: u64,
    },
    /// Runs a method of a contract.
    Call {
        /// The contract.
        contract: Account,
        /// The method: see [`contract::is_method_name`].
        #[borsh(deserialize_with = "contract::read_method")]
        method: String,
        /// The method's input.
        #[borsh(deserialize_with = "bounded_bytes::<MAX_INPUT_BYTES, _>")]
        input: Vec<u8>,
        /// The op's fuel limit.
        fuel: u64,
        /// The amount that moves from the signer to the contract.
        deposit: u128,
        /// The amount that moves from the contract to the signer. The method must pay exactly this.
        withdraw: u128,
    },
    /// Sets a key regardless of its owner. The signer must be a devnet's
    /// [`forcing_account`](crate::Genesis::forcing_account).
    Force {
        /// The key: neither a balance, nor a contract's descriptor or code.
        key: Key,
        /// Its new value.
        value: ForcedValue,
    },
    /// Sets a contract's code and admin without running the code. The signer must be a devnet's forcing account, which
    /// is the first account in the genesis `balances`.
    ForceContract {
        /// The contract, which need not exist.
        contract: Account,
        /// The WebAssembly module.
        #[borsh(deserialize_with = "bounded_bytes::<MAX_CODE_BYTES, _>")]
        code: Vec<u8>,
        /// The account that may upgrade the contract. `None` makes the code immutable.
        admin: Option<Account>,
    },
}

impl Op {
    /// Builds an `AddBounded`, or a plain `Add` if neither bound is given.
    pub fn add_within(key: Key, delta: i128, min: Option<i128>, max: Option<i128>) -> Op {
        match (min, max) {
            (None, None) => Op::Add { key, delta },
            _ => Op::AddBounded { key, delta, min: min.unwrap_or(i128::MIN), max: max.unwrap_or(i128::MAX) },
        }
    }

    /// The key that the op names and writes. Transfers, approvals and contract ops name none.
    pub fn written_key(&self) -> Option<&Key> {
        match self {
            Op::Put { key, .. }
            | Op::Delete { key }
            | Op::Append { key, .. }
            | Op::Add { key, .. }
            | Op::PutExpiring { key, .. }
            | Op::Renew { key, .. }
            | Op::AddBounded { key, .. }
            | Op::Force { key, .. } => Some(key),
            Op::Get { .. } | Op::Transfer { .. } | Op::Approve { .. } => None,
            Op::Deploy { .. } | Op::Upgrade { .. } | Op::Call { .. } | Op::ForceContract { .. } => None,
        }
    }
}

/// A client's checks and ops, which apply atomically.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Transaction {
    /// The chain id.
    pub chain: ChainId,
    /// The account that signs the transaction.
    pub signer: Account,
    /// Distinguishes otherwise identical transactions.
    pub salt: u64,
    /// The expiry in Unix milliseconds. The transaction is invalid in blocks with a later time.
    pub expires_at_ms: u64,
    /// The preconditions, which must all hold before any op runs.
    #[borsh(deserialize_with = "bounded::<MAX_CHECKS, _, _>")]
    pub checks: Vec<Check>,
    /// The operations, executed in order.
    #[borsh(deserialize_with = "bounded::<MAX_OPS, _, _>")]
    pub ops: Vec<Op>,
}

/// The reason why a transaction is malformed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransactionError {
    /// The signed transaction is larger than [`MAX_TRANSACTION_BYTES`].
    #[error("the transaction has {0} bytes, above the limit of {MAX_TRANSACTION_BYTES}")]
    TooLarge(usize),
    /// No ops.
    #[error("a transaction needs at least one op")]
    NoOps,
    /// More ops or checks than allowed.
    #[error("the transaction has {ops} ops and {checks} checks; the limits are {MAX_OPS} and {MAX_CHECKS}")]
    TooMany {
        /// The number of ops, with each contract op counted twice.
        ops: usize,
        /// The number of checks.
        checks: usize,
    },
    /// A key is empty, or longer than [`MAX_KEY_BYTES`].
    #[error("a key has {0} bytes; expected 1 to {MAX_KEY_BYTES}")]
    KeyLength(usize),
    /// A value above [`MAX_VALUE_BYTES`].
    #[error("a value has {0} bytes, above the limit of {MAX_VALUE_BYTES}")]
    ValueTooLarge(usize),
    /// The signer has a small-order key, whose signatures anyone can forge.
    #[error("account {0} is a small-order key, which is not allowed to sign")]
    NobodysAccount(Account),
    /// An approval is combined with checks or other ops.
    #[error("an approve op must be the only op of its transaction, with no checks")]
    ApproveAlone,
    /// The transaction uses a reserved key, writes a key that another account owns, or writes a balance directly.
    #[error("the signer is not allowed to use key {0:?} in this way")]
    ForbiddenKey(Key),
    /// A TTL of zero, or above [`MAX_TTL_MS`].
    #[error("a TTL is {0} ms; expected 1 to {MAX_TTL_MS}")]
    Ttl(u64),
    /// A bounded add whose `min` exceeds its `max`.
    #[error("the add to key {0:?} has a min above its max")]
    EmptyBounds(Key),
    /// More than [`MAX_CONTRACT_OPS`] deploys, upgrades and calls.
    #[error("the transaction has {0} contract ops, above the limit of {MAX_CONTRACT_OPS}")]
    TooManyContractOps(usize),
    /// More than [`MAX_FUEL`] in all ops together.
    #[error("the transaction declares {0} fuel, above the limit of {MAX_FUEL}")]
    TooMuchFuel(u64),
    /// A module above [`MAX_CODE_BYTES`].
    #[error("the code has {0} bytes, above the limit of {MAX_CODE_BYTES}")]
    CodeTooLarge(usize),
    /// An input above [`MAX_INPUT_BYTES`].
    #[error("an input has {0} bytes, above the limit of {MAX_INPUT_BYTES}")]
    InputTooLarge(usize),
    /// An invalid method name.
    #[error(
        "{0:?} is not a method name: use up to {MAX_METHOD_BYTES} letters, digits and _, not starting with _"
    )]
    MethodName(String),
    /// A forced write is combined with checks or other kinds of ops.
    #[error("a transaction with a forced write must have no other kind of op, and no checks")]
    ForceAlone,
    /// An `Op::Force` sets a key to an empty list.
    #[error("a list needs at least one item")]
    EmptyList,
}

impl Transaction {
    /// The bytes that the signer signs, and whose hash is the id.
    pub fn signing_bytes(&self) -> Vec<u8> {
        Domain::transaction(self.chain).signing_bytes(self)
    }

    /// The transaction's id.
    pub fn id(&self) -> TxId {
        TxId(sha256(&[&self.signing_bytes()]))
    }

    /// Signs the transaction.
    pub fn sign(self, key: &SecretKey) -> SignedTransaction {
        let signature = key.sign_bytes(&self.signing_bytes());
        SignedTransaction { transaction: self, signature }
    }

    /// The encoded size in bytes, including a signature.
    fn signed_size(&self) -> usize {
        // Computing the length can't fail.
        borsh::object_length(self).unwrap_or(usize::MAX).saturating_add(SIGNATURE_BYTES)
    }

    /// Whether the transaction requests three-phase commit, which applies only if it spans shards.
    pub fn is_three_phase(&self) -> bool {
        self.checks.iter().any(|check| matches!(check, Check::ThreePhase))
    }

    /// The checks that read a key.
    pub fn conditions(&self) -> impl Iterator<Item = &Check> {
        self.checks.iter().filter(|check| !matches!(check, Check::ThreePhase))
    }

    /// The approved change, if the transaction consists of a single approval.
    pub fn approves(&self) -> Option<&Change> {
        match self.ops.as_slice() {
            [Op::Approve { change }] if self.checks.is_empty() => Some(change),
            _ => None,
        }
    }

    /// The governance action that this transaction approves. Returns `None` unless that approval is the transaction's
    /// only content.
    pub fn action(&self) -> Option<&crate::Action> {
        match &self.approves()?.kind {
            crate::ChangeKind::Action(action) => Some(action),
            _ => None,
        }
    }

    /// The oldest protocol version that supports all of the transaction's checks and ops.
    pub fn protocol(&self) -> u32 {
        // The matches have no wildcard arm, so that a new op or check fails to compile until it is given a version.
        let of_op = |op: &Op| match op {
            Op::Put { .. } | Op::Delete { .. } | Op::Append { .. } | Op::Add { .. } => FIRST_PROTOCOL,
            Op::Transfer { .. } | Op::Get { .. } | Op::Approve { .. } => FIRST_PROTOCOL,
            Op::PutExpiring { .. } | Op::Renew { .. } | Op::AddBounded { .. } => LEASES_PROTOCOL,
            Op::Deploy { .. } | Op::Upgrade { .. } | Op::Call { .. } => CONTRACTS_PROTOCOL,
            Op::Force { .. } | Op::ForceContract { .. } => FORCE_PROTOCOL,
        };
        let of_check = |check: &Check| match check {
            Check::Absent { .. } | Check::Exists { .. } | Check::Value { .. } => FIRST_PROTOCOL,
            Check::Version { .. } | Check::Balance { .. } => FIRST_PROTOCOL,
            Check::AtLeast { .. } | Check::AtMost { .. } => LEASES_PROTOCOL,
            Check::ThreePhase => THREE_PHASE_PROTOCOL,
        };
        let of_action = self.action().map_or(FIRST_PROTOCOL, crate::Action::protocol);
        self.ops.iter().map(of_op).chain(self.checks.iter().map(of_check)).fold(of_action, u32::max)
    }

    /// Validates size, counts, lengths and key ownership, but not the signature, chain or expiry.
    ///
    /// # Errors
    /// The first violated rule.
    pub fn check_form(&self) -> Result<(), TransactionError> {
        self.check_form_of(self.signed_size())
    }

    /// Like [`Transaction::check_form`], for callers that already know the encoded size including the signature.
    ///
    /// # Errors
    /// The first violated rule.
    pub fn check_form_of(&self, signed_size: usize) -> Result<(), TransactionError> {
        if self.signer.0.is_of_small_order() {
            return Err(TransactionError::NobodysAccount(self.signer));
        }
        let (ops, checks) = (self.ops.len(), self.checks.len());
        if ops == 0 {
            return Err(TransactionError::NoOps);
        }
        let ops = ops + contract::check_totals(&self.ops)?;
        if ops > MAX_OPS || checks > MAX_CHECKS {
            return Err(TransactionError::TooMany { ops, checks });
        }
        if (ops > 1 || checks > 0) && self.ops.iter().any(|op| matches!(op, Op::Approve { .. })) {
            return Err(TransactionError::ApproveAlone);
        }
        force::check_alone(self)?;
        self.checks.iter().try_for_each(check_condition)?;
        self.ops.iter().try_for_each(|op| self.check_op(op))?;
        // Decoding checks the size of a standalone transaction, but not of a transaction inside a block's payload.
        match signed_size {
            0..=MAX_TRANSACTION_BYTES => Ok(()),
            size => Err(TransactionError::TooLarge(size)),
        }
    }

    fn check_op(&self, op: &Op) -> Result<(), TransactionError> {
        match op {
            Op::Put { key, value } => self.check_write(key).and(check_value(value)),
            Op::Append { key, item } => self.check_write(key).and(check_value(item)),
            Op::PutExpiring { key, value, ttl_ms } => {
                self.check_write(key).and(check_value(value)).and(check_ttl(*ttl_ms))
            }
            Op::Renew { key, ttl_ms } => self.check_write(key).and(check_ttl(*ttl_ms)),
            Op::AddBounded { key, min, max, .. } if min > max => {
                Err(TransactionError::EmptyBounds(key.clone()))
            }
            Op::Delete { key } | Op::Add { key, .. } | Op::AddBounded { key, .. } => self.check_write(key),
            Op::Get { key } => check_key(key),
            Op::Transfer { .. } | Op::Approve { .. } => Ok(()),
            Op::Deploy { code, input, .. } | Op::Upgrade { code, input, .. } => {
                contract::check_code(code).and(contract::check_input(input))
            }
            Op::Call { method, input, .. } => {
                contract::check_method(method).and(contract::check_input(input))
            }
            Op::Force { key, value } => check_key(key).and_then(|()| force::check_write(key, value)),
            Op::ForceContract { code, .. } => contract::check_code(code),
        }
    }

    /// Only the owner may write a key under `@<account>/`, and only transfers may change a balance.
    fn check_write(&self, key: &Key) -> Result<(), TransactionError> {
        check_key(key)?;
        if key.0.first() != Some(&b'@') {
            return Ok(());
        }
        let own = key.owner() == Some(&self.signer.to_string());
        if own && *key != Key::balance_of(&self.signer) {
            return Ok(());
        }
        Err(TransactionError::ForbiddenKey(key.clone()))
    }
}

fn check_condition(check: &Check) -> Result<(), TransactionError> {
    match check {
        Check::Absent { key }
        | Check::Exists { key }
        | Check::Version { key, .. }
        | Check::AtLeast { key, .. }
        | Check::AtMost { key, .. } => check_key(key),
        Check::Value { key, value } => check_key(key).and(check_value(value)),
        Check::Balance { .. } | Check::ThreePhase => Ok(()),
    }
}

fn check_key(key: &Key) -> Result<(), TransactionError> {
    match key.0.len() {
        1..=MAX_KEY_BYTES if key.is_reserved() => Err(TransactionError::ForbiddenKey(key.clone())),
        1..=MAX_KEY_BYTES => Ok(()),
        length => Err(TransactionError::KeyLength(length)),
    }
}

pub(crate) fn check_ttl(ttl_ms: u64) -> Result<(), TransactionError> {
    if (1..=MAX_TTL_MS).contains(&ttl_ms) { Ok(()) } else { Err(TransactionError::Ttl(ttl_ms)) }
}

fn check_value(value: &[u8]) -> Result<(), TransactionError> {
    if value.len() > MAX_VALUE_BYTES { Err(TransactionError::ValueTooLarge(value.len())) } else { Ok(()) }
}

/// A transaction with its signer's signature.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct SignedTransaction {
    /// The transaction.
    pub transaction: Transaction,
    /// The signer's signature over [`Transaction::signing_bytes`].
    pub signature: Signature,
}

impl SignedTransaction {
    /// The encoded size of a signed transaction whose signing bytes are `message`.
    pub(crate) fn size_with(message: &[u8]) -> usize {
        message.len().saturating_sub(SIGNING_DOMAIN_BYTES) + SIGNATURE_BYTES
    }

    /// The transaction's id.
    pub fn id(&self) -> TxId {
        self.transaction.id()
    }

    /// The key, message and signature, for single or batch verification.
    pub fn signed(&self) -> Signed {
        let PublicKey(key) = self.transaction.signer.0;
        Signed { key: PublicKey(key), message: self.transaction.signing_bytes(), signature: self.signature }
    }

    /// Whether the signature is the signer's.
    pub fn verify(&self, scheme: Scheme) -> bool {
        let signed = self.signed();
        scheme.verify(&signed.key, &signed.message, &signed.signature)
    }

    /// The encoded size in bytes.
    pub fn size(&self) -> usize {
        self.transaction.signed_size()
    }
}

impl Wire for SignedTransaction {
    const MAX_BYTES: usize = MAX_TRANSACTION_BYTES;
}

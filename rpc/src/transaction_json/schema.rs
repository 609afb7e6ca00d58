//! What the JSON form of a transaction looks like, for documents: these types describe what its reader takes and its writer
//! gives, and nothing else uses them. A law (`tests.rs`) holds them to the writer.

use crate::encoding::{Blob, Encoding};
use crate::view::ChangeView;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::{Value, json};
use std::borrow::Cow;
use witan_types::schema::{Decimal, Hex, SignedDecimal};
use witan_types::{Account, ChainId, TxId};

/// A transaction without its signature.
#[derive(Debug, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UnsignedTransaction {
    /// The chain id.
    pub chain: ChainId,
    /// The signing account: witan1..., or its public key as 64 hex digits, with or without 0x.
    #[schemars(with = "String")]
    pub signer: Account,
    /// Any number below 2^64, to distinguish otherwise identical transactions.
    pub salt: Decimal,
    /// The expiry, compared with block time.
    pub expires_at_ms: u64,
    /// Preconditions. If one fails, the transaction has no effect.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<TransactionCheck>,
    /// The operations, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ops: Vec<TransactionOp>,
    /// The encoding of its keys and values, overriding the request's. A node uses hex for all of them if any can't be
    /// represented in the requested encoding.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encoding: Option<Encoding>,
}

/// The input of `tx_prepare`. A whole transaction is also a draft, but generated clients have released its type's name there.
pub(crate) fn whole_or_draft(generator: &mut SchemaGenerator) -> Value {
    let whole = generator.subschema_for::<UnsignedTransaction>();
    json!({"anyOf": [whole, generator.subschema_for::<TransactionDraft>()]})
}

/// An [`UnsignedTransaction`] whose fields with a default are optional.
struct TransactionDraft;

impl JsonSchema for TransactionDraft {
    fn schema_name() -> Cow<'static, str> {
        "TransactionDraft".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut schema = UnsignedTransaction::json_schema(generator);
        let description =
            "A transaction without its signature, which may also omit chain, salt and expiresAtMs.";
        schema.insert("description".into(), description.into());
        schema.insert("required".into(), json!(["signer"]));
        schema
    }
}

/// A transaction with its signature.
#[derive(Debug, JsonSchema)]
pub struct SignedTransactionJson {
    /// What is signed.
    #[serde(flatten)]
    pub unsigned: UnsignedTransaction,
    /// The signer's ed25519 signature of the signing bytes.
    pub signature: Hex,
}

/// A transaction of a block, with its id.
#[derive(Debug, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = signer_as_address)]
pub struct BlockTransaction {
    /// The transaction.
    #[serde(flatten)]
    pub signed: SignedTransactionJson,
    /// Its id.
    pub tx_id: TxId,
}

/// Narrows `signer` to the one form that a node writes.
fn signer_as_address(schema: &mut Schema) {
    if let Some(signer) = schema.pointer_mut("/properties/signer") {
        *signer = Account::json_schema(&mut SchemaGenerator::default()).to_value();
    }
}

/// A precondition of a transaction.
#[derive(Debug, JsonSchema)]
#[serde(tag = "check", rename_all = "lowercase", rename_all_fields = "camelCase")]
pub enum TransactionCheck {
    /// The key is absent.
    Absent {
        /// The key.
        key: Blob,
    },
    /// The key exists.
    Exists {
        /// The key.
        key: Blob,
    },
    /// The key holds these bytes.
    Value {
        /// The key.
        key: Blob,
        /// The bytes.
        value: Blob,
    },
    /// The key was last written at this version, or is absent if the version is 0.
    Version {
        /// The key.
        key: Blob,
        /// The version.
        version: Decimal,
    },
    /// The account has at least this balance.
    Balance {
        /// The account.
        account: Account,
        /// The amount, below 2^128.
        at_least: Decimal,
    },
    /// The key holds a counter of at least this value. An absent key counts as 0.
    #[serde(rename = "atLeast")]
    AtLeast {
        /// The key.
        key: Blob,
        /// The bound, inclusive.
        bound: SignedDecimal,
    },
    /// The key holds a counter of at most this value. An absent key counts as 0.
    #[serde(rename = "atMost")]
    AtMost {
        /// The key.
        key: Blob,
        /// The bound, inclusive.
        bound: SignedDecimal,
    },
    /// Always passes, and selects three-phase commit if the transaction spans shards. Needs protocol version 6.
    #[serde(rename = "threePhase")]
    ThreePhase,
}

/// An operation of a transaction.
#[derive(Debug, JsonSchema)]
#[serde(tag = "op", rename_all = "lowercase")]
#[schemars(transform = merge_same_op)]
pub enum TransactionOp {
    /// Writes a value.
    Put {
        /// The key.
        key: Blob,
        /// The value.
        value: Blob,
    },
    /// Deletes the key.
    Delete {
        /// The key.
        key: Blob,
    },
    /// Appends an item to a list.
    Append {
        /// The key.
        key: Blob,
        /// The item.
        value: Blob,
    },
    /// Adds to a counter.
    Add {
        /// The key.
        key: Blob,
        /// The amount to add, from -2^127 to 2^127 - 1. A negative amount subtracts.
        delta: SignedDecimal,
    },
    /// Transfers an amount from the signer's balance.
    Transfer {
        /// The recipient.
        to: Account,
        /// The amount, below 2^128.
        amount: Decimal,
    },
    /// Reads a key into the transaction's result.
    Get {
        /// The key.
        key: Blob,
    },
    /// Approves a configuration change as an operator.
    Approve {
        /// The complete change.
        change: ChangeView,
    },
    /// Writes a value that expires.
    #[serde(rename = "put")]
    PutExpiring {
        /// The key.
        key: Blob,
        /// The value.
        value: Blob,
        /// The lifetime in milliseconds of block time, at most 3,650 days.
        #[serde(rename = "ttlMs")]
        ttl_ms: u64,
    },
    /// Gives an expiring key a new lifetime, and keeps its value and version.
    Renew {
        /// The key.
        key: Blob,
        /// The lifetime in milliseconds of block time, at most 3,650 days.
        #[serde(rename = "ttlMs")]
        ttl_ms: u64,
    },
    /// Adds to a counter, and fails with `OUT_OF_BOUNDS` unless the result is within the bounds.
    #[serde(rename = "add")]
    AddBounded {
        /// The key.
        key: Blob,
        /// The amount to add.
        delta: SignedDecimal,
        /// The lowest permitted result; beyond it the transaction fails with `OUT_OF_BOUNDS`.
        min: SignedDecimal,
        /// The highest permitted result; beyond it the transaction fails with `OUT_OF_BOUNDS`.
        max: SignedDecimal,
    },
    /// Creates a contract, whose address follows from the signer and the salt.
    Deploy {
        /// Any number below 2^64, to distinguish the signer's contracts.
        salt: Decimal,
        /// The WebAssembly module, at most 120 KiB, as 0x hex whatever the encoding.
        code: Hex,
        /// The account that may upgrade it. Without one, the code is final.
        #[serde(skip_serializing_if = "Option::is_none")]
        admin: Option<Account>,
        /// The input of `_init`, at most 64 KiB. Default: empty.
        #[serde(skip_serializing_if = "Option::is_none")]
        input: Option<Blob>,
        /// The fuel limit. A transaction has at most 5,000,000 in all.
        fuel: u64,
    },
    /// Replaces a contract's code and admin. Only the admin may sign it.
    Upgrade {
        /// The contract.
        contract: Account,
        /// The WebAssembly module, at most 120 KiB, as 0x hex whatever the encoding.
        code: Hex,
        /// The admin after the upgrade. Null makes the code final.
        admin: Option<Account>,
        /// The input of `_migrate`, at most 64 KiB. Default: empty.
        #[serde(skip_serializing_if = "Option::is_none")]
        input: Option<Blob>,
        /// The fuel limit. A transaction has at most 5,000,000 in all.
        fuel: u64,
    },
    /// Runs a method of a contract.
    Call {
        /// The contract.
        contract: Account,
        /// The method.
        method: String,
        /// The input of the method, at most 64 KiB. Default: empty.
        #[serde(skip_serializing_if = "Option::is_none")]
        input: Option<Blob>,
        /// The fuel limit. A transaction has at most 5,000,000 in all.
        fuel: u64,
        /// The amount that the signer pays to the contract. Default: 0.
        #[serde(skip_serializing_if = "Option::is_none")]
        deposit: Option<Decimal>,
        /// The amount that the method must pay to the signer. Default: 0.
        #[serde(skip_serializing_if = "Option::is_none")]
        withdraw: Option<Decimal>,
    },
    /// Sets a key whoever owns it, to one of `value`, `items` and `count`. Only the first genesis account of a devnet may
    /// sign it, in a transaction of forced writes to one shard.
    Force {
        /// The key: neither a balance, nor a contract's descriptor or code.
        key: Blob,
        /// Bytes.
        #[serde(skip_serializing_if = "Option::is_none")]
        value: Option<Blob>,
        /// The lifetime of `value` in milliseconds of block time. Default: unlimited.
        #[serde(rename = "ttlMs", skip_serializing_if = "Option::is_none")]
        ttl_ms: Option<u64>,
        /// A list, oldest item first.
        #[serde(skip_serializing_if = "Option::is_none")]
        items: Option<Vec<Blob>>,
        /// A counter.
        #[serde(skip_serializing_if = "Option::is_none")]
        count: Option<SignedDecimal>,
    },
    /// Sets a contract's code and admin without running it, under the same conditions as `force`.
    #[serde(rename = "forceContract")]
    ForceContract {
        /// The contract, which need not exist.
        contract: Account,
        /// The WebAssembly module, at most 120 KiB, as 0x hex whatever the encoding.
        code: Hex,
        /// The admin. Null makes the code final.
        admin: Option<Account>,
    },
}

/// Shows variants with the same `op` as one, whose later fields are optional. They are separate here only because a
/// released variant cannot gain fields.
fn merge_same_op(schema: &mut Schema) {
    const TAG: &str = "/properties/op/const";
    let Some(Value::Array(variants)) = schema.get_mut("oneOf") else { return };
    for variant in std::mem::take(variants) {
        let first = variants.iter_mut().find(|first| first.pointer(TAG) == variant.pointer(TAG));
        let Some(Value::Object(fields)) = first.and_then(|first| first.get_mut("properties")) else {
            variants.push(variant);
            continue;
        };
        for (name, field) in variant.get("properties").and_then(Value::as_object).into_iter().flatten() {
            fields.entry(name).or_insert_with(|| field.clone());
        }
    }
}

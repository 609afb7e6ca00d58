//! What the JSON form of a transaction looks like, for documents: these types describe what its reader takes and its writer
//! gives, and nothing else uses them. A law (`tests.rs`) holds them to the writer.

use crate::encoding::{Blob, Encoding};
use crate::view::ChangeView;
use schemars::JsonSchema;
use witan_types::schema::{Decimal, Hex, SignedDecimal};
use witan_types::{Account, ChainId, TxId};

/// A transaction without its signature.
#[derive(Debug, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UnsignedTransaction {
    /// The chain id.
    pub chain: ChainId,
    /// The signing account.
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
pub struct BlockTransaction {
    /// The transaction.
    #[serde(flatten)]
    pub signed: SignedTransactionJson,
    /// Its id.
    pub tx_id: TxId,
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
}

/// An operation of a transaction.
#[derive(Debug, JsonSchema)]
#[serde(tag = "op", rename_all = "lowercase")]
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
}

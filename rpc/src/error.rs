//! Every error a method can answer, with its code.

mod reading;

use crate::any_json::{self, AnyJson};
use crate::encoding::write_hex;
use crate::view::TransactionState;
use jsonrpsee::types::ErrorObjectOwned;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::fmt::Display;
use witan_types::{CodecError, GroupId, Height, TransactionError, TxId};

/// Ends the detail of a rejection that is not final. Released clients show the detail, and ignore new fields.
const MAY_STILL_COMMIT: &str = "; it has reached other nodes, so it may still commit";

/// Why a transaction is refused before any block saw it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Rejection {
    /// The signature is not the signer's.
    BadSignature,
    /// It is for another network.
    WrongChain,
    /// Its time passed, by block time.
    Expired,
    /// It expires later than transactions may.
    ExpiryTooFar,
    /// It, or a value in it, is above the limit.
    TooLarge,
    /// Its bytes or its form are no transaction's.
    Malformed,
    /// It writes a key that its signer may not write.
    ForbiddenKey,
    /// The network admits only listed signers, and this one is not listed.
    NotPermitted,
    /// Its signer has used up its quota for this minute, or unlisted signers their budget.
    QuotaExceeded,
    /// It needs a protocol version that the network does not run, or that its validators do not support.
    NeedsProtocol,
    /// The node, or a shard that it uses, is low on disk space.
    LowDisk,
}

impl Rejection {
    const ALL: [Rejection; 11] = [
        Rejection::BadSignature,
        Rejection::WrongChain,
        Rejection::Expired,
        Rejection::ExpiryTooFar,
        Rejection::TooLarge,
        Rejection::Malformed,
        Rejection::ForbiddenKey,
        Rejection::NotPermitted,
        Rejection::QuotaExceeded,
        Rejection::NeedsProtocol,
        Rejection::LowDisk,
    ];

    /// The name users meet.
    pub fn name(self) -> &'static str {
        match self {
            Rejection::BadSignature => "BAD_SIGNATURE",
            Rejection::WrongChain => "WRONG_CHAIN",
            Rejection::Expired => "EXPIRED",
            Rejection::ExpiryTooFar => "EXPIRY_TOO_FAR",
            Rejection::TooLarge => "TOO_LARGE",
            Rejection::Malformed => "MALFORMED",
            Rejection::ForbiddenKey => "FORBIDDEN_KEY",
            Rejection::NotPermitted => "NOT_PERMITTED",
            Rejection::QuotaExceeded => "QUOTA_EXCEEDED",
            Rejection::NeedsProtocol => "NEEDS_PROTOCOL",
            Rejection::LowDisk => "LOW_DISK",
        }
    }

    fn hint(self) -> &'static str {
        match self {
            Rejection::BadSignature => {
                "sign exactly the signingBytes of tx_prepare, with the signer's ed25519 key"
            }
            Rejection::WrongChain => "use the `chain` from chain_getGenesis, and sign again",
            Rejection::Expired => "set a later expiresAtMs, and sign again",
            Rejection::ExpiryTooFar => {
                "set an earlier expiresAtMs, within maxTxLifetimeMs of genesis, and sign again"
            }
            Rejection::TooLarge => {
                "split the transaction: the limits are 65536 bytes per value and 131072 bytes per signed transaction"
            }
            Rejection::Malformed => "use tx_prepare to turn the JSON form into the exact bytes to sign",
            Rejection::ForbiddenKey => {
                "use another key: keys that start with a zero byte are reserved, keys under @<account>/ are \
                 writable only by that account, and balances change only by transfer"
            }
            Rejection::NotPermitted => {
                "ask the operators to run `witan chain signers allow` or `witan chain acl grant` for this account"
            }
            Rejection::QuotaExceeded => {
                "submit it again in the next minute, or ask the operators for a higher quota or budget"
            }
            Rejection::LowDisk => {
                "submit it again once the operators have freed disk space; `witan explain` names the nodes"
            }
            Rejection::NeedsProtocol => {
                "run `witan chain upgrade` once every validator has a release that supports it; start a local network \
                 with `witan testnet up --protocol latest`"
            }
        }
    }
}

/// Why the node can't serve now.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NotReady {
    /// It is catching up.
    Syncing,
    /// Fewer validators than a quorum are reachable.
    NoQuorum,
    /// What is to be proved is not decided everywhere, or not sealed, yet.
    Unproved,
}

impl NotReady {
    pub(crate) const ALL: [NotReady; 3] = [NotReady::Syncing, NotReady::NoQuorum, NotReady::Unproved];

    /// The name users meet.
    pub fn name(self) -> &'static str {
        match self {
            NotReady::Syncing => "SYNCING",
            NotReady::NoQuorum => "NO_QUORUM",
            NotReady::Unproved => "NOT_PROVED",
        }
    }
}

/// Why a strict read has no answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NoSnapshot {
    /// Transactions that are not decided yet held the keys for too long.
    Conflict,
    /// Not every group answered in time.
    Deadline,
}

impl NoSnapshot {
    const ALL: [NoSnapshot; 2] = [NoSnapshot::Conflict, NoSnapshot::Deadline];

    /// The name users meet.
    pub fn name(self) -> &'static str {
        match self {
            NoSnapshot::Conflict => "CONFLICT",
            NoSnapshot::Deadline => "DEADLINE",
        }
    }

    fn detail(self) -> &'static str {
        match self {
            NoSnapshot::Conflict => "its keys are locked by undecided transactions",
            NoSnapshot::Deadline => "a group did not respond in time",
        }
    }
}

/// The JSON-RPC error object.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ErrorView {
    /// The JSON-RPC error code.
    pub code: i32,
    /// A human-readable description.
    pub message: String,
    /// For Witan's own errors: `reason`, `retryable`, `hint` and error-specific fields. Other errors may have any data
    /// or none.
    #[serde(skip_serializing_if = "Value::is_null", default, deserialize_with = "any_json::deserialize")]
    pub data: Value,
}

impl From<&ErrorObjectOwned> for ErrorView {
    fn from(object: &ErrorObjectOwned) -> ErrorView {
        let data =
            object.data().and_then(|data| any_json::bounded(data.get()).and_then(serde_json::from_str).ok());
        let AnyJson(data) = data.unwrap_or_default();
        ErrorView { code: object.code(), message: object.message().to_owned(), data }
    }
}

/// What a method answers instead of a result.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RpcError {
    /// A parameter is missing, unknown or of the wrong kind.
    #[error("parameter `{parameter}`: expected {expected}{}", and_found(found.as_deref()))]
    BadParameter {
        /// Its name, or a path to a part of it.
        parameter: String,
        /// What was expected.
        expected: String,
        /// What was found instead, where that says more.
        found: Option<String>,
    },
    /// The transaction is refused.
    #[error("transaction rejected: {detail}")]
    Rejected {
        /// The reason.
        reason: Rejection,
        /// The same with the values concerned.
        detail: String,
    },
    /// The mempool has no room.
    #[error("the mempool is full, or does not drain fast enough")]
    MempoolFull {
        /// When to try again, in milliseconds.
        retry_after_ms: u64,
    },
    /// The wait ended before the step waited for.
    #[error("timed out waiting for transaction {tx_id}, which is {}{}", status.name(), if status.is_final() { "" } else { "; it may still commit" })]
    WaitTimeout {
        /// Which transaction.
        tx_id: TxId,
        /// The transaction's status.
        status: TransactionState,
    },
    /// There is no such block, transaction or group.
    #[error("{what} not found")]
    NotFound {
        /// What was asked for.
        what: String,
    },
    /// This node does not host the group.
    #[error("this node does not host group {group}{}", suggest_hosts(nodes))]
    NotHosted {
        /// The group.
        group: GroupId,
        /// The names of its other members. Those of a retired shard may have lost its ledger.
        nodes: Vec<String>,
    },
    /// The height is below what this node keeps.
    #[error("pruned: the oldest height kept is {oldest_height}")]
    Pruned {
        /// The oldest height it can answer.
        oldest_height: Height,
    },
    /// The height is above what this node has executed.
    #[error("the node has not reached that height; it is at {height}")]
    FutureHeight {
        /// Where it is.
        height: Height,
    },
    /// The node can't serve now.
    #[error("not ready: {detail}")]
    NotReady {
        /// The reason.
        reason: NotReady,
        /// The same with the numbers concerned.
        detail: String,
    },
    /// A cursor that this method did not give, or not for this query.
    #[error("the cursor does not belong to this query")]
    CursorInvalid,
    /// A strict read was given up.
    #[error("the strict read was aborted: {}", reason.detail())]
    ReadAborted {
        /// The reason.
        reason: NoSnapshot,
    },
    /// A release without it.
    #[error("this release does not support {what}")]
    Unsupported {
        /// What it lacks.
        what: String,
    },
    /// Too many requests from this address.
    #[error("too many requests from this address, or to this node")]
    RateLimited {
        /// When to try again, in milliseconds.
        retry_after_ms: u64,
    },
    /// The connection, or the node, has as many subscriptions as it may.
    #[error("too many subscriptions: {of} has reached its limit of {max}")]
    TooManySubscriptions {
        /// Whose limit it is.
        of: &'static str,
        /// The limit.
        max: usize,
    },
    /// A subscription over plain HTTP.
    #[error("{method} is a subscription, which requires WebSocket")]
    WebSocketOnly {
        /// Which method.
        method: String,
    },
    /// A bearer token is needed.
    #[error("a valid bearer token is required")]
    Unauthorized,
    /// A fault of the node.
    #[error("internal error: {detail}")]
    Internal {
        /// What failed.
        detail: String,
    },
    /// A position or cursor follows blocks that a recovery discarded, or predates a local network's revert or reset.
    #[error("a recovery, revert or reset abandoned the part of group {group}'s chain that was read")]
    Abandoned {
        /// The group.
        group: GroupId,
    },
    /// The token is valid, but its scopes or prefixes do not allow the request.
    #[error("access denied: {detail}")]
    Forbidden {
        /// What the request needs.
        detail: String,
    },
    /// A strict read needs a transaction, and this node has used up its budget for those.
    #[error(
        "the strict read needs a transaction, and this node's rpc.strict_read_bytes_per_minute is used up"
    )]
    ReadBudgetExhausted {
        /// When to try again, in milliseconds.
        retry_after_ms: u64,
    },
    /// The cursor of a consistent scan needs state that this node does not have.
    #[error("the scan's view has expired, or another node holds it")]
    ScanExpired,
}

impl RpcError {
    /// Who has too many subscriptions: all connections together.
    pub const NODE: &'static str = "the node";
    /// Who has too many subscriptions: the one that asked.
    pub const CONNECTION: &'static str = "the connection";
    /// Who has too many subscriptions: all connections from there.
    pub const ADDRESS: &'static str = "the address";

    /// A wrong parameter.
    pub fn parameter(parameter: impl Into<String>, expected: impl Into<String>) -> RpcError {
        RpcError::BadParameter { parameter: parameter.into(), expected: expected.into(), found: None }
    }

    /// A parameter that is not as it should be, with what was found instead.
    pub fn parameter_got(
        parameter: impl Into<String>,
        expected: impl Into<String>,
        found: impl Display,
    ) -> RpcError {
        let found = Some(found.to_string());
        RpcError::BadParameter { parameter: parameter.into(), expected: expected.into(), found }
    }

    /// A refused transaction.
    pub fn rejected(reason: Rejection, detail: impl Into<String>) -> RpcError {
        RpcError::Rejected { reason, detail: detail.into() }
    }

    /// Marks a rejection as not final, because another node may have kept the transaction. Other errors are unchanged.
    #[must_use]
    pub fn after_forwarding(self) -> RpcError {
        match self {
            RpcError::Rejected { reason, detail } if !detail.ends_with(MAY_STILL_COMMIT) => {
                RpcError::rejected(reason, detail + MAY_STILL_COMMIT)
            }
            other => other,
        }
    }

    /// Whether a submission that failed with this error had no effect and never will. Only `EXPIRED` also covers other
    /// submissions of the same transaction.
    pub fn rules_out_commit(&self) -> bool {
        match self {
            RpcError::Rejected { detail, .. } => !detail.ends_with(MAY_STILL_COMMIT),
            RpcError::WaitTimeout { status, .. } => {
                status.is_final() && *status != TransactionState::Committed
            }
            RpcError::BadParameter { .. }
            | RpcError::MempoolFull { .. }
            | RpcError::RateLimited { .. }
            | RpcError::Forbidden { .. }
            | RpcError::Unauthorized => true,
            _ => false,
        }
    }

    /// Something that is not there.
    pub fn not_found(what: impl Into<String>) -> RpcError {
        RpcError::NotFound { what: what.into() }
    }

    /// A fault of the node.
    pub fn internal(detail: impl Into<String>) -> RpcError {
        RpcError::Internal { detail: detail.into() }
    }

    /// The JSON-RPC error code.
    pub fn code(&self) -> i32 {
        match self {
            RpcError::BadParameter { .. } => -32602,
            RpcError::Rejected { .. } => -32020,
            RpcError::MempoolFull { .. } => -32022,
            RpcError::WaitTimeout { .. } => -32023,
            RpcError::ReadAborted { .. } => -32024,
            RpcError::NotFound { .. } | RpcError::NotHosted { .. } => -32030,
            RpcError::Pruned { .. } => -32031,
            RpcError::FutureHeight { .. } => -32032,
            RpcError::NotReady { .. } => -32033,
            RpcError::CursorInvalid | RpcError::ScanExpired => -32034,
            RpcError::Abandoned { .. } => -32035,
            RpcError::RateLimited { .. } | RpcError::ReadBudgetExhausted { .. } => -32040,
            RpcError::TooManySubscriptions { .. } => -32006,
            RpcError::WebSocketOnly { .. } => -32042,
            // Released clients know that a submission with this code had no effect.
            RpcError::Unauthorized | RpcError::Forbidden { .. } => -32041,
            RpcError::Unsupported { .. } => -32043,
            RpcError::Internal { .. } => -32603,
        }
    }

    /// The most specific name of what is wrong: `data.reason`.
    pub fn reason(&self) -> &'static str {
        match self {
            RpcError::BadParameter { .. } => "BAD_PARAMETER",
            RpcError::Rejected { reason, .. } => reason.name(),
            RpcError::MempoolFull { .. } => "MEMPOOL_FULL",
            RpcError::WaitTimeout { .. } => "WAIT_TIMEOUT",
            RpcError::ReadAborted { reason } => reason.name(),
            RpcError::NotFound { .. } | RpcError::NotHosted { .. } => "NOT_FOUND",
            RpcError::Pruned { .. } => "PRUNED",
            RpcError::FutureHeight { .. } => "FUTURE_HEIGHT",
            RpcError::NotReady { reason, .. } => reason.name(),
            RpcError::CursorInvalid | RpcError::ScanExpired => "CURSOR_INVALID",
            RpcError::Abandoned { .. } => "ABANDONED",
            RpcError::RateLimited { .. } | RpcError::ReadBudgetExhausted { .. } => "RATE_LIMITED",
            RpcError::TooManySubscriptions { .. } => "TOO_MANY_SUBSCRIPTIONS",
            RpcError::WebSocketOnly { .. } => "WEBSOCKET_ONLY",
            RpcError::Unauthorized => "UNAUTHORIZED",
            RpcError::Forbidden { .. } => "FORBIDDEN",
            RpcError::Unsupported { .. } => "UNSUPPORTED",
            RpcError::Internal { .. } => "INTERNAL",
        }
    }

    /// Whether the very same request may succeed later.
    pub fn retryable(&self) -> bool {
        match self {
            RpcError::MempoolFull { .. }
            | RpcError::WaitTimeout { .. }
            | RpcError::ReadAborted { .. }
            | RpcError::FutureHeight { .. }
            | RpcError::NotReady { .. }
            | RpcError::TooManySubscriptions { .. }
            | RpcError::ReadBudgetExhausted { .. }
            | RpcError::RateLimited { .. } => true,
            RpcError::BadParameter { .. }
            | RpcError::Rejected { .. }
            | RpcError::NotFound { .. }
            | RpcError::NotHosted { .. }
            | RpcError::Pruned { .. }
            | RpcError::CursorInvalid
            | RpcError::ScanExpired
            | RpcError::Abandoned { .. }
            | RpcError::WebSocketOnly { .. }
            | RpcError::Unauthorized
            | RpcError::Forbidden { .. }
            | RpcError::Unsupported { .. }
            | RpcError::Internal { .. } => false,
        }
    }

    /// The next step.
    pub fn hint(&self) -> &'static str {
        match self {
            RpcError::BadParameter { .. } => "rpc.discover lists every method with its parameters",
            RpcError::Rejected { .. } if !self.rules_out_commit() => {
                "submit the same bytes again, and sign a replacement only once they are reported as expired"
            }
            RpcError::Rejected { reason, .. } => reason.hint(),
            RpcError::MempoolFull { .. } => "submit the same bytes again after retryAfterMs",
            RpcError::WaitTimeout { .. } => "call tx_get, or submit the same bytes again",
            RpcError::ReadAborted { .. } => {
                "retry, or read without strict to get this node's latest executed value immediately"
            }
            RpcError::NotFound { .. } => "see node_status for this node's groups and heights",
            RpcError::NotHosted { .. } => {
                "send the request to a node that hosts the group, or set node.follow; this node forwards only value reads and \
                 transactions. A retired shard is not in snapshots, so restored nodes lack it"
            }
            RpcError::Pruned { .. } => {
                "request oldestHeight or above, or use a node that keeps more history. No node has a key's heights from \
                 before a slot move brought it to its shard"
            }
            RpcError::FutureHeight { .. } => "retry once node_status shows that height",
            RpcError::NotReady { reason: NotReady::Unproved, .. } => {
                "retry shortly: each block is sealed right after it executes, and tx_submit with wait \
                 \"applied\" waits for all groups"
            }
            // A node can be ready while a group that it does not host has no quorum.
            RpcError::NotReady { reason: NotReady::NoQuorum, .. } => {
                "retry once the group has a quorum; `witan explain` names the missing members"
            }
            RpcError::NotReady { .. } => "retry once /readyz returns 200; until then it lists the reasons",
            RpcError::CursorInvalid | RpcError::ScanExpired => "start again without a cursor",
            RpcError::Abandoned { .. } => {
                "earlier results may be undone: read the state again, without positions or a cursor"
            }
            RpcError::RateLimited { .. } => {
                "retry after retryAfterMs, and use tx_submitBatch to send transactions in bulk"
            }
            RpcError::ReadBudgetExhausted { .. } => {
                "retry after retryAfterMs, or use a node that hosts the keys' shards"
            }
            RpcError::TooManySubscriptions { .. } => "unsubscribe from one, or open another connection",
            RpcError::WebSocketOnly { .. } => "connect over WebSocket (ws://.../ws) and call it there",
            RpcError::Unauthorized => {
                "the token is missing, revoked or unknown to this node; Authorization: Bearer <token> must carry its \
                 rpc.auth token or one that `witan token list` names there"
            }
            RpcError::Forbidden { .. } => {
                "`witan token list` on the node shows each token's scopes and prefixes"
            }
            RpcError::Unsupported { .. } => {
                "nothing is ever removed: copy data/ledger of a stopped node instead, and never data/consensus, of which an old copy \
                 makes a validator forget its votes"
            }
            RpcError::Internal { .. } => "see the node's log",
        }
    }

    /// The whole `data` object.
    fn data(&self) -> Value {
        let mut data = match self {
            RpcError::BadParameter { parameter, expected, found } => match found {
                Some(found) => json!({"parameter": parameter, "expected": expected, "found": found}),
                None => json!({"parameter": parameter, "expected": expected}),
            },
            RpcError::Rejected { detail, .. } if !self.rules_out_commit() => {
                json!({ "detail": detail, "mayStillCommit": true })
            }
            RpcError::Rejected { detail, .. }
            | RpcError::NotReady { detail, .. }
            | RpcError::Forbidden { detail }
            | RpcError::Internal { detail } => {
                json!({ "detail": detail })
            }
            RpcError::MempoolFull { retry_after_ms } | RpcError::RateLimited { retry_after_ms } => {
                json!({ "retryAfterMs": retry_after_ms })
            }
            RpcError::ReadBudgetExhausted { retry_after_ms } => {
                json!({ "retryAfterMs": retry_after_ms, "of": Self::NODE })
            }
            RpcError::ScanExpired => json!({ "expired": true }),
            RpcError::WaitTimeout { tx_id, status } => json!({"txId": tx_id.to_string(), "status": status}),
            RpcError::NotFound { what } | RpcError::Unsupported { what } => json!({ "what": what }),
            RpcError::NotHosted { group, nodes } => json!({ "group": group, "nodes": nodes }),
            RpcError::Abandoned { group } => json!({ "group": group }),
            RpcError::Pruned { oldest_height } => json!({ "oldestHeight": oldest_height }),
            RpcError::FutureHeight { height } => json!({ "height": height }),
            RpcError::TooManySubscriptions { of, max } => json!({ "of": of, "max": max }),
            RpcError::WebSocketOnly { method } => json!({ "method": method }),
            RpcError::ReadAborted { .. } | RpcError::CursorInvalid | RpcError::Unauthorized => json!({}),
        };
        if let Value::Object(data) = &mut data {
            data.insert("reason".into(), self.reason().into());
            data.insert("retryable".into(), self.retryable().into());
            data.insert("hint".into(), self.hint().into());
        }
        data
    }
}

fn suggest_hosts(nodes: &[String]) -> String {
    if nodes.is_empty() {
        ", which has no other member".into()
    } else {
        format!("; try {}", nodes.join(", "))
    }
}

/// The end of a sentence that says what was expected.
pub(crate) fn and_found(found: Option<&str>) -> String {
    found.map_or(String::new(), |found| format!(", got {found}"))
}

impl From<RpcError> for ErrorObjectOwned {
    fn from(error: RpcError) -> ErrorObjectOwned {
        ErrorObjectOwned::owned(error.code(), error.to_string(), Some(error.data()))
    }
}

impl From<RpcError> for ErrorView {
    fn from(error: RpcError) -> ErrorView {
        ErrorView { code: error.code(), message: error.to_string(), data: error.data() }
    }
}

impl From<TransactionError> for RpcError {
    fn from(error: TransactionError) -> RpcError {
        let reason = match &error {
            TransactionError::TooLarge(_)
            | TransactionError::ValueTooLarge(_)
            | TransactionError::CodeTooLarge(_)
            | TransactionError::InputTooLarge(_) => Rejection::TooLarge,
            TransactionError::NobodysAccount(_)
            | TransactionError::Ttl(_)
            | TransactionError::EmptyBounds(_)
            | TransactionError::TooManyContractOps(_)
            | TransactionError::TooMuchFuel(_)
            | TransactionError::MethodName(_)
            | TransactionError::NoOps
            | TransactionError::TooMany { .. }
            | TransactionError::ApproveAlone
            | TransactionError::ForceAlone
            | TransactionError::EmptyList
            | TransactionError::KeyLength(_) => Rejection::Malformed,
            TransactionError::ForbiddenKey(key) if key.is_reserved() => {
                let key = write_hex(&key.0);
                let detail = format!("key {key} is reserved because it starts with a zero byte");
                return RpcError::rejected(Rejection::ForbiddenKey, detail);
            }
            TransactionError::ForbiddenKey(_) => Rejection::ForbiddenKey,
        };
        RpcError::rejected(reason, error.to_string())
    }
}

impl From<CodecError> for RpcError {
    fn from(error: CodecError) -> RpcError {
        // The codec refuses a value above its limit while reading it, before the form of the transaction is judged.
        let value_limit = format!(", above {}", witan_types::transaction::MAX_VALUE_BYTES);
        let reason = match &error {
            CodecError::TooLong { .. } => Rejection::TooLarge,
            CodecError::Malformed(why) if why.ends_with(&value_limit) => Rejection::TooLarge,
            CodecError::Malformed(_) => Rejection::Malformed,
        };
        RpcError::rejected(reason, error.to_string())
    }
}

#[cfg(test)]
mod tests;

//! What applications are asked and what they reply, as JSON lines on their standard streams.

use crate::bank::Transfer;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use witan_rpc::{Wait, text};
use witan_types::{Check, Key, Op};

/// The prefix of all keys but those of the [`bank`](crate::bank) and the [`tokens`](crate::tokens).
pub(crate) const PREFIX: &str = "app/";
/// The only key with that prefix that is not a list.
pub(crate) const LOCK: &str = "app/lock";
/// The reason for refusing a position in a block that a recovery has discarded.
const ABANDONED: &str = "ABANDONED";

#[derive(Serialize, Deserialize)]
pub(crate) struct RequestLine {
    pub(crate) id: u64,
    /// URLs in failover order. A call without failover uses the first.
    pub(crate) nodes: Vec<String>,
    pub(crate) request: Request,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ReplyLine {
    pub(crate) id: u64,
    pub(crate) reply: Reply,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub(crate) enum Request {
    /// Signs and submits a transaction.
    Write {
        plan: Plan,
    },
    /// Submits a signed transaction, perhaps not for the first time.
    Submit {
        plan: Plan,
        signed: Signed,
        wait: Wait,
    },
    Status {
        plan: Plan,
        tx_id: String,
    },
    Read {
        keys: Vec<String>,
        strict: bool,
    },
    /// Signs and submits a transfer.
    Transfer {
        transfer: Transfer,
    },
    /// Reads all counters of a round strictly.
    ReadCounters {
        round: u64,
    },
    /// Scans the counters of a round consistently, in pages of `limit` keys.
    ScanCounters {
        round: u64,
        limit: u32,
        reverse: bool,
    },
    /// Calls `transfer` of both tokens with this hex input, in one transaction with estimated fuel. `number` and
    /// `across_shards` are for the judge, as `round` is below.
    Pay {
        number: u64,
        tokens: [String; 2],
        input: String,
        across_shards: bool,
    },
    /// Queries `balance` with this hex input.
    QueryBalance {
        round: u64,
        token: String,
        input: String,
    },
    /// Reads the hex keys of two balances strictly.
    ReadBalances {
        round: u64,
        keys: [String; 2],
    },
    /// Scans all balances consistently.
    ScanBalances {
        tokens: [String; 2],
    },
    /// Replaces the trust anchor, which is genesis at first.
    Trust {
        checkpoint: Value,
    },
    /// Fetches a proof, and verifies it from the trust anchor.
    Prove {
        key: String,
    },
    ProveOutcome {
        plan: Plan,
        tx_id: String,
    },
    /// Verifies a state proof offline. `defect` is for the judge.
    Verify {
        key: String,
        proof: String,
        epoch_proof: String,
        checkpoint: Value,
        defect: Option<Defect>,
    },
    /// An application has at most one lease, to which `Hold` and `Release` refer.
    Lock {
        key: String,
        ttl_ms: u64,
        wait_ms: u64,
    },
    /// Waits, and then reports whether the lease is still held.
    Hold {
        wait_ms: u64,
    },
    Release,
    /// Scans a prefix consistently.
    Scan {
        prefix: String,
    },
    /// Collects changes for a while. With `open`, it first replaces the prefix's subscription with one from `positions`.
    Follow {
        prefix: String,
        open: bool,
        positions: Option<Value>,
        wait_ms: u64,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "camelCase")]
pub(crate) enum Reply {
    Outcome {
        status: Status,
        reason: Option<String>,
        reads: Vec<Entry>,
    },
    Entries {
        entries: Vec<Entry>,
    },
    Counters {
        counters: Vec<Counter>,
        /// The number of shards in the view, or 0 if a read fell back to a transaction.
        shards: usize,
    },
    Balances {
        balances: Vec<Amount>,
    },
    Books {
        books: [Book; 2],
    },
    Done,
    /// The verifier rejected a proof.
    Invalid {
        reason: String,
    },
    Lease {
        token: Version,
        text: String,
    },
    Held {
        held: bool,
    },
    Scanned {
        entries: Vec<Entry>,
        positions: Value,
    },
    Changes {
        changes: Vec<Change>,
        positions: Option<Value>,
        error: Option<Failure>,
    },
    /// The call failed, and claims nothing.
    Error(Failure),
}

impl Reply {
    pub(crate) fn is_abandoned(&self) -> bool {
        matches!(self, Reply::Error(error) | Reply::Changes { error: Some(error), .. } if error.is_abandoned())
    }
}

/// A transaction: it appends its unique `item` to some lists, and then reads some.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Plan {
    pub(crate) item: u64,
    pub(crate) appends: Vec<String>,
    pub(crate) gets: Vec<String>,
    pub(crate) guard: Option<Guard>,
}

impl Plan {
    pub(crate) fn checks(&self) -> Vec<Check> {
        let check = |guard: &Guard| Check::Version { key: key_of(&guard.key), version: guard.version.0 };
        self.guard.iter().map(check).collect()
    }

    pub(crate) fn ops(&self) -> Vec<Op> {
        let item = self.item.to_string().into_bytes();
        let appends = self.appends.iter().map(|key| Op::Append { key: key_of(key), item: item.clone() });
        appends.chain(self.gets.iter().map(|key| Op::Get { key: key_of(key) })).collect()
    }
}

fn key_of(text: &str) -> Key {
    Key(text.as_bytes().to_vec())
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Guard {
    pub(crate) key: String,
    pub(crate) version: Version,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) struct Version(#[serde(with = "text")] pub(crate) u128);

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Signed {
    pub(crate) tx_id: String,
    pub(crate) tx: String,
    pub(crate) expires_at_ms: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Status {
    Committed,
    #[serde(alias = "aborted")]
    Failed,
    Expired,
    /// This submission had no effect. Others may have.
    Rejected,
    #[serde(alias = "accepted", alias = "pending")]
    Unknown,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) key: String,
    /// Empty unless the key holds a list.
    pub(crate) items: Vec<u64>,
    /// `None` if it was flagged as provisional.
    pub(crate) version: Option<Version>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Counter {
    pub(crate) key: String,
    /// `None` if the key is absent.
    pub(crate) value: Option<i64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Amount(#[serde(with = "text")] pub(crate) u128);

/// All balances of a token.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Book {
    /// Each round with the balance of its recipient.
    pub(crate) paid: Vec<(u64, Amount)>,
    /// The sum of the other balances.
    pub(crate) unpaid: Amount,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Change {
    pub(crate) entry: Entry,
    pub(crate) previous: Entry,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Failure {
    /// The node's reason, if the error came from a node.
    pub(crate) reason: Option<String>,
    pub(crate) message: String,
}

impl Failure {
    pub(crate) fn is_abandoned(&self) -> bool {
        self.reason.as_deref() == Some(ABANDONED)
    }
}

/// Why a verifier must reject a proof.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Defect {
    Altered,
    /// Its epoch ended before the checkpoint.
    Retired,
}

//! The column families of the ledger, and the access patterns by which families are tuned.

/// The access pattern of a column family, which determines its tuning.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    /// Written and read in order, and deleted soon.
    Log,
    /// Point lookups for every block. Grows with the current state, not with the chain.
    State,
    /// Point lookups. Grows with the chain.
    Lookup,
    /// Small values, read by range scans.
    Order,
    /// Large, already compressed values, written in key order.
    Sequence,
    /// A low volume of data.
    Small,
}

/// A column family's name and access pattern.
pub(crate) type Family = (&'static str, Shape);

pub(crate) const FAMILIES: [Family; 11] = [
    ("default", Shape::Small),
    (STATE, Shape::State),
    (CHANGES, Shape::Sequence),
    (HISTORY, Shape::Order),
    (BLOCKS, Shape::Sequence),
    (RECEIPTS, Shape::Sequence),
    (TRANSACTIONS, Shape::Lookup),
    (ACCOUNTS, Shape::Order),
    (OUTCOMES, Shape::Small),
    (SEALS, Shape::Small),
    (HEADERS, Shape::Small),
];

/// The current state: each key's newest entry, or a reference to that entry in [`CHANGES`]. Also holds undo records,
/// which revert recent blocks' changes to reserved keys (the keys of the ledger's internal records).
pub(crate) const STATE: &str = "state";
/// Each block's changes, keyed by height. An item is a key with its new entry, its deletion or a list delta. Reserved
/// keys are omitted, because their history is never queried.
pub(crate) const CHANGES: &str = "changes";
/// The history index: maps a key and a height (inverted, to sort newest first) to an item in [`CHANGES`]. Pruning keeps
/// only a key's newest version from the pruned blocks, unless that is a deletion, and moves its entry into the index.
pub(crate) const HISTORY: &str = "history";
/// Compressed blocks by height, without the values that are in [`CHANGES`]. Formats below 11 omit only large values.
pub(crate) const BLOCKS: &str = "blocks";
/// Each block's receipts, keyed by height. An item is the 32-byte signer followed by the receipt.
pub(crate) const RECEIPTS: &str = "receipts";
/// The transaction index: maps a transaction id to the height and location of its receipt.
pub(crate) const TRANSACTIONS: &str = "transactions";
/// The account index: maps an account and an inverted height to the locations of the account's receipts in that block.
pub(crate) const ACCOUNTS: &str = "accounts";
/// Execution outcomes, keyed by height.
pub(crate) const OUTCOMES: &str = "outcomes";
/// Seals (execution outcomes signed by a quorum), keyed by height.
pub(crate) const SEALS: &str = "seals";
/// Block headers, keyed by height.
pub(crate) const HEADERS: &str = "headers";

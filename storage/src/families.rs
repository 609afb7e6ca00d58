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

/// The current state: each key's newest entry, or a reference to that entry in [`CHANGES`]. Also holds the undo records
/// for recent blocks' changes to reserved keys.
pub(crate) const STATE: &str = "state";
/// Each block's changes, keyed by height. An item is a key with its new entry, its deletion or a list delta. Reserved
/// keys are omitted, because their history is never queried.
pub(crate) const CHANGES: &str = "changes";
/// The history index: maps a key and an inverted height to an item of that block's changes. Of a key's versions below
/// the pruning floor, only the newest remains (unless it is a deletion), with its entry stored in the index itself.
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
/// Seals, keyed by height.
pub(crate) const SEALS: &str = "seals";
/// Block headers, keyed by height.
pub(crate) const HEADERS: &str = "headers";

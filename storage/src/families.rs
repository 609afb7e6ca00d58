//! The column families of the ledger, and the access patterns by which families are tuned.

/// What a column family holds, as far as it matters for tuning.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    /// Written and read in order, and deleted soon.
    Log,
    /// Looked up by whole key for every block; as much as there is now.
    State,
    /// Looked up by whole key.
    Lookup,
    /// Small values, read from a key on.
    Order,
    /// Large values that come in the order of their keys, compressed already.
    Sequence,
    /// A little.
    Small,
}

/// One column family: its name and what it holds.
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

/// Newest entry of each key or a reference to it, and the undo records of recent blocks' reserved keys.
pub(crate) const STATE: &str = "state";
/// By height: what each block changed, as items: a key, and its new entry unless it is gone, or what came to a list. Reserved keys are left out: nobody
/// reads what a group remembered once.
pub(crate) const CHANGES: &str = "changes";
/// By key and inverted height: which item of the block's changes says what the key held from then on. Below the floor, only
/// a live key's latest version remains, and the value is its entry itself.
pub(crate) const HISTORY: &str = "history";
/// By height, compressed, without the values that are among the changes. Below format 11, only large ones are left out.
pub(crate) const BLOCKS: &str = "blocks";
/// By height, as items: who signed the transaction, in 32 bytes, and its receipt.
pub(crate) const RECEIPTS: &str = "receipts";
/// By transaction id: height, and which item of the block's receipts is its own.
pub(crate) const TRANSACTIONS: &str = "transactions";
/// By account and inverted height: which items of the block's receipts concern the account.
pub(crate) const ACCOUNTS: &str = "accounts";
/// By height.
pub(crate) const OUTCOMES: &str = "outcomes";
/// By height.
pub(crate) const SEALS: &str = "seals";
/// By height.
pub(crate) const HEADERS: &str = "headers";

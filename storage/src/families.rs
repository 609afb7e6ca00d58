//! The column families of the ledger, and the access patterns by which families are tuned.

/// The access pattern of a column family, which determines its tuning.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    /// Records are written and read in order, and are deleted soon after they are written.
    Log,
    /// Read by point lookups whenever a block executes. The size depends on the current state, not on the chain's
    /// length.
    State,
    /// The family is read by point lookups, and grows with the chain.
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

/// The current state: maps each key to its newest entry, or to the location of that entry in [`CHANGES`].
///
/// This family also holds an undo record for each recent block. When a block changes the ledger's internal keys, its
/// undo record keeps their previous values.
pub(crate) const STATE: &str = "state";
/// Each block's state changes, keyed by height. A change names a key, and holds the key's new entry, a deletion, or the
/// items appended to the key's list. Changes to the ledger's internal keys are omitted, because the history of those
/// keys is never queried.
pub(crate) const CHANGES: &str = "changes";
/// The history index: maps (key, height) to the location of that change in [`CHANGES`]. The height's bits are inverted,
/// so that the newest version sorts first.
///
/// Pruning keeps only each key's newest version among the pruned blocks, and copies that version into the index itself.
/// If that version is a deletion, it is dropped too.
pub(crate) const HISTORY: &str = "history";
/// Compressed blocks, keyed by height. A stored block omits the values that [`CHANGES`] already holds. In ledger
/// formats below 11, it omits such values only if they are large.
pub(crate) const BLOCKS: &str = "blocks";
/// Each block's receipts, keyed by height. Each receipt is prefixed with the 32-byte account that signed its
/// transaction.
pub(crate) const RECEIPTS: &str = "receipts";
/// The transaction index: maps a transaction id to the height and location of its receipt.
pub(crate) const TRANSACTIONS: &str = "transactions";
/// The account index: maps (account, height) to the locations of the account's receipts in the block at that height.
/// The height's bits are inverted, so that the newest block sorts first.
pub(crate) const ACCOUNTS: &str = "accounts";
/// Execution outcomes, keyed by height.
pub(crate) const OUTCOMES: &str = "outcomes";
/// Seals (execution outcomes signed by a quorum), keyed by height.
pub(crate) const SEALS: &str = "seals";
/// Block headers, keyed by height.
pub(crate) const HEADERS: &str = "headers";

//! Which keys and groups a transaction concerns.

use std::borrow::Cow;
use witan_types::{Check, GroupId, Key, Op, Transaction};

/// Every key that a transaction reads or writes, balances included.
pub fn keys(transaction: &Transaction) -> impl Iterator<Item = Cow<'_, Key>> {
    let checked = transaction.checks.iter().map(Check::key);
    let pays = transaction.ops.iter().any(|op| matches!(op, Op::Transfer { .. }));
    let payer = pays.then(|| Cow::Owned(Key::balance_of(&transaction.signer)));
    let used = transaction.ops.iter().filter_map(|op| match op {
        Op::Get { key } => Some(Cow::Borrowed(key)),
        Op::Transfer { to, .. } => Some(Cow::Owned(Key::balance_of(to))),
        _ => op.written_key().map(Cow::Borrowed),
    });
    checked.chain(payer).chain(used)
}

/// The groups that a transaction concerns, the one that takes it in first, others as often as it uses a key of theirs;
/// `owner` says whose a key is. An approval of a change uses no key, and is the root group's.
pub fn groups_of(
    transaction: &Transaction,
    owner: impl Fn(&Key) -> GroupId,
) -> impl Iterator<Item = GroupId> {
    let is_approval = |op: &Op| matches!(op, Op::Approve { .. });
    let root = transaction.ops.iter().any(is_approval).then_some(GroupId::ROOT);
    keys(transaction).map(move |key| owner(&key)).chain(root)
}

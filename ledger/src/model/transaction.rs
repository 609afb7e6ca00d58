//! What follows from a transaction alone: its keys, its groups, and the size of its reads.

use super::value::{Entry, Read};
use std::borrow::Cow;
use std::fmt::Debug;
use witan_types::contract::descriptor_key;
use witan_types::transaction::{MAX_CHECKS, MAX_OPS};
use witan_types::{Account, Check, GroupId, Key, Op, Transaction};

/// The most keys that one transaction uses: one for each check and op, and the signer's balance. A contract op has
/// two, and counts twice.
pub const MAX_KEYS: usize = MAX_CHECKS + MAX_OPS + 1;
/// The most bytes that the gets of one transaction may return, keys and versions included.
pub const MAX_READ_BYTES: usize = 256 * 1024;
/// The encoded size of a read without its key and entry: the key's length and the entry's tag.
pub(crate) const READ_BYTES: usize = 5;

/// The groups in which a transaction executes, as seen from one group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Place {
    /// In this group alone.
    Here,
    /// In this group as the coordinator, and in these others, in ascending order.
    Across(Vec<GroupId>),
    /// Another group owns its first key.
    Elsewhere,
}

/// Every key that a transaction reads or writes, balances included. A contract's descriptor stands for all its keys.
pub fn keys(transaction: &Transaction) -> impl Iterator<Item = Cow<'_, Key>> {
    let checked = transaction.conditions().map(Check::key);
    let pays = transaction.ops.iter().any(|op| matches!(op, Op::Transfer { .. }));
    let payer = pays.then(|| Cow::Owned(Key::balance_of(&transaction.signer)));
    let used = transaction.ops.iter().filter_map(|op| match op {
        Op::Deploy { .. } | Op::Upgrade { .. } | Op::Call { .. } => returned_key(transaction, op),
        Op::Get { key }
        | Op::Put { key, .. }
        | Op::Delete { key }
        | Op::Append { key, .. }
        | Op::Add { key, .. }
        | Op::PutExpiring { key, .. }
        | Op::Renew { key, .. }
        | Op::AddBounded { key, .. }
        | Op::Force { key, .. } => Some(Cow::Borrowed(key)),
        Op::ForceContract { contract, .. } => Some(Cow::Owned(descriptor_key(contract))),
        Op::Transfer { to, .. } => Some(Cow::Owned(Key::balance_of(to))),
        Op::Approve { .. } => None,
    });
    // The balances of calls come last, so that the contract's shard coordinates a call.
    let paid = || transaction.ops.iter().filter_map(paid_contract);
    let caller = (!pays && paid().next().is_some()).then_some(&transaction.signer);
    let balances = paid().chain(caller).map(|account| Cow::Owned(Key::balance_of(account)));
    checked.chain(payer).chain(used).chain(balances)
}

/// The contract of a call with a deposit or a withdrawal.
fn paid_contract(op: &Op) -> Option<&Account> {
    match op {
        Op::Call { contract, deposit, withdraw, .. } if *deposit > 0 || *withdraw > 0 => Some(contract),
        _ => None,
    }
}

/// The payer, the recipient and the amount of a call's deposit and then of its withdrawal, unless they are 0.
pub(crate) fn payments<'a>(
    signer: &'a Account,
    op: &'a Op,
) -> impl Iterator<Item = (&'a Account, &'a Account, u128)> {
    let both = match op {
        Op::Call { contract, deposit, withdraw, .. } => {
            Some([(signer, contract, *deposit), (contract, signer, *withdraw)])
        }
        _ => None,
    };
    both.into_iter().flatten().filter(|(.., amount)| *amount > 0)
}

/// For an op that adds a read to the receipt: a key of the shard that returns it.
pub(crate) fn returned_key<'a>(transaction: &Transaction, op: &'a Op) -> Option<Cow<'a, Key>> {
    match op {
        Op::Get { key } => Some(Cow::Borrowed(key)),
        _ => op.contract(&transaction.signer).map(|contract| Cow::Owned(descriptor_key(&contract))),
    }
}

/// Whether a transaction's receipt has reads if it commits.
pub(crate) fn has_reads(transaction: &Transaction) -> bool {
    transaction.ops.iter().any(|op| matches!(op, Op::Get { .. }) || op.fuel().is_some())
}

/// The owner of each key of a transaction, so the first is its coordinator. An approval uses no key, and belongs to the
/// root group.
pub fn groups_of(
    transaction: &Transaction,
    owner: impl Fn(&Key) -> GroupId,
) -> impl Iterator<Item = GroupId> {
    let is_approval = |op: &Op| matches!(op, Op::Approve { .. });
    let root = transaction.ops.iter().any(is_approval).then_some(GroupId::ROOT);
    keys(transaction).map(move |key| owner(&key)).chain(root)
}

pub(crate) fn is_read_only(transaction: &Transaction) -> bool {
    transaction.ops.iter().all(|op| matches!(op, Op::Get { .. }))
}

/// The encoded size of these reads.
pub(crate) fn reads_size(reads: &[Read]) -> usize {
    reads.iter().map(|read| read_size(&read.key, read.entry.as_ref())).sum()
}

/// The bytes that one read counts toward [`MAX_READ_BYTES`].
pub fn read_size(key: &Key, entry: Option<&Entry>) -> usize {
    READ_BYTES + key.0.len() + entry.map_or(0, Entry::size)
}

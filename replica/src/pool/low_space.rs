//! The transactions that are refused while disks are nearly full.
//!
//! The rule applies only where a transaction enters its group. One that a member has admitted is never refused, because
//! a leader that dropped it would look faulty to the others.

use crate::context::Context;
use crate::event::LowSpace;
use witan_ledger::execute::groups_of;
use witan_ledger::{Origin, Store};
use witan_types::action::SlotAssignment;
use witan_types::{Action, Check, IdentifiedTransaction, Key, NodeId, Op, Transaction};

/// The maximum bytes of values in the checks of a delete or renewal, since its block stores them.
const MAX_CHECKED_BYTES: usize = 4 * 1024;

/// Whether to refuse a transaction. One that has run or expired gets its usual answer.
pub(super) fn refuses<S: Store>(
    space: &LowSpace,
    cx: &Context<S>,
    origin: Origin,
    tx: &IdentifiedTransaction,
) -> bool {
    let transaction = &tx.transaction;
    // Another member would admit a peer's transaction, so this node's disk alone is no reason to refuse it.
    let (sender, is_low) = match origin {
        Origin::Peer(node) => (node, false),
        Origin::Local | Origin::Client(_) => (cx.members.own_node(), space.is_local),
    };
    if (!is_low && space.groups.is_empty())
        || cx.ledger.is_seen(tx)
        || transaction.expires_at_ms <= cx.ledger.tip().time_ms
    {
        return false;
    }
    // Every node stores the root group, and a move writes the slots' data to its target.
    if transaction.approves().is_some() {
        return !cx.ledger.governs(transaction.signer)
            || moved_slots(transaction).iter().any(|range| space.groups.contains(&range.to));
    }
    let mut groups = groups_of(transaction, |key| cx.directory.slots().owner(key));
    (is_low || groups.any(|group| space.groups.contains(&group)))
        && !is_strict_read(transaction, sender)
        && !deletes_or_renews(cx, transaction)
}

fn moved_slots(transaction: &Transaction) -> &[SlotAssignment] {
    match transaction.action() {
        Some(
            Action::MoveSlots { ranges }
            | Action::DrainShard { ranges, .. }
            | Action::Rebalance { ranges, .. },
        ) => ranges,
        _ => &[],
    }
}

/// Nodes sign strict reads with their network identity.
fn is_strict_read(transaction: &Transaction, sender: NodeId) -> bool {
    transaction.signer.0.0 == sender.0.0
        && transaction.checks.is_empty()
        && transaction.ops.iter().all(|op| matches!(op, Op::Get { .. }))
}

/// Whether a transaction only deletes or renews keys, of which one may exist, and reads no others.
fn deletes_or_renews<S: Store>(cx: &Context<S>, transaction: &Transaction) -> bool {
    let written = || transaction.ops.iter().filter_map(Op::written_key);
    let is_allowed = |op: &Op| match op {
        Op::Get { key } => written().any(|it| it == key),
        other => matches!(other, Op::Delete { .. } | Op::Renew { .. }),
    };
    let checked_bytes = |check: &Check| if let Check::Value { value, .. } = check { value.len() } else { 0 };
    // The holder of a lost lock learns of the loss from its failed guard.
    let conditions: Vec<&Check> = transaction.conditions().collect();
    let is_guarded =
        |key: &Key| matches!(conditions.as_slice(), [Check::Version { key: it, .. }] if it == key);
    let may_exist = |key: &Key| {
        cx.directory.slots().owner(key) != cx.ledger.tip().group
            || cx.ledger.is_elsewhere(transaction)
            || cx.ledger.entry(key).is_some()
    };
    transaction.ops.iter().all(is_allowed)
        && transaction.checks.iter().map(checked_bytes).sum::<usize>() <= MAX_CHECKED_BYTES
        && written().any(|key| is_guarded(key) || may_exist(key))
}

//! What several commands derive from a node's answers.

use crate::context::Context;
use witan_ledger::SlotMap;
use witan_ledger::configuration::{WriteRule, WriteRules};
use witan_rpc::{ReadPoint, ShardView, WriteRuleList, WriteRuleView};
use witan_types::GroupId;

pub(crate) fn place(at: &ReadPoint) -> String {
    format!("after block {} of group {}", at.height, at.group)
}

pub(crate) fn warn_if_out_of_touch(is_out_of_touch: bool, context: &Context) {
    if is_out_of_touch {
        context.output.warn(
            "the node is out of touch with a quorum, so this result may be stale, or lost in a recovery. \
             Read from another node with --rpc.",
        );
    }
}

pub(crate) fn rules_of(listed: &WriteRuleList) -> WriteRules {
    let rule = |view: &WriteRuleView| WriteRule {
        prefix: view.prefix.to_vec(),
        writers: view.writers.iter().map(|writer| writer.0).collect(),
    };
    WriteRules(listed.items.iter().map(rule).collect())
}

/// Builds the slot map from the result of `shard_list`.
pub(crate) fn slot_map(shards: &[ShardView]) -> SlotMap {
    SlotMap::from_fn(|slot| {
        let owns = |shard: &&ShardView| shard.slots.iter().any(|it| (it.first..=it.last).contains(&slot));
        shards.iter().rfind(owns).map_or(GroupId::ROOT, |shard| shard.group)
    })
}

//! What people read of light blocks and epochs.

use crate::output::lines;
use crate::support::clock::date;
use crate::support::names::Names;
use crate::support::text::plural;
use witan_rpc::{EpochView, LightBlockView};
use witan_types::GroupId;

pub(super) async fn describe_block(block: &LightBlockView, names: &mut Names<'_>) -> String {
    format!(
        "block {} of group {}, epoch {}, sealed by {}\nid          {}\nparent      {}\ntime        {}\n\
         state root  {}",
        block.height,
        block.group,
        block.epoch,
        names.of(block.epoch, &block.signers).await,
        block.block_id,
        block.parent,
        date(block.time_ms),
        block.state_root
    )
}

pub(super) fn describe_epoch(epoch: &EpochView) -> String {
    let until = match epoch.last_height {
        Some(height) if epoch.end_unconfirmed => format!(
            "has ended. Its record names block {height}, which a replaced recovery may have changed: ask a node that hosts \
             the shard, without --prove"
        ),
        Some(height) => format!("ended with block {height}"),
        None if epoch.drained => "ended when the shard was drained".into(),
        None if epoch.proof.is_some() && epoch.group != GroupId::ROOT => {
            "is active, unless the shard was drained".into()
        }
        None => "is active".into(),
    };
    let head = format!(
        "epoch {} of group {}: {} ({}), quorum {} of {}; it {until}",
        epoch.epoch,
        epoch.group,
        epoch.engine,
        epoch.faults,
        epoch.quorum,
        plural(epoch.members.len(), "member")
    );
    let members = epoch.members.iter().map(|it| format!("  {}  {}  {}", it.index, it.name, it.key));
    lines([head, format!("hash  {}", epoch.hash)].into_iter().chain(members))
}

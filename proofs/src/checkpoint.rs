//! Fetching a checkpoint.

use witan_rpc::{Client, ClientError, EpochView, RetiredEpochs, ShardState};
use witan_types::genesis::MAX_GROUP_IDS;
use witan_types::{Epoch, GroupId};

/// The JSON-RPC error code of an unknown method.
const METHOD_NOT_FOUND: i32 = -32601;

/// Fetches an epoch of the root group, by default the latest, as a checkpoint. Nothing in it is verified.
///
/// Nodes before 0.1.2 omit [`EpochView::retired_epochs`]. For the latest epoch, further requests fill it in.
///
/// # Errors
/// If a request fails.
pub async fn fetch_checkpoint(trusted: &Client, epoch: Option<Epoch>) -> Result<EpochView, ClientError> {
    let mut checkpoint = trusted.epoch(GroupId::ROOT, epoch, false).await?;
    if checkpoint.retired_epochs.is_none() && !checkpoint.closed {
        checkpoint.retired_epochs = Some(collect_retired(trusted).await?);
    }
    Ok(checkpoint)
}

async fn collect_retired(trusted: &Client) -> Result<Vec<RetiredEpochs>, ClientError> {
    let moves = match trusted.moves().await {
        // A node of 0.1.0 runs only first epochs.
        Err(error) if error.code() == Some(METHOD_NOT_FOUND) => return Ok(Vec::new()),
        response => response?,
    };
    let mut retired = Vec::new();
    for group in (1..moves.next_group.0).take(MAX_GROUP_IDS).map(GroupId) {
        let mut through = trusted.epoch(group, None, false).await?.epoch;
        if !moves.shards.iter().any(|shard| shard.group == group && shard.stage == ShardState::Retired) {
            through.0 = through.0.saturating_sub(1);
            // The previous epoch still seals while a change is in flight, and a group has at most one.
            if through.0 > 0 && !trusted.epoch(group, Some(through), false).await?.closed {
                through.0 -= 1;
            }
        }
        retired.extend((through.0 > 0).then_some(RetiredEpochs { group, through }));
    }
    Ok(retired)
}

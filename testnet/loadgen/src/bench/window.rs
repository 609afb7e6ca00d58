//! The work that a network does within a measurement window.

use super::batches::usage;
use super::{BenchError, BenchNode};
use std::ops::Range;
use std::time::{Duration, Instant};
use witan_rpc::Client;

pub(super) struct Work {
    /// The CPU time of all nodes.
    pub(super) cpu_time: Duration,
    /// The blocks of all groups, as the first node executed them.
    pub(super) blocks: u64,
}

/// Waits until the window has ended.
pub(super) async fn observe(nodes: &[BenchNode], window: &Range<Instant>) -> Result<Work, BenchError> {
    let first = Client::new(&nodes.first().ok_or(BenchError::NoNodes)?.rpc)?;
    let before = total_at(window.start, nodes, &first).await?;
    let after = total_at(window.end, nodes, &first).await?;
    Ok(Work {
        cpu_time: after.cpu_time.saturating_sub(before.cpu_time),
        blocks: after.blocks.saturating_sub(before.blocks),
    })
}

async fn total_at(time: Instant, nodes: &[BenchNode], first: &Client) -> Result<Work, BenchError> {
    tokio::time::sleep_until(time.into()).await;
    let cpu_time = usage(nodes)?.nodes;
    Ok(Work { cpu_time, blocks: first.status().await?.groups.iter().map(|group| group.height).sum() })
}

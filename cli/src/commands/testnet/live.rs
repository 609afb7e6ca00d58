//! The line under a running network.

use super::watch::look::transactions;
use crate::context::Context;
use crate::support::text::plural;
use std::time::{Duration, Instant};
use witan_testnet::local::Network;
use witan_types::{GroupId, Height};

/// How often it is looked at.
const INTERVAL: Duration = Duration::from_secs(1);

/// Rewrites one line with height, pace and leader, for ever. Without a terminal there is no line to rewrite.
pub(super) async fn line(network: &Network, context: &Context) {
    let mut pace = Pace { height: None, at: Instant::now() };
    let mut network = network.clone();
    loop {
        if context.output.is_live() {
            // Other commands restart nodes. Without the file, the last description still serves.
            network.refresh().ok();
            let text = pace.look(&network).await;
            context.output.line_over(&text);
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Where the chain was when last looked at.
struct Pace {
    height: Option<Height>,
    at: Instant,
}

impl Pace {
    async fn look(&mut self, network: &Network) -> String {
        let reports = network.status().await;
        let running = reports.iter().filter(|report| report.pid.is_some()).count();
        let nodes = format!("{running}/{}", plural(reports.len(), "node"));
        // The pace is that of the first shard.
        let running = reports.iter().flat_map(|report| &report.status).flat_map(|status| &status.groups);
        let shard = running.map(|it| it.group).filter(|it| *it != GroupId::ROOT).min().unwrap_or(GroupId(1));
        let highest = reports.iter().filter_map(|report| Some((report.height(shard)?, report)));
        let Some((height, report)) = highest.max_by_key(|(height, _)| *height) else {
            return format!("{nodes}, none responding    Ctrl-C stops them");
        };
        let elapsed = self.at.elapsed();
        let transactions = match self.height.map(|before| height.saturating_sub(before)) {
            None | Some(0) => Some(0.0),
            Some(blocks) => transactions(network, report, shard, height, blocks).await,
        };
        (self.height, self.at) = (Some(height), Instant::now());
        let per_second = transactions
            .map_or_else(|| "-".into(), |count| format!("{:.0}", count / elapsed.as_secs_f64().max(0.001)));
        let group = report.status.iter().flat_map(|status| &status.groups).find(|group| group.group == shard);
        let leader = group.and_then(|group| network.description().leader(group));
        let leader = leader.unwrap_or("-");
        let sealed = group.map_or(0, |group| group.sealed_height);
        format!(
            "height {height}  sealed {sealed}  {per_second} tx/s  leader {leader}  {nodes}  Ctrl-C stops them"
        )
    }
}

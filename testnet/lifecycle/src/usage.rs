//! The resources of a node that keeps running through the second half of a long run.

use crate::Fallible;
use crate::cluster::{Cluster, FULL_NODES};
use crate::history::Event;
use crate::run::Run;
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;

/// The measured node. It is a validator that hosts every shard.
pub(crate) const MEASURED_NODE: &str = FULL_NODES[0];
/// The default block cache would take hours to fill at this load.
pub(crate) const SETTINGS: &str = "storage.cache_bytes=1048576";
/// A shorter run is over before the other caches have filled.
pub(crate) const MIN_DURATION: Duration = Duration::from_secs(30 * 60);
/// The compactions in the measured half of a run: two for each third of it.
pub(crate) const COMPACTIONS: u32 = 6;
const INTERVAL: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Usage {
    pub(crate) pid: u32,
    pub(crate) memory_kib: u64,
    pub(crate) open_files: u64,
    pub(crate) disk_kib: u64,
}

/// Records the usage while the node is spared. It ends only with an error.
pub(crate) async fn record(run: &Run<'_>) -> Fallible {
    loop {
        tokio::time::sleep(INTERVAL).await;
        if run.spares(MEASURED_NODE) {
            run.history.record(Event::Usage(measure(run.cluster)?))?;
        }
    }
}

/// Compacts the node's databases, and records its usage. At this load, RocksDB's own cycle of flushes and compactions is
/// longer than the run, so its rising part would look like a leak.
pub(crate) async fn compact(run: &Run<'_>) -> Fallible {
    // So many blocks leave all deletion to the node's own retention.
    run.cluster.witan(&format!("db prune --home {MEASURED_NODE} --keep-blocks {}", u32::MAX)).await?;
    run.history.record(Event::Usage(measure(run.cluster)?))
}

fn measure(cluster: &Cluster) -> Fallible<Usage> {
    let pid = cluster.network()?.pid(MEASURED_NODE).ok_or(format!("{MEASURED_NODE} has exited"))?;
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:")?.split_whitespace().next());
    Ok(Usage {
        pid,
        memory_kib: resident.ok_or("the process reports no VmRSS")?.parse()?,
        open_files: std::fs::read_dir(format!("/proc/{pid}/fd"))?.count() as u64,
        disk_kib: size(&cluster.path(MEASURED_NODE).join("data")) / 1024,
    })
}

/// The bytes of a file or folder. RocksDB may delete a file meanwhile, which then counts as empty.
fn size(path: &Path) -> u64 {
    match path.read_dir() {
        Ok(entries) => entries.flatten().map(|entry| size(&entry.path())).sum(),
        Err(_) => path.metadata().map_or(0, |metadata| metadata.len()),
    }
}

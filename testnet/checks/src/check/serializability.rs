//! The strict serializability check: a short list-append workload of transactions and strict reads
//! across all shards, whose history is then verified.

use super::evidence::Evidence;
use super::report::{Finding, Verdict};
use super::{Network, Source};
use crate::Promise;
use crate::history::Violation;
use crate::workload::{ListsPlan, run_lists};
use rand::RngExt;
use std::time::Duration;
use witan_types::SecretKey;

/// The number of concurrent clients.
const CLIENTS: usize = 8;
/// The number of active lists, kept small so that transactions conflict.
const LISTS: u64 = 12;
/// The percentage of operations that are strict reads.
const STRICT_READS: u32 = 25;
/// The maximum transaction lifetime.
const LIFETIME: Duration = Duration::from_secs(10);

pub(super) async fn check<S: Source + Sync>(network: &Network<'_, S>, window: Duration) -> Finding {
    let mut finding = Finding::of(Promise::Serializability);
    let nodes: Vec<&S> = network.live_nodes.iter().map(|live| live.source).collect();
    let plan = ListsPlan {
        clients: CLIENTS,
        lists: LISTS,
        strict_reads: STRICT_READS,
        window,
        lifetime: network.genesis.parameters.lifetime(LIFETIME),
    };
    // Appending needs no balance, so a throwaway key can sign.
    let key = SecretKey::from_seed(rand::rng().random());
    match run_lists(&nodes, network.chain, &key, &plan).await {
        Ok(report) => {
            let (summary, strict) = (report.summary, report.strict_reads);
            finding.covered = format!(
                "{} transactions and strict reads ({} committed, {} cross-shard, {strict} strict reads) on {} lists in {:.0} s",
                summary.transactions,
                summary.committed,
                report.across,
                summary.keys,
                window.as_secs_f64()
            );
            if summary.committed == 0 {
                finding.verdict = Verdict::NotJudged;
            }
        }
        Err(Violation::Malformed(why)) => {
            finding = Finding::skipped(
                Promise::Serializability,
                format!("the recorded history is malformed: {why}"),
            );
        }
        Err(violation) => {
            finding.covered = format!("{CLIENTS} clients for {:.0} s", window.as_secs_f64());
            finding.add_violation(Evidence::History { violation: violation.to_string() });
        }
    }
    finding
}

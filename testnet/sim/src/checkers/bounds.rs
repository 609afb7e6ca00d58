//! The resource bounds checker: the mempool, the consensus log and outstanding requests stay within limits under any
//! fault.

use super::{CheckResult, Promise, ensure};
use witan_ledger::Limits;
use witan_replica::GroupStatus;

/// Mempool limits, small enough that a stalled run reaches them.
pub(crate) const MEMPOOL: Limits = Limits { max_transactions: 150, max_bytes: 64 * 1024, max_per_signer: 60 };
/// Maximum number of records in a node's consensus log.
const MAX_RECORDS: usize = 4_000;
/// Maximum number of outstanding requests per replica.
const MAX_REQUESTS: usize = 256;

/// A sample of one replica's resource use, with its mempool limits.
#[derive(Debug)]
pub(crate) struct Bounds {
    pub(crate) node: usize,
    pub(crate) mempool: Limits,
    pub(crate) records: usize,
    pub(crate) requests: usize,
}

impl Bounds {
    pub(crate) fn check(&self, status: &GroupStatus) -> CheckResult {
        let measures = [
            ("transactions in the mempool", status.mempool_count, self.mempool.max_transactions),
            ("bytes in the mempool", status.mempool_bytes, self.mempool.max_bytes),
            ("consensus records", self.records, MAX_RECORDS),
            ("open requests", self.requests, MAX_REQUESTS),
        ];
        for (what, found, most) in measures {
            ensure(Promise::Bounds, found <= most, || {
                format!("node {} has {found} {what}, above the limit of {most}", self.node)
            })?;
        }
        Ok(())
    }
}

//! Strict (linearizable) reads.
//!
//! A read takes its values from a cut, which needs only a poll of the shards' members. Where that fails, it falls back to
//! a transaction.

mod batcher;
mod budget;
mod fallback;

pub(crate) use batcher::StrictRead;
pub(super) use budget::Budget;
pub(crate) use fallback::{Fallback, MAX_STRICT_READS, serve_strict_reads};

use super::cuts::fresh_cut;
use super::ledgers::Ledgers;
use super::views::scan_item;
use crate::health::metrics;
use crate::runtime::Command;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use witan_ledger::execute::{MAX_READ_BYTES, read_size};
use witan_ledger::reads::{Cut, CutPoint};
use witan_ledger::{Entry, Store as _};
use witan_replica::host::{NoCut, Subject};
use witan_rpc::RpcError;
use witan_rpc::view::{ManyValues, ReadPoint};
use witan_storage::LedgerStore;
use witan_types::{GroupId, Height, Key};

#[derive(Debug)]
pub(crate) struct StrictReader {
    pub(super) ledgers: Arc<Ledgers>,
    pub(super) commands: SyncSender<Command>,
    pub(crate) fallback: Arc<Fallback>,
}

impl StrictReader {
    pub(crate) async fn read_strictly(&self, keys: Vec<Key>) -> Result<ManyValues, RpcError> {
        metrics::strict_read();
        let reason = match fresh_cut(&self.commands, Subject::Keys(keys.iter().cloned().collect())).await? {
            Ok(cut) => match self.read_cut(&cut, &keys)? {
                Some(values) => return Ok(values),
                None => "expired",
            },
            Err(NoCut::NotHosted) => "not_hosted",
            Err(NoCut::NoQuorum) => "no_quorum",
            Err(NoCut::Conflict) => "conflict",
            Err(NoCut::Timeout | NoCut::Busy) => "timeout",
        };
        metrics::strict_read_fallback(reason);
        self.fallback.read(keys).await
    }

    /// Reads the keys of a cut. Returns `None` if a TTL has ended.
    fn read_cut(&self, cut: &Cut, keys: &[Key]) -> Result<Option<ManyValues>, RpcError> {
        let (mut items, mut at, mut bytes) = (Vec::with_capacity(keys.len()), None, 0);
        for key in keys {
            let (group, point) =
                cut.owner(key).ok_or_else(|| RpcError::internal("a cut lacks one of its keys"))?;
            let stored = self.ledgers.read(group, |store| Ok(entry_at(store, key, point.height)))?;
            let Ok(entry) = cut.read(key, stored) else {
                return Ok(None);
            };
            bytes += read_size(key, entry.as_ref());
            if bytes > MAX_READ_BYTES {
                return Err(too_large());
            }
            // A single key is reported at a block that has its value. Other keys may have changed by that block.
            let applied = cut.applied_in(key).filter(|_| keys.len() == 1);
            at.get_or_insert(read_point(group, applied.unwrap_or(point)));
            items.push(scan_item(key, entry.as_ref()));
        }
        let heights: Vec<ReadPoint> =
            cut.points().iter().map(|(group, it)| read_point(*group, *it)).collect();
        for ReadPoint { group, height, .. } in &heights {
            self.ledgers.require_retained(*group, *height)?;
            self.ledgers.require_kept(*group, *height)?;
        }
        let values = ManyValues { items, at: at.into_iter().collect(), heights, out_of_touch: false };
        Ok(Some(values))
    }
}

/// A key's entry at a recent height. A point lookup usually suffices.
fn entry_at(store: &LedgerStore, key: &Key, height: Height) -> Option<Entry> {
    let latest = store.entry(key);
    // A later block may be written at any moment, so the tip is read second.
    if store.tip() == Some(height) { latest } else { store.entry_at(key, height) }
}

fn read_point(group: GroupId, CutPoint { height, block_id, .. }: CutPoint) -> ReadPoint {
    ReadPoint { group, height, block_id }
}

fn too_large() -> RpcError {
    RpcError::parameter(
        "keys",
        format!("keys whose values total at most {MAX_READ_BYTES} bytes for a strict read"),
    )
}

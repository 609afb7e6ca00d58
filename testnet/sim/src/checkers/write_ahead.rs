//! The write-ahead checker, which enforces persist-before-send.
//!
//! A consensus message requires its safety records on disk, a batch acknowledgement requires the batch on disk, and a
//! block or seal notification requires that block or seal in the ledger store.

use super::{CheckResult, Promise, ensure};
use crate::engines::{DurableState, EngineAdapter};
use crate::host::disk::Synced;
use std::collections::BTreeMap;
use witan_ledger::Store;
use witan_replica::{Message, Notice};
use witan_types::{Hash, ValidatorIndex, Wire, sha256};

/// The checker's view of one replica's durable records and batches.
#[derive(Debug)]
pub(crate) struct WriteAhead {
    durable: Box<dyn DurableState>,
    /// Digests of the batches on disk, by batch number.
    batches: BTreeMap<u64, Hash>,
}

impl WriteAhead {
    /// Creates the view of an empty disk.
    pub(crate) fn new(adapter: &dyn EngineAdapter) -> WriteAhead {
        WriteAhead { durable: adapter.disk(), batches: BTreeMap::new() }
    }

    /// Applies the writes and deletions that became durable.
    pub(crate) fn synced(&mut self, synced: &Synced) {
        synced.records.iter().for_each(|(_, record)| self.durable.apply(record));
        for (number, bytes) in &synced.batches {
            // Skip the two-byte author index that precedes the transactions.
            let encoding = bytes.get(2..).unwrap_or_default();
            self.batches.insert(*number, sha256(&[b"witan batch", encoding]));
        }
        self.batches.retain(|number, _| !synced.forgotten.contains(number));
    }

    /// Checks an outgoing message. `index` is the sender's validator index in the group, if it is a member.
    pub(crate) fn check_send(&self, node: usize, index: Option<u16>, bytes: &[u8]) -> CheckResult {
        let held = match Message::decode(bytes) {
            Ok(Message::Engine(bytes)) => {
                let allowed = self.durable.allows(&bytes);
                return ensure(Promise::WriteAhead, allowed.is_ok(), || {
                    let said = allowed.err().unwrap_or_default();
                    format!("node {node} sent a message before its records were durable: {said}")
                });
            }
            Ok(Message::BatchHeld { name, .. }) => name.digest,
            Ok(Message::BatchReady(held)) if signed(index, held.held_by.signers.iter()) => held.name.digest,
            _ => return Ok(()),
        };
        ensure(Promise::WriteAhead, self.batches.values().any(|digest| *digest == held), || {
            format!("node {node} acknowledged batch {held} before it was durable")
        })
    }

    /// Checks that a notified block or seal is in the ledger store.
    pub(crate) fn check_notice(node: usize, notice: &Notice, store: &dyn Store) -> CheckResult {
        let (what, height, on_disk) = match notice {
            Notice::Committed(commit) => ("block", commit.outcome.height, store.tip()),
            Notice::Sealed(sealed) => ("seal", sealed.header.height, Some(store.sealed_tip())),
            Notice::Expired(_) => return Ok(()),
        };
        ensure(Promise::WriteAhead, on_disk >= Some(height), || {
            format!("node {node} announced {what} {height}, but its ledger is at {on_disk:?}")
        })
    }
}

fn signed(index: Option<u16>, mut signers: impl Iterator<Item = ValidatorIndex>) -> bool {
    signers.any(|signer| Some(signer.0) == index)
}

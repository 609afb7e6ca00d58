//! The write-ahead checker, which enforces persist-before-send.
//!
//! A consensus message requires its safety records on disk, a batch acknowledgement requires the batch on disk, and a
//! block or seal notification requires that block or seal in the ledger store.

use super::{CheckResult, Promise, ensure};
use crate::engines::{DurableState, adapter};
use crate::host::disk::Synced;
use std::collections::BTreeMap;
use witan_ledger::{Directory, Store};
use witan_replica::message::split_epoch;
use witan_replica::{Message, Notice};
use witan_types::{Epoch, GroupId, Hash, NodeId, Wire, sha256};

/// The checker's view of one replica's durable records and batches.
#[derive(Debug)]
pub(crate) struct WriteAhead {
    group: GroupId,
    /// The safety state of each epoch with durable records.
    durable: BTreeMap<Epoch, Box<dyn DurableState>>,
    /// Digests of the batches on disk, by batch number.
    batches: BTreeMap<u64, Hash>,
}

impl WriteAhead {
    /// Creates the view of an empty disk.
    pub(crate) fn new(group: GroupId) -> WriteAhead {
        WriteAhead { group, durable: BTreeMap::new(), batches: BTreeMap::new() }
    }

    /// Applies the writes and deletions that became durable.
    pub(crate) fn synced(&mut self, synced: &Synced, directory: &Directory) {
        let (epoch, start) = synced.head.unwrap_or((directory.first_epoch(self.group), 0));
        if let Some(entry) = directory.epoch(self.group, epoch) {
            let durable = self.durable.entry(epoch).or_insert_with(|| adapter(entry.engine).disk());
            synced
                .records
                .iter()
                .filter(|(seq, _)| *seq > start)
                .for_each(|(_, record)| durable.apply(record));
        }
        for (number, bytes) in &synced.batches {
            // Skip the two-byte author index that precedes the transactions.
            let encoding = bytes.get(2..).unwrap_or_default();
            self.batches.insert(*number, sha256(&[b"witan batch", encoding]));
        }
        self.batches.retain(|number, _| !synced.forgotten.contains(number));
    }

    /// Checks an outgoing message. The epoch checker reports one of an unknown epoch.
    pub(crate) fn check_send(
        &self,
        (node, id): (usize, NodeId),
        bytes: &[u8],
        directory: &Directory,
    ) -> CheckResult {
        let (epoch, bytes) = split_epoch(bytes);
        let Some(entry) = directory.epoch(self.group, epoch) else { return Ok(()) };
        let index = entry.members.iter().position(|member| member.node == id);
        let held = match Message::decode(bytes) {
            Ok(Message::Engine(bytes)) => {
                let allowed = match self.durable.get(&epoch) {
                    Some(durable) => durable.allows(&bytes),
                    None => adapter(entry.engine).disk().allows(&bytes),
                };
                return ensure(Promise::WriteAhead, allowed.is_ok(), || {
                    let said = allowed.err().unwrap_or_default();
                    format!("node {node} sent a message before its records were durable: {said}")
                });
            }
            Ok(Message::BatchHeld { name, .. }) => name.digest,
            Ok(Message::BatchReady(held)) if held.held_by.signers.iter().any(|it| Some(it.at()) == index) => {
                held.name.digest
            }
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
            Notice::Expired(_) | Notice::Dropped(_) => return Ok(()),
        };
        ensure(Promise::WriteAhead, on_disk >= Some(height), || {
            format!("node {node} announced {what} {height}, but its ledger is at {on_disk:?}")
        })
    }
}

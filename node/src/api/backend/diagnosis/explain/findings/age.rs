//! Warnings of the limits that a network reaches by its history alone.

#[cfg(test)]
mod tests;

use super::{Found, info};
use witan_ledger::Directory;
use witan_ledger::portable::MAX_DOCUMENT_LINK_BYTES;
use witan_types::codec::encoded_length;
use witan_types::genesis::MAX_GROUP_IDS;
use witan_types::{Epoch, GroupId};

/// The approximate size of a sealed header without its signatures.
const SEALED_HEADER_BYTES: usize = 400;
const SIGNATURE_BYTES: usize = 64;

/// How much of each limit a network has used.
#[derive(Clone, Copy, Debug, Default)]
pub(in super::super) struct Age {
    shards: usize,
    validators: usize,
    /// The estimated size of the root group's links since genesis.
    snapshot_bytes: usize,
    /// The same since its latest recovery.
    document_bytes: usize,
}

impl Age {
    pub(in super::super) fn of(directory: &Directory) -> Age {
        let recovery = directory.recoveries(GroupId::ROOT, Epoch(0)).last();
        let recovered = recovery.map(|it| it.certificate.recovery.epoch);
        let shards = directory.next_group().0.saturating_sub(1) as usize;
        let mut age = Age { shards, validators: directory.roster().next_place.into(), ..Age::default() };
        for entry in directory.epochs_from(GroupId::ROOT, Epoch(2)) {
            let bytes = SEALED_HEADER_BYTES
                + SIGNATURE_BYTES * entry.committee.quorum()
                + encoded_length(&entry.record);
            age.snapshot_bytes += bytes;
            age.document_bytes += if Some(entry.epoch) > recovered { bytes } else { 0 };
        }
        age
    }
}

/// Reports each limit of which three quarters are used.
pub(super) fn limits(age: Age, found: &mut Vec<Found>) {
    let mut warn = |used: usize, limit: usize, what: &str, fix: &str| {
        let percent = used.saturating_mul(100) / limit;
        if percent >= 75 {
            let text = format!("The network has used {}% of {what}.", percent.min(100));
            found.push(info("AGE_LIMIT", None, &[], text, fix.into()));
        }
    };
    warn(
        age.shards,
        MAX_GROUP_IDS - 1,
        "its shard numbers, which are never reused",
        "Empty and refill shards with `witan shard move` instead of draining and adding them.",
    );
    warn(
        age.validators,
        u16::MAX.into(),
        "its validator indices, which are never reused",
        "Use `witan validator replace` instead of removing and adding validators.",
    );
    warn(
        age.snapshot_bytes,
        u32::MAX as usize,
        "the room for epochs in a snapshot",
        "Run `witan export` before it is full, and import the state into a new network.",
    );
    // Beyond this limit nothing is left to prepare, and the commands that write proofs warn.
    if age.document_bytes <= MAX_DOCUMENT_LINK_BYTES {
        warn(
            age.document_bytes,
            MAX_DOCUMENT_LINK_BYTES,
            "the room for epochs in a proof document",
            "Give those who verify offline a checkpoint: `witan chain epoch --group 0 --json`.",
        );
    }
}

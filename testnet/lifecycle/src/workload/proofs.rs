//! Proofs from genesis, and old or altered proofs against a fresh checkpoint.

use super::Worker;
use crate::Fallible;
use crate::protocol::{Defect, Request};
use crate::run::pick;
use rand::RngExt as _;
use std::collections::BTreeMap;
use witan_ledger::{PortableEpoch, PortableStateProof};
use witan_rpc::encoding::write_hex;
use witan_rpc::{At, Client, ShardState};
use witan_types::{Epoch, GroupId, Wire as _};

pub(super) async fn prove(mut worker: Worker<'_>) -> Fallible {
    // The latest proof of each epoch.
    let mut archive = BTreeMap::new();
    while worker.pace().await {
        let key = worker.any_list();
        let request = match worker.rng.random_range(0..3) {
            0 => Some(Request::Prove { key }),
            1 => (worker.shared.outbox.recent(20, &mut worker.rng))
                .map(|(plan, signed)| Request::ProveOutcome { plan, tx_id: signed.tx_id }),
            // The node may be down. The coverage judge notices if this fails too often.
            _ => challenge(&mut worker, &key, &mut archive).await.ok(),
        };
        if let Some(request) = request {
            worker.call_one(request).await?;
        }
    }
    Ok(())
}

/// Prepares an offline verification whose right result is known.
async fn challenge(
    worker: &mut Worker<'_>,
    key: &str,
    archive: &mut BTreeMap<(GroupId, Epoch), PortableStateProof>,
) -> Fallible<Request> {
    let node = worker.any_node()?.client;
    let fresh = node.state(key.as_bytes(), At::Sealed, true).await?.proof.ok_or("no proof")?;
    let mut proof = PortableStateProof::decode(&fresh.bytes)?;
    let epoch_of = |proof: &PortableStateProof| (proof.header.header.group, proof.header.header.epoch);
    archive.insert(epoch_of(&proof), proof.clone());
    if worker.rng.random_ratio(2, 3) {
        proof = pick(archive.values(), &mut worker.rng)?.clone();
    }
    let (group, epoch) = epoch_of(&proof);
    let had_ended = has_ended(&node, group, epoch).await?;
    let checkpoint = witan_proofs::fetch_checkpoint(&node, None).await?;
    let epoch_proof = node.epoch(group, Some(epoch), true).await?.proof.ok_or("no proof")?;
    let epoch_proof = PortableEpoch { links: Vec::new(), ..PortableEpoch::decode(&epoch_proof.bytes)? };
    if had_ended != has_ended(&node, group, epoch).await?
        || epoch_proof.record.header.header.epoch != checkpoint.epoch
    {
        return Err("an epoch ended meanwhile".into());
    }
    let mut defect = had_ended.then_some(Defect::Retired);
    if !had_ended && worker.rng.random_ratio(1, 3) && proof.entry.take().is_some() {
        defect = Some(Defect::Altered);
    }
    Ok(Request::Verify {
        key: String::from_utf8(proof.key.0.clone())?,
        proof: write_hex(&proof.encode()),
        epoch_proof: write_hex(&epoch_proof.encode()),
        checkpoint: serde_json::to_value(checkpoint)?,
        defect,
    })
}

async fn has_ended(node: &Client, group: GroupId, epoch: Epoch) -> Fallible<bool> {
    let is_drained =
        node.moves().await?.shards.iter().any(|it| (it.group, it.stage) == (group, ShardState::Retired));
    Ok(is_drained || node.epoch(group, Some(epoch), false).await?.closed)
}

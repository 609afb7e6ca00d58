//! The epoch proofs that a document needs to verify from genesis, once its network has left the first epoch.

use crate::commands::remote::failed;
use crate::error::CliError;
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use witan_ledger::{EpochLink, PortableEpoch, PortableOutcome, PortableSlotProof, PortableStateProof};
use witan_light::{LightError, MAX_EPOCHS, Verifier};
use witan_rpc::{
    Client, ClientError, EPOCH_PROOF_FORMAT, HexBytes, OUTCOME_PROOF_FORMAT, PROOF_FORMAT, ProofView,
    RpcError, SLOT_PROOF_FORMAT,
};
use witan_types::{Epoch, GroupId, SealedHeader, Wire};

/// The document field with the steps between epochs of the root group.
const LINKS: &str = "epochLinks";
/// The document field with the proofs of shards' epochs.
const PROOFS: &str = "epochProofs";
/// The time for a node's root group to catch up with an epoch that a shard has already entered.
const LAG_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the epochs whose seals a proof contains.
pub(super) fn epochs_of(proof: Option<&ProofView>) -> Vec<(GroupId, Epoch)> {
    let headers = |ProofView { format, bytes, .. }: &ProofView| -> Option<Vec<SealedHeader>> {
        Some(match format.as_str() {
            PROOF_FORMAT => vec![PortableStateProof::decode(bytes).ok()?.header],
            SLOT_PROOF_FORMAT => vec![PortableSlotProof::decode(bytes).ok()?.header],
            EPOCH_PROOF_FORMAT => vec![PortableEpoch::decode(bytes).ok()?.record.header],
            OUTCOME_PROOF_FORMAT => {
                let PortableOutcome { receipt, parts, .. } = PortableOutcome::decode(bytes).ok()?;
                parts.into_iter().map(|part| part.header).chain([receipt.header]).collect()
            }
            _ => return None,
        })
    };
    proof
        .and_then(headers)
        .into_iter()
        .flatten()
        .map(|sealed| (sealed.header.group, sealed.header.epoch))
        .collect()
}

/// Fields to add to a document. There are none while it rests on the epochs of genesis only.
#[derive(Default)]
pub(super) struct EpochProofs(Map<String, Value>);

impl EpochProofs {
    /// Fetches the proofs of these epochs.
    ///
    /// # Errors
    /// If the node cannot provide them.
    pub(super) async fn fetch(
        client: &Client,
        needed: Vec<(GroupId, Epoch)>,
    ) -> Result<EpochProofs, CliError> {
        if needed.iter().all(|(_, epoch)| *epoch == Epoch(1)) {
            // Every genesis has the groups 0 and 1.
            let last = needed.iter().map(|(group, _)| *group).max().unwrap_or(GroupId::ROOT);
            if last.0 <= 1 || client.genesis().await.map_err(failed)?.genesis.engine(last).is_some() {
                return Ok(EpochProofs::default());
            }
        }
        let mut proofs = Vec::new();
        // First epochs are included for verifiers that start from a checkpoint.
        for (group, epoch) in BTreeSet::from_iter(needed) {
            let portable = prove(client, group, epoch).await?;
            if group != GroupId::ROOT {
                proofs.push(HexBytes(PortableEpoch { links: Vec::new(), ..portable }.encode()));
            }
        }
        let fields = [(LINKS, links(client).await?), (PROOFS, proofs)];
        Ok(EpochProofs(
            fields.into_iter().map(|(name, list)| (name.into(), serde_json::json!(list))).collect(),
        ))
    }

    /// Adds the fields to a document.
    pub(super) fn attach(&self, mut document: Value) -> Value {
        if let Some(object) = document.as_object_mut() {
            object.extend(self.0.clone());
        }
        document
    }
}

async fn prove(client: &Client, group: GroupId, epoch: Epoch) -> Result<PortableEpoch, CliError> {
    let started = Instant::now();
    let view = loop {
        match client.epoch(group, Some(epoch), true).await {
            Err(ClientError::Rpc(RpcError::NotFound { .. })) if started.elapsed() < LAG_TIMEOUT => {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            response => break response.map_err(failed)?,
        }
    };
    let proof = view.proof.ok_or_else(|| CliError::failed("the node returned an epoch without its proof"))?;
    PortableEpoch::decode(&proof.bytes).map_err(CliError::failed)
}

/// Fetches the links since genesis, or since the latest recovery of the root group.
async fn links(client: &Client) -> Result<Vec<HexBytes>, CliError> {
    let (mut links, mut from) = (Vec::new(), Epoch(1));
    while from.0 <= MAX_EPOCHS as u64 {
        let page = client.epoch_links(from).await.map_err(failed)?;
        match page.recovered.filter(|recovered| *recovered > from) {
            Some(recovered) => (links, from) = (Vec::new(), recovered),
            None if page.links.is_empty() => return Ok(links),
            None => {
                from = Epoch(from.0.saturating_add(page.links.len() as u64));
                links.extend(page.links);
            }
        }
    }
    Err(CliError::failed(LightError::TooManyEpochs))
}

/// Removes a document's epoch proofs, and teaches them to the verifier.
///
/// # Errors
/// If one is invalid.
pub(super) fn learn(document: &mut Map<String, Value>, verifier: &mut Verifier) -> Result<(), String> {
    for link in take::<EpochLink>(document, LINKS)? {
        verifier.learn_root_epoch(&link).map_err(|error| refusal(LINKS, &error))?;
    }
    for proof in take::<PortableEpoch>(document, PROOFS)? {
        verifier.learn_epoch(&proof).map_err(|error| refusal(PROOFS, &error))?;
    }
    Ok(())
}

fn refusal(field: &str, error: &LightError) -> String {
    let is_gap =
        matches!(error, LightError::EpochSkipped { .. } | LightError::UnknownEpoch(GroupId::ROOT, _));
    let hint =
        if is_gap { "; if the root group was recovered, verify with a later --checkpoint" } else { "" };
    format!("{field}: {error}{hint}")
}

fn take<T: Wire>(document: &mut Map<String, Value>, field: &str) -> Result<Vec<T>, String> {
    let Some(list) = document.remove(field) else { return Ok(Vec::new()) };
    let list: Vec<HexBytes> = serde_json::from_value(list).map_err(|error| format!("{field}: {error}"))?;
    list.iter().map(|bytes| T::decode(&bytes.0).map_err(|error| format!("{field}: {error}"))).collect()
}

//! Fetching the proofs of epochs.

#[cfg(test)]
mod tests;

use crate::error::ProofError;
use std::collections::{BTreeSet, VecDeque};
use std::time::{Duration, Instant};
use witan_ledger::portable::MAX_DOCUMENT_LINK_BYTES;
use witan_ledger::{PortableEpoch, PortableOutcome, PortableSlotProof, PortableStateProof};
use witan_light::{LightError, MAX_EPOCHS};
use witan_rpc::{
    Client, ClientError, EPOCH_PROOF_FORMAT, EpochLinks, HexBytes, NotReady, OUTCOME_PROOF_FORMAT,
    PROOF_FORMAT, ProofView, RpcError, SLOT_PROOF_FORMAT,
};
use witan_types::{Epoch, GroupId, SealedHeader, Wire};

/// The time for a node's root group to catch up with an epoch that a shard has already entered.
const LAG_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Returns the epochs whose seals a proof contains, or none if it is malformed.
pub fn epochs_of(proof: Option<&ProofView>) -> Vec<(GroupId, Epoch)> {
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

/// What an offline verifier must learn before it can verify a proof. Nothing in it is verified yet.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct EpochProofs {
    /// The encoded links between the root group's epochs, oldest first: a document's `epochLinks`.
    pub links: Vec<HexBytes>,
    /// The encoded proofs of the shards' epochs: a document's `epochProofs`.
    pub proofs: Vec<HexBytes>,
    /// Whether the oldest links are left out, because they exceed 16 MiB. A verifier then needs a checkpoint.
    pub is_truncated: bool,
}

impl EpochProofs {
    /// Fetches the proofs of these epochs, or returns `None` if genesis defines them all.
    ///
    /// # Errors
    /// If the node cannot provide them.
    pub async fn fetch(
        client: &Client,
        needed: Vec<(GroupId, Epoch)>,
    ) -> Result<Option<EpochProofs>, ProofError> {
        if needed.iter().all(|(_, epoch)| *epoch == Epoch(1)) {
            // Every genesis has the groups 0 and 1.
            let last = needed.iter().map(|(group, _)| *group).max().unwrap_or(GroupId::ROOT);
            if last.0 <= 1 || client.genesis().await?.genesis.engine(last).is_some() {
                return Ok(None);
            }
        }
        let (mut proofs, mut latest) = (Vec::new(), Epoch(1));
        // First epochs are included for verifiers that start from a checkpoint.
        for (group, epoch) in BTreeSet::from_iter(needed) {
            let portable = prove_epoch(client, group, epoch, Epoch(1)).await?;
            latest = latest.max(portable.record.header.header.epoch);
            if group != GroupId::ROOT {
                proofs.push(HexBytes(PortableEpoch { links: Vec::new(), ..portable }.encode()));
            }
        }
        Ok(Some(EpochProofs { proofs, ..links(latest, |from| client.epoch_links(from)).await? }))
    }
}

pub(crate) fn decode<T: Wire>(proof: &ProofView, format: &'static str) -> Result<T, ProofError> {
    if proof.format == format { Ok(T::decode(&proof.bytes)?) } else { Err(ProofError::Format(format)) }
}

/// Fetches an epoch's proof. It waits for a node that cannot prove it yet, or whose root group is still before `root`.
pub(crate) async fn prove_epoch(
    client: &Client,
    group: GroupId,
    epoch: Epoch,
    root: Epoch,
) -> Result<PortableEpoch, ProofError> {
    let deadline = Instant::now() + LAG_TIMEOUT;
    loop {
        match client.epoch(group, Some(epoch), true).await {
            Err(ClientError::Rpc(
                RpcError::NotFound { .. } | RpcError::NotReady { reason: NotReady::Unproved, .. },
            )) if Instant::now() < deadline => {}
            response => {
                let proof = response?.proof.ok_or(ProofError::Format(EPOCH_PROOF_FORMAT))?;
                let proof: PortableEpoch = decode(&proof, EPOCH_PROOF_FORMAT)?;
                if proof.record.header.header.epoch >= root || Instant::now() >= deadline {
                    return Ok(proof);
                }
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Fetches the links since genesis or the latest recovery of the root group, and keeps the newest that fit in a document.
async fn links<F>(latest: Epoch, fetch: impl Fn(Epoch) -> F) -> Result<EpochProofs, ProofError>
where
    F: Future<Output = Result<EpochLinks, ClientError>>,
{
    // Not even the smallest links reach further back.
    let mut from = Epoch(latest.0.saturating_sub(MAX_EPOCHS as u64).max(1));
    let (mut links, mut bytes, mut is_truncated) = (VecDeque::<HexBytes>::new(), 0, false);
    // Epochs may start meanwhile, but a node must not keep this going for good.
    let mut steps = 0;
    while steps <= 2 * MAX_EPOCHS {
        let page = fetch(from).await?;
        steps += page.links.len().max(1);
        match page.recovered.filter(|recovered| *recovered > from) {
            Some(recovered) => (links, bytes, is_truncated, from) = (VecDeque::new(), 0, false, recovered),
            None if page.links.is_empty() => {
                return Ok(EpochProofs { links: links.into(), proofs: Vec::new(), is_truncated });
            }
            None => {
                from = Epoch(from.0.saturating_add(page.links.len() as u64));
                bytes += page.links.iter().map(|link| link.0.len()).sum::<usize>();
                links.extend(page.links);
            }
        }
        while bytes > MAX_DOCUMENT_LINK_BYTES
            && let Some(oldest) = links.pop_front()
        {
            (bytes, is_truncated) = (bytes - oldest.0.len(), true);
        }
    }
    Err(LightError::TooManyEpochs.into())
}

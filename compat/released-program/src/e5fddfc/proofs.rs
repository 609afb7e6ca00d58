//! `witan-proofs`.

use witan_light::{LightError, VerifiedEntry, VerifiedOutcome, VerifiedSlot, Verifier};
use witan_proofs::{EpochProofs, OnlineVerifier, ProofError, epochs_of, fetch_checkpoint};
use witan_rpc::{Client, ClientError, EpochView, HexBytes, ProofView};
use witan_types::{Epoch, GroupId, TxId};

read!(EpochProofs { links: Vec<HexBytes>, proofs: Vec<HexBytes>, is_truncated: bool });

signatures! {
    OnlineVerifier::new => fn(Verifier) -> OnlineVerifier;
    OnlineVerifier::from_checkpoint => fn(&EpochView) -> Result<OnlineVerifier, ProofError>;
    OnlineVerifier::verifier => fn(&OnlineVerifier) -> &Verifier;
    ProofError::Client => fn(ClientError) -> ProofError;
    ProofError::Invalid => fn(LightError) -> ProofError;
    epochs_of => fn(Option<&ProofView>) -> Vec<(GroupId, Epoch)>;
}

async fn verify(node: &Client, proof: &ProofView, key: &[u8], id: TxId) -> Result<(), ProofError> {
    let checkpoint: EpochView = fetch_checkpoint(node, Some(Epoch(1))).await?;
    let mut verifier = OnlineVerifier::from_checkpoint(&checkpoint)?;
    let _: VerifiedEntry = verifier.verify_state(node, proof, key).await?;
    let _: VerifiedSlot = verifier.verify_slot(node, proof, 0u16).await?;
    let _: VerifiedOutcome = verifier.verify_outcome(node, proof, id).await?;
    let _: Option<EpochProofs> = EpochProofs::fetch(node, epochs_of(Some(proof))).await?;
    verifier.learn(node, GroupId(1), Epoch(1)).await
}

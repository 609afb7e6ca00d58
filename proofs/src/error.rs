//! The crate's error type.

use witan_light::LightError;
use witan_rpc::ClientError;
use witan_types::{CodecError, Epoch};

/// Why a proof could not be fetched or verified. Another node may do better.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ProofError {
    /// A request failed.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The verifier rejected a proof.
    #[error(transparent)]
    Invalid(#[from] LightError),
    /// A proof or record does not decode.
    #[error("malformed proof: {0}")]
    Malformed(#[from] CodecError),
    /// The response has no proof in this format.
    #[error("expected a proof in the format {0}")]
    Format(&'static str),
    /// The proof is for another key, slot, transaction or epoch than the requested one.
    #[error("the proof is for another {0}")]
    AnotherSubject(&'static str),
    /// No proof leads across a recovery of the root group.
    #[error("the node reports that the root group was recovered in epoch {0}: get a new checkpoint")]
    RootRecovered(Epoch),
}

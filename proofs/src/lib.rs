//! Connects the verifier of `witan-light`, which does no I/O, to the client of `witan-rpc`.
//!
//! An [`OnlineVerifier`] verifies a node's proofs, and fetches the epochs that they depend on. [`EpochProofs`] fetches those
//! epochs for someone who verifies offline. Only the node passed to [`fetch_checkpoint`] is trusted.
//!
//! ```no_run
//! use witan_proofs::{OnlineVerifier, fetch_checkpoint};
//! use witan_rpc::{At, Client};
//!
//! async fn print_greeting(trusted: &Client, node: &Client) -> Result<(), Box<dyn std::error::Error>> {
//!     let mut verifier = OnlineVerifier::from_checkpoint(&fetch_checkpoint(trusted, None).await?)?;
//!     let proof = node.state(b"greeting", At::Sealed, true).await?.proof.ok_or("no proof")?;
//!     println!("{:?}", verifier.verify_state(node, &proof, b"greeting").await?.entry);
//!     Ok(())
//! }
//! ```

mod checkpoint;
mod epoch_proofs;
mod error;
mod online;

pub use checkpoint::fetch_checkpoint;
pub use epoch_proofs::{EpochProofs, epochs_of};
pub use error::ProofError;
pub use online::OnlineVerifier;

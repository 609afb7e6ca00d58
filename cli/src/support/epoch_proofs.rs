//! The epoch proofs that a document needs to verify from genesis, once its network has left the first epoch.

use crate::error::CliError;
use crate::output::Output;
use crate::support::remote::failed;
use serde_json::{Map, Value};
use witan_ledger::{EpochLink, PortableEpoch};
use witan_light::{LightError, Verifier};
use witan_proofs::ProofError;
use witan_rpc::{Client, HexBytes};
use witan_types::{Epoch, GroupId, Wire};

/// The document field with the steps between epochs of the root group.
const LINKS: &str = "epochLinks";
/// The document field with the proofs of shards' epochs.
const PROOFS: &str = "epochProofs";

/// Fields to add to a document. There are none while it rests on the epochs of genesis only.
#[derive(Default)]
pub(crate) struct EpochProofs(Map<String, Value>);

impl EpochProofs {
    /// Fetches the proofs of these epochs.
    ///
    /// # Errors
    /// If the node cannot provide them.
    pub(crate) async fn fetch(
        client: &Client,
        needed: Vec<(GroupId, Epoch)>,
    ) -> Result<EpochProofs, CliError> {
        let fetched = witan_proofs::EpochProofs::fetch(client, needed).await.map_err(not_fetched)?;
        if let Some(truncated) = fetched.as_ref().filter(|it| it.is_truncated) {
            Output::new(false).warn(format!(
                "a proof has room for only the last {} epochs of the root group: verify it with a --checkpoint from one of them",
                truncated.links.len()
            ));
        }
        let fields = fetched.into_iter().flat_map(|it| [(LINKS, it.links), (PROOFS, it.proofs)]);
        Ok(EpochProofs(fields.map(|(name, list)| (name.into(), serde_json::json!(list))).collect()))
    }

    /// Adds the fields to a document.
    pub(crate) fn attach(&self, mut document: Value) -> Value {
        if let Some(object) = document.as_object_mut() {
            object.extend(self.0.clone());
        }
        document
    }
}

fn not_fetched(error: ProofError) -> CliError {
    match error {
        ProofError::Client(error) => failed(error),
        other => CliError::failed(other),
    }
}

/// Removes a document's epoch proofs, and teaches them to the verifier.
///
/// # Errors
/// If one is invalid.
pub(crate) fn learn(document: &mut Map<String, Value>, verifier: &mut Verifier) -> Result<(), String> {
    for link in take::<EpochLink>(document, LINKS)? {
        verifier.learn_root_epoch(&link).map_err(|error| refusal(LINKS, &error))?;
    }
    for proof in take::<PortableEpoch>(document, PROOFS)? {
        verifier.learn_epoch(&proof).map_err(|error| refusal(PROOFS, &error))?;
    }
    Ok(())
}

fn refusal(field: &str, error: &LightError) -> String {
    format!("{field}: {}", with_remedy(error))
}

/// A verifier's error, with the way to supply an epoch that it lacks.
pub(crate) fn with_remedy(error: &LightError) -> String {
    let selection = match error {
        LightError::EpochSkipped { .. } | LightError::UnknownEpoch(GroupId::ROOT, _) => {
            return format!(
                "{error}; if the root group was recovered or the proof lacks its oldest links, verify with a later --checkpoint. \
                 A proof that is older than the checkpoint has to be fetched again"
            );
        }
        LightError::UnknownGroup(group) => format!("--group {group}"),
        LightError::UnknownEpoch(group, epoch) => format!("--group {group} --epoch {epoch}"),
        _ => return error.to_string(),
    };
    format!("{error}; pass --epoch FILE with the output of `witan chain epoch {selection} --prove --json`")
}

fn take<T: Wire>(document: &mut Map<String, Value>, field: &str) -> Result<Vec<T>, String> {
    let Some(list) = document.remove(field) else { return Ok(Vec::new()) };
    let list: Vec<HexBytes> = serde_json::from_value(list).map_err(|error| format!("{field}: {error}"))?;
    list.iter().map(|bytes| T::decode(&bytes.0).map_err(|error| format!("{field}: {error}"))).collect()
}

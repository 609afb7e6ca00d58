//! `identity.json`: the public facts about a node, which its owner sends to the author of genesis or to the operators.

use crate::error::CliError;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use witan_input::Document;
use witan_node::home::Home;
use witan_rpc::parameter::IdText;
use witan_types::genesis::GenesisValidator;
use witan_types::{Hash, NodeId, PublicKey};

const MAX_BYTES: u64 = 16 * 1024;

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Identity {
    name: String,
    /// The validator key; a follower has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key: Option<IdText<Hash>>,
    node: IdText<Hash>,
}

impl Identity {
    pub(crate) fn new(name: String, key: Option<PublicKey>, node: PublicKey) -> Identity {
        Identity { name, key: key.map(|key| IdText(Hash(key.0))), node: IdText(Hash(node.0)) }
    }

    pub(crate) fn path(home: &Home) -> PathBuf {
        home.root().join("identity.json")
    }

    /// Reads the file.
    ///
    /// # Errors
    /// If it is not an identity. The error quotes nothing, since it may be a key file.
    pub(crate) fn read(path: &Path) -> Result<Identity, CliError> {
        Document::read(path, MAX_BYTES).map_err(CliError::failed)?.json().map_err(|error| {
            CliError::failed(format!(
                "{}\nExpected the identity.json that `witan init` writes.",
                error.redacted()
            ))
        })
    }

    pub(crate) fn node(&self) -> NodeId {
        NodeId(self.node.0)
    }

    pub(crate) fn validator(&self) -> Option<GenesisValidator> {
        let key = PublicKey(self.key.as_ref()?.0.0);
        Some(GenesisValidator { name: self.name.clone(), key, node: self.node() })
    }
}

//! A dry run of startup. It calls the checks of a start, but continues after a failure, writes nothing, and works beside a
//! running node.

mod data;
mod ports;

use super::identity;
use crate::certificate::CertificateStatus;
use crate::config::Config;
use crate::error::NodeError;
use crate::genesis_file::{DEVNET, GenesisFile};
use crate::health::traces::Tracer;
use crate::home::Home;
use crate::keys::{self, Access, PasswordSource};
use crate::runtime::adopt::{Admission, RootReach};
use crate::runtime::{groups, signing_records};
use std::fmt::Display;
use std::path::Path;
use witan_ledger::Directory;
use witan_p2p::NetworkError;
use witan_storage::dry_run;
use witan_types::{Genesis, Hash, NEWEST_PROTOCOL, NodeId, PublicKey};

/// The subject of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Topic {
    /// The genesis file.
    Genesis,
    /// The presence, format and permissions of the key files.
    KeyFiles,
    /// The certificate and the tokens.
    Rpc,
    /// The listening addresses.
    Ports,
    /// Free disk space.
    Space,
    /// Anything else.
    Other,
}

/// A problem, or a check that was not possible.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Finding {
    /// Its subject.
    pub topic: Topic,
    /// Whether it is an error rather than a warning.
    pub is_error: bool,
    /// The cause and the remedy.
    pub message: String,
}

/// Finds what would stop a start with these arguments. It never prompts, and must not be called from async code.
pub fn check(home: &Home, config: &Config, password: &PasswordSource) -> Vec<Finding> {
    let home = &home.with_access(Access::of(config));
    let is_running = home.require_stopped().is_err();
    let mut run = DryRun { home, config, is_running, findings: Vec::new() };
    run.ports();
    run.space();
    run.permissions();
    let keys = run.keys(password);
    // A home is configured before its network exists, and possibly on another machine.
    let is_unfinished = home.genesis_path().symlink_metadata().is_err_and(|error| data::is_absent(&error))
        && !home.data_path().join("ledger").exists();
    if is_unfinished {
        run.findings.iter_mut().for_each(|finding| finding.is_error = false);
        run.warn(Topic::Genesis, "the node cannot start until `witan init --chain FILE` adds genesis.json");
    } else if let Some(file) = run.require(Topic::Genesis, GenesisFile::read(&home.genesis_path())) {
        run.chain(&file.genesis, keys.as_ref());
    }
    run.require(Topic::Genesis, home.incarnation());
    run.node_ids("p2p.peers", config.p2p.peers.iter().map(|peer| peer.node));
    run.rpc();
    run.findings
}

struct PublicKeys {
    node: NodeId,
    validator: Vec<PublicKey>,
}

struct DryRun<'a> {
    home: &'a Home,
    config: &'a Config,
    is_running: bool,
    findings: Vec<Finding>,
}

impl DryRun<'_> {
    fn fail(&mut self, topic: Topic, message: impl Display) {
        self.add(Finding { topic, is_error: true, message: message.to_string() });
    }

    fn warn(&mut self, topic: Topic, message: impl Display) {
        self.add(Finding { topic, is_error: false, message: message.to_string() });
    }

    fn add(&mut self, finding: Finding) {
        if !self.findings.contains(&finding) {
            self.findings.push(finding);
        }
    }

    fn require<T>(&mut self, topic: Topic, result: Result<T, impl Display>) -> Option<T> {
        result.map_err(|error| self.fail(topic, error)).ok()
    }

    fn rpc(&mut self) {
        self.require(Topic::Rpc, crate::tokens::check(self.home, &self.config.rpc));
        if crate::tokens::is_list_missing(self.home) {
            self.warn(Topic::Other, crate::tokens::LIST_IS_MISSING);
        }
        if self.home.has_tls_pipe(&self.config.rpc) {
            self.warn(Topic::Rpc, "rpc.tls was not checked: a pipe can be read only once");
            return;
        }
        let identity = self.require(Topic::Rpc, self.home.tls_identity(&self.config.rpc)).flatten();
        let status = identity.as_ref().map(CertificateStatus::of);
        if let Some(status) = status.filter(CertificateStatus::needs_attention) {
            self.warn(Topic::Rpc, format!("rpc.tls: {status}"));
        }
    }

    fn keys(&mut self, password: &PasswordSource) -> Option<PublicKeys> {
        let node = self.key(&self.home.node_key_path(), password);
        if self.config.signer.address.0.is_some() {
            self.require(Topic::KeyFiles, identity::require_no_secret(self.home, self.config));
            let known = self.require(Topic::KeyFiles, crate::signer::known_keys::read(self.home))?;
            if known.is_none() {
                self.warn(
                    Topic::Other,
                    "the signer's key was not checked: the node learns it at its first start",
                );
            }
            return Some(PublicKeys { node: NodeId(Hash(node?.0)), validator: known? });
        }
        let paths = [self.home.validator_key_path(), self.home.next_validator_key_path()];
        let present = paths.iter().filter(|path| path.try_exists().unwrap_or(true));
        let validator: Vec<_> = present.map(|path| self.key(path, password)).collect();
        Some(PublicKeys {
            node: NodeId(Hash(node?.0)),
            validator: validator.into_iter().collect::<Option<_>>()?,
        })
    }

    fn key(&mut self, path: &Path, password: &PasswordSource) -> Option<PublicKey> {
        let access = Access::of(self.config);
        let (public, is_encrypted) = self.require(Topic::KeyFiles, keys::inspect(path, access))?;
        if is_encrypted && *password == PasswordSource::Prompt {
            self.warn(Topic::KeyFiles, "the keys' password was not checked: pass --password-file");
        } else {
            self.require(Topic::Other, keys::load_with(path, password, access));
        }
        Some(public)
    }

    fn node_ids(&mut self, source: &str, nodes: impl Iterator<Item = NodeId>) {
        for node in nodes.filter(|node| !witan_p2p::is_node_id(*node)) {
            self.fail(Topic::Other, format!("{source}: {}", NetworkError::NoKey(node)));
        }
    }

    fn chain(&mut self, genesis: &Genesis, keys: Option<&PublicKeys>) {
        if genesis.devnet {
            self.warn(Topic::Genesis, DEVNET);
        }
        // No span is sent, so the node's id does not matter.
        let tracer = Tracer::start(self.config, NodeId(Hash([0; 32])), genesis.chain());
        self.require(Topic::Other, tracer).flatten().iter().for_each(Tracer::shutdown);
        let Some(directory) = self.databases(genesis) else { return };
        self.require(Topic::Other, groups::hosted(&directory, None, &self.config.node.follow));
        let Admission { validators, listed, .. } = Admission::new(&directory, &RootReach::default(), &[]);
        self.node_ids("genesis.json", validators.into_iter().chain(listed.into_iter().flatten()));
        let needed = directory.roster().protocol;
        if needed > NEWEST_PROTOCOL {
            self.fail(Topic::Other, NodeError::UnsupportedProtocol { needed });
        }
        if let Some(keys) = keys {
            self.membership(genesis, &directory, keys);
        }
    }

    fn membership(&mut self, genesis: &Genesis, directory: &Directory, keys: &PublicKeys) {
        let may_sign = identity::check(directory, keys.node, &keys.validator, self.config.node.newcomer);
        if self.require(Topic::Other, may_sign) != Some(true) {
            return;
        }
        self.require(Topic::Other, dry_run::check_original(&self.home.data_path()));
        if directory.groups().any(|(group, _)| directory.hosts(group).contains(&keys.node)) {
            self.require(Topic::Other, signing_records::require_durable_syncs(std::env::consts::OS, genesis));
            self.require(Topic::Other, data::check_markers(self.home));
        }
    }
}

#[cfg(test)]
mod tests;

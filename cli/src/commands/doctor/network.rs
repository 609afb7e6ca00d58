//! Checks of the node's health, its exposure and its peers.

use super::{Finding, Verdict};
use futures::future::join_all;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;
use witan_node::config::Config;
use witan_node::genesis_file::OPEN_NETWORK;
use witan_node::home::Home;
use witan_rpc::Health;
use witan_types::Genesis;

const TIMEOUT: Duration = Duration::from_secs(3);

pub(super) fn is_running(home: &Home) -> bool {
    matches!(home.require_stopped(), Err(witan_node::NodeError::Locked { .. }))
}

/// Returns the health of the home's node, if it responds.
pub(super) async fn ask_node(home: &Home) -> Option<Health> {
    let socket = home.admin_socket();
    let call = witan_rpc::call_admin(&socket, "admin_debugBundle", serde_json::json!({}));
    serde_json::from_value(timeout(TIMEOUT, call).await.ok()?.ok()?.get_mut("health")?.take()).ok()
}

pub(super) fn health(health: Option<&Health>, is_running: bool) -> Finding {
    if is_running && health.is_none() {
        return (Verdict::Failed, "the home is in use, but its admin socket does not respond".into());
    }
    let Some(health) = health else { return (Verdict::Ok, "not running".into()) };
    let warnings: Vec<&str> = health.warnings.iter().map(|warning| warning.text.as_str()).collect();
    match (health.ready, warnings.is_empty()) {
        (false, _) => (Verdict::Failed, format!("not ready: {}", health.details.join("\n"))),
        (true, false) => (Verdict::Warning, warnings.join("\n")),
        (true, true) => (Verdict::Ok, "running and ready".into()),
    }
}

pub(super) fn exposure(home: &Home, config: &Config) -> Finding {
    let (rpc, home) = (&config.rpc, home.with_access(witan_node::keys::Access::of(config)));
    let identity = if home.has_tls_pipe(rpc) { Ok(None) } else { home.tls_identity(rpc) };
    let needs_token = match identity.and_then(|_| witan_node::tokens::check(&home, rpc)) {
        Ok(needs_token) => needs_token,
        Err(error) => return (Verdict::Failed, error.to_string()),
    };
    match (needs_token, rpc.tls.0.is_some()) {
        _ if rpc.listen.ip().is_loopback() => (Verdict::Ok, "loopback only".into()),
        (true, true) => (Verdict::Ok, "TLS and a token".into()),
        (true, false) => {
            (Verdict::Warning, "the token travels unencrypted: set rpc.tls, or use a TLS proxy".into())
        }
        (false, _) => {
            (Verdict::Warning, format!("anyone who reaches {} may call it: set rpc.auth", rpc.listen))
        }
    }
}

/// Never fails, since an open network is a valid choice. Listening on loopback does not close the other nodes' ports.
pub(super) fn p2p_exposure(config: &Config, genesis: Option<&Genesis>) -> Finding {
    match genesis {
        None => (Verdict::Warning, "unknown without a valid genesis file".into()),
        Some(genesis) if genesis.permissioned => {
            (Verdict::Ok, "permissioned: only listed nodes are served, and each can read all data".into())
        }
        Some(genesis) if genesis.devnet && config.p2p.listen.ip().is_loopback() => {
            (Verdict::Ok, "an open devnet on loopback: any local user can read and write".into())
        }
        Some(_) => (
            Verdict::Warning,
            format!("{OPEN_NETWORK}\nfor privacy, firewall that port on every node: see docs/security.md"),
        ),
    }
}

/// Opens a TCP connection to each configured peer.
pub(super) async fn peers(home: &Home, config: &Config, genesis: Option<&Genesis>) -> Finding {
    let peers = &config.p2p.peers;
    if peers.is_empty() {
        let needs_none = genesis.is_some_and(|it| it.validators.len() == 1) && home.has_validator_key();
        let verdict = if needs_none { Verdict::Ok } else { Verdict::Warning };
        return (verdict, "p2p.peers is empty, so this node depends on others to contact it".into());
    }
    let probes = peers.iter().map(async |peer| {
        let error = match timeout(TIMEOUT, TcpStream::connect((peer.host.as_str(), peer.port))).await {
            Ok(result) => result.err()?.to_string(),
            Err(_) => "no response; check firewalls".into(),
        };
        Some(format!("\n{}:{}: {error}", peer.host, peer.port))
    });
    let problems: Vec<String> = join_all(probes).await.into_iter().flatten().collect();
    let verdict = if problems.is_empty() { Verdict::Ok } else { Verdict::Warning };
    (
        verdict,
        format!(
            "{} of {} in p2p.peers accept connections{}",
            peers.len() - problems.len(),
            peers.len(),
            problems.concat()
        ),
    )
}

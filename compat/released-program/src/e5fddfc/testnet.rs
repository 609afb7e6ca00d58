//! `witan-testnet`.

use std::path::Path;
use witan_rpc::Writer;
use witan_testnet::local::{LocalError, Network, SavedState, Spec, TemporaryNetwork};
use witan_types::{Genesis, SecretKey};

read!(SavedState { label: String, saved_at_ms: u64, nodes: Vec<String> });

signatures! {
    TemporaryNetwork::start => fn(&[&str]) -> Result<TemporaryNetwork, LocalError>;
    TemporaryNetwork::start_with => fn(&Path, &[&str]) -> Result<TemporaryNetwork, LocalError>;
    TemporaryNetwork::network => fn(&TemporaryNetwork) -> &Network;
    TemporaryNetwork::network_mut => fn(&mut TemporaryNetwork) -> &mut Network;
    TemporaryNetwork::key => fn(&TemporaryNetwork, usize) -> Result<SecretKey, LocalError>;
    Network::with_token => fn(Network, Option<&str>) -> Network;
    Network::save => fn(&mut Network, &str) -> Result<(), LocalError>;
    Network::revert => fn(&mut Network, &str) -> Result<(), LocalError>;
    Network::saved_states => fn(&Network) -> Result<Vec<SavedState>, LocalError>;
}

async fn writer(network: &TemporaryNetwork) -> Result<Writer, LocalError> {
    network.writer(0usize).await
}

async fn fork(spec: &Spec, source: &Genesis) -> Result<Network, LocalError> {
    Network::create_fork(spec, source).await
}

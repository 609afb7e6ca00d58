//! `witan-p2p`.

use std::path::PathBuf;
use tokio::runtime::Handle;
use tokio::sync::mpsc::Receiver;
use witan_p2p::{
    DiscoveryConfig, Network, NetworkConfig, NetworkError, NetworkEvent, PeerInfo, start_discovering,
};

read!(DiscoveryConfig { advertise: Option<(String, u16)>, address_book: Option<PathBuf> });
read!(PeerInfo { state_sync: bool, protocol: Option<u32>, suspicion: u32 });

signatures! {
    start_discovering =>
        fn(NetworkConfig, DiscoveryConfig, &Handle) -> Result<(Network, Receiver<NetworkEvent>), NetworkError>;
}

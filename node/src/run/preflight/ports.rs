//! Checks of the listening addresses.

use super::{DryRun, Topic};
use crate::home::Home;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

const ADMIN_TIMEOUT: Duration = Duration::from_secs(3);

impl DryRun<'_> {
    pub(super) fn ports(&mut self) {
        let held = if self.is_running { held_ports(self.home) } else { Some(Vec::new()) };
        let addresses = [
            ("p2p", Some(self.config.p2p.listen)),
            ("rpc", Some(self.config.rpc.listen)),
            ("metrics", self.config.metrics.listen.0),
        ];
        for (section, address) in addresses {
            let Some(address) = address else { continue };
            let Err(error) = TcpListener::bind(address) else { continue };
            match (error.kind(), &held) {
                (ErrorKind::AddrInUse, Some(held)) if held.contains(&address.port()) => {}
                (ErrorKind::AddrInUse, None) => {
                    self.warn(Topic::Other, "the ports were not checked: the admin socket does not respond");
                }
                _ => self.fail(Topic::Ports, format!("{section}.listen = {address}: {error}")),
            }
        }
    }
}

/// Asks the running node for the ports that it will release, since its configuration may have changed.
fn held_ports(home: &Home) -> Option<Vec<u16>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
    let socket = home.admin_socket();
    let call = witan_rpc::call_admin(&socket, "admin_debugBundle", serde_json::json!({}));
    let bundle = runtime.block_on(async { tokio::time::timeout(ADMIN_TIMEOUT, call).await }).ok()?.ok()?;
    let sections: toml::Table = bundle.get("configuration")?.as_str()?.parse().ok()?;
    let address = |section: &toml::Value| section.get("listen")?.as_str()?.parse::<SocketAddr>().ok();
    Some(sections.values().filter_map(address).map(|address| address.port()).collect())
}

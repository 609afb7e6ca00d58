//! A baseline server with one empty method, which measures the overhead of the RPC library.

use jsonrpsee::server::{RpcModule, Server};
use std::io;
use std::net::SocketAddr;

/// Starts a server whose `no_op` method returns null, and returns its address. It runs until the
/// runtime shuts down.
///
/// # Errors
/// Fails if no port is free.
pub async fn serve() -> io::Result<SocketAddr> {
    let server = Server::builder().build(SocketAddr::from(([127, 0, 0, 1], 0))).await?;
    let address = server.local_addr()?;
    let mut module = RpcModule::new(());
    module.register_method("no_op", |_, (), _| ()).map_err(io::Error::other)?;
    tokio::spawn(server.start(module).stopped());
    Ok(address)
}

//! The server of `witan-rpc`.

use std::sync::Arc;
use witan_rpc::server::{self, Grant, Scope, TlsIdentity, Token, Tokens, Validity};
use witan_rpc::{Backend, RpcConfig, RpcServer, RpcStartError};
use witan_types::Hash;

read!(Validity { not_before: u64, not_after: u64 });

signatures! {
    Grant::new => fn(Vec<Scope>, Option<Vec<Vec<u8>>>) -> Grant;
    Tokens::set_primary => fn(&Tokens, Token) -> bool;
    Tokens::set_named => fn(&Tokens, Vec<(Hash, Grant)>) -> bool;
    TlsIdentity::replace => fn(&TlsIdentity, &TlsIdentity);
    TlsIdentity::validities => fn(&TlsIdentity) -> Vec<Validity>;
}

async fn start(
    config: RpcConfig,
    tls: Option<TlsIdentity>,
    tokens: Tokens,
    backend: Arc<dyn Backend>,
) -> Result<RpcServer, RpcStartError> {
    server::start_with_tokens(config, Vec::new(), tls, tokens, backend).await
}

//! Fetches a contract's descriptor and code.

use crate::error::CliError;
use crate::support::contact::Contact;
use witan_rpc::{At, ClientError, ContractView, RpcError, ValueView};
use witan_types::contract::code_keys;
use witan_types::{Account, sha256};

pub(crate) async fn find(contact: &Contact, address: Account, at: At) -> Result<ContractView, CliError> {
    contact.answer(async |node| node.contract(address, at).await).await.map_err(|error| match error {
        ClientError::Rpc(RpcError::NotFound { .. }) => CliError::failed(format!(
            "{error}; use the address that `witan contract deploy` printed on this network"
        )),
        error => contact.failed(error),
    })
}

pub(crate) async fn read_code(contact: &Contact, view: &ContractView, at: At) -> Result<Vec<u8>, CliError> {
    let mut code = Vec::new();
    for key in code_keys(&view.contract) {
        let part = contact.ask(async |node| node.state(&key.0, at, false).await).await?;
        if let Some(ValueView::Bytes(bytes)) = part.value {
            code.extend_from_slice(&bytes);
        }
    }
    if sha256(&[&code]) != view.code_hash {
        return Err(CliError::failed("the code differs from its hash, as during an upgrade; try again"));
    }
    Ok(code)
}

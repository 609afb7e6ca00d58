//! Talking to a node: the client, and what its errors read like.

use crate::context::Context;
use crate::error::CliError;
use crate::support::text::encoding;
use std::time::{Duration, Instant};
use witan_input::text::excerpt;
use witan_rpc::{At, Client, ClientError, ClientOptions, Encoded, Encoding, RpcError, TransactionDetail};
use witan_types::{BlockId, GroupId};

/// How long a node that has only just started may take to have its first block.
const FIRST_BLOCK_WITHIN: Duration = Duration::from_secs(30);
const FIRST_BLOCK_POLL: Duration = Duration::from_millis(500);

/// A client of the one node that the command line means, for questions about that node.
///
/// # Errors
/// If there is none.
pub(crate) fn connect(context: &Context) -> Result<Client, CliError> {
    Client::with_options(&context.rpc_url()?, &context.client_options()?).map_err(failed)
}

/// A client of these nodes, which fails over between them.
///
/// # Errors
/// If a URL or the credentials are invalid.
pub(crate) fn connect_to_any(urls: &[String], options: &ClientOptions) -> Result<Client, CliError> {
    let clients = urls.iter().map(|url| Client::with_options(url, options));
    clients.collect::<Result<Vec<_>, _>>().and_then(Client::with_failover).map_err(failed)
}

/// Runs requests to one node. With a `patience`, they end early if the node is silent and fails a probe.
pub(crate) async fn unless_silent<T>(
    node: &Client,
    patience: Option<Duration>,
    requests: impl Future<Output = T>,
) -> Result<T, ClientError> {
    tokio::select! {
        biased;
        answer = requests => Ok(answer),
        error = node.silence(patience.unwrap_or_default()), if patience.is_some() => Err(error),
    }
}

/// A node's answer that is no result, with the next step.
#[expect(clippy::needless_pass_by_value, reason = "it stands in map_err")]
pub(crate) fn failed(error: ClientError) -> CliError {
    CliError::failed(format!("{error}; {}", excerpt(error.hint())))
}

/// Has an answer written as text, or as hex if the user wants it; says which. A part that is no text says so itself.
pub(crate) fn write_readable<T: Encoded>(answer: &mut T, hex: bool) -> Encoding {
    let encoding = encoding(hex);
    answer.write_as(encoding);
    encoding
}

/// An answer as JSON that says how its keys and values are written, unless it does by itself.
///
/// # Errors
/// If it has no JSON form.
pub(crate) fn with_encoding<T: serde::Serialize>(
    answer: &T,
    encoding: Encoding,
) -> Result<serde_json::Value, CliError> {
    let mut json = serde_json::to_value(answer).map_err(CliError::failed)?;
    if let Some(object) = json.as_object_mut() {
        object.entry("encoding").or_insert_with(|| encoding.name().into());
    }
    Ok(json)
}

/// The ID of the root group's first block, which tells apart two networks with one genesis.
pub(crate) async fn first_block(node: &Client) -> Result<BlockId, ClientError> {
    let deadline = Instant::now() + FIRST_BLOCK_WITHIN;
    loop {
        match node.block(GroupId::ROOT, At::Height(1), TransactionDetail::None).await {
            Err(ClientError::Rpc(error)) if error.retryable() && Instant::now() < deadline => {
                tokio::time::sleep(FIRST_BLOCK_POLL).await;
            }
            Err(ClientError::Rpc(RpcError::Pruned { .. })) => {
                return node.seal(GroupId::ROOT, 1).await.map(|seal| seal.block_id);
            }
            answer => return answer.map(|block| block.block_id),
        }
    }
}

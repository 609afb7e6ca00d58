//! The signer's wire format: calls and replies in turn, each as a little-endian `u32` length and its Borsh encoding. The
//! enums are append-only.

use borsh::{BorshDeserialize, BorshSerialize};
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use witan_consensus::engine::Unsigned;
use witan_consensus::guard::{MAX_REQUESTS, Refusal, Request};
use witan_replica::SignerView;
use witan_types::codec::bounded;
use witan_types::{ChainId, Signature, Wire};

/// The most connections that a signer serves at once.
pub(super) const MAX_CLIENTS: usize = 16;

/// A connection of any kind.
pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(super) enum Call {
    Status,
    /// The guard judges them in order.
    Sign(#[borsh(deserialize_with = "bounded::<MAX_REQUESTS, _, _>")] Vec<Request>),
}

impl Wire for Call {
    const MAX_BYTES: usize = 8 + MAX_REQUESTS * (Unsigned::MAX_BYTES + 64);
}

#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(super) enum Reply {
    Status(Report),
    Signed(#[borsh(deserialize_with = "bounded::<MAX_REQUESTS, _, _>")] Vec<Result<Signature, Refusal>>),
}

impl Wire for Reply {
    const MAX_BYTES: usize = 32 * 1024;
}

/// A running signer's report on itself.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
#[non_exhaustive]
pub struct Report {
    /// The chain that it serves.
    pub chain: ChainId,
    /// Its keys, and how far they have signed.
    pub view: SignerView,
    /// The statements that it has signed since it started.
    pub signed: u64,
    /// The statements that it has refused since it started.
    pub refused: u64,
    /// Its other clients: a process on a Unix socket, or a node ID and address.
    #[borsh(deserialize_with = "bounded::<MAX_CLIENTS, _, _>")]
    pub clients: Vec<String>,
}

pub(super) fn invalid(why: impl ToString) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why.to_string())
}

pub(super) async fn write(stream: &mut impl Stream, message: &impl Wire) -> io::Result<()> {
    let body = message.encode();
    let length = u32::try_from(body.len()).map_err(invalid)?;
    stream.write_all(&[&length.to_le_bytes(), body.as_slice()].concat()).await?;
    stream.flush().await
}

pub(super) async fn read<T: Wire>(stream: &mut impl Stream) -> io::Result<T> {
    let length = stream.read_u32_le().await? as usize;
    if length > T::MAX_BYTES {
        return Err(invalid(format!("a message of {length} bytes exceeds the limit of {}", T::MAX_BYTES)));
    }
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await?;
    T::decode(&body).map_err(invalid)
}

//! The encoding of length-prefixed messages: requests, responses, and the frames that validators exchange.
//!
//! A reader checks the declared length against the size limit before it reads the message body. Its buffer grows only
//! as the body arrives.

use futures::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use libp2p::StreamProtocol;
use libp2p::request_response;
use std::io;

/// Maximum size of a frame on a validator link, in bytes.
pub const MAX_FRAME_BYTES: usize = 4 << 20;
/// Maximum size of a request, in bytes.
pub const MAX_REQUEST_BYTES: usize = 320 << 10;
/// Maximum size of a response, in bytes.
pub const MAX_RESPONSE_BYTES: usize = 8 << 20;
/// Size of the length prefix of every frame, request and response: a little-endian `u32`.
pub(crate) const LENGTH_BYTES: usize = 4;

/// Maximum number of bytes allocated for a message before its body arrives.
const INITIAL_CAPACITY: usize = 16 << 10;

/// Encodes the length prefix of a message. Fails if `length` exceeds `bound`.
pub(crate) fn length_prefix(length: usize, bound: usize) -> io::Result<[u8; LENGTH_BYTES]> {
    match u32::try_from(length) {
        Ok(prefix) if length <= bound => Ok(prefix.to_le_bytes()),
        _ => Err(too_large(length, bound)),
    }
}

/// Reads one message. Fails with [`io::ErrorKind::InvalidData`] if its length prefix exceeds `bound` bytes.
pub(crate) async fn read_message<T>(io: &mut T, bound: usize) -> io::Result<Vec<u8>>
where
    T: AsyncRead + Unpin + Send,
{
    let mut prefix = [0; LENGTH_BYTES];
    io.read_exact(&mut prefix).await?;
    let length = usize::try_from(u32::from_le_bytes(prefix)).unwrap_or(usize::MAX);
    if length > bound {
        return Err(too_large(length, bound));
    }
    let mut bytes = Vec::with_capacity(length.min(INITIAL_CAPACITY));
    io.take(u64::from(u32::from_le_bytes(prefix))).read_to_end(&mut bytes).await?;
    if bytes.len() < length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(bytes)
}

async fn write_message<T>(io: &mut T, bytes: &[u8], bound: usize) -> io::Result<()>
where
    T: AsyncWrite + Unpin + Send,
{
    io.write_all(&length_prefix(bytes.len(), bound)?).await?;
    io.write_all(bytes).await
}

fn too_large(length: usize, bound: usize) -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        format!("a message of {length} bytes exceeds the limit of {bound}"),
    )
}

/// A request, or a marker that its length prefix exceeded [`MAX_REQUEST_BYTES`]. If the codec returned an error instead
/// of the marker, libp2p would emit no event, and this node could not penalize the sender.
#[derive(Debug)]
pub(crate) enum Request {
    Bytes(Vec<u8>),
    Oversized,
}

/// Requests and responses as plain bytes.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct BytesCodec;

impl request_response::Codec for BytesCodec {
    type Protocol = StreamProtocol;
    type Request = Request;
    type Response = Vec<u8>;

    async fn read_request<T>(&mut self, _: &StreamProtocol, io: &mut T) -> io::Result<Request>
    where
        T: AsyncRead + Unpin + Send,
    {
        match read_message(io, MAX_REQUEST_BYTES).await {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(Request::Oversized),
            read => read.map(Request::Bytes),
        }
    }

    async fn read_response<T>(&mut self, _: &StreamProtocol, io: &mut T) -> io::Result<Vec<u8>>
    where
        T: AsyncRead + Unpin + Send,
    {
        read_message(io, MAX_RESPONSE_BYTES).await
    }

    async fn write_request<T>(&mut self, _: &StreamProtocol, io: &mut T, request: Request) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        match request {
            Request::Bytes(bytes) => write_message(io, &bytes, MAX_REQUEST_BYTES).await,
            Request::Oversized => Err(io::ErrorKind::InvalidInput.into()),
        }
    }

    async fn write_response<T>(&mut self, _: &StreamProtocol, io: &mut T, response: Vec<u8>) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        write_message(io, &response, MAX_RESPONSE_BYTES).await
    }
}

#[cfg(test)]
mod tests;

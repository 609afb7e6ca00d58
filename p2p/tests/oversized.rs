//! A request above the size limit counts against its sender.

use crate::harness::{Node, config, id};
use crate::plain_peer::{PLAIN, dialing, name};
use futures::{AsyncRead, AsyncWrite, AsyncWriteExt as _, StreamExt as _};
use libp2p::StreamProtocol;
use libp2p::request_response::{self, Codec, ProtocolSupport};
use libp2p::swarm::SwarmEvent;
use std::io;
use witan_p2p::{MAX_REQUEST_BYTES, NetworkEvent};

/// Writes a length prefix as the whole request.
#[derive(Clone, Default)]
struct LengthOnly;

impl Codec for LengthOnly {
    type Protocol = StreamProtocol;
    type Request = u32;
    type Response = ();

    async fn read_request<T: AsyncRead + Unpin + Send>(
        &mut self,
        _: &StreamProtocol,
        _: &mut T,
    ) -> io::Result<u32> {
        Err(io::ErrorKind::Unsupported.into())
    }

    async fn read_response<T: AsyncRead + Unpin + Send>(
        &mut self,
        _: &StreamProtocol,
        _: &mut T,
    ) -> io::Result<()> {
        Ok(())
    }

    async fn write_request<T>(&mut self, _: &StreamProtocol, io: &mut T, length: u32) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        io.write_all(&length.to_le_bytes()).await
    }

    async fn write_response<T>(&mut self, _: &StreamProtocol, _: &mut T, (): ()) -> io::Result<()>
    where
        T: AsyncWrite + Unpin + Send,
    {
        Err(io::ErrorKind::Unsupported.into())
    }
}

#[tokio::test]
async fn two_oversized_requests_ban_their_sender() {
    let mut node = Node::start(config(1, &[1]));
    let protocol = StreamProtocol::try_from_owned(name("request")).unwrap();
    let requests = request_response::Behaviour::<LengthOnly>::new(
        [(protocol, ProtocolSupport::Outbound)],
        request_response::Config::default(),
    );
    let mut swarm = dialing(&node, requests);
    tokio::spawn(async move {
        loop {
            if let SwarmEvent::ConnectionEstablished { peer_id, .. } = swarm.select_next_some().await {
                for length in [u32::try_from(MAX_REQUEST_BYTES + 1).unwrap(), u32::MAX] {
                    swarm.behaviour_mut().inner.send_request(&peer_id, length);
                }
            }
        }
    });
    node.disconnected(id(PLAIN)).await;
    let counters = node.network.counters();
    assert_eq!((counters.misbehaviours, counters.bans, counters.requests_dropped), (2, 1, 2));
    assert!(!node.saw(|event| matches!(event, NetworkEvent::Request { .. })));
}

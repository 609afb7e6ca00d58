//! A wrapper that keeps unlisted peers out of a libp2p behaviour, and can limit the rate of non-validators.

use crate::behaviour::Members;
use crate::pacer::Pacer;
use libp2p::PeerId;
use libp2p::core::transport::PortUse;
use libp2p::core::{Endpoint, Multiaddr};
use libp2p::swarm::{
    ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent, THandlerOutEvent,
    ToSwarm,
};
use std::ops::{Deref, DerefMut};
use std::task::{Context, Poll};
use std::time::Duration;

/// Drops everything that peers outside the allowlist send to `B`. Such a peer also receives nothing, because its
/// subscriptions and queries are dropped. Gossipsub's own blacklist is not enough, because gossipsub still publishes to
/// blacklisted peers.
pub(crate) struct ListedOnly<B: NetworkBehaviour> {
    inner: B,
    members: Members,
    pacer: Option<Pacer<THandlerOutEvent<B>>>,
}

impl<B: NetworkBehaviour> ListedOnly<B> {
    pub(crate) fn new(inner: B, members: &Members) -> Self {
        ListedOnly { inner, members: members.clone(), pacer: None }
    }

    /// Limits each peer that is not a validator to one message per interval.
    pub(crate) fn paced(self, interval: Duration) -> Self {
        ListedOnly { pacer: Some(Pacer::new(interval)), ..self }
    }

    /// Replaces the membership. The caller must disconnect peers that enter or leave the allowlist: a peer announces
    /// its subscriptions only once per connection, so `B`'s record of them would otherwise be wrong.
    pub(crate) fn set_members(&mut self, members: &Members) {
        self.members = members.clone();
    }
}

impl<B: NetworkBehaviour> Deref for ListedOnly<B> {
    type Target = B;

    fn deref(&self) -> &B {
        &self.inner
    }
}

impl<B: NetworkBehaviour> DerefMut for ListedOnly<B> {
    fn deref_mut(&mut self) -> &mut B {
        &mut self.inner
    }
}

impl<B: NetworkBehaviour> NetworkBehaviour for ListedOnly<B> {
    type ConnectionHandler = B::ConnectionHandler;
    type ToSwarm = B::ToSwarm;

    fn handle_pending_inbound_connection(
        &mut self,
        connection: ConnectionId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<(), ConnectionDenied> {
        self.inner.handle_pending_inbound_connection(connection, local, remote)
    }

    fn handle_established_inbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.inner.handle_established_inbound_connection(connection, peer, local, remote)
    }

    fn handle_pending_outbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: Option<PeerId>,
        addresses: &[Multiaddr],
        role: Endpoint,
    ) -> Result<Vec<Multiaddr>, ConnectionDenied> {
        self.inner.handle_pending_outbound_connection(connection, peer, addresses, role)
    }

    fn handle_established_outbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        address: &Multiaddr,
        role: Endpoint,
        port: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.inner.handle_established_outbound_connection(connection, peer, address, role, port)
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        if let (Some(pacer), FromSwarm::ConnectionClosed(closed)) = (&mut self.pacer, &event) {
            pacer.on_closed(&closed.peer_id, closed.connection_id);
        }
        self.inner.on_swarm_event(event);
    }

    fn on_connection_handler_event(
        &mut self,
        peer: PeerId,
        connection: ConnectionId,
        event: THandlerOutEvent<Self>,
    ) {
        if !self.members.lists(&peer) {
            return;
        }
        match &mut self.pacer {
            Some(pacer) if !self.members.validators.contains(&peer) => pacer.push(peer, connection, event),
            _ => self.inner.on_connection_handler_event(peer, connection, event),
        }
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        for (peer, connection, event) in self.pacer.as_mut().map(|it| it.poll_due(cx)).unwrap_or_default() {
            if self.members.lists(&peer) {
                self.inner.on_connection_handler_event(peer, connection, event);
            }
        }
        self.inner.poll(cx)
    }
}

//! A node's signed statement of its own address: `signature | Unix milliseconds, u64 | 0x<node id>@host:port`.

use crate::address::{MAX_HOST_BYTES, PeerAddress};
use libp2p::identity::{Keypair, ed25519};
use std::net::IpAddr;
use std::time::{SystemTime, UNIX_EPOCH};
use witan_types::ChainId;

const SIGNATURE_BYTES: usize = 64;
pub(super) const MAX_RECORD_BYTES: usize = SIGNATURE_BYTES + 8 + 67 + MAX_HOST_BYTES + 6;

#[derive(Clone, Debug)]
pub(super) struct SignedAddress {
    pub(super) address: PeerAddress,
    /// The signing time in Unix milliseconds. A node's later record supersedes its earlier records.
    pub(super) time_ms: u64,
    pub(super) bytes: Vec<u8>,
}

pub(super) fn unix_ms() -> u64 {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
}

fn signing_bytes(chain: ChainId, body: &[u8]) -> Vec<u8> {
    [b"witan address".as_slice(), chain.0.as_bytes(), body].concat()
}

impl SignedAddress {
    /// Signs a record that supersedes `previous`, even if the clock has gone back.
    pub(super) fn sign(
        keypair: &Keypair,
        chain: ChainId,
        address: PeerAddress,
        previous: Option<&SignedAddress>,
    ) -> Option<SignedAddress> {
        let time_ms = previous.map_or(0, |previous| previous.time_ms.saturating_add(1)).max(unix_ms());
        let body = [&time_ms.to_le_bytes(), address.to_string().as_bytes()].concat();
        let bytes = [keypair.sign(&signing_bytes(chain, &body)).ok()?, body].concat();
        Some(SignedAddress { address, time_ms, bytes })
    }

    /// Decodes a record without verifying it.
    pub(super) fn parse(bytes: Vec<u8>) -> Option<SignedAddress> {
        let body = bytes.get(SIGNATURE_BYTES..).filter(|_| bytes.len() <= MAX_RECORD_BYTES)?;
        let (time, address) = body.split_first_chunk()?;
        let (address, time_ms) = (str::from_utf8(address).ok()?.parse().ok()?, u64::from_le_bytes(*time));
        Some(SignedAddress { address, time_ms, bytes })
    }

    /// Whether the record is signed for `chain` by the node that it names.
    pub(super) fn is_authentic(&self, chain: ChainId) -> bool {
        let key = ed25519::PublicKey::try_from_bytes(self.address.node.0.as_bytes()).ok();
        let parts = self.bytes.split_at_checked(SIGNATURE_BYTES);
        key.zip(parts)
            .is_some_and(|(key, (signature, body))| key.verify(&signing_bytes(chain, body), signature))
    }

    /// Whether dialing the address could reach the record's author. Unspecified, multicast and link-local IP addresses
    /// cannot. A loopback address can only if the record came from this machine.
    pub(super) fn is_dialable(&self, is_from_this_machine: bool) -> bool {
        match self.address.socket().map(|socket| socket.ip().to_canonical()) {
            None => true,
            Some(ip) if ip.is_loopback() => is_from_this_machine,
            Some(IpAddr::V4(ip)) => !(ip.is_unspecified() || ip.is_multicast() || ip.is_link_local()),
            Some(IpAddr::V6(ip)) => !(ip.is_unspecified() || ip.is_multicast() || ip.is_unicast_link_local()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::identity;
    use witan_types::Hash;

    const CHAIN: ChainId = ChainId(Hash([1; 32]));

    fn record(signer: u8, host: &str) -> SignedAddress {
        let address = PeerAddress { node: crate::node_id([1; 32]).unwrap(), host: host.into(), port: 27_000 };
        let signed = SignedAddress::sign(&identity([signer; 32]).unwrap(), CHAIN, address, None).unwrap();
        SignedAddress::parse(signed.bytes).unwrap()
    }

    #[test]
    fn a_record_counts_only_for_its_signer_and_chain() {
        let own = record(1, &"a".repeat(MAX_HOST_BYTES));
        assert!(own.is_authentic(CHAIN));
        assert!(!own.is_authentic(ChainId(Hash([2; 32]))) && !record(2, "v0.example").is_authentic(CHAIN));
        for index in 0..own.bytes.len() {
            let mut bytes = own.bytes.clone();
            bytes.iter_mut().skip(index).take(1).for_each(|byte| *byte ^= 1);
            assert!(
                SignedAddress::parse(bytes).is_none_or(|altered| !altered.is_authentic(CHAIN)),
                "{index}"
            );
        }
    }

    #[test]
    fn unroutable_addresses_from_remote_peers_are_not_dialed() {
        for host in ["127.0.0.1", "::1", "::ffff:127.0.0.1", "0.0.0.0", "169.254.0.1", "fe80::1", "224.0.0.1"]
        {
            assert!(!record(1, host).is_dialable(false), "{host}");
        }
        assert!(record(1, "127.0.0.2").is_dialable(true) && record(1, "10.0.0.1").is_dialable(false));
    }
}

use super::*;
use libp2p::identity::Keypair;
use proptest::prelude::*;

fn node(seed: [u8; 32]) -> NodeId {
    let keypair = Keypair::ed25519_from_bytes(seed).unwrap();
    node_of(&keypair.public().to_peer_id()).unwrap()
}

proptest! {
    #[test]
    fn node_id_and_peer_id_round_trip(seed: [u8; 32]) {
        let keypair = Keypair::ed25519_from_bytes(seed).unwrap();
        let peer = keypair.public().to_peer_id();
        let node = node_of(&peer).unwrap();
        prop_assert_eq!(node.0.0, keypair.public().try_into_ed25519().unwrap().to_bytes());
        prop_assert_eq!(peer_of(node), Some(peer));
    }

    #[test]
    fn an_address_round_trips_through_text(seed: [u8; 32], ip: IpAddr, port in 1_u16..) {
        let address = PeerAddress::new(node(seed), SocketAddr::new(ip, port));
        prop_assert_eq!(address.to_string().parse(), Ok(address.clone()));
        prop_assert_eq!(address.socket(), Some(SocketAddr::new(ip, port)));
        prop_assert_eq!(socket_of(&multiaddr_of(SocketAddr::new(ip, port))), Some(SocketAddr::new(ip, port)));
    }

    #[test]
    fn no_text_panics_the_parser(text in ".{0,200}") {
        if let Ok(address) = text.parse::<PeerAddress>() {
            prop_assert_eq!(address.to_string().parse(), Ok(address));
        }
    }
}

#[test]
fn a_host_name_is_kept_as_it_is() {
    let text = format!("{}@node-1.example:27000", node([1; 32]));
    let address: PeerAddress = text.parse().unwrap();
    assert_eq!((address.host.as_str(), address.port, address.socket()), ("node-1.example", 27000, None));
    assert_eq!(address.to_string(), text);
}

#[test]
fn an_address_without_node_port_or_host_is_refused() {
    let node = node([1; 32]);
    for text in ["", "127.0.0.1:1"] {
        assert!(text.parse::<PeerAddress>().is_err());
    }
    for place in ["127.0.0.1", "127.0.0.1:0", ":1", "a b:1", "::1:1"] {
        let text = &format!("{node}@{place}");
        assert_eq!(text.parse::<PeerAddress>(), Err(ParseAddressError(text.to_owned())));
    }
}

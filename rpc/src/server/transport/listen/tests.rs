use super::*;
use socket2::SockRef;
use std::net::Ipv4Addr;

#[tokio::test]
async fn the_unspecified_ipv6_address_accepts_ipv4_callers_as_their_own_source() {
    let any = SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0));
    if std::net::TcpListener::bind(any).is_err() {
        return assert!(bind(any).is_err(), "a machine without IPv6 gets an error");
    }
    let listener = bind(any).unwrap();
    assert!(!SockRef::from(&listener).only_v6().unwrap());
    let _caller =
        TcpStream::connect((Ipv4Addr::LOCALHOST, listener.local_addr().unwrap().port())).await.unwrap();
    let (_, remote) = listener.accept().await.unwrap();
    assert_eq!(Source::of(remote.ip()), Source::of(Ipv4Addr::LOCALHOST.into()));
}

use super::*;
use hyper::header::HeaderValue;

fn proxies() -> Proxies {
    Proxies::new(["127.0.0.1/32", "10.0.0.0/8"].map(|network| network.parse().unwrap()).into(), 16)
}

fn client(peer: &str, lines: &[&[u8]]) -> Option<Source> {
    let headers = lines.iter().map(|line| (X_FORWARDED_FOR, HeaderValue::from_bytes(line).unwrap()));
    proxies().client(peer.parse().unwrap(), &headers.collect())
}

fn forwarded(address: &str) -> Option<Source> {
    Some(Source::forwarded(address.parse().unwrap()))
}

#[test]
fn the_client_is_the_rightmost_address_that_is_not_trusted() {
    let cases: [&[&[u8]]; 7] = [
        &[b"192.0.2.1"],
        &[b"198.51.100.9, 192.0.2.1"],
        &[b"198.51.100.9,192.0.2.1 ,, 10.1.1.1"],
        &[b"198.51.100.9", b"192.0.2.1", b"10.1.1.1"],
        &[b"\xff, 192.0.2.1"],
        &[b"192.0.2.1:4711"],
        &[b"::ffff:192.0.2.1, ::ffff:10.1.1.1"],
    ];
    for lines in cases {
        assert_eq!(client("::ffff:127.0.0.1", lines), forwarded("192.0.2.1"), "{lines:?}");
    }
    for entry in ["2001:db8::1", "[2001:DB8::1]", "[2001:db8::2]:4711"] {
        assert_eq!(client("10.0.0.1", &[entry.as_bytes()]), forwarded("2001:db8::1"), "{entry}");
    }
}

#[test]
fn the_header_of_an_untrusted_peer_is_ignored() {
    assert_eq!(client("192.0.2.1", &[b"198.51.100.9"]), None);
    assert_eq!(client("127.0.0.1", &[]), None, "a direct call from the proxy's machine");
}

#[test]
fn an_unreadable_or_overlong_header_is_charged_to_a_proxy() {
    assert_eq!(client("10.0.0.1", &[b"198.51.100.9, unknown, 10.1.1.1"]), forwarded("10.1.1.1"));
    let long = format!("198.51.100.9{}", ", 10.1.1.1".repeat(MAX_HOPS));
    assert_eq!(client("10.0.0.1", &[long.as_bytes()]), forwarded("10.1.1.1"));
}

#[test]
fn a_forwarded_client_is_never_local() {
    for entry in ["127.0.0.1", "::1", "unknown", ""] {
        assert!(!client("127.0.0.1", &[entry.as_bytes()]).unwrap().is_local(), "{entry}");
    }
}

#[test]
fn only_a_trusted_proxy_may_open_more_connections_than_one_caller() {
    let opened = |peer: &str| {
        let (all, source) = (Shares::new(16), proxies().connection_source(peer.parse().unwrap()));
        std::iter::from_fn(|| all.take(source, 1).ok()).collect::<Vec<_>>().len()
    };
    assert_eq!((opened("10.0.0.1"), opened("192.0.2.1")), (16, 4));
}

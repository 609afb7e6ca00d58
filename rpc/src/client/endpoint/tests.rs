use super::*;

fn texts((first, fallback): (Url, impl IntoIterator<Item = Url>)) -> String {
    std::iter::once(first).chain(fallback).map(String::from).collect::<Vec<_>>().join(" ")
}

#[test]
fn every_form_of_a_url_leads_to_the_node() {
    for (given, calls, sockets) in [
        ("node:27001", "http://node:27001/", "http://node:27001/ws http://node:27001/"),
        (" HTTPS://Node:443#top ", "https://node/", "https://node/ws https://node/"),
        ("[::1]:80//", "http://[::1]/", "http://[::1]/ws http://[::1]/"),
        (
            "https://u:p@n/a/b",
            "https://n/a/b https://n/a/b/",
            "https://n/a/b/ws https://n/a/b https://n/a/b/",
        ),
        ("n/a/?k=1", "http://n/a/?k=1 http://n/a?k=1", "http://n/a/ws?k=1 http://n/a/?k=1 http://n/a?k=1"),
        ("ws://n/ws", "http://n/", "http://n/ws http://n/"),
        ("WSS://n/a", "https://n/a https://n/a/", "https://n/a https://n/a/ws https://n/a/"),
    ] {
        let endpoint = Endpoint::parse(given, None).unwrap();
        assert_eq!(texts(endpoint.call_urls()), calls, "{given}");
        assert_eq!(texts(endpoint.websocket_urls()), sockets, "{given}");
    }
}

#[test]
fn an_unusable_url_is_refused_with_its_cause() {
    let long = format!("http://n/{}", "a".repeat(MAX_URL_BYTES));
    for (given, token, cause) in [
        ("ftp://n", None, "scheme must be"),
        ("", None, "empty host"),
        ("http://n:99999", None, "invalid port"),
        ("::1", None, "needs brackets"),
        (&long, None, "longer than"),
        ("http://u:p@n", Some("token"), "give only one"),
        ("http://n", Some("two\nlines"), "not valid in an HTTP header"),
    ] {
        let error = Endpoint::parse(given, token).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn credentials_are_decoded_for_basic_authentication() {
    for (given, sent) in [("ann:p%40s+s&=%2F@n", "ann:p@s+s&=/"), ("https://ann@n", "ann:")] {
        let headers = Endpoint::parse(given, None).unwrap().headers;
        assert_eq!(headers[AUTHORIZATION], format!("Basic {}", STANDARD.encode(sent)));
    }
}

#[test]
fn credentials_are_hidden_even_in_an_invalid_url() {
    for (given, shown) in [
        ("https://ann:secret@n/a", "https://***@n/a"),
        ("ann:secret@n", "***@n"),
        ("https://secret@n", "https://***@n"),
        ("ftp://ann:se@c/r#et@n", "ftp://***@n"),
        ("https://ann:secret/@n", "https://***@n"),
        ("ann:se://cret@n", "***@n"),
        ("https://ann:secret", "https://ann:***"),
        ("https://ann:secret@n/@team", "https://***@n/@team"),
        ("https://n:8443/@team", "https://n:8443/@team"),
    ] {
        assert_eq!(redact_url(given), shown);
    }
}

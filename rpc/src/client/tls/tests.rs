use super::*;
use std::time::Duration;

/// Two certificates for node.example with different keys, made by `openssl req -x509` and valid from 2026 to 2036.
const SELF_SIGNED: &str = include_str!("self-signed.pem");
const SAME_NAME: &str = include_str!("same-name.pem");

fn verify(presented: &str, name: &'static str, year: u64) -> Result<ServerCertVerified, Error> {
    let parse = |pem: &str| CertificateDer::from_pem_slice(pem.as_bytes()).unwrap();
    let mut store = RootCertStore::empty();
    store.add(parse(SELF_SIGNED)).unwrap();
    let now = UnixTime::since_unix_epoch(Duration::from_secs((year - 1970) * 365 * 24 * 3600));
    let verifier = Verifier::new(store, vec![parse(SELF_SIGNED)]).unwrap();
    verifier.verify_server_cert(&parse(presented), &[], &name.try_into().unwrap(), &[], now)
}

#[test]
fn a_trusted_self_signed_certificate_holds_only_for_its_name_and_dates() {
    assert!(verify(SELF_SIGNED, "node.example", 2030).is_ok());
    for (presented, name, year, cause) in [
        (SELF_SIGNED, "other.example", 2030, "NotValidForName"),
        (SELF_SIGNED, "node.example", 2040, "Expired"),
        (SELF_SIGNED, "node.example", 2020, "NotValidYet"),
        (SAME_NAME, "node.example", 2030, "CaUsedAsEndEntity"),
    ] {
        let error = format!("{:?}", verify(presented, name, year).unwrap_err());
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn a_bundle_may_hold_comments_but_no_damaged_certificate() {
    assert!(TrustRoots::from_pem(&format!("# first\n{SELF_SIGNED}\n# second\n{SAME_NAME}")).is_ok());
    let not_der = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    for (pem, cause) in [
        (String::new(), "contains no certificate"),
        (format!("{SELF_SIGNED}{not_der}"), "certificate 2 is damaged"),
        (SELF_SIGNED[..100].to_owned(), "certificate 1 is damaged"),
    ] {
        let error = TrustRoots::from_pem(&pem).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
}

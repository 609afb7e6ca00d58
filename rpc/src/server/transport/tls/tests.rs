use super::*;

const FIRST: &str = include_str!("../../../../tests/certificates/first.pem");
const SECOND: &str = include_str!("../../../../tests/certificates/second.pem");
const EXPIRED: &str = include_str!("../../../../tests/certificates/expired.pem");
const P521: &str = include_str!("../../../../tests/certificates/p521.pem");
const VERSION_1: &str = include_str!("../../../../tests/certificates/version1.pem");

#[test]
fn each_certificate_of_a_chain_has_its_dates() {
    let identity = TlsIdentity::from_pem(&[FIRST, EXPIRED].concat(), FIRST).unwrap();
    let dates: Vec<_> = identity.validities().iter().map(|it| (it.not_before, it.not_after)).collect();
    assert_eq!(dates, [(1_577_836_800, 4_733_510_400), (0, 1_609_459_200)]);
}

#[test]
fn errors_name_the_true_cause() {
    let (certificate, key) = FIRST.split_at(FIRST.find("-----BEGIN PRIVATE").unwrap());
    let cases: [(&str, &str, &str); 10] = [
        (FIRST, SECOND, "does not fit"),
        (P521, P521, "unsupported type"),
        (VERSION_1, VERSION_1, "version 3"),
        (&[SECOND, FIRST].concat(), key, "belongs to certificate 2"),
        (&[FIRST, &SECOND[..200]].concat(), key, "certificate 2 is damaged"),
        (&key.replace("PRIVATE KEY", "CERTIFICATE"), key, "certificate 1 is damaged"),
        (key, certificate, "no certificate"),
        (certificate, certificate, "no private key"),
        (certificate, &key[..100], "key is damaged"),
        (certificate, &key.replace("PRIVATE", "ENCRYPTED PRIVATE"), "is encrypted"),
    ];
    for (certificates, key, cause) in cases {
        let error = TlsIdentity::from_pem(certificates, key).unwrap_err().to_string();
        assert!(error.contains(cause), "{cause}: {error}");
    }
}

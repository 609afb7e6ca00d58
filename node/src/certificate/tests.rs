use super::*;
use crate::config::Config;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use tempfile::TempDir;

const FIRST: &str = include_str!("../../../rpc/tests/certificates/first.pem");
const SECOND: &str = include_str!("../../../rpc/tests/certificates/second.pem");
const EXPIRED: &str = include_str!("../../../rpc/tests/certificates/expired.pem");
const FIRST_ENDS: u64 = 4_733_510_400;
const SECOND_STARTS: u64 = 1_640_995_200;
const NOW: u64 = 1_800_000_000;

fn identity(pem: &str) -> TlsIdentity {
    TlsIdentity::from_pem(pem, pem).unwrap()
}

fn write(folder: &TempDir, certificates: &str, key: &str) {
    fs::write(folder.path().join("cert.pem"), certificates).unwrap();
    fs::write(folder.path().join("key.pem"), key).unwrap();
    fs::set_permissions(folder.path().join("key.pem"), Permissions::from_mode(0o600)).unwrap();
}

fn serving_first() -> (TempDir, Renewal) {
    let (folder, mut rpc) = (tempfile::tempdir().unwrap(), Config::default().rpc);
    (rpc.tls.0, rpc.tls_key.0) = (Some("cert.pem".into()), Some("key.pem".into()));
    let renewal = Renewal::new(Home::new(folder.path()), rpc, identity(FIRST));
    (folder, renewal)
}

fn assert_refused(renewal: &mut Renewal, now: u64, cause: &str) {
    for _ in 0..2 {
        let error = renewal.reload(now).unwrap_err().to_string();
        assert!(error.contains(cause), "{cause}: {error}");
    }
    assert_eq!(renewal.served, identity(FIRST));
}

#[test]
fn a_chain_is_valid_while_all_its_certificates_are() {
    let chain = identity(&[SECOND, FIRST].concat());
    for (now, phase) in [
        (SECOND_STARTS - 1, Phase::NotYetValid),
        (SECOND_STARTS, Phase::Valid),
        (FIRST_ENDS - WARNING_SECONDS, Phase::Valid),
        (FIRST_ENDS - WARNING_SECONDS + 1, Phase::Expiring),
        (FIRST_ENDS, Phase::Expiring),
    ] {
        assert_eq!(CertificateStatus::at(&chain, now).phase, phase, "{now}");
    }
    let expired = CertificateStatus::at(&chain, FIRST_ENDS + 1).to_string();
    assert_eq!(expired, "certificate 2 of the chain expired at 2120-01-01T00:00:00Z: renew it");
}

#[test]
fn half_replaced_files_are_never_served() {
    let (folder, mut renewal) = serving_first();
    assert_refused(&mut renewal, NOW, "No such file");
    write(&folder, SECOND, FIRST);
    assert_refused(&mut renewal, NOW, "does not fit");
    let chain = [SECOND, FIRST].concat();
    for (written, served) in [(SECOND, FIRST), (chain.as_str(), FIRST), (chain.as_str(), chain.as_str())] {
        write(&folder, written, SECOND);
        renewal.reload(NOW).unwrap();
        assert_eq!(renewal.served, identity(served));
    }
}

#[test]
fn only_a_valid_certificate_replaces_a_valid_one() {
    let (folder, mut renewal) = serving_first();
    write(&folder, EXPIRED, EXPIRED);
    assert_refused(&mut renewal, NOW, "expired at 2021-01-01");
    write(&folder, SECOND, SECOND);
    assert_refused(&mut renewal, SECOND_STARTS - 1, "not valid before 2022-01-01");
    (0..2).for_each(|_| renewal.reload(SECOND_STARTS).unwrap());
    assert_eq!(renewal.served, identity(SECOND));
}

#[test]
fn a_binary_certificate_is_not_blamed_on_its_text_encoding() {
    let (folder, mut renewal) = serving_first();
    fs::write(folder.path().join("cert.pem"), [0x30, 0x82, 0x01, 0x2c]).unwrap();
    assert_refused(&mut renewal, NOW, "convert a DER");
}

#[test]
fn a_forgotten_key_setting_is_not_blamed_on_the_certificates_mode() {
    let (folder, mut renewal) = serving_first();
    write(&folder, FIRST.split_once("-----BEGIN PRIVATE").unwrap().0, FIRST);
    renewal.rpc.tls_key.0 = None;
    assert_refused(&mut renewal, NOW, "set rpc.tls_key");
}

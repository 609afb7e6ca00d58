use super::*;
use crate::config::Overrides;
use crate::keys::Password;
use crate::maintenance::fixture::Chains;
use crate::runtime::groups::tests::key;
use std::fs;
use std::path::PathBuf;
use tempfile::TempDir;
use witan_storage::{Options, Storage};

/// The home of a validator that has run.
fn stopped_validator() -> (TempDir, Home) {
    let chains = Chains::new(1, 2);
    let folder = chains.home();
    let home = Home::new(folder.path());
    fs::remove_file(home.node_key_path()).unwrap();
    keys::write_plain(&home.node_key_path(), &key(!0)).unwrap();
    keys::write_plain(&home.validator_key_path(), &key(0)).unwrap();
    let storage = Storage::open(&home.data_path(), Options::default()).unwrap();
    storage.set_identity(chains.genesis.chain()).unwrap();
    storage.require_original().unwrap();
    (folder, home)
}

fn assert_errors(home: &Home, settings: &[(&str, &str)], causes: &[&str]) {
    let mut overrides = Overrides::default();
    let free = [("p2p.listen", "127.0.0.1:0"), ("rpc.listen", "127.0.0.1:0"), ("metrics.listen", "off")];
    for (key, value) in free.iter().chain(settings) {
        overrides.set(*key, *value);
    }
    let config = Config::load_from(None, [], &overrides).unwrap();
    let mut found = check(home, &config, &PasswordSource::File(home.root().join("password")));
    found.retain(|finding| finding.is_error);
    assert_eq!(found.len(), causes.len(), "{found:#?}");
    for cause in causes {
        assert!(found.iter().any(|finding| finding.message.contains(cause)), "{cause}: {found:#?}");
    }
}

fn contents(path: PathBuf) -> Vec<(PathBuf, Vec<u8>)> {
    let mut all = vec![(path.clone(), fs::read(&path).unwrap_or_default())];
    all.extend(path.read_dir().into_iter().flatten().flat_map(|entry| contents(entry.unwrap().path())));
    all.sort();
    all
}

#[test]
fn a_sound_home_passes_and_is_not_changed() {
    let (_folder, home) = stopped_validator();
    let before = contents(home.root().into());
    assert_errors(&home, &[], &[]);
    assert!(before == contents(home.root().into()));
    fs::remove_dir_all(home.data_path()).unwrap();
    assert_errors(&home, &[], &[]);
    assert!(!home.data_path().exists());
}

#[test]
fn all_unusable_settings_are_reported_together() {
    let (_folder, home) = stopped_validator();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = listener.local_addr().unwrap().to_string();
    let settings = [
        ("rpc.tls", "typo.pem"),
        ("rpc.auth", "typo.token"),
        ("rpc.listen", taken.as_str()),
        ("node.follow", "9"),
        ("storage.min_free_bytes", "1000000000000000000"),
    ];
    assert_errors(&home, &settings, &["typo.pem", "typo.token", "rpc.listen", "group 9", "min_free_bytes"]);
}

#[test]
fn keys_must_open_and_be_the_listed_ones() {
    let (_folder, home) = stopped_validator();
    fs::remove_file(home.validator_key_path()).unwrap();
    keys::write_encrypted(&home.validator_key_path(), &key(7), &Password::new("the password")).unwrap();
    fs::write(home.root().join("password"), "another password").unwrap();
    assert_errors(&home, &[], &["password is wrong", "a different key"]);
}

#[test]
fn a_signing_marker_must_be_a_file() {
    let (_folder, home) = stopped_validator();
    fs::create_dir_all(home.root().join("signed/lost+found")).unwrap();
    assert_errors(&home, &[], &[]);
    fs::create_dir(home.root().join("signed/group-1-epoch-1")).unwrap();
    assert_errors(&home, &[], &["group-1-epoch-1"]);
}

#[test]
fn data_that_a_start_refuses_is_reported() {
    let (_folder, home) = stopped_validator();
    fs::write(home.data_path().join("consensus/ORIGINAL"), "made 1 ns after 1970\n").unwrap();
    assert_errors(&home, &[], &["is a copy"]);
    let other = Genesis { name: "other".into(), ..home.genesis().unwrap() };
    fs::write(home.genesis_path(), serde_json::to_vec(&other).unwrap()).unwrap();
    assert_errors(&home, &[], &["ledger belongs to chain", "consensus belongs to chain"]);
    fs::remove_file(home.data_path().join("ledger/CURRENT")).unwrap();
    fs::remove_dir_all(home.data_path().join("consensus")).unwrap();
    std::os::unix::fs::symlink("unmounted", home.data_path().join("consensus")).unwrap();
    assert_errors(&home, &[], &["CURRENT is corrupt", "consensus: No such file"]);
    fs::remove_file(home.genesis_path()).unwrap();
    assert_errors(&home, &[], &["genesis.json", "consensus: No such file"]);
}

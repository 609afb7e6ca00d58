use super::*;
use crate::local::Spec;
use std::fs;

fn network(dir: &Path) -> Network {
    Network::create(&Spec { dir: dir.to_owned(), port_base: 0, validators: 2, ..Spec::default() }).unwrap()
}

fn write(network: &Network, path: &str, text: &str) {
    let path = network.folder().join(path);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

fn read(network: &Network, path: &str) -> Option<String> {
    fs::read_to_string(network.folder().join(path)).ok()
}

#[test]
fn a_revert_restores_the_state_and_keeps_logs_and_the_users_files() {
    let dir = tempfile::tempdir().unwrap();
    let mut network = network(dir.path());
    write(&network, "n0/data/ledger/a", "old");
    write(&network, "n0/data/consensus/ORIGINAL", "");
    network.save("before").unwrap();
    assert!(read(&network, "n0/data/consensus/ORIGINAL").is_some());
    let before = network.description().clone();
    for _ in 0..2 {
        let later = [
            "n0/data/ledger/a",
            "n0/data/ledger/b",
            "n1/signed/1",
            "n1/tokens.json",
            acknowledged::FILE_NAME,
        ];
        let kept = ["n0/node.log", "n0/mine", "mine"];
        later.iter().chain(&kept).for_each(|path| write(&network, path, "new"));
        network.add_follower().unwrap();
        network.revert("before").unwrap();
        assert_eq!(later.map(|path| read(&network, path)), [Some("old".into()), None, None, None, None]);
        assert!(kept.iter().all(|path| read(&network, path).is_some()));
        assert!(
            read(&network, "n0/data/consensus/ORIGINAL").is_none() && !network.folder().join("n2").exists()
        );
        assert_eq!(network.description(), &before);
    }
}

#[test]
fn all_nodes_share_an_incarnation_that_a_revert_or_a_copy_changes() {
    let dir = tempfile::tempdir().unwrap();
    let mut network = network(dir.path());
    let shared = |network: &Network| {
        let own = read(network, "incarnation").unwrap();
        for name in network.node_names() {
            assert_eq!(read(network, &format!("{name}/incarnation")).as_ref(), Some(&own), "{name}");
        }
        own
    };
    let created = shared(&network);
    network.add_follower().unwrap();
    network.save("a").unwrap();
    assert_eq!(shared(&network), created);
    network.revert("a").unwrap();
    let reverted = shared(&network);
    network.revert("a").unwrap();
    assert!(reverted != created && ![created, reverted].contains(&shared(&network)));

    // An earlier release wrote none, and a home that was rebuilt for a restore has lost it.
    let mut network = network.with_binary("true");
    for homes in [&["", "n0", "n1", "n2"][..], &["n1"]] {
        homes
            .iter()
            .for_each(|home| fs::remove_file(network.folder().join(home).join("incarnation")).unwrap());
        // Whether a start notices that `true` has exited is a matter of timing.
        network.node_names().iter().for_each(|name| drop(network.start(name)));
        shared(&network);
    }

    let copy = std::process::Command::new("cp")
        .arg("-a")
        .arg(network.folder())
        .arg(dir.path().join("copy"))
        .status();
    assert!(copy.unwrap().success());
    let mut copy = Network::open(dir.path(), "copy").unwrap();
    copy.add_follower().unwrap();
    assert_ne!(shared(&copy), shared(&network));
}

#[test]
fn a_revert_keeps_the_current_ports() {
    let dir = tempfile::tempdir().unwrap();
    let mut network = network(dir.path());
    network.save("before").unwrap();
    let _taken = std::net::TcpListener::bind(("127.0.0.1", network.description().nodes[0].ports[0])).unwrap();
    assert!(network.move_off_taken_ports(0).unwrap());
    let (nodes, config) = (network.description().nodes.clone(), read(&network, "n1/config.toml"));
    network.revert("before").unwrap();
    assert_eq!((&network.description().nodes, read(&network, "n1/config.toml")), (&nodes, config));
}

#[test]
fn labels_are_plain_names_and_an_unknown_one_lists_the_others() {
    let dir = tempfile::tempdir().unwrap();
    let mut network = network(dir.path());
    for label in ["", "..", "a/b", "../n0"] {
        assert!(matches!(network.save(label), Err(LocalError::Spec(_))), "{label}");
    }
    assert!(network.revert("a").unwrap_err().to_string().contains("testnet save a"));
    network.save("a").unwrap();
    network.save("a").unwrap();
    assert!(network.revert("b").unwrap_err().to_string().ends_with("the saved states are a"));
    network.delete_saved("a").unwrap();
    assert_eq!(network.saved_states().unwrap(), []);
}

#[test]
fn a_failed_save_keeps_the_earlier_one_and_an_interrupted_revert_blocks_a_save() {
    let dir = tempfile::tempdir().unwrap();
    let mut network = network(dir.path());
    write(&network, "n0/data/a", "old");
    network.save("a").unwrap();
    std::os::unix::fs::symlink("a", network.folder().join("n1/data/link")).unwrap();
    write(&network, "n0/data/a", "new");
    assert!(network.save("a").unwrap_err().to_string().contains("symbolic link"));
    network.mark_incomplete("half done").unwrap();
    assert!(network.save("b").unwrap_err().to_string().contains("half done"));
    network.revert("a").unwrap();
    network.require_complete().unwrap();
    assert_eq!(read(&network, "n0/data/a").as_deref(), Some("old"));
}

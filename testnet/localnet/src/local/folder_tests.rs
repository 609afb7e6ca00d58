//! A copied, moved or edited network stays inside its folder.

use super::tests::{folder, running, spec, stand_in};
use super::*;
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::symlink;
use tempfile::TempDir;

/// Copies a network under another name. Its nodes are processes that do nothing.
fn copy_of(original: &Network, dir: &TempDir) -> Network {
    let mut copy = std::process::Command::new("cp");
    assert!(copy.arg("-a").arg(original.folder()).arg(dir.path().join("copy")).status().unwrap().success());
    Network::open(dir.path(), "copy").unwrap().with_binary(stand_in(dir, "exec sleep 600"))
}

fn edit(network: &Network, change: impl FnOnce(&mut Value)) {
    let mut description: Value = read_json(&network.description_path()).unwrap();
    change(&mut description);
    write_json(&network.description_path(), &description).unwrap();
}

#[tokio::test]
async fn a_copy_of_a_running_network_leaves_the_original_processes_and_homes_alone() {
    let (first, second) = (folder(), folder());
    let mut original = running(&first);
    let follower = original.add_follower().unwrap();
    let twin = original.start_twin("n0", &[]).unwrap();
    let mut copy = copy_of(&original, &second);
    assert_eq!(copy.description().name, "copy");
    assert_eq!(copy.log_path("n0").unwrap(), second.path().join("copy/n0/node.log"));
    assert_eq!((copy.pid("n0"), copy.description().twins[0].pid), (None, None));

    copy.kill_all().await.unwrap();
    copy.remove_follower(&follower).await.unwrap();
    copy.remove().await.unwrap();
    original.refresh().unwrap();
    assert!(original.is_running("n0") && original.description().twins == [twin.clone()]);
    assert!(original.node(&follower).unwrap().home.exists() && twin.home.exists());
    original.down().await.unwrap();
}

#[tokio::test]
async fn a_moved_network_keeps_its_processes_and_a_copy_at_its_old_path_has_none() {
    let (dir, elsewhere) = (folder(), folder());
    let before = running(&dir);
    fs::rename(before.folder(), elsewhere.path().join("local")).unwrap();
    let mut moved = Network::open(elsewhere.path(), "local").unwrap();
    assert!(moved.is_running("n0") && moved.pid("n0") == before.pid("n0"));

    fs::rename(copy_of(&moved, &dir).folder(), before.folder()).unwrap();
    assert!(!Network::open(dir.path(), "local").unwrap().is_running("n0"));
    moved.down().await.unwrap();
    assert!(!before.is_running("n0"));
    let stored: Description = read_json(&moved.description_path()).unwrap();
    assert_eq!(stored.nodes[0].home, moved.folder().join("n0"));
}

#[tokio::test]
async fn edited_homes_addresses_and_names_cannot_escape_the_folder() {
    let (dir, outside) = (folder(), folder());
    let mut network = Network::create(&spec(&dir)).unwrap();
    network.add_follower().unwrap();
    edit(&network, |description| description["nodes"][4]["home"] = json!(outside.path()));
    Network::open(dir.path(), "local").unwrap().remove_follower("n4").await.unwrap();
    assert!(outside.path().exists() && !network.folder().join("n4").exists());

    edit(&network, |description| description["nodes"][0]["rpc"] = json!("http://127.0.0.1:1"));
    let error = network.clone().with_binary("true").start("n0").unwrap_err().to_string();
    assert!(error.contains("`rpc` and `ports` of n0"), "{error}");

    for name in ["..", "../other", outside.path().to_str().unwrap(), "", "n0"] {
        edit(&network, |description| description["nodes"][3]["name"] = json!(name));
        let error = Network::open(dir.path(), "local").unwrap_err().to_string();
        assert!(error.contains("a node needs a unique name") && error.contains("line "), "{name}: {error}");
    }
}

#[test]
fn nothing_is_written_through_a_symlink_that_escapes_the_folder() {
    for link in ["n0", "n0/node.log", "n0/data", "n0/data/ledger", "n0/signed", ".lock", "n4"] {
        let (dir, outside) = (folder(), folder());
        let mut network = Network::create(&spec(&dir)).unwrap().with_binary("true");
        let path = network.folder().join(link);
        if path.exists() {
            fs::remove_dir_all(&path).unwrap();
        }
        symlink(outside.path(), &path).unwrap();
        let result = if link == "n4" { network.add_follower().map(drop) } else { network.start("n0") };
        let error = result.unwrap_err().to_string();
        assert!(error.contains(&format!("{link} is a symbolic link")), "{error}");
        assert_eq!(outside.path().read_dir().unwrap().count(), 0, "{link}");
    }
    let (dir, outside) = (folder(), folder());
    let mut network = Network::create(&spec(&dir)).unwrap();
    for link in ["testnet.json.new", "journal"] {
        symlink(outside.path().join(link), network.folder().join(link)).unwrap();
    }
    network.add_follower().unwrap();
    assert!(network.writable_path("journal").is_err());
    assert_eq!(outside.path().read_dir().unwrap().count(), 0);
}

#[test]
fn no_node_starts_while_another_program_has_the_port_of_its_peer() {
    let dir = folder();
    let mut network = Network::create(&spec(&dir)).unwrap().with_binary("true");
    let [port, ..] = network.node("n1").unwrap().ports;
    let _original = std::net::TcpListener::bind(("127.0.0.1", port)).unwrap();
    for result in
        [network.start("n0"), network.add_follower().map(drop), network.start_twin("n0", &[]).map(drop)]
    {
        assert!(
            matches!(result, Err(LocalError::PortTaken { port: taken, .. }) if taken == port),
            "{result:?}"
        );
    }

    assert!(network.move_off_taken_ports(0).unwrap());
    let config = fs::read_to_string(network.folder().join("n0/config.toml")).unwrap();
    let peer = &network.node("n1").unwrap().p2p;
    assert!(config.contains(&format!("@{peer}\"")) && !config.contains(&format!(":{port}\"")), "{config}");
}

#[test]
fn only_a_copy_of_the_whole_network_loses_its_copy_markers() {
    let (first, second) = (folder(), folder());
    let original = Network::create(&spec(&first)).unwrap();
    let marker = |network: &Network| network.folder().join("n0/data/consensus/ORIGINAL");
    fs::create_dir(marker(&original).parent().unwrap()).unwrap();
    fs::write(marker(&original), "").unwrap();
    let mut copy = copy_of(&original, &second);
    copy.add_follower().unwrap();
    symlink(original.folder(), second.path().join("alias")).unwrap();
    Network::open(second.path(), "alias").unwrap().add_follower().unwrap();
    assert!(marker(&original).exists() && !marker(&copy).exists());
}

#[test]
fn a_description_may_be_saved_by_any_editor_and_its_errors_show_no_secret() {
    let dir = folder();
    let network = Network::create(&spec(&dir)).unwrap();
    let text = fs::read_to_string(network.description_path()).unwrap();
    fs::write(network.description_path(), format!("\u{feff}{}", text.replace('\n', "\r\n"))).unwrap();
    assert_eq!(Network::open(dir.path(), "local").unwrap().description(), network.description());

    let secret = &network.description().accounts[0].secret;
    edit(&network, |description| description["accounts"][0] = json!(secret));
    let error = Network::open(dir.path(), "local").unwrap_err().to_string();
    assert!(error.contains("column") && !error.contains(secret), "{error}");
}

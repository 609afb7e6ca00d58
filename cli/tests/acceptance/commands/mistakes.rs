//! What users get wrong is told before anything is done, and what they name explicitly counts. None of these networks runs.

use crate::harness::command::{Said, finish, text, witan};
use crate::harness::network::runtime;
use std::fs::{File, read_to_string};
use std::net::TcpListener;
use tempfile::TempDir;
use tokio::process::Command;
use witan_testnet::local::{Network, Spec};

/// An address where nobody answers.
const NOBODY: &str = "http://127.0.0.1:1";

/// The files of a network in a folder of its own.
fn files(name: &str) -> (TempDir, Network) {
    let folder = tempfile::tempdir().unwrap();
    let (dir, name) = (folder.path().to_owned(), name.to_owned());
    let network = Network::create(&Spec { dir, name, port_base: 0, ..Spec::default() }).unwrap();
    (folder, network)
}

fn said(command: &mut Command) -> Said {
    let output = command.as_std_mut().output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Said { code: output.status.code(), stdout: text(output.stdout), stderr: text(output.stderr) }
}

#[test]
fn a_network_that_can_not_be_made_leaves_the_old_one_as_it_was_and_no_trace_of_itself() {
    let (folder, network) = files("local");
    let genesis = read_to_string(network.genesis_path()).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port().to_string();
    let dir = text(folder.path());
    for (asked, code, why) in [
        (["-e", "raft"], 2, "add --permissioned"),
        (["-n", "0"], 2, "0 validators"),
        (["--block-time", "10h"], 2, "--block-time 15m"),
        (["--set", "log.levl=debug"], 2, "log.levl"),
        (["--port-base", &port], 1, "in use by another program"),
    ] {
        let up = |name: &str| {
            said(witan(&["testnet", "up", "--reset", "-d", "--dir", dir, "--name", name]).args(asked))
        };
        for refused in [up("local"), up("another")] {
            assert!(refused.code == Some(code) && refused.stderr.contains(why), "{asked:?}: {refused:?}");
        }
        assert_eq!(read_to_string(network.genesis_path()).unwrap(), genesis, "{asked:?}");
        assert!(!folder.path().join("another").exists(), "{asked:?}");
    }
}

#[test]
fn a_network_that_is_named_goes_before_an_address_in_the_environment() {
    let (folder, _) = files("two");
    let there = ["--dir", text(folder.path()), "--name", "two"];
    let get = ["state", "get", "greeting"];
    let not_running = "no node of the network \"two\"";
    let named = said(witan(&get).args(there).env("WITAN_RPC", NOBODY));
    assert!(named.stderr.contains(not_running), "{named:?}");
    let up = format!("`witan testnet up --dir {} --name two`", folder.path().display());
    assert!(named.stderr.contains(&up), "{named:?}");
    let check = said(witan(&["testnet", "check"]).args(there).env("WITAN_RPC", NOBODY));
    assert!(check.stderr.contains("no node responds"), "it needs no --genesis: {check:?}");

    let addressed = said(witan(&get).args(there).args(["--rpc", NOBODY]));
    assert!(addressed.stderr.contains(NOBODY), "an explicit address goes first: {addressed:?}");
    let in_environment = |rpc: &str| {
        let mut command = witan(&get);
        command.env("WITAN_RPC", rpc).env("WITAN_NAME", "two").env("WITAN_DIR", folder.path());
        said(&mut command)
    };
    assert!(in_environment(NOBODY).stderr.contains(NOBODY));
    let empty = in_environment("");
    assert!(empty.stderr.contains(not_running), "an empty variable is none: {empty:?}");
}

#[test]
fn a_load_whose_report_can_not_be_written_is_refused_before_it_starts() {
    let (folder, _) = files("local");
    let report = folder.path().join("missing/load.html");
    let load = ["testnet", "load", "--dir", text(folder.path()), "--report", text(&report)];
    let refused = said(&mut witan(&load));
    assert_eq!(refused.code, Some(1), "{refused:?}");
    assert!(
        refused.stderr.contains(text(&report)) && refused.stderr.contains("nothing was sent"),
        "{refused:?}"
    );
}

#[test]
fn a_result_that_can_not_be_written_is_an_error_and_a_reader_who_left_is_none() {
    let (folder, _) = files("local");
    let keys = ["testnet", "keys", "--dir", text(folder.path())];
    let full = File::options().write(true).open("/dev/full").unwrap();
    let unwritten = said(witan(&keys).stdout(full));
    assert!(unwritten.code == Some(1) && unwritten.stderr.contains("stdout"), "{unwritten:?}");

    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let unread = said(witan(&keys).stdout(writer));
    assert_eq!((unread.code, unread.stderr.as_str()), (Some(0), ""), "{unread:?}");
}

#[test]
fn with_json_there_is_one_document_whatever_is_wrong() {
    let (folder, network) = files("local");
    let there = ["--json", "--dir", text(folder.path())];
    let wrong = said(witan(&["tx", "put", "x"]).args(there)).json_after(2);
    assert!(wrong["error"].as_str().unwrap().contains("<VALUE>"), "{wrong}");
    let wrong = said(witan(&["tx", "put", "x", "y", "--expires", "soon"]).args(there)).json_after(2);
    assert!(wrong["error"].as_str().unwrap().contains("soon"), "{wrong}");

    for name in ["n0", "n1"] {
        std::fs::write(network.log_path(name).unwrap(), "one\ntwo\n").unwrap();
    }
    let logs = said(witan(&["testnet", "logs"]).args(there)).json();
    let lines = logs.as_array().unwrap();
    assert_eq!(lines.len(), 4, "{logs}");
    assert_eq!((&lines[3]["node"], &lines[3]["line"]), (&"n1".into(), &"two".into()), "{logs}");
}

#[test]
fn a_load_without_a_running_node_is_refused_with_the_next_step() {
    let (folder, _) = files("local");
    let load = said(witan(&["testnet", "load", "--for", "1s"]).args(["--dir", text(folder.path())]));
    assert!(
        load.code == Some(1) && load.stderr.contains("start it with `witan testnet up --dir "),
        "{load:?}"
    );
}

#[test]
fn a_user_who_names_a_node_is_not_told_to_create_one() {
    let folder = tempfile::tempdir().unwrap();
    for (words, advice) in [
        (&["tx", "put", "a", "1"][..], "error: pass a key file with --from FILE"),
        (&["snapshot", "create", "--out", "backup"], "on the node's machine, with --home DIR"),
        (&["db", "stats"], "on the node's machine, with --home DIR"),
    ] {
        let refused = said(witan(words).args(["--rpc", NOBODY]).current_dir(folder.path()));
        let is_misleading = ["witan init", "witan dev"].iter().any(|it| refused.stderr.contains(it));
        assert!(refused.stderr.contains(advice) && !is_misleading, "{refused:?}");
    }
}

#[test]
fn a_subdirectory_finds_the_networks_above_but_never_replaces_them() {
    let root = tempfile::tempdir().unwrap();
    let (dir, below) = (root.path().join(".witan"), root.path().join("src/deep"));
    let network = Network::create(&Spec { dir: dir.clone(), port_base: 0, ..Spec::default() }).unwrap();
    std::fs::create_dir_all(&below).unwrap();
    std::fs::create_dir(dir.join("damaged")).unwrap();
    std::fs::write(dir.join("damaged/testnet.json"), "{").unwrap();
    let from_below = |words: &[&str]| said(witan(words).env_remove("WITAN_DIR").current_dir(&below));
    let listed = from_below(&["testnet", "list", "--json"]).json();
    assert!(listed[0]["error"].as_str().unwrap().contains("testnet.json"), "{listed}");
    assert_eq!(
        (&listed[1]["name"], &listed[1]["nodes"], &listed[1]["running"]),
        (&"local".into(), &4.into(), &0.into())
    );
    assert_eq!(from_below(&["testnet", "list", "--json", "--dir", ".witan"]).json(), serde_json::json!([]));
    let by_variable =
        said(witan(&["testnet", "list", "--json"]).env("WITAN_DIR", ".witan").current_dir(&below));
    assert_eq!(by_variable.json(), serde_json::json!([]));
    let down = from_below(&["testnet", "down"]);
    assert!(down.stderr.contains("using the network in"), "{down:?}");

    // The network above has four validators, so resuming it would be refused for another reason.
    let up = from_below(&["testnet", "up", "-d", "-n", "0"]);
    assert!(
        up.stderr.contains("a second network") && up.stderr.contains("0 validators is out of range"),
        "{up:?}"
    );
    assert!(network.genesis_path().exists());
}

#[test]
fn a_followed_log_ends_when_its_reader_has_left() {
    let (folder, network) = files("local");
    std::fs::write(network.log_path("n0").unwrap(), "one\n").unwrap();
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let mut follow = witan(&["testnet", "logs", "-f", "--dir", text(folder.path())]);
    let ended = runtime().block_on(async { finish(follow.stdout(writer).spawn().unwrap()).await });
    assert_eq!(ended.code, Some(0), "{ended:?}");
}

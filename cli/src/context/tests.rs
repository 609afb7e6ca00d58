//! Which node a command speaks to. This process stands in for the nodes that run.

use super::*;
use std::path::Path;
use witan_testnet::local::Spec;

/// The files of a network whose nodes of these names run: it takes this process for them.
pub(crate) fn network(dir: &Path, spec: Spec, running: &[&str]) -> Network {
    let spec = Spec { dir: dir.to_owned(), port_base: 0, ..spec };
    let path = Network::create(&spec).unwrap().description_path();
    let mut description: serde_json::Value =
        serde_json::from_str(&std::fs::read_to_string(&path).unwrap()).unwrap();
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap();
    // Field 22 is the start time, and the second ends with the last parenthesis (proc(5)).
    let start_time: u64 =
        stat.rsplit_once(')').unwrap().1.split_whitespace().nth(19).unwrap().parse().unwrap();
    for node in description["nodes"].as_array_mut().unwrap() {
        if running.contains(&node["name"].as_str().unwrap()) {
            // A process counts as a node only while it has a file open in the network's folder.
            std::mem::forget(std::fs::File::open(node["home"].as_str().unwrap()).unwrap());
            node["pid"] = std::process::id().into();
            node["startTime"] = start_time.into();
        }
    }
    std::fs::write(&path, description.to_string()).unwrap();
    Network::open(&spec.dir, &spec.name).unwrap()
}

/// A command about the network in `dir`, with an address on the command line or in the environment.
pub(crate) fn context(dir: &Path, rpc: Option<&str>, rpc_is_typed: bool) -> Context {
    Context::new(Global {
        json: false,
        rpc: rpc.into_iter().map(str::to_owned).collect(),
        rpc_is_typed,
        typed: Vec::new(),
        rpc_token: None,
        rpc_ca: None,
        dir: dir.to_owned(),
        name: DEFAULT_NAME.to_owned(),
    })
}

#[test]
fn a_stopped_node_in_the_environment_gives_way_to_a_running_one() {
    let folder = tempfile::tempdir().unwrap();
    let network = network(folder.path(), Spec::default(), &["n1", "n2"]);
    let rpc = |name: &str| network.node(name).unwrap().rpc.clone();
    let url = |named: Option<&str>, typed| context(folder.path(), named, typed).rpc_url().unwrap();
    assert_eq!(url(None, false), rpc("n1"), "the first that runs");
    assert_eq!(url(Some(&rpc("n0")), false), rpc("n1"), "nobody chose n0");
    assert_eq!(url(Some(&rpc("n2")), false), rpc("n2"), "it runs");
    assert_eq!(url(Some(&rpc("n0")), true), rpc("n0"), "who names a node means that one");
    let stranger = "http://127.0.0.1:1";
    assert_eq!(url(Some(stranger), false), stranger, "a node of another network");
}

#[test]
fn a_node_is_wanted_alone_only_if_the_user_named_it() {
    let folder = tempfile::tempdir().unwrap();
    let network = network(folder.path(), Spec::default(), &["n0"]);
    let rpc = network.node("n0").unwrap().rpc.as_str();
    for (named, typed, wanted) in
        [(None, false, Vec::new()), (Some(rpc), false, Vec::new()), (Some(rpc), true, vec![rpc])]
    {
        let context = context(folder.path(), named, typed);
        assert_eq!(context.whole_network().is_none(), !wanted.is_empty());
        assert_eq!(context.wanted_rpcs(), wanted);
    }
}

#[test]
fn without_a_running_node_the_next_step_is_told() {
    let folder = tempfile::tempdir().unwrap();
    let network = network(folder.path(), Spec::default(), &[]);
    let rpc = network.node("n0").unwrap().rpc.as_str();
    for named in [None, Some(rpc)] {
        let error = context(folder.path(), named, false).rpc_url().unwrap_err().to_string();
        let up = format!("is running: start it with `witan testnet up --dir {}`", folder.path().display());
        assert!(error.contains(&up), "{error}");
    }
}

#[test]
fn a_next_step_is_about_the_nodes_that_were_asked() {
    let folder = tempfile::tempdir().unwrap();
    let there = format!("witan explain --dir {}", folder.path().display());
    assert_eq!(context(folder.path(), None, false).command("explain"), there);
    let elsewhere = "http://127.0.0.1:1";
    let told = context(folder.path(), Some(elsewhere), true).command("explain");
    assert_eq!(told, format!("witan explain --rpc {elsewhere}"));
}

#[test]
fn a_command_about_the_local_network_takes_no_other_node() {
    let folder = tempfile::tempdir().unwrap();
    let is_refused = |rpc, typed| context(folder.path(), rpc, typed).refuse_rpc().is_err();
    let elsewhere = Some("http://127.0.0.1:1");
    assert_eq!(
        [is_refused(elsewhere, true), is_refused(elsewhere, false), is_refused(None, false)],
        [true, false, false]
    );
}

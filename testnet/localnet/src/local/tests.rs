use super::*;
use std::collections::BTreeSet;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;
use witan_types::{Account, EngineKind, Genesis, GroupId, SecretKey};

/// Two sets of three ports for each of four nodes, in a range that no other test uses.
const SOME_BASE: u16 = 19_000;

pub(super) fn spec(folder: &tempfile::TempDir) -> Spec {
    Spec { dir: folder.path().to_owned(), seed: Some(7), port_base: 0, ..Spec::default() }
}

pub(crate) fn folder() -> tempfile::TempDir {
    tempfile::tempdir().unwrap()
}

fn genesis(network: &Network) -> Genesis {
    serde_json::from_str(&std::fs::read_to_string(network.genesis_path()).unwrap()).unwrap()
}

/// A stub program that accepts a node's arguments and idles until it is stopped.
pub(super) fn stand_in(folder: &tempfile::TempDir, script: &str) -> std::path::PathBuf {
    let path = folder.path().join("stand-in");
    // A separate process writes the file. If this one did, a child forked concurrently by another test could inherit
    // the writable descriptor, and a file that is open for writing cannot be executed.
    let write = "printf '#!/bin/sh\\n%s\\n' \"$2\" > \"$1\" && chmod 755 \"$1\"";
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", write, "sh"]).arg(&path).arg(script);
    assert!(shell.status().unwrap().success());
    path
}

/// A network of stub processes.
pub(crate) fn running(folder: &tempfile::TempDir) -> Network {
    let binary = stand_in(folder, "exec sleep 600");
    let mut network = Network::create(&spec(folder)).unwrap().with_binary(binary);
    network.start_all().unwrap();
    network
}

#[test]
fn the_genesis_is_valid_and_agrees_with_the_description() {
    let folder = folder();
    let network = Network::create(&spec(&folder)).unwrap();
    let (genesis, description) = (genesis(&network), network.description());
    genesis.check().unwrap();
    assert!(genesis.devnet);
    assert_eq!(description.chain, genesis.chain().to_string());
    assert_eq!(genesis.groups.iter().map(|group| group.id).collect::<Vec<_>>(), [GroupId(0), GroupId(1)]);
    assert_eq!(description.groups[1].validators, ["n0", "n1", "n2", "n3"]);
    for (node, validator) in description.nodes.iter().zip(&genesis.validators) {
        assert_eq!((&node.name, &node.node_id), (&validator.name, &validator.node.to_string()));
    }
}

#[test]
fn every_account_is_funded_and_has_its_own_secret() {
    let folder = folder();
    let network = Network::create(&Spec { accounts: 3, ..spec(&folder) }).unwrap();
    let balances = genesis(&network).balances;
    assert_eq!(balances.len(), 3);
    for (account, balance) in network.description().accounts.iter().zip(balances) {
        let seed = account.secret.parse::<witan_types::Hash>().unwrap().0;
        assert_eq!(Account(SecretKey::from_seed(seed).public()).to_string(), account.address);
        assert_eq!((balance.account.to_string(), balance.balance), (account.address.clone(), BALANCE));
    }
}

#[test]
fn the_chain_is_deterministic_with_a_seed_and_random_without() {
    let chain = |seed| {
        let folder = folder();
        Network::create(&Spec { seed, ..spec(&folder) }).unwrap().description().chain.clone()
    };
    assert_eq!(chain(Some(1)), chain(Some(1)));
    let all: BTreeSet<String> = [chain(Some(1)), chain(Some(2)), chain(None), chain(None)].into();
    assert_eq!(all.len(), 4);
}

#[test]
fn explicit_ports_are_ten_apart_and_allocated_ports_are_distinct() {
    let folder = folder();
    let fixed = Network::create(&Spec { port_base: SOME_BASE, ..spec(&folder) }).unwrap();
    assert_eq!(fixed.description().nodes[2].ports, [SOME_BASE + 20, SOME_BASE + 21, SOME_BASE + 22]);
    assert_eq!(fixed.description().nodes[2].rpc, format!("http://127.0.0.1:{}", SOME_BASE + 21));
    let free = Network::create(&Spec { name: "free".into(), ..spec(&folder) }).unwrap();
    let ports: BTreeSet<u16> = free.description().nodes.iter().flat_map(|node| node.ports).collect();
    assert_eq!(ports.len(), 12);
    let again = Network::open(folder.path(), "free").unwrap();
    assert_eq!(again.description(), free.description());
}

#[test]
fn a_node_gets_its_keys_and_every_other_node_as_a_peer() {
    let folder = folder();
    let network = Network::create(&spec(&folder)).unwrap();
    let node = network.node("n1").unwrap();
    let config = std::fs::read_to_string(node.home.join("config.toml")).unwrap();
    for other in &network.description().nodes {
        let line = format!("\"{}@{}\"", other.node_id, other.p2p);
        assert_eq!(config.contains(&line), other.name != "n1");
    }
    for key in ["keys/node.key", "keys/validator.key"] {
        assert_eq!(std::fs::metadata(node.home.join(key)).unwrap().permissions().mode() & 0o777, 0o600);
    }
}

#[test]
fn a_follower_has_no_validator_key_and_is_not_a_validator() {
    let folder = folder();
    let mut network = Network::create(&spec(&folder)).unwrap();
    let name = network.add_follower().unwrap();
    assert_eq!(name, "n4");
    let node = network.node("n4").unwrap();
    assert!(!node.validator && !node.home.join("keys/validator.key").exists());
    assert!(node.home.join("keys/node.key").exists());
    assert_eq!(Network::open(folder.path(), "local").unwrap().description(), network.description());
    assert_eq!(network.description().groups[1].validators.len(), 4);
}

#[test]
fn the_genesis_of_a_permissioned_network_lists_its_followers() {
    let folder = folder();
    let mut network = Network::create(&Spec { permissioned: true, ..spec(&folder) }).unwrap();
    let genesis = genesis(&network);
    genesis.check().unwrap();
    for follower in &genesis.followers {
        let name = network.add_follower().unwrap();
        assert_eq!(network.node(&name).unwrap().node_id, follower.to_string());
        assert!(network.node(&name).unwrap().home.join("keys/node.key").exists());
    }
    let next = format!("n{}", genesis.validators.len() + genesis.followers.len());
    let text = network.add_follower().unwrap_err().to_string();
    assert!(text.starts_with(&next) && text.contains("no spare node identity left"), "{text}");
}

#[test]
fn a_group_is_described_with_its_fault_model() {
    let models = ["byzantine", "byzantine", "crash", "crash", "crash-failover"];
    for (engine, expected) in EngineKind::ALL.into_iter().zip(models) {
        let folder = folder();
        let network = Network::create(&Spec { engine, permissioned: true, ..spec(&folder) }).unwrap();
        let text = std::fs::read_to_string(network.description_path()).unwrap();
        let json: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert_eq!(json["groups"][1]["engine"], engine.to_string());
        assert_eq!(json["groups"][1]["faults"], expected);
    }
}

#[test]
fn each_group_gets_its_specified_engine_or_the_default() {
    let folder = folder();
    let group_engines = [(GroupId(0), EngineKind::Pbft), (GroupId(2), EngineKind::Pbft)].into();
    let network = Network::create(&Spec { shards: 3, group_engines, ..spec(&folder) }).unwrap();
    let groups = genesis(&network).groups;
    let engines: Vec<EngineKind> = groups.iter().map(|group| group.engine).collect();
    assert_eq!(engines, [EngineKind::Pbft, EngineKind::HotStuff, EngineKind::Pbft, EngineKind::HotStuff]);
    assert_eq!(network.description().groups.iter().map(|group| group.id).collect::<Vec<_>>(), [0, 1, 2, 3]);
}

#[test]
fn each_group_gets_its_specified_members_or_all_validators() {
    let folder = folder();
    let group_nodes = [(GroupId(1), vec![0, 1, 2]), (GroupId(2), vec![3])].into();
    let network = Network::create(&Spec { shards: 3, group_nodes, ..spec(&folder) }).unwrap();
    let genesis = genesis(&network);
    genesis.check().unwrap();
    let names = |group: u32| network.description().groups[group as usize].validators.clone();
    let all = ["n0", "n1", "n2", "n3"];
    assert_eq!((names(1), names(2)), (all[..3].iter().map(ToString::to_string).collect(), vec!["n3".into()]));
    assert_eq!((names(0), names(3)), (all.map(String::from).to_vec(), all.map(String::from).to_vec()));
    assert_eq!(genesis.committee(GroupId(1)).unwrap().validators().count(), 3);
    assert_eq!(network.description().member(GroupId(2), witan_types::ValidatorIndex(0)), Some("n3"));
}

#[test]
fn timeouts_exceed_a_long_block_time() {
    let folder = folder();
    let slow = Spec { block_time: Duration::from_secs(20), ..spec(&folder) };
    let parameters = genesis(&Network::create(&slow).unwrap()).parameters;
    assert_eq!(parameters.block_time_ms, 20_000);
    assert!(parameters.base_timeout_ms > 2 * parameters.block_time_ms);
}

#[test]
fn the_requested_transaction_lifetime_is_applied() {
    let folder = tempfile::tempdir().unwrap();
    let long = Spec { max_tx_lifetime: Some(Duration::from_secs(300)), ..spec(&folder) };
    assert_eq!(genesis(&Network::create(&long).unwrap()).parameters.max_tx_lifetime_ms, 300_000);
}

#[test]
fn invalid_specs_are_rejected_with_a_remedy() {
    let folder = folder();
    let refusal = |spec: Spec| Network::create(&spec).unwrap_err().to_string();
    let text = refusal(Spec { engine: EngineKind::Raft, ..spec(&folder) });
    assert!(
        text.starts_with("raft does not tolerate Byzantine nodes") && text.contains("add --permissioned"),
        "{text}"
    );
    let raft = [(GroupId(1), EngineKind::Raft)].into();
    assert_eq!(refusal(Spec { group_engines: raft, ..spec(&folder) }), text);
    let beyond = [(GroupId(2), EngineKind::Pbft)].into();
    assert!(refusal(Spec { group_engines: beyond, ..spec(&folder) }).contains("there is no group 2"));
    let refused = |group, places: &[u16]| {
        refusal(Spec { group_nodes: [(GroupId(group), places.to_vec())].into(), ..spec(&folder) })
    };
    assert!(refused(2, &[0]).contains("there is no group 2"));
    assert!(refused(0, &[0]).contains("root group"));
    assert!(refused(1, &[0, 4]).contains("lists n4, but the validators are n0 to n3"));
    assert!(
        refused(1, &[]).contains("needs at least one member")
            && refused(1, &[1, 1]).contains("each listed once")
    );
    for shards in [0, 65] {
        assert!(refusal(Spec { shards, ..spec(&folder) }).contains("use 1 to 64"));
    }
    assert!(refusal(Spec { validators: 0, ..spec(&folder) }).contains("0 validators"));
    let slow = Spec { block_time: Duration::from_secs(901), ..spec(&folder) };
    assert!(refusal(slow).contains("--block-time 15m"));
    assert!(refusal(Spec { name: "../x".into(), ..spec(&folder) }).contains("invalid network name"));
    assert!(refusal(Spec { port_base: 65_530, ..spec(&folder) }).contains("above 65535"));
    Network::create(&spec(&folder)).unwrap();
    assert!(refusal(spec(&folder)).contains("--reset"));
}

#[test]
fn a_long_block_time_leaves_room_for_a_cross_shard_commit() {
    let folder = tempfile::tempdir().unwrap();
    let network = Network::create(&Spec { block_time: Duration::from_secs(6), ..spec(&folder) }).unwrap();
    let parameters = network.genesis().unwrap().parameters;
    assert!(parameters.prepare_timeout_ms.min(parameters.read_timeout_ms) > 2 * parameters.block_time_ms);
    let text = Network::open(folder.path(), "other").unwrap_err().to_string();
    let there = folder.path().display();
    assert!(text.contains(&format!("`witan dev --dir {there} --name other`")), "{text}");
}

#[test]
fn a_suggested_command_names_the_network_unless_it_is_the_default() {
    let told = |folder: &str| command(Path::new(folder), "testnet up");
    assert_eq!(told(".witan/local"), "witan testnet up");
    assert_eq!(told(".witan/two"), "witan testnet up --name two");
    assert_eq!(told("/srv/nets/local"), "witan testnet up --dir /srv/nets");
    assert_eq!(told("/srv/my nets/two"), "witan testnet up --dir '/srv/my nets' --name two");
}

#[tokio::test]
async fn nodes_run_until_down_stops_them_all() {
    let folder = folder();
    let mut network = running(&folder);
    let pids: BTreeSet<u32> = network.node_names().iter().map(|name| network.pid(name).unwrap()).collect();
    assert_eq!(pids.len(), 4);
    network.down().await.unwrap();
    for name in network.node_names() {
        assert!(!network.is_running(&name) && network.node(&name).unwrap().pid.is_none());
    }
    assert!(pids.iter().all(|pid| !std::path::Path::new(&format!("/proc/{pid}/cmdline")).exists()));
}

#[tokio::test]
async fn start_is_idempotent_and_restart_spawns_a_process() {
    let folder = folder();
    let mut network = running(&folder);
    let before = network.pid("n0");
    network.start("n0").unwrap();
    assert_eq!(network.pid("n0"), before);
    network.restart("n0").await.unwrap();
    assert!(network.pid("n0").is_some() && network.pid("n0") != before);
    network.kill_all().await.unwrap();
    assert!(network.node_names().iter().all(|name| !network.is_running(name)));
}

#[tokio::test]
async fn another_command_sees_the_same_processes_and_may_stop_them() {
    let folder = folder();
    let mut network = running(&folder);
    let mut other = Network::open(folder.path(), "local").unwrap();
    assert_eq!(other.pid("n2"), network.pid("n2"));
    other.down().await.unwrap();
    assert!(!network.is_running("n2"));
    network.refresh().unwrap();
    assert_eq!(network.description(), other.description());
}

#[tokio::test]
async fn an_unrelated_process_with_a_recorded_pid_is_not_touched() {
    let folder = folder();
    let mut network = Network::create(&spec(&folder)).unwrap();
    let mut stranger = std::process::Command::new("sleep").arg("600").spawn().unwrap();
    let path = network.description_path();
    let mut description = network.description().clone();
    description.nodes[0].pid = Some(stranger.id());
    description.nodes[0].start_time = Some(1);
    std::fs::write(path, serde_json::to_string(&description).unwrap()).unwrap();
    network.down().await.unwrap();
    assert!(stranger.try_wait().unwrap().is_none());
    stranger.kill().unwrap();
    stranger.wait().unwrap();
}

#[tokio::test]
async fn a_port_in_use_is_reported_before_anything_starts() {
    let folder = folder();
    let mut network =
        Network::create(&spec(&folder)).unwrap().with_binary(stand_in(&folder, "exec sleep 600"));
    let port = network.node("n0").unwrap().ports[1];
    let _listener = TcpListener::bind(("127.0.0.1", port)).unwrap();
    let text = network.start("n0").unwrap_err().to_string();
    assert!(text.contains(&port.to_string()) && text.contains("--port-base 0"), "{text}");
    assert!(!network.is_running("n0"));
}

#[test]
fn concurrent_probes_see_a_port_as_free() {
    let port = TcpListener::bind(("127.0.0.1", 0)).unwrap().local_addr().unwrap().port();
    let look = || (0..2_000).all(|_| ports::is_free(port));
    let free =
        std::thread::scope(|scope| [0; 4].map(|_| scope.spawn(look)).map(|looks| looks.join().unwrap()));
    assert_eq!(free, [true; 4]);
    let _listener = TcpListener::bind(("127.0.0.1", port)).unwrap();
    assert!(!ports::is_free(port));
}

#[tokio::test]
async fn waiting_for_a_node_that_exits_shows_the_tail_of_its_log() {
    let folder = folder();
    let binary = stand_in(&folder, "sleep 0.2; echo the disk is on fire >&2; exit 1");
    let mut network = Network::create(&spec(&folder)).unwrap().with_binary(binary);
    network.start_all().unwrap();
    let text = network.wait_ready(Duration::from_secs(60)).await.unwrap_err().to_string();
    assert!(text.contains("exited unexpectedly") && text.contains("the disk is on fire"), "{text}");
}

#[tokio::test]
async fn a_network_is_replaced_only_if_the_new_one_can_be_created() {
    let folder = folder();
    let network = running(&folder);
    let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let taken = Spec { port_base: listener.local_addr().unwrap().port(), ..spec(&folder) };
    for (impossible, why) in
        [(taken, "in use by another program"), (Spec { validators: 0, ..spec(&folder) }, "0 validators")]
    {
        let text = Network::create_anew(&impossible).await.unwrap_err().to_string();
        assert!(text.contains(why) && network.is_running("n0"), "{text}");
    }
    let anew = Network::create_anew(&Spec { seed: Some(8), ..spec(&folder) }).await.unwrap();
    assert_ne!(anew.description().chain, network.description().chain);
    assert!(!network.is_running("n0") && !anew.is_running("n0"));
}

#[tokio::test]
async fn a_reset_removes_only_a_network() {
    let folder = folder();
    let network = running(&folder);
    let pid = network.pid("n3").unwrap();
    Network::reset(folder.path(), "local").await.unwrap();
    assert!(!Network::exists(folder.path(), "local"));
    assert!(!std::path::Path::new(&format!("/proc/{pid}/cmdline")).exists());
    let precious = folder.path().join("precious");
    std::fs::create_dir(&precious).unwrap();
    Network::reset(folder.path(), "precious").await.unwrap();
    assert!(precious.exists());
}

#[tokio::test]
async fn a_home_with_only_keys_starts_on_its_own_ports_with_current_peers() {
    let folder = folder();
    let mut network =
        Network::create(&spec(&folder)).unwrap().with_binary(stand_in(&folder, "exec sleep 600"));
    let [first, second] = ["n0", "n1"].map(|name| network.node(name).unwrap().clone());
    let key = SecretKey::from_seed([9; 32]);
    generate::write_key(&second.home.join("keys/node.key"), &key).unwrap();
    for node in [&first, &second] {
        std::fs::remove_file(node.home.join("config.toml")).unwrap();
    }
    network.start("n0").unwrap();
    network.kill_all().await.unwrap();
    let (config, id) =
        (std::fs::read_to_string(first.home.join("config.toml")).unwrap(), generate::node_id(&key));
    for setting in [first.p2p, format!("{id}@{}", second.p2p), "newcomer = true".into()] {
        assert!(config.contains(&setting), "{setting} in {config}");
    }
    assert_eq!(network.node("n1").unwrap().node_id, id.to_string());
}

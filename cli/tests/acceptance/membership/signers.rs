//! Remote signers on real processes: twins, outages, TLS, and the operations that need a signature.

use crate::harness::command::{finish, run, text, witan};
use crate::harness::network::{DEADLINE, Testnet, put, runtime, signal};
use crate::harness::slots::Slot;
use crate::harness::wait::{require, satisfying, until};
use nix::sys::signal::Signal;
use serde_json::Value;
use witan_rpc::Wait;
use witan_testnet::local::Spec;
use witan_types::EngineKind;

const UNAVAILABLE: &str = "SIGNER_UNAVAILABLE";

async fn succeed(testnet: &mut Testnet, line: &str) -> String {
    let said = testnet.run(&line.split(' ').collect::<Vec<_>>()).await;
    assert_eq!(said.code, Some(0), "{line}: {said:?}");
    testnet.network.refresh().unwrap();
    said.stdout
}

async fn signer_status(testnet: &mut Testnet, node: &str) -> Value {
    let home = testnet.network.node(node).unwrap().key_home();
    serde_json::from_str(&succeed(testnet, &format!("signer status --json --home {}", text(&home))).await)
        .unwrap()
}

async fn cannot_sign(testnet: &Testnet, node: &str, cause: &str) {
    until("the node says that it cannot sign", async || {
        let health = testnet.client(node).health().await?;
        satisfying(health, |it| {
            !it.ready && it.reasons.contains(&UNAVAILABLE.into()) && it.details.concat().contains(cause)
        })
    })
    .await;
}

/// Makes the first view outlast the test, so that the witness is still in it when the second proposal arrives.
fn without_view_changes(testnet: &mut Testnet) {
    let mut genesis = testnet.network.genesis().unwrap();
    (genesis.parameters.base_timeout_ms, genesis.parameters.max_timeout_ms) = (3_600_000, 3_600_000);
    let homes = testnet.network.description().nodes.iter().map(|node| node.home.join("genesis.json"));
    for path in homes.chain([testnet.network.genesis_path()]) {
        std::fs::write(path, serde_json::to_string(&genesis).unwrap()).unwrap();
    }
    let path = testnet.network.description_path();
    let mut description: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    description["chain"] = genesis.chain().to_string().into();
    std::fs::write(path, description.to_string()).unwrap();
    testnet.network.refresh().unwrap();
}

/// Has two copies of the first leader propose the first block to one witness. Returns the number of accusations.
///
/// The other validators are down. Without a quorum, both copies stay in the same view at the same height, and their
/// blocks differ in their times.
async fn accusations_of_twins(engine: EngineKind, has_signer: bool) -> usize {
    let (leader, witness) = (if engine == EngineKind::HotStuff { "n1" } else { "n0" }, "n3");
    let slot = Slot::take();
    let mut testnet = Testnet::make(Spec { engine, port_base: slot.port_base(), ..Spec::default() });
    without_view_changes(&mut testnet);
    if has_signer {
        testnet.network.move_keys_to_signers(&[leader.into()]).await.unwrap();
    }
    // A leader sends its proposal when it starts, so the witness must be listening by then.
    for node in [witness, leader] {
        // With a twin's marker, a new validator signs without hearing from a quorum first.
        std::fs::write(testnet.network.node(node).unwrap().home.join("TWIN"), "").unwrap();
        testnet.network.start(node).unwrap();
        testnet.network.wait_answering(&[node.into()], DEADLINE).await.unwrap();
    }
    let twin = testnet.network.start_twin(leader, &[witness.into()]).unwrap();
    let log = testnet.network.node(leader).unwrap().key_home().join("signer.log");
    let accusations = until("the twins contradict each other", async || {
        let is_refused = has_signer && std::fs::read_to_string(&log)?.contains("refused a statement");
        let accusations = testnet.client(witness).evidence(10, None).await?.items.len();
        satisfying(accusations, |count| is_refused || *count > 0)
    })
    .await;
    testnet.network.stop_twin(&twin.name).await.unwrap();
    testnet.network.down().await.unwrap();
    accusations
}

fn only_local_keys_equivocate(engine: EngineKind) {
    assert!(runtime().block_on(accusations_of_twins(engine, false)) > 0);
    assert_eq!(runtime().block_on(accusations_of_twins(engine, true)), 0);
}

#[test]
fn twins_that_share_a_signer_leave_no_evidence_under_hotstuff() {
    only_local_keys_equivocate(EngineKind::HotStuff);
}

#[test]
fn twins_that_share_a_signer_leave_no_evidence_under_pbft() {
    only_local_keys_equivocate(EngineKind::Pbft);
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_follow_without_their_signers_and_resume_with_them() {
    let slot = Slot::take();
    let (mut testnet, _) = Testnet::up(&slot, &["--signers", "--group-engines", "1=pbft"]).await;
    for node in &testnet.network.description().nodes {
        let mut files: Vec<_> =
            node.home.join("keys").read_dir().unwrap().map(|it| it.unwrap().file_name()).collect();
        files.sort();
        assert_eq!(files, ["node.key", "validator.pub"]);
    }

    let refused = testnet.run(&["testnet", "fault", "byzantine", "n3", "equivocate"]).await;
    assert!(refused.code == Some(1) && refused.stderr.contains("at a signer"), "{refused:?}");

    let hung = testnet.network.signer_pid("n3").unwrap();
    signal(hung, Signal::SIGSTOP);
    testnet.put("n3", "hung", "followed").await;
    cannot_sign(&testnet, "n3", "it does not answer").await;
    signal(hung, Signal::SIGCONT);
    testnet.ready("n3").await;

    // The statements that wait for two signers are what the group needs to go on.
    for node in ["n2", "n3"] {
        testnet.network.kill_signer(node).await.unwrap();
        cannot_sign(&testnet, node, "nothing listens").await;
    }
    let waiting = testnet.signed(vec![put("outage", "ended")]);
    testnet.client("n0").submit(&waiting, Wait::Accepted, DEADLINE).await.unwrap();
    until("the others miss their quorum", async || {
        satisfying(testnet.client("n0").health().await?, |it| !it.ready)
    })
    .await;
    testnet.network.start_signer("n3").unwrap();
    testnet.reads("n2", "outage", "ended").await;

    testnet.network.kill_all().await.unwrap();
    testnet.network.start_all().unwrap();
    testnet.goes_on("the loss of all nodes and signers").await;
    for node in testnet.names() {
        assert_eq!(signer_status(&mut testnet, &node).await["refused"], 0, "{node}");
    }
    succeed(&mut testnet, "testnet save before").await;
    testnet.put("n0", "outage", "later").await;
    succeed(&mut testnet, "testnet revert before").await;
    testnet.goes_on("a revert").await;
    succeed(&mut testnet, "testnet down").await;
    assert!(testnet.names().iter().all(|node| testnet.network.signer_pid(node).is_none()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lone_validator_signs_over_tls_and_returns_to_its_local_key() {
    let slot = Slot::take();
    let (mut testnet, _) = Testnet::up(&slot, &["-n", "1", "--signers"]).await;
    let node = testnet.network.node("n0").unwrap().clone();
    let (home, address) = (node.key_home(), format!("127.0.0.1:{}", node.ports[2] + 1));
    let id = signer_status(&mut testnet, "n0").await["id"].as_str().unwrap().to_owned();
    succeed(&mut testnet, &format!("config set signer.address={id}@{address} --home {}", text(&node.home)))
        .await;
    for allowed in [&id, &node.node_id] {
        testnet.network.stop_signer("n0").await.unwrap();
        let mut start =
            witan(&["signer", "start", "--home", text(&home), "--listen", &address, "--allow", allowed]);
        let mut signer = start.kill_on_drop(true).spawn().unwrap();
        until("the signer runs", async || require(testnet.network.signer_pid("n0").is_some(), "no lock"))
            .await;
        if *allowed == id {
            testnet.network.restart("n0").await.unwrap();
            cannot_sign(&testnet, "n0", "--allow").await;
        } else {
            testnet.goes_on("the signer's restart").await;
        }
        signer.kill().await.unwrap();
    }

    // Its proposal for this transaction stays blank in the log.
    cannot_sign(&testnet, "n0", "nothing listens").await;
    let waiting = testnet.signed(vec![put("blank", "signed")]);
    testnet.client("n0").submit(&waiting, Wait::Accepted, DEADLINE).await.unwrap();
    testnet.network.stop("n0").await.unwrap();
    std::fs::copy(home.join("keys/validator.key"), node.home.join("keys/validator.key")).unwrap();
    let refused = testnet.run(&["start", "--home", text(&node.home)]).await;
    assert!(refused.code == Some(1) && refused.stderr.contains("delete that file"), "{refused:?}");
    succeed(&mut testnet, &format!("config set signer.address=off --home {}", text(&node.home))).await;
    succeed(&mut testnet, "testnet start n0").await;
    testnet.goes_on("the return to a local key").await;
}

#[tokio::test]
async fn a_new_validator_gets_its_key_from_a_signer_and_restored_keys_get_no_state() {
    let folder = tempfile::tempdir().unwrap();
    let [signer, node, genesis] = ["signer", "node", "genesis.json"].map(|name| folder.path().join(name));
    let call = async |line: String| run(&line.split(' ').collect::<Vec<_>>()).await;
    let (s, n, g) = (text(&signer), text(&node), text(&genesis));
    let created = call(format!("signer init --home {s} --plain --json")).await.json();
    let key = created["keys"][0]["public"].as_str().unwrap();
    let init = format!("init --home {n} --plain --set node.name=v0");
    let (at_signer, address) =
        (format!("--signer-key {key}"), format!("--set signer.address={s}/data/signer.sock"));
    for half in [&at_signer, &address] {
        let refused = call(format!("{init} {half}")).await;
        assert!(refused.code == Some(1) && refused.stderr.contains("--signer-key"), "{refused:?}");
    }
    let refused = call(format!("{init} {address} --signer-key 0x{}", "0".repeat(64))).await;
    assert!(refused.code == Some(1) && refused.stderr.contains("small order"), "{refused:?}");
    call(format!("{init} {at_signer} {address} --json")).await.json();
    call(format!("genesis new one --genesis {g} --json")).await.json();
    call(format!("genesis add-validator {n}/identity.json --genesis {g} --json")).await.json();
    let completed = call(format!("init --home {n} --chain {g}")).await;
    assert!(completed.stdout.contains("starts as validator v0"), "{completed:?}");
    assert!(!node.join("keys/validator.key").exists());
    call(format!("init --home {n}2 --plain --json")).await.json();
    let refused = call(format!("init --home {n}2 --chain {g} {address}")).await;
    assert!(refused.code == Some(1) && refused.stderr.contains("has a validator key"), "{refused:?}");
    for home in [n, s] {
        assert_eq!(call(format!("keys list --home {home} --json")).await.json()[1]["public"], key);
    }
    let refused = call(format!("signer init --home {s}2 --plain --key {n}/keys/node.key")).await;
    assert!(refused.code == Some(1) && refused.stderr.contains("keeps its node.key"), "{refused:?}");

    let add_genesis = format!("signer init --home {s} --chain {g}");
    assert!(call(add_genesis.clone()).await.stdout.contains("witan signer start"));
    std::fs::remove_dir_all(signer.join("data")).unwrap();
    std::fs::remove_file(signer.join("genesis.json")).unwrap();
    assert!(call(add_genesis).await.stdout.contains("--new-state"));
    let refused = call(format!("signer start --home {s}")).await;
    assert!(refused.code == Some(1) && refused.stderr.contains("state is missing"), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rotation_rejoin_and_recovery_work_through_signers() {
    let slot = Slot::take();
    let (mut testnet, _) = Testnet::up(&slot, &["--signers", "--permissioned", "--protocol", "latest"]).await;
    let homes: Vec<_> = testnet.network.description().nodes.iter().map(|node| node.home.clone()).collect();
    let snapshot = testnet.path("backup.snapshot");
    succeed(&mut testnet, &format!("snapshot create --home {} --out {}", text(&homes[0]), text(&snapshot)))
        .await;

    succeed(&mut testnet, "validator rotate-key n1").await;
    testnet.network.stop("n2").await.unwrap();
    std::fs::remove_dir_all(homes[2].join("data")).unwrap();
    succeed(&mut testnet, "testnet start n2").await;
    succeed(&mut testnet, &format!("validator rejoin --home {}", text(&homes[2]))).await;
    succeed(&mut testnet, "testnet stop n0").await;
    testnet.put("n3", "quorum", "needs the new key and the new log").await;
    let epoch = |status: Value| {
        status["epochs"].as_array().unwrap().iter().map(|it| it["epoch"].as_u64().unwrap()).max()
    };
    let before = epoch(signer_status(&mut testnet, "n3").await);

    // Only the signers remember the later epochs.
    testnet.network.kill_all().await.unwrap();
    for home in &homes {
        ["data", "signed"].iter().for_each(|folder| std::fs::remove_dir_all(home.join(folder)).unwrap());
        succeed(&mut testnet, &format!("snapshot restore {} --home {}", text(&snapshot), text(home))).await;
    }
    succeed(&mut testnet, "testnet start n0 n1 n2 n3").await;
    succeed(&mut testnet, "chain recover --all").await;
    testnet.goes_on("a recovery").await;
    for node in testnet.names() {
        testnet.ready(&node).await;
    }
    assert!(epoch(signer_status(&mut testnet, "n3").await) > before);
}

/// A network at protocol version 6 whose signers have signed for a shard that a recovery has dropped.
async fn with_dropped_shard(slot: &Slot) -> Testnet {
    let (mut testnet, _) = Testnet::up(slot, &["--signers", "--protocol", "6"]).await;
    let homes: Vec<_> = testnet.network.description().nodes.iter().map(|node| node.home.clone()).collect();
    let snapshot = testnet.path("backup.snapshot");
    succeed(&mut testnet, &format!("snapshot create --home {} --out {}", text(&homes[0]), text(&snapshot)))
        .await;
    succeed(&mut testnet, "shard add").await;
    for node in testnet.names() {
        testnet.ready(&node).await;
    }
    succeed(&mut testnet, "testnet down").await;
    for home in &homes {
        std::fs::remove_dir_all(home.join("data")).unwrap();
        succeed(&mut testnet, &format!("snapshot restore {} --home {}", text(&snapshot), text(home))).await;
    }
    succeed(&mut testnet, "testnet start n0 n1 n2 n3").await;
    succeed(&mut testnet, "chain recover --all").await;
    testnet
}

#[tokio::test(flavor = "multi_thread")]
async fn signers_accept_a_shard_that_takes_the_number_of_a_dropped_one() {
    let slot = Slot::take();
    let mut testnet = with_dropped_shard(&slot).await;
    succeed(&mut testnet, "shard add").await;
    for node in testnet.names() {
        testnet.ready(&node).await;
    }
    let shard = testnet.client("n0").membership().await.unwrap().groups.pop().unwrap();
    let first = witan_types::generation::first_epoch(shard.generation);
    assert_eq!((shard.epoch, shard.epoch_gaps), (first, vec![vec![witan_types::Epoch(0), first]]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shard_that_takes_the_number_of_a_dropped_one_can_be_recovered() {
    let slot = Slot::take();
    let mut testnet = with_dropped_shard(&slot).await;
    // With `--from`, the command leaves the protocol version alone.
    succeed(&mut testnet, "shard add --from 0").await;
    let adding = testnet.command(&["shard", "add", "--from", "1"]).spawn().unwrap();
    until("the new shard has no quorum", async || {
        satisfying(testnet.client("n0").health().await?, |it| {
            it.reasons.contains(&"GROUP_WITHOUT_QUORUM".into())
        })
    })
    .await;
    let explained = testnet.run(&["explain"]).await.stdout;
    assert!(
        explained.contains("has signed other statements") && !explained.contains("partition"),
        "{explained}"
    );
    succeed(&mut testnet, "chain recover --all").await;
    assert_eq!(finish(adding).await.code, Some(0));
    for node in testnet.names() {
        testnet.ready(&node).await;
    }
}

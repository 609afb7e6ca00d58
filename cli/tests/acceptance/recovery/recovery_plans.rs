//! Plans that depend on the keys that real nodes hold, and their approval by separate operators.

use crate::harness::command::{finish, run, text};
use crate::harness::network::{DEADLINE, Testnet, on_four_validators, tell_story};
use crate::harness::slots::Slot;
use crate::harness::wait::{require_eq, until};
use crate::membership::epochs::{govern, json, refusal};
use tokio::io::AsyncWriteExt as _;
use tokio::net::unix::pipe;
use witan_testnet::local::Spec;
use witan_types::{EngineKind, GroupId, Hash, SecretKey};

#[test]
fn no_plan_relies_on_a_key_that_nobody_runs_with() {
    on_four_validators(EngineKind::HotStuff, async |testnet: &mut Testnet| {
        govern(testnet, "chain upgrade").await;
        let (unused, node) = (Hash(SecretKey::from_seed([9; 32]).public().0), testnet.client("n0"));
        testnet.network.stop("n3").await.unwrap();
        until("n3 is missed", async || require_eq(node.membership().await?.validators[3].votes, false)).await;
        let rotate = format!("validator rotate-key n0 --rpc {}", node.url());
        let said = refusal(testnet, &format!("{rotate} --node {unused} --from 0 --force")).await;
        assert!(said.contains("would need 3 voting members and have 2"), "{said}");

        let key = format!("--key {unused}");
        for (option, identities) in [(key.as_str(), 5), ("--cancel", 4), (key.as_str(), 5)] {
            for operator in [0, 1] {
                json(testnet, &format!("{rotate} {option} --from {operator}")).await;
            }
            assert_eq!(node.membership().await.unwrap().validators.len(), identities, "{option}");
        }
        testnet.network.stop("n2").await.unwrap();
        until("the quorum is lost", async || {
            require_eq(
                json(testnet, "chain recover --all --dry-run").await["remaining"].to_string(),
                "[0,1]".to_owned(),
            )
        })
        .await;
        let said = refusal(testnet, &format!("chain recover --all --dry-run --rpc {}", node.url())).await;
        assert!(said.contains("still connected (n1"), "{said}");
        let single = json(testnet, &format!("chain recover --group 0 --dry-run --rpc {}", node.url())).await;
        assert!(single["plan"]["notes"].to_string().contains("still connected (n1"), "{single}");
        govern(testnet, "chain recover --all").await;
        testnet.put("n0", "key", "value").await;
    });
}

#[test]
fn separate_operators_recover_every_group_and_replace_a_lost_validator() {
    let slot = Slot::take();
    let spec = Spec { validators: 2, shards: 2, port_base: slot.port_base(), ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        let [snapshot, certificate, identity] =
            ["backup", "recovery.json", "identity.json"].map(|it| testnet.path(it));
        let names = ["n0".to_owned(), testnet.network.add_candidate().unwrap()];
        let homes = names.each_ref().map(|name| testnet.network.node(name).unwrap().home.clone());
        json(testnet, "tx put key saved --wait sealed").await;
        run(&["snapshot", "create", "--home", text(&homes[0]), "--out", text(&snapshot), "--json"])
            .await
            .json();
        testnet.network.kill_all().await.unwrap();
        std::fs::remove_dir_all(homes[0].join("data")).unwrap();
        for (name, home) in names.iter().zip(&homes) {
            run(&["snapshot", "restore", text(&snapshot), "--home", text(home), "--json"]).await.json();
            testnet.network.start(name).unwrap();
        }
        testnet.network.wait_answering(&names, DEADLINE).await.unwrap();
        let [old, new] = names.each_ref().map(|name| testnet.client(name));
        let view = new.membership().await.unwrap();
        let keys = serde_json::json!({"name": "new", "key": view.keys.unwrap()[0], "node": view.node_id.to_string()});
        std::fs::write(&identity, keys.to_string()).unwrap();

        let (nodes, files) = ([old.url(), new.url()].join(","), [text(&identity), text(&certificate)]);
        let line = format!(
            "chain recover --all --upgrade --rpc {nodes} --replace n1={} --certificate {}",
            files[0], files[1]
        );
        let recover = async |options: &str| json(testnet, &format!("{line} {options}")).await;
        assert_eq!(recover("--from 0").await["remaining"], serde_json::json!([0, 1, 2]));
        assert_eq!(recover("--from 1").await["remaining"], serde_json::json!([1, 2]));
        let (first, second) = tokio::join!(recover("--from 0 --wait"), recover("--from 1 --wait"));
        assert_eq!([&first["status"], &second["status"]], ["inForce"; 2]);
        assert_eq!(recover("--from 0").await["status"], "unchanged");

        let groups = old.membership().await.unwrap().groups;
        assert!(groups[0].generation > 0);
        assert!(
            groups.iter().all(|it| it.generation == groups[0].generation && it.members == ["n0", "n1"]),
            "{groups:?}"
        );
        testnet.reads(&names[1], "key", "saved").await;
        testnet.put("n0", "key", "again").await;

        let export = format!("export --blocks .. --out {}", text(&testnet.path("export")));
        let said = refusal(testnet, &export).await;
        assert!(said.contains("is pruned") && !said.contains("internal error"), "{said}");
    });
}

#[test]
fn a_block_that_is_sealed_after_the_plan_is_reported_and_withheld_until_another_plan_keeps_it() {
    let slot = Slot::take();
    let spec = Spec {
        group_nodes: [(GroupId(1), vec![0, 1])].into(),
        port_base: slot.port_base(),
        ..Spec::default()
    };
    tell_story(spec, async |testnet: &mut Testnet| {
        govern(testnet, "chain upgrade").await;
        testnet.network.stop("n1").await.unwrap();
        let node = testnet.client("n0");
        until("the quorum is lost", async || {
            require_eq(
                node.membership().await?.groups[1].hosted.as_ref().map(|it| it.has_quorum),
                Some(false),
            )
        })
        .await;
        let (line, key) =
            (format!("chain recover --group 1 --rpc {}", node.url()), testnet.path("operator.key"));
        json(testnet, &format!("{line} --from 0")).await;

        // The command reads its key after it has made the plan, so a pipe holds it there.
        assert!(std::process::Command::new("mkfifo").arg("-m600").arg(&key).status().unwrap().success());
        let words: Vec<&str> = line.split(' ').chain(["--from", text(&key)]).collect();
        let second = testnet.command(&words).spawn().unwrap();
        let mut pipe =
            until("the plan is made", async || Ok(pipe::OpenOptions::new().open_sender(&key)?)).await;
        testnet.network.start("n1").unwrap();
        testnet.ready("n1").await;
        testnet.ready("n0").await;
        json(testnet, "tx put key late --wait sealed").await;
        // Any further read gets a regular file.
        std::fs::remove_file(&key).unwrap();
        let seed: Hash = testnet.network.description().accounts[1].secret.parse().unwrap();
        witan_node::keys::write_plain(&key, &SecretKey::from_seed(seed.0)).unwrap();
        pipe.write_all(&std::fs::read(&key).unwrap()).await.unwrap();
        drop(pipe);

        let said = finish(second).await;
        assert!(said.code == Some(1) && said.stderr.contains("sealed after it was planned"), "{said:?}");
        for name in ["n0", "n1"] {
            until("the shard has stopped", async || {
                let shard = testnet.client(name).membership().await?.groups.remove(1).hosted;
                require_eq(shard.map(|it| (it.abandoned, it.has_quorum)), Some((true, false)))
            })
            .await;
        }
        let said = refusal(testnet, &format!("state get key --rpc {}", node.url())).await;
        assert!(said.contains("a recovery discarded"), "{said}");
        govern(testnet, "chain recover --group 1").await;
        testnet.reads("n0", "key", "late").await;
    });
}

#[test]
fn heartbeats_from_before_the_command_are_no_evidence_of_a_quorum() {
    let slot = Slot::take();
    let spec = Spec { validators: 2, port_base: slot.port_base(), ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        let line = format!("chain recover --force --dry-run --rpc {}", testnet.client("n0").url());
        let (all, one) = (format!("{line} --all"), format!("{line} --group 0"));
        json(testnet, "testnet fault pause n1").await;
        let (all, one) = tokio::join!(json(testnet, &all), json(testnet, &one));
        assert_eq!([&all["status"], &one["status"]], ["planned"; 2]);
        json(testnet, "testnet fault resume n1").await;
    });
}

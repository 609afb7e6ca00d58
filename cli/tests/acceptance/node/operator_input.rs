//! Settings and secrets, as operators and container platforms provide them.

use crate::harness::command::{finish, run, text, witan};
use crate::harness::network::{DEADLINE, Testnet, runtime, tell_story};
use crate::harness::slots::Slot;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use witan_testnet::local::Spec;

const ALLOW: &str = "WITAN_NODE__ALLOW_GROUP_READABLE_KEYS";

#[test]
fn ignored_flags_and_variables_get_warnings_without_their_values() {
    let folder = tempfile::tempdir().unwrap();
    let mut start = witan(&["start", "--home", text(folder.path()), "--rpc", "127.0.0.1:9001"]);
    start.env("WITAN_RPC_LISTEN", "127.0.0.1:9001");
    let said = runtime().block_on(async { finish(start.spawn().unwrap()).await });
    for part in ["warning: --rpc has no effect", "--rpc-listen?", "did you mean WITAN_RPC__LISTEN?"] {
        assert!(said.stderr.contains(part) && !said.stderr.contains("9001"), "{part}: {said:?}");
    }
}

#[test]
fn a_node_runs_on_host_names_and_on_mounted_secrets_once_they_are_allowed() {
    let slot = Slot::take();
    let spec = Spec { validators: 1, port_base: slot.port_base(), ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        testnet.network.stop("n0").await.unwrap();
        let home = testnet.network.node("n0").unwrap().home.clone();
        let [config, token, key] = ["config.toml", "rpc.token", "keys/node.key"].map(|name| home.join(name));
        fs::write(&token, format!("\u{feff}{}\r\n", "t".repeat(32))).unwrap();
        for secret in [&token, &key, &home.join("keys/validator.key")] {
            fs::set_permissions(secret, Permissions::from_mode(0o440)).unwrap();
        }
        let refused = run(&["start", "--home", text(&home)]).await;
        assert!(refused.code == Some(1) && refused.stderr.contains(ALLOW), "{refused:?}");

        let settings = fs::read_to_string(&config).unwrap().replace("127.0.0.1", "localhost");
        fs::write(&config, settings.replace("[node]", "[node]\nallow_group_readable_keys = true")).unwrap();
        testnet.network.start("n0").unwrap();
        testnet.network.wait_ready(DEADLINE).await.unwrap();
        run(&["keys", "list", "--json", "--home", text(&home)]).await.json();
        let mut put = testnet.command(&["tx", "put", "a", "b", "--json", "--from", text(&key)]);
        assert!(finish(put.spawn().unwrap()).await.stdout.contains(ALLOW));
        finish(put.env(ALLOW, "true").spawn().unwrap()).await.json();

        // The token is read before the RPC port is bound, so a failure to bind shows that it was accepted.
        testnet.network.stop("n0").await.unwrap();
        let port = testnet.network.node("n0").unwrap().ports[1];
        let _taken = std::net::TcpListener::bind(("127.0.0.1", port)).unwrap();
        let started = run(&["start", "--home", text(&home), "--set", "rpc.auth=rpc.token"]).await;
        assert!(started.stderr.lines().last().unwrap().contains(&port.to_string()), "{started:?}");
        assert!(started.stderr.contains("stopped"), "the event loop was left running: {started:?}");
    });
}

//! Checks the parts of the released surface that need the binary against every release in `compat/surface`:
//! configuration keys, `--json` output, metrics and HTTP routes. `scripts/release/record-surface.sh` records a release with
//! the same tests.

mod config_keys;
mod endpoints;
#[path = "../../src/released_surface/facts.rs"]
mod facts;
mod json_output;
mod metrics;

use crate::harness::network::{Testnet, binary, runtime};
use crate::harness::slots::Slot;
use json_output::Player;
use std::path::Path;
use std::process::Stdio;
use tokio::process::Command;

/// A command of the binary under test or, while recording, of `WITAN_SURFACE_BINARY`. It runs in `folder`.
fn witan(folder: &Path) -> Command {
    let other = std::env::var_os("WITAN_SURFACE_BINARY").filter(|_| facts::is_recording());
    let mut command = Command::new(other.unwrap_or_else(|| binary().into()));
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("WITAN_")) {
        command.env_remove(name);
    }
    command.current_dir(folder).env("WITAN_DIR", folder);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    command
}

#[test]
fn json_output_metrics_and_routes_keep_what_was_released() {
    let slot = Slot::take();
    runtime().block_on(async {
        let folder = tempfile::tempdir().unwrap();
        let mut player = Player::new(folder.path(), slot.port_base());
        let steps = json_output::steps();
        player.play(&steps[0]).await;
        // Stops the nodes if a step fails.
        let testnet = Testnet::open(folder);
        let node = testnet.network.node("n0").unwrap();
        // Before any fault, so that no rare metric is recorded as a regular one.
        let served = metrics::served(&testnet).await;
        let routes = endpoints::routes(node).await;
        if facts::is_recording() {
            endpoints::record_openrpc(node).await;
        }
        for step in &steps[1..] {
            player.play(step).await;
        }
        let surfaces = [
            ("json-output.json", player.facts),
            ("metrics.json", metrics::with_declared(served)),
            ("routes.json", routes),
        ];
        // Each surface reports its own breaks, so that one run shows them all.
        let check = |(file, facts): &(&str, facts::Facts)| {
            std::panic::catch_unwind(|| facts.check_or_record(file)).is_err().then(|| file.to_string())
        };
        let broken: Vec<String> = surfaces.iter().filter_map(check).collect();
        assert!(broken.is_empty(), "the released surface is broken in {broken:?}: see above");
    });
}

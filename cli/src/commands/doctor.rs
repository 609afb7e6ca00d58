//! `witan doctor`: checks the machine and the home of a running or a stopped node.

mod machine;
mod network;
mod startup;

use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use crate::support::maintenance::HomeArg;
use serde::Serialize;
use witan_node::config::{Config, Overrides};
use witan_node::genesis_file::{DEVNET, GenesisFile};
use witan_node::home::Home;
use witan_node::keys::{self, Access};
use witan_types::Genesis;

/// Check a node's home and machine: clock, disk, limits, ports, permissions, certificate and peers.
#[derive(clap::Args, Debug)]
#[command(after_help = "Example:\n  witan doctor --home /var/lib/witan\n\n\
    Run it as the node's user. The exit code is 1 if a check fails.")]
pub(crate) struct Args {
    #[command(flatten)]
    home: HomeArg,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
enum Verdict {
    Ok,
    Warning,
    Failed,
}

#[derive(Debug, Serialize)]
struct Check {
    name: &'static str,
    verdict: Verdict,
    detail: String,
}

/// The result of a check, before it has a name.
type Finding = (Verdict, String);

/// Runs all checks.
///
/// # Errors
/// If one fails.
pub(crate) async fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    let home = args.home.home();
    if !home.node_key_path().exists() {
        home.require()?;
    }
    let loaded = home.config(&Overrides::default());
    let (genesis, config) =
        (GenesisFile::read(&home.genesis_path()), loaded.as_ref().cloned().unwrap_or_default());
    let chain = genesis.as_ref().ok().map(|file| &file.genesis);
    let running = network::ask_node(&home).await;
    let dry_run = startup::DryRun::new(home.clone(), config.clone()).await?;
    let findings = [
        ("configuration", judge(loaded.as_ref().map(|_| "valid".into()))),
        ("genesis", check_genesis(genesis.as_ref().map(|file| &file.genesis))),
        ("keys", check_keys(&home, &config, chain)),
        ("clock", machine::clock(chain, running.as_ref())),
        ("disk space", machine::disk_space(&home, &config, running.as_ref())),
        ("fsync", machine::fsync(&home)),
        ("open files", machine::open_files()),
        ("CPU", machine::cpu()),
        ("build", machine::build()),
        ("ports", dry_run.ports(network::is_running(&home))),
        ("RPC exposure", network::exposure(&home, &config)),
        ("P2P exposure", network::p2p_exposure(&config, chain)),
        ("peers", network::peers(&home, &config, chain).await),
        ("node", network::health(running.as_ref(), network::is_running(&home))),
        ("backup", check_backup(&home, &config)),
        ("certificate", startup::certificate(&home, &config)),
        ("next start", dry_run.others()),
    ];
    let checks = findings.map(|(name, (verdict, detail))| Check { name, verdict, detail });
    let is_ok = checks.iter().all(|check| check.verdict != Verdict::Failed);
    context.output.result(&serde_json::json!({ "ok": is_ok, "checks": checks }), || describe(&checks));
    if is_ok { Ok(()) } else { Err(CliError::Exit(1)) }
}

fn judge(result: Result<String, impl ToString>) -> Finding {
    result.map_or_else(|error| (Verdict::Failed, error.to_string()), |detail| (Verdict::Ok, detail))
}

fn describe(checks: &[Check]) -> String {
    let mut table = Table::new(["CHECK", "RESULT", "DETAIL"]);
    for Check { name, verdict, detail } in checks {
        let verdict = match verdict {
            Verdict::Ok => "ok",
            Verdict::Warning => "warning",
            Verdict::Failed => "FAILED",
        };
        for (index, line) in detail.lines().enumerate() {
            table.row(if index == 0 { [*name, verdict, line] } else { ["", "", line] });
        }
    }
    table.to_string()
}

fn check_genesis(genesis: Result<&Genesis, impl ToString>) -> Finding {
    match genesis {
        Ok(genesis) if genesis.devnet => (Verdict::Warning, format!("chain {}\n{DEVNET}", genesis.chain())),
        _ => judge(genesis.map(|genesis| format!("chain {}", genesis.chain()))),
    }
}

fn check_keys(home: &Home, config: &Config, genesis: Option<&Genesis>) -> Finding {
    let optional = [home.validator_key_path(), home.next_validator_key_path()];
    let paths =
        std::iter::once(home.node_key_path()).chain(optional.into_iter().filter(|path| path.exists()));
    match paths.map(|path| keys::inspect(&path, Access::of(config))).collect::<Result<Vec<_>, _>>() {
        Err(error) => (Verdict::Failed, error.to_string()),
        Ok(found) if found.iter().all(|(_, is_encrypted)| *is_encrypted) => {
            (Verdict::Ok, "private and encrypted".into())
        }
        Ok(_) if genesis.is_some_and(|genesis| genesis.devnet) => {
            (Verdict::Ok, "private; unencrypted on a devnet".into())
        }
        Ok(_) => {
            (Verdict::Warning, "unencrypted: `witan keys export` and `import` make an encrypted copy".into())
        }
    }
}

/// Witan cannot see copies elsewhere, so this only reports the snapshots that it wrote itself.
fn check_backup(home: &Home, config: &Config) -> Finding {
    let prunes = config.storage.keep_blocks.0.is_some() || config.storage.keep_for.0.is_some();
    let written = home.snapshot_marker_path().metadata().and_then(|marker| marker.modified()).ok();
    match written.and_then(|time| time.elapsed().ok()).map(|age| age.as_secs() / 3600) {
        Some(hours @ ..168) => (Verdict::Ok, format!("the last snapshot is {hours} h old")),
        Some(hours) => (Verdict::Warning, format!("the last snapshot is {} days old", hours / 24)),
        None if prunes => {
            (Verdict::Warning, "this node prunes, and has made no snapshot: see `witan snapshot`".into())
        }
        None => (Verdict::Ok, "no snapshot yet; back up keys/, signed/, config.toml and genesis.json".into()),
    }
}

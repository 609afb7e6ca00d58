//! Rolling upgrade test: starts four validators on one binary and replaces them one by one with another, under load.
//! It then raises the protocol version and adds a validator.
//!
//! `make test-upgrade` runs `upgrade OLD NEW`. The network has one group for each released engine. Whenever a node is
//! stopped, every quorum needs the other three, so commits in that stage prove that the replaced nodes vote.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "the example prints its results")]

mod load;
mod verify;

use load::Load;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};
use tokio::process::Command;
use tokio::signal::unix::{SignalKind, signal};
use witan_testnet::local::Network;

type Failure = Box<dyn Error>;

const NAME: &str = "upgrade";
const SHAPE: &str =
    "--nodes 4 --shards 3 --group-engines 1=hotstuff,2=pbft,3=raft --permissioned --port-base 0";
/// Timeout for startup and for a stage's commits.
const DEADLINE: Duration = Duration::from_secs(120);

/// Canonical paths of the two binaries.
struct Binaries {
    old: PathBuf,
    new: PathBuf,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    match run().await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: the rolling upgrade failed: {error}");
            eprintln!("Released and new nodes must run together. See \"Mixed versions\" in CONTRIBUTING.md.");
            ExitCode::FAILURE
        }
    }
}

async fn run() -> Result<(), Failure> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [old, new] = arguments.as_slice() else {
        return Err("usage: upgrade OLD NEW, the paths of two witan binaries".into());
    };
    let find = |path| std::fs::canonicalize(path).map_err(|error| format!("{path}: {error}"));
    let binaries = Binaries { old: find(old)?, new: find(new)? };
    if std::fs::read(&binaries.old)? == std::fs::read(&binaries.new)? {
        return Err("OLD and NEW are the same binary".into());
    }
    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    let dir = tempfile::tempdir()?;
    let result = tokio::select! {
        result = test(dir.path(), &binaries) => result,
        _ = interrupt.recv() => Err("interrupted".into()),
        _ = terminate.recv() => Err("terminated".into()),
    };
    if Network::exists(dir.path(), NAME) {
        Network::open(dir.path(), NAME)?.kill_all().await?;
        if result.is_err() {
            eprintln!("the nodes' homes and logs are kept in {}", dir.keep().display());
        }
    }
    result
}

async fn test(dir: &Path, binaries: &Binaries) -> Result<(), Failure> {
    let mut network = start(dir, &binaries.old).await?.with_binary(&binaries.new);
    let load = Load::new(&network)?;
    let steps = async {
        replace_all(&mut network, binaries, &load).await?;
        add_validator(dir, &mut network, binaries, &load).await
    };
    tokio::select! {
        result = steps => result?,
        error = load.run() => return Err(error),
    }
    let writes = load.into_writes();
    verify::promises(&network, &writes).await?;
    verify::values(&network, &writes).await?;
    verify::no_blame(&network).await?;
    println!("the rolling upgrade passed: every node holds all {} acknowledged transactions", writes.len());
    Ok(())
}

/// The old binary writes the genesis and the homes, as it did for every network that is upgraded.
async fn start(dir: &Path, old: &Path) -> Result<Network, Failure> {
    let mut up = Command::new(old);
    up.args(["testnet", "up", "--detach", "--name", NAME]).args(SHAPE.split(' ')).arg("--dir").arg(dir);
    let output = up.kill_on_drop(true).output().await?;
    if !output.status.success() {
        return Err(format!("`testnet up` of OLD failed: {}", String::from_utf8_lossy(&output.stderr)).into());
    }
    Ok(Network::open(dir, NAME)?)
}

async fn replace_all(network: &mut Network, binaries: &Binaries, load: &Load) -> Result<(), Failure> {
    let names = network.node_names();
    let mut upgraded = Vec::new();
    stage(network, binaries, load, &upgraded, None).await?;
    // The first node restarts once more at the end, so that a quorum needs the last one too.
    for name in names.iter().chain(names.first()) {
        network.stop(name).await?;
        stage(network, binaries, load, &upgraded, Some(name)).await?;
        network.start(name)?;
        network.wait_answering(std::slice::from_ref(name), DEADLINE).await?;
        upgraded.push(name.clone());
        stage(network, binaries, load, &upgraded, None).await?;
    }
    Ok(())
}

/// Raises the protocol version and adds n4. With n3 stopped, the quorum of four in five needs its vote.
async fn add_validator(
    dir: &Path,
    network: &mut Network,
    binaries: &Binaries,
    load: &Load,
) -> Result<(), Failure> {
    let originals = network.node_names();
    for line in ["chain upgrade", "testnet add --validator"] {
        let mut command = Command::new(&binaries.new);
        command.args(line.split(' ')).args(["--name", NAME, "--dir"]).arg(dir);
        let output = command.kill_on_drop(true).output().await?;
        if !output.status.success() {
            return Err(format!("`{line}` failed: {}", String::from_utf8_lossy(&output.stderr)).into());
        }
        let commits = load.wait_for_commits(&originals, Instant::now(), DEADLINE).await?;
        println!("after `{line}`: {commits} commits");
    }
    network.refresh()?;
    let (stopped, others) = originals.split_last().ok_or("the network has no nodes")?;
    network.stop(stopped).await?;
    let commits = load.wait_for_commits(others, Instant::now(), DEADLINE).await?;
    println!("with {stopped} down and the new validator voting: {commits} commits");
    verify::no_blame(network).await?;
    network.start(stopped)?;
    Ok(network.wait_ready(DEADLINE).await?)
}

/// Verifies one mix of versions: every node but the stopped one runs its binary, commits, and blames no peer.
async fn stage(
    network: &Network,
    binaries: &Binaries,
    load: &Load,
    upgraded: &[String],
    stopped: Option<&String>,
) -> Result<(), Failure> {
    let (start, mut running, mut label) = (Instant::now(), Vec::new(), String::new());
    for name in network.node_names() {
        if Some(&name) == stopped {
            label += &format!("{name} down  ");
            continue;
        }
        let is_new = upgraded.contains(&name);
        verify::binary(network, &name, if is_new { &binaries.new } else { &binaries.old })?;
        label += &format!("{name} {}   ", if is_new { "new" } else { "old" });
        running.push(name);
    }
    let in_stage = |error| format!("with {}: {error}", label.trim_end());
    let commits = load.wait_for_commits(&running, start, DEADLINE).await.map_err(in_stage)?;
    verify::no_blame(network).await.map_err(in_stage)?;
    println!("{label}{commits:>4} commits in {:.1?}", start.elapsed());
    Ok(())
}

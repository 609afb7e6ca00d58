//! Rolling upgrade test: starts four validators on one binary and replaces them one by one with another, under load.
//! It then raises the protocol version, if there is a newer one, and adds a validator.
//!
//! `make test-upgrade` runs `upgrade OLD NEW`. The network runs the newest protocol version of OLD, and has one group
//! for each of its engines. Whenever a node is stopped, every quorum needs the other three, so commits in that stage
//! prove that the replaced nodes vote.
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
use witan_types::FIRST_PROTOCOL;

type Failure = Box<dyn Error>;

const NAME: &str = "upgrade";
const UP: &str = "testnet up --detach --nodes 4 --permissioned --port-base 0";
/// The groups under release 0.1.0.
const FIRST_ENGINES: &str = "--shards 3 --group-engines 1=hotstuff,2=pbft,3=raft";
const ALL_ENGINES: &str = "--shards 5 --group-engines 1=hotstuff,2=pbft,3=raft,4=paxos,5=primary-backup --group-nodes 5=n0+n1+n2+n3";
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
    let (network, protocol) = start(dir, &binaries.old).await?;
    println!("the network runs protocol version {protocol}");
    let mut network = network.with_binary(&binaries.new);
    let load = Load::new(&network, protocol)?;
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

/// Runs a command on the network in `dir`.
async fn witan(binary: &Path, dir: &Path, line: &str) -> Result<(), Failure> {
    let mut command = Command::new(binary);
    command.args(line.split(' ')).args(["--name", NAME, "--dir"]).arg(dir);
    let output = command.kill_on_drop(true).output().await?;
    if !output.status.success() {
        let error = String::from_utf8_lossy(&output.stderr);
        return Err(format!("`{} {line}` failed: {error}", binary.display()).into());
    }
    Ok(())
}

/// The old binary writes the genesis and the homes, as it did for every network that is upgraded. Also returns the
/// protocol version.
async fn start(dir: &Path, old: &Path) -> Result<(Network, u32), Failure> {
    // Releases 0.1.0 and 0.1.1 report the same version, but only the latter has this command.
    let help = Command::new(old).args(["chain", "upgrade", "--help"]).output().await?;
    if !help.status.success() {
        witan(old, dir, &format!("{UP} {FIRST_ENGINES}")).await?;
        return Ok((Network::open(dir, NAME)?, FIRST_PROTOCOL));
    }
    witan(old, dir, &format!("{UP} {ALL_ENGINES}")).await?;
    witan(old, dir, "chain upgrade").await?;
    let network = Network::open(dir, NAME)?;
    let protocol = network.client("n0")?.membership().await?.protocol;
    Ok((network, protocol))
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
        witan(&binaries.new, dir, line).await?;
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

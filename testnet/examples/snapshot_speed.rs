//! Times and peak memory of restarts, snapshots and state sync, with real node processes.
//!
//! Usage: `snapshot_speed WITAN KEYS`. One validator is loaded with that many keys with 100-byte random values. Each
//! step prints its wall time and the peak resident memory of its process.
#![expect(clippy::cast_precision_loss, reason = "the figures are approximate")]

use futures::{StreamExt as _, TryStreamExt as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use witan_rpc::parameter::Wait;
use witan_rpc::{NodeStatus, TransactionState};
use witan_testnet::local::{Network, Spec};
use witan_types::{Account, Hash, Key, Op, SecretKey, Transaction};

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

const KEYS_PER_TRANSACTION: u64 = 100;
const IN_FLIGHT: usize = 64;
/// A restart also reads the blocks of one transaction lifetime, and a snapshot holds their receipts.
const LIFETIME: Duration = Duration::from_secs(20);
const TIMEOUT: Duration = Duration::from_secs(1_800);
const POLL: Duration = Duration::from_millis(5);

#[tokio::main]
async fn main() -> Result {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [witan, keys] = arguments.as_slice() else { return Err("usage: snapshot_speed WITAN KEYS".into()) };
    let dir = tempfile::tempdir()?;
    let spec = Spec {
        dir: dir.path().into(),
        validators: 1,
        port_base: 0,
        max_tx_lifetime: Some(LIFETIME),
        ..Spec::default()
    };
    let mut network = Network::create(&spec)?.with_binary(witan);
    let result = measure(&mut network, witan, keys.parse()?).await;
    network.down().await?;
    result
}

async fn measure(network: &mut Network, witan: &str, keys: u64) -> Result {
    println!("{:<44} {:>9} {:>9}", format!("{keys} keys"), "seconds", "peak MB");
    network.start("n0")?;
    network.wait_ready(TIMEOUT).await?;
    let started = Instant::now();
    load(network, 0..keys).await?;
    report("load", started, network.pid("n0"));
    network.kill("n0").await?;
    start(network, "n0", "restart after kill -9 under full load", |status| status.ready).await?;
    tokio::time::sleep(LIFETIME).await;
    load(network, 0..KEYS_PER_TRANSACTION).await?;
    let started = Instant::now();
    network.stop("n0").await?;
    report("orderly stop", started, None);
    start(network, "n0", "restart after an orderly stop", |status| status.ready).await?;
    let (home, genesis) = (network.node("n0")?.home.clone(), network.genesis_path());
    let file = network.folder().join("bench.snapshot");
    let run = |name, words: &str, paths: &[&Path]| command(witan, name, words, paths);
    let started = Instant::now();
    run("", "snapshot create --home {} --out {}", &[&home, &file])?;
    report("snapshot create, in the running node", started, network.pid("n0"));
    run("snapshot verify", "snapshot verify {} --genesis {}", &[&file, &genesis])?;
    let restored = network.add_follower()?;
    run("snapshot restore", "snapshot restore {} --home {}", &[&file, &network.node(&restored)?.home])?;
    start(network, &restored, "first start after the restore", |status| status.ready).await?;
    network.remove_follower(&restored).await?;
    let synced = network.add_follower()?;
    network.configure(&synced, "[sync]\nmode = \"snapshot\"\n")?;
    let has_state = |status: &NodeStatus| status.ready && status.groups.iter().all(|group| group.height > 0);
    start(network, &synced, "state sync from one peer", has_state).await?;
    println!(
        "{:<44} {:>9} {:>9.0}",
        "  the serving node",
        "",
        peak_megabytes(network.pid("n0")).unwrap_or(0.0)
    );
    network.remove_follower(&synced).await?;
    network.stop("n0").await?;
    run("db verify", "db verify --home {}", &[&home])?;
    std::fs::remove_dir_all(home.join("data/ledger/trees"))?;
    start(network, "n0", "start without a tree checkpoint", |status| status.ready).await?;
    println!("snapshot file: {:.0} MB", file.metadata()?.len() as f64 / 1e6);
    Ok(())
}

async fn load(network: &Network, keys: std::ops::Range<u64>) -> Result {
    let account = network.description().accounts.first().ok_or("no account")?;
    let key = SecretKey::from_seed(account.secret.parse::<Hash>()?.0);
    let (client, chain) = (network.client("n0")?, network.genesis()?.chain());
    let put = |number: u64| {
        let name = format!("key/{:016x}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        Op::Put { key: Key(name.into_bytes()), value: rand::random::<[u8; 100]>().to_vec() }
    };
    let submit = async |first: u64| -> Result {
        let (signer, expires_at_ms) = (Account(key.public()), witan_testnet::unix_ms() + 19_000);
        let ops = (first..keys.end.min(first + KEYS_PER_TRANSACTION)).map(put).collect();
        let transaction = Transaction { chain, signer, salt: first, expires_at_ms, checks: Vec::new(), ops };
        let status = client.submit(&transaction.sign(&key), Wait::Committed, LIFETIME).await?;
        if status.status == TransactionState::Committed { Ok(()) } else { Err(format!("{status:?}").into()) }
    };
    let firsts = keys.clone().step_by(usize::try_from(KEYS_PER_TRANSACTION)?);
    futures::stream::iter(firsts).map(submit).buffer_unordered(IN_FLIGHT).try_collect().await
}

/// Starts a node, and reports the time until its status satisfies `is_done`.
async fn start(
    network: &mut Network,
    node: &str,
    name: &str,
    is_done: impl Fn(&NodeStatus) -> bool,
) -> Result {
    let (client, started) = (network.client(node)?, Instant::now());
    network.start(node)?;
    while !client.status().await.is_ok_and(|status| is_done(&status)) {
        if started.elapsed() > TIMEOUT || !network.is_running(node) {
            return Err(format!("{name}: {}", network.error_of(node).unwrap_or("timed out".into())).into());
        }
        tokio::time::sleep(4 * POLL).await;
    }
    report(name, started, network.pid(node));
    Ok(())
}

/// Runs `words` with each `{}` replaced by the next path, and reports it unless `name` is empty.
fn command(witan: &str, name: &str, words: &str, paths: &[&Path]) -> Result {
    let mut paths = paths.iter().map(|path| path.as_os_str());
    let arguments =
        words.split(' ').filter_map(|word| if word == "{}" { paths.next() } else { Some(word.as_ref()) });
    let (started, mut peak) = (Instant::now(), 0.0);
    let mut child =
        Command::new(witan).args(arguments).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    while child.try_wait()?.is_none() {
        peak = peak_megabytes(Some(child.id())).unwrap_or(peak);
        std::thread::sleep(POLL);
    }
    if !name.is_empty() {
        println!("{name:<44} {:>9.2} {peak:>9.0}", started.elapsed().as_secs_f64());
    }
    if child.wait()?.success() { Ok(()) } else { Err(format!("witan {words} failed").into()) }
}

fn report(name: &str, started: Instant, pid: Option<u32>) {
    let peak = peak_megabytes(pid).map(|peak| format!("{peak:.0}")).unwrap_or_default();
    println!("{name:<44} {:>9.2} {peak:>9}", started.elapsed().as_secs_f64());
}

fn peak_megabytes(pid: Option<u32>) -> Option<f64> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", pid?)).ok()?;
    let kibibytes =
        status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.trim().strip_suffix(" kB"))?;
    Some(kibibytes.parse::<f64>().ok()? * 1.024e-3)
}

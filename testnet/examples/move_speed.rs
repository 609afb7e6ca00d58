//! The speed of a slot move and its effect on clients, with real node processes.
//!
//! Usage: `move_speed WITAN KEYS`. One shard of four validators is loaded with that many keys with 100-byte random values,
//! and half its slots move to a new shard. Two clients write keys that move, and two write keys that stay.
#![expect(clippy::print_stdout, reason = "the example prints its results")]
#![expect(clippy::cast_precision_loss, reason = "the figures are approximate")]

use futures::{StreamExt as _, TryStreamExt as _};
use std::cell::RefCell;
use std::time::{Duration, Instant};
use witan_ledger::{SLOTS, slot_of};
use witan_rpc::{Client, MoveState, TransactionState, Wait};
use witan_testnet::local::{Network, Spec};
use witan_types::{Account, ChainId, GroupId, Key, Op, SecretKey, Transaction};

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;
/// The latencies of the writes to slots that stay, and to slots that move.
type Latencies = RefCell<[Vec<Duration>; 2]>;

const KEYS_PER_TRANSACTION: u64 = 100;
const IN_FLIGHT: usize = 32;
/// The lifetime of transactions, and so the lead time of the move.
const LIFETIME: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_secs(600);
const POLL: Duration = Duration::from_millis(50);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [witan, keys] = arguments.as_slice() else { return Err("usage: move_speed WITAN KEYS".into()) };
    let dir = tempfile::tempdir()?;
    let spec = Spec { dir: dir.path().into(), port_base: 0, ..Spec::default() };
    let mut network = Network::create(&spec)?.with_binary(witan);
    network.start_all()?;
    let run = async |line: &str| -> Result {
        let mut command = tokio::process::Command::new(witan);
        let output = command.args(line.split(' ')).arg("--dir").arg(&spec.dir).output().await?;
        if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output.stderr).into()) }
    };
    let result = async {
        network.wait_ready(TIMEOUT).await?;
        let (client, chain, latencies) =
            (network.client("n0")?, network.genesis()?.chain(), Latencies::default());
        run("shard add").await?;
        load(&client, chain, keys.parse()?).await?;
        let writers = [false, false, true, true].map(|moves| write(&client, chain, moves, &latencies));
        tokio::select! {
            result = measure(&network, run("shard move --slots 0..2047 --to 2"), &latencies) => result,
            result = futures::future::try_join_all(writers) => result.map(drop),
        }
    }
    .await;
    network.down().await?;
    result
}

async fn commit(client: &Client, chain: ChainId, ops: Vec<Op>) -> Result {
    let key = SecretKey::from_seed([1; 32]);
    let expires_at_ms = witan_testnet::unix_ms() + u64::try_from(LIFETIME.as_millis())?;
    let transaction = Transaction {
        chain,
        signer: Account(key.public()),
        salt: rand::random(),
        expires_at_ms,
        checks: Vec::new(),
        ops,
    };
    let status = client.submit(&transaction.sign(&key), Wait::Committed, 2 * LIFETIME).await?;
    if status.status == TransactionState::Committed { Ok(()) } else { Err(format!("{status:?}").into()) }
}

fn put(key: Key) -> Op {
    Op::Put { key, value: rand::random::<[u8; 100]>().to_vec() }
}

fn random_key() -> Key {
    Key(format!("key/{:016x}", rand::random::<u64>()).into_bytes())
}

async fn load(client: &Client, chain: ChainId, keys: u64) -> Result {
    let submit = |_| commit(client, chain, (0..KEYS_PER_TRANSACTION).map(|_| put(random_key())).collect());
    futures::stream::iter(0..keys / KEYS_PER_TRANSACTION)
        .map(submit)
        .buffer_unordered(IN_FLIGHT)
        .try_collect()
        .await
}

async fn write(client: &Client, chain: ChainId, moves: bool, latencies: &Latencies) -> Result {
    for key in std::iter::repeat_with(random_key).filter(|key| (slot_of(key) < SLOTS / 2) == moves) {
        let started = Instant::now();
        commit(client, chain, vec![put(key)]).await?;
        latencies
            .borrow_mut()
            .get_mut(usize::from(moves))
            .into_iter()
            .for_each(|all| all.push(started.elapsed()));
    }
    Ok(())
}

async fn measure(network: &Network, command: impl Future<Output = Result>, latencies: &Latencies) -> Result {
    let client = network.client("n0")?;
    // The load's compactions end meanwhile.
    tokio::time::sleep(3 * LIFETIME).await;
    latencies.take();
    tokio::time::sleep(LIFETIME).await;
    let keys = client.slot_load(GroupId(1)).await?.keys;
    let (total, moving) = (keys.iter().sum::<u64>(), keys.iter().take(usize::from(SLOTS / 2)).sum::<u64>());
    let ([before, _], memory) = (latencies.take(), resident_megabytes(network)?);
    let (started, mut copied, mut peak) = (Instant::now(), None, memory);
    let watch = async {
        loop {
            let stage = client.moves().await?.items.first().map(|item| item.stage);
            if !matches!(stage, None | Some(MoveState::Planned | MoveState::Copying)) {
                copied.get_or_insert(started.elapsed());
            }
            peak = peak.max(resident_megabytes(network)?);
            if stage.is_some_and(MoveState::is_final) {
                return Result::Ok(started.elapsed());
            }
            tokio::time::sleep(POLL).await;
        }
    };
    let ((), done) = tokio::try_join!(command, watch)?;
    let ([others, moved], copied) = (latencies.take(), copied.unwrap_or(done).as_secs_f64());
    println!("{moving} of {total} keys: copied in {copied:.1} s, {:.0} a second", moving as f64 / copied);
    println!("  with the lead time and the deletion: {:.1} s", done.as_secs_f64());
    println!("  slowest write to a moving slot: {:.0?}", percentile(moved, 100));
    println!(
        "  p99 of writes to other slots: {:.1?} before, {:.1?} during",
        percentile(before, 99),
        percentile(others, 99)
    );
    println!("  resident memory of one node: {memory} MB before, {peak} MB at most");
    Ok(())
}

fn percentile(mut all: Vec<Duration>, percent: usize) -> Duration {
    all.sort_unstable();
    all.get(all.len().saturating_sub(1) * percent / 100).copied().unwrap_or_default()
}

fn resident_megabytes(network: &Network) -> Result<u64> {
    let status =
        std::fs::read_to_string(format!("/proc/{}/status", network.pid("n0").ok_or("n0 has stopped")?))?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).ok_or("no VmRSS")?;
    Ok(line.trim_end_matches("kB").trim().parse::<u64>()? * 1024 / 1_000_000)
}

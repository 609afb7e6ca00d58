//! The pause in commits at an epoch change, with real node processes.
//!
//! Usage: `epoch_pause WITAN`. Clients write to the one shard of four validators, each with one transaction in flight.
//! For each change, the pause is the longest interval between two commits while its command runs.
#![expect(clippy::print_stdout, reason = "the example prints its results")]

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use witan_rpc::{TransactionState, Wait};
use witan_testnet::local::{Network, Spec};
use witan_types::{Account, Key, Op, SecretKey, Transaction};

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

const CLIENTS: usize = 8;
const ROUNDS: usize = 5;
const TIMEOUT: Duration = Duration::from_secs(60);
const SETTLE: Duration = Duration::from_secs(1);
/// The changes of one round, which ends in the state in which it began.
const CHANGES: [(&str, &str); 6] = [
    ("no change", "validator list"),
    ("hotstuff to pbft", "chain set-engine pbft"),
    ("pbft to raft", "chain set-engine raft"),
    ("raft to hotstuff", "chain set-engine hotstuff"),
    ("a member leaves", "chain set-members n0,n1,n2 --force"),
    ("a member joins", "chain set-members n0,n1,n2,n3"),
];

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let witan = std::env::args().nth(1).ok_or("usage: epoch_pause WITAN")?;
    let dir = tempfile::tempdir()?;
    let spec = Spec { dir: dir.path().into(), port_base: 0, permissioned: true, ..Spec::default() };
    let mut network = Network::create(&spec)?.with_binary(&witan);
    network.start_all()?;
    let commits = RefCell::new(Vec::new());
    let result = async {
        network.wait_ready(TIMEOUT).await?;
        let clients = (0..CLIENTS).map(|client| write(&network, client, &commits));
        tokio::select! {
            result = measure(&witan, &spec, &commits) => result,
            result = futures::future::try_join_all(clients) => result.map(drop),
        }
    }
    .await;
    network.down().await?;
    result
}

async fn write(network: &Network, client: usize, commits: &RefCell<Vec<Instant>>) -> Result {
    let (node, chain) = (network.client(&format!("n{}", client % 3))?, network.genesis()?.chain());
    let key = SecretKey::from_seed(rand::random());
    for salt in 0.. {
        let transaction = Transaction {
            chain,
            signer: Account(key.public()),
            salt,
            expires_at_ms: witan_testnet::unix_ms() + 30_000,
            checks: Vec::new(),
            ops: vec![Op::Put { key: Key::from(format!("client{client}").as_str()), value: vec![0; 100] }],
        };
        let status = node.submit(&transaction.sign(&key), Wait::Committed, TIMEOUT).await?.status;
        if status != TransactionState::Committed {
            return Err(format!("a transaction ended as {}", status.name()).into());
        }
        commits.borrow_mut().push(Instant::now());
    }
    Ok(())
}

async fn measure(witan: &str, spec: &Spec, commits: &RefCell<Vec<Instant>>) -> Result {
    let run = async |line: &str| -> Result {
        let mut command = tokio::process::Command::new(witan);
        let output = command.args(line.split(' ')).arg("--dir").arg(&spec.dir).output().await?;
        tokio::time::sleep(SETTLE).await;
        if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output.stderr).into()) }
    };
    run("chain upgrade").await?;
    let mut pauses: BTreeMap<&str, Vec<Duration>> = BTreeMap::new();
    for (name, line) in CHANGES.into_iter().cycle().take(ROUNDS * CHANGES.len()) {
        let started = Instant::now();
        commits.replace(vec![started]);
        run(line).await?;
        let mut times = commits.take();
        times.push(Instant::now());
        let longest = times.iter().zip(times.iter().skip(1)).map(|(one, next)| *next - *one).max();
        pauses.entry(name).or_default().extend(longest);
    }
    println!("{:<18} {:>10} {:>10}", "change", "median ms", "max ms");
    for (name, _) in CHANGES {
        let mut pauses = pauses.remove(name).unwrap_or_default();
        pauses.sort_unstable();
        let millis = |index: usize| pauses.get(index).map_or(0, Duration::as_millis);
        println!("{name:<18} {:>10} {:>10}", millis(ROUNDS / 2), millis(ROUNDS - 1));
    }
    Ok(())
}

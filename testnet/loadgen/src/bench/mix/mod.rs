//! Closed loops of strict reads and writes on keys that exist.

mod report;
mod shape;

pub use report::MixReport;
pub use shape::Mix;

use super::window::observe;
use super::{BATCH, BenchError, BenchNode};
use crate::load::GroupKeys;
use futures::future::try_join_all;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use shape::{Operation, Shape};
use std::ops::Range;
use std::time::{Duration, Instant};
use witan_rpc::{Client, ClientError, RpcError, WriteError, Writer};
use witan_types::{GroupId, Key, Op, SecretKey, sha256};

/// The size of each value, as in the comparison of puts with etcd.
const VALUE_BYTES: usize = 256;

/// The parameters of [`run_mix`].
#[derive(Clone, Debug)]
pub struct MixPlan {
    /// The running validators.
    pub nodes: Vec<BenchNode>,
    /// The operations.
    pub mix: Mix,
    /// The number of clients, assigned to nodes round-robin, each with one operation in flight.
    pub clients: usize,
    /// The unmeasured time before the window.
    pub warm_up: Duration,
    /// The length of the measurement window.
    pub window: Duration,
    /// The seed of the clients' choices.
    pub seed: u64,
}

#[derive(Clone, Copy)]
enum Ended {
    Read { fell_back: bool },
    Write,
    Aborted,
}

/// Writes the keys of a mix, and runs it.
///
/// # Errors
/// If an operation fails for another reason than contention, or a read misses a key.
pub async fn run_mix(plan: &MixPlan) -> Result<MixReport, BenchError> {
    let first = Client::new(&plan.nodes.first().ok_or(BenchError::NoNodes)?.rpc)?;
    let genesis = first.genesis().await?.genesis;
    let engine = genesis.engine(GroupId(1)).ok_or(BenchError::NoGroups)?;
    let load = Load::new(plan, &GroupKeys::new(&genesis))?;
    load.preload(first).await?;
    let begin = Instant::now() + plan.warm_up;
    let window = begin..begin + plan.window;
    let clients = (0..).zip(plan.nodes.iter().cycle()).take(plan.clients);
    let clients = try_join_all(clients.map(|(number, node)| load.run_client(number, node, &window)));
    let (operations, work) = futures::try_join!(clients, observe(&plan.nodes, &window))?;
    Ok(MixReport::new((engine, load.shards), &operations.concat(), &work, plan.window))
}

struct Load {
    shape: Shape,
    /// They take turns among the shards.
    keys: Vec<Key>,
    shards: usize,
    seed: u64,
}

impl Load {
    fn new(plan: &MixPlan, spread: &GroupKeys) -> Result<Load, BenchError> {
        let (shape, shards) = (Shape::new(plan.mix), spread.groups());
        let key = |index: usize| spread.key(index.checked_rem(shards)?, (index / shards) as u64).cloned();
        let keys = (0..shape.keys()).map(key).collect::<Option<_>>().ok_or(BenchError::NoGroups)?;
        Ok(Load { shape, keys, shards, seed: plan.seed })
    }

    async fn writer(&self, node: Client, number: u64) -> Result<Writer, ClientError> {
        let seed = sha256(&[b"witan mix", &self.seed.to_le_bytes(), &number.to_le_bytes()]);
        Writer::connect(vec![node], SecretKey::from_seed(seed.0)).await
    }

    /// Writes within single shards, so that no block of a commit protocol reaches into the measurement.
    async fn preload(&self, node: Client) -> Result<(), BenchError> {
        let (writer, mut random) = (self.writer(node, 0).await?, StdRng::seed_from_u64(self.seed));
        for shard in 0..self.shards {
            let keys = self.keys.iter().skip(shard).step_by(self.shards);
            let puts: Vec<Op> = keys.map(|key| put(key, &mut random)).collect();
            for ops in puts.chunks(BATCH) {
                writer.send(Vec::new(), ops.to_vec()).await.map_err(|error| failed_write(&error))?;
            }
        }
        Ok(())
    }

    async fn run_client(
        &self,
        number: u64,
        node: &BenchNode,
        window: &Range<Instant>,
    ) -> Result<Vec<(Ended, Duration)>, BenchError> {
        let node = Client::new(&node.rpc)?;
        let (writer, mut operations) = (self.writer(node.clone(), number).await?, Vec::new());
        let mut random = StdRng::seed_from_u64(self.seed.rotate_left(32) ^ number);
        while Instant::now() < window.end {
            let operation = self.shape.draw(&mut random);
            let started = Instant::now();
            let ended = match operation {
                Operation::Read(indices) => read(&node, &self.keys_at(&indices)).await?,
                Operation::Put(index) => {
                    let ops = self.keys_at(&[index]).into_iter().map(|key| put(key, &mut random)).collect();
                    write(&writer, ops).await?
                }
                Operation::Rewrite(indices) => {
                    let rewrite = |key: &Key| [Op::Get { key: key.clone() }, put(key, &mut random)];
                    let ops = self.keys_at(&indices).into_iter().flat_map(rewrite).collect();
                    write(&writer, ops).await?
                }
            };
            operations.extend(window.contains(&Instant::now()).then(|| (ended, started.elapsed())));
        }
        Ok(operations)
    }

    fn keys_at(&self, indices: &[usize]) -> Vec<&Key> {
        indices.iter().filter_map(|index| self.keys.get(*index)).collect()
    }
}

fn put(key: &Key, random: &mut StdRng) -> Op {
    Op::Put { key: key.clone(), value: vec![random.random(); VALUE_BYTES] }
}

async fn read(node: &Client, keys: &[&Key]) -> Result<Ended, BenchError> {
    let keys: Vec<&[u8]> = keys.iter().map(|key| key.0.as_slice()).collect();
    let values = match node.strict_states(&keys).await {
        Err(ClientError::Rpc(RpcError::ReadAborted { .. })) => return Ok(Ended::Aborted),
        result => result?,
    };
    let found = values.items.iter().filter(|item| item.value.is_some()).map(|item| item.key.bytes());
    if !found.eq(keys.iter().copied()) {
        let why = "a strict read misses a key that was written before".into();
        return Err(BenchError::Calls { method: "state_getMany", why });
    }
    Ok(Ended::Read { fell_back: values.heights.is_empty() })
}

async fn write(writer: &Writer, ops: Vec<Op>) -> Result<Ended, BenchError> {
    match writer.send(Vec::new(), ops).await {
        Ok(_) => Ok(Ended::Write),
        Err(error) if error.is_conflict() => Ok(Ended::Aborted),
        Err(error) => Err(failed_write(&error)),
    }
}

fn failed_write(error: &WriteError) -> BenchError {
    BenchError::Calls { method: "tx_submit", why: error.to_string() }
}

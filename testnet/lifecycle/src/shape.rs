//! The properties of the network that follow from the seed.
//!
//! Every shard has four of the five validators, because the operator's actions and the faults each take one away. The
//! simulator covers smaller and disjoint shards, and slow blocks.

use crate::Fallible;
use crate::cluster::{Cluster, FULL_NODES};
use crate::run::pick;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use std::time::Duration;
use witan_types::EngineKind;

const VALIDATORS: u32 = 5;
/// Each shard number takes a second or two to use up, so only a run of this length starts at a high one.
const LONG_RUN: Duration = Duration::from_secs(10 * 60);

#[derive(Debug)]
pub(crate) struct Shape {
    /// The flags of `witan testnet up`.
    pub(crate) layout: String,
    /// The flags of `witan tx approve`.
    parameters: String,
    /// The shard numbers that are used up before the applications start.
    used_numbers: std::ops::Range<u32>,
}

/// The engines of protocol version 1, at which the network starts. The operator swaps in the others.
fn first_engines() -> impl Iterator<Item = EngineKind> {
    EngineKind::ALL.into_iter().filter(|it| it.protocol() == 1)
}

impl Shape {
    pub(crate) fn draw(seed: u64, duration: Duration) -> Fallible<Shape> {
        let rng = &mut StdRng::seed_from_u64(seed);
        let shards: u32 = rng.random_range(3..=4);
        let mut engines = vec![format!("root={}", pick(first_engines(), rng)?)];
        let mut members = Vec::new();
        for shard in 1..=shards {
            let engine = pick(first_engines(), rng)?;
            let omitted = rng.random_range(0..VALIDATORS);
            let names: Vec<String> =
                (0..VALIDATORS).filter(|it| *it != omitted).map(|it| format!("n{it}")).collect();
            engines.push(format!("{shard}={engine}"));
            members.push(format!("{shard}={}", names.join("+")));
        }
        let (engines, members) = (engines.join(","), members.join(","));
        let parameters = [
            ("blockTimeMs", pick([0, 0, 20, 100], rng)?),
            ("idleIntervalMs", pick([500, 5_000, 60_000, 3_600_000], rng)?),
            ("maxBlockBytes", pick([256 * 1024, 512 * 1024, 1024 * 1024], rng)?),
            ("readTimeoutMs", pick([500, 1_000, 5_000], rng)?),
        ];
        let high = pick([0, 0, 66, 220], rng)?;
        Ok(Shape {
            layout: format!(
                "--nodes {VALIDATORS} --shards {shards} --group-engines {engines} --group-nodes {members}"
            ),
            parameters: parameters.map(|(name, value)| format!("--set {name}={value}")).join(" "),
            used_numbers: shards + 1..if duration >= LONG_RUN { high } else { 0 },
        })
    }

    /// Sets the parameters and uses up the shard numbers, on an upgraded network.
    pub(crate) async fn apply(&self, cluster: &Cluster) -> Fallible {
        for operator in 0..2 {
            cluster.witan(&format!("tx approve {} --from {operator}", self.parameters)).await?;
        }
        let [member, _] = FULL_NODES;
        for shard in self.used_numbers.clone() {
            cluster.witan(&format!("shard add --members {member} --force")).await?;
            cluster.witan(&format!("shard drain {shard}")).await?;
        }
        Ok(())
    }
}

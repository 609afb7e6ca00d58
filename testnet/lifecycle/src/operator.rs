//! The operator: changes the network with the commands of the manual, mostly during a fault.

mod recoveries;

use crate::cluster::{Cluster, FULL_NODES, Layout, MAX_TX_LIFETIME};
use crate::nemesis::Nemesis;
use crate::run::{Deck, Run, pick};
use crate::usage::MEASURED_NODE;
use crate::workload::Workloads;
use crate::{Fallible, certificates};
use rand::RngExt as _;
use rand::rngs::StdRng;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_checks::slot_map;
use witan_ledger::SLOTS;
use witan_types::{EngineKind, GroupId, Hash};

/// The time within which a fault starts, so that it can meet an epoch change or a slot handover.
const EPOCH_CHANGE: Duration = Duration::from_secs(1);
const HANDOVER: Duration = MAX_TX_LIFETIME.saturating_add(Duration::from_secs(5));
/// How often the ledger lets one validator key rejoin a group within a run.
const MAX_REJOINS: usize = 5;

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
#[value(rename_all = "verbatim")]
pub(crate) enum Action {
    SwapEngine,
    SetMembers,
    AddShard,
    MoveSlots,
    DrainShard,
    RotateValidatorKey,
    RotateNodeKey,
    RenewCertificate,
    ReplaceValidator,
    RestoreSnapshot,
    LoseDisk,
    LoadBurst,
    ExhaustBudget,
    LoseShard,
    LoseQuorum,
    LoseNetwork,
}

pub(crate) const ACTIONS: [Action; 16] = [
    Action::SwapEngine,
    Action::SetMembers,
    Action::AddShard,
    Action::MoveSlots,
    Action::DrainShard,
    Action::RotateValidatorKey,
    Action::RotateNodeKey,
    Action::RenewCertificate,
    Action::ReplaceValidator,
    Action::RestoreSnapshot,
    Action::LoseDisk,
    Action::LoadBurst,
    Action::ExhaustBudget,
    Action::LoseShard,
    Action::LoseQuorum,
    Action::LoseNetwork,
];

pub(crate) struct Operator<'a> {
    run: &'a Run<'a>,
    cluster: &'a Cluster,
    workloads: &'a Workloads<'a>,
    nemesis: Nemesis<'a>,
    rng: StdRng,
    actions: Deck<Action>,
    /// How many disks each validator has lost under its current key.
    lost_disks: BTreeMap<String, usize>,
}

impl<'a> Operator<'a> {
    pub(crate) fn new(run: &'a Run<'a>, workloads: &'a Workloads<'a>, nemesis: Nemesis<'a>) -> Operator<'a> {
        Operator {
            run,
            cluster: run.cluster,
            workloads,
            nemesis,
            rng: run.rng("operator"),
            actions: Deck::new(&ACTIONS),
            lost_disks: BTreeMap::new(),
        }
    }

    /// Performs the chosen action or else the next one, and waits until the network has settled.
    pub(crate) async fn act(&mut self, chosen: Option<Action>) -> Fallible {
        self.renew_rejoins().await?;
        let layout = self.cluster.settle().await?;
        let action = chosen.map_or_else(|| self.draw(), Ok)?;
        let began_us = self.run.history.now_us();
        let shard = pick(&layout.shards, &mut self.rng)?.group;
        let mut others: Vec<&str> = layout.members.validators.iter().map(|it| &*it.validator.name).collect();
        let validator = pick(others.iter().copied().filter(|it| !FULL_NODES.contains(it)), &mut self.rng)?;
        others.retain(|name| *name != validator);
        let detail = match action {
            Action::SwapEngine => self.swap_engine(&layout).await,
            Action::SetMembers => self.set_members(&layout, shard).await,
            Action::AddShard => {
                let engine = pick(EngineKind::ALL, &mut self.rng)?;
                let line = format!("shard add --engine {engine} --members {}", others.join(","));
                self.govern(line, EPOCH_CHANGE, |now| now.shards.len() > layout.shards.len()).await
            }
            Action::MoveSlots => self.move_slots(&layout).await,
            Action::DrainShard => self.drain(&layout).await,
            Action::RotateValidatorKey => self.rotate_validator_key(validator).await,
            Action::RotateNodeKey => self.rotate_node_key(validator).await,
            Action::RenewCertificate => certificates::renew(self.cluster).await,
            Action::ReplaceValidator => self.replace(validator).await,
            Action::RestoreSnapshot => self.restore().await,
            Action::LoseDisk => self.lose_disk(validator).await,
            Action::LoseShard => Box::pin(self.lose_shard(&layout, validator)).await,
            Action::LoseQuorum => Box::pin(self.lose_quorum(&layout, shard)).await,
            Action::LoseNetwork => Box::pin(self.lose_network(&layout, validator)).await,
            Action::ExhaustBudget => self.exhaust_budget(&layout).await,
            Action::LoadBurst => {
                // It verifies its own commits. By the final check they are pruned.
                let line = "testnet load --tps 20 --for 3s --acknowledged load.jsonl";
                self.cluster.witan(line).await.map(|()| line.into())
            }
        };
        let detail = detail.map_err(|error| format!("{action:?}: {error}"))?;
        self.cluster.settle().await.map_err(|error| format!("after {action:?} ({detail}): {error}"))?;
        self.run.history.step(format!("{action:?}"), detail, began_us)
    }

    /// Skips the loss of the network while a node must keep running.
    fn draw(&mut self) -> Fallible<Action> {
        match self.actions.draw(&mut self.rng)? {
            Action::LoseNetwork if self.run.spares(MEASURED_NODE) => self.draw(),
            action => Ok(action),
        }
    }

    /// Rotates the keys that may have used up their rejoins.
    async fn renew_rejoins(&mut self) -> Fallible {
        for (name, _) in self.lost_disks.clone().into_iter().filter(|(_, count)| *count >= MAX_REJOINS) {
            let began_us = self.run.history.now_us();
            let detail = self.rotate_validator_key(&name).await?;
            self.run.history.step(format!("{:?}", Action::RotateValidatorKey), detail, began_us)?;
        }
        Ok(())
    }

    /// Runs a command during a fault. If that keeps it from taking effect, it must succeed on the healed network.
    async fn govern(
        &mut self,
        line: String,
        within: Duration,
        is_done: impl Fn(&Layout) -> bool,
    ) -> Fallible<String> {
        let (result, healed) = tokio::join!(self.cluster.witan(&line), self.nemesis.strike(within));
        healed?;
        if result.is_err() {
            // Its approval may still be in a mempool.
            tokio::time::sleep(MAX_TX_LIFETIME).await;
            if !is_done(&self.cluster.settle().await?) {
                self.cluster.witan(&line).await?;
            }
        }
        if !is_done(&self.cluster.settle().await?) {
            return Err(format!("`witan {line}` succeeded without effect").into());
        }
        Ok(line)
    }

    async fn swap_engine(&mut self, layout: &Layout) -> Fallible<String> {
        let old = pick(&layout.members.groups, &mut self.rng)?;
        let fits = |engine: &EngineKind| {
            *engine != old.engine && !(engine.has_views() && old.group == GroupId::ROOT)
        };
        let engine = pick(EngineKind::ALL.into_iter().filter(fits), &mut self.rng)?;
        let is_done =
            |now: &Layout| now.members.groups.iter().any(|it| (it.group, it.engine) == (old.group, engine));
        self.govern(format!("chain set-engine --group {} {engine}", old.group), EPOCH_CHANGE, is_done).await
    }

    async fn set_members(&mut self, layout: &Layout, shard: GroupId) -> Fallible<String> {
        let validators = &layout.members.validators;
        let leaver = pick(validators.iter().filter(|it| it.groups.contains(&shard)), &mut self.rng)?.place;
        let members: Vec<&str> =
            validators.iter().filter(|it| it.place != leaver).map(|it| &*it.validator.name).collect();
        let line = format!("chain set-members --group {shard} {} --force", members.join(","));
        // The members prove nothing, because a primary-backup shard replaces failed ones by itself.
        self.govern(line, EPOCH_CHANGE, |now| now.members.version > layout.members.version).await
    }

    /// Lowers the open budget far below the applications' needs, for the length of a second fault.
    async fn exhaust_budget(&mut self, layout: &Layout) -> Fallible<String> {
        let is_done = |now: &Layout| now.members.version > layout.members.version;
        let line = self.govern("chain signers budget 4KiB".into(), EPOCH_CHANGE, is_done).await?;
        self.nemesis.strike(EPOCH_CHANGE).await?;
        self.cluster.settle().await?;
        self.cluster.set_ample_budget().await?;
        Ok(line)
    }

    async fn move_slots(&mut self, layout: &Layout) -> Fallible<String> {
        let first = self.rng.random_range(0..SLOTS - SLOTS / 3);
        let owner = |layout: &Layout| slot_map(&layout.shards).owner_of_slot(first);
        let to = pick(layout.shards.iter().filter(|it| it.group != owner(layout)), &mut self.rng)?.group;
        let line = format!("shard move --slots {first}..{} --to {to}", first + SLOTS / 3);
        self.govern(line, HANDOVER, |now| owner(now) == to).await
    }

    /// Afterwards the follower syncs anew, so that subscriptions also resume on a node that never had the shard.
    async fn drain(&mut self, layout: &Layout) -> Fallible<String> {
        let shard = pick(layout.shards.iter().filter(|it| !it.slots.is_empty()), &mut self.rng)?.group;
        let is_done = |now: &Layout| now.shards.len() < layout.shards.len();
        let line = self.govern(format!("shard drain {shard}"), HANDOVER, is_done).await?;
        let [_, follower] = FULL_NODES;
        self.cluster.wipe(follower).await?;
        self.cluster.start(follower).await?;
        Ok(line)
    }

    async fn rotate_validator_key(&mut self, name: &str) -> Fallible<String> {
        let (cluster, home) = (self.cluster, self.cluster.network()?.node(name)?.key_home());
        let next = format!("{}/keys/validator-next.key", home.file_name().unwrap_or_default().display());
        cluster.witan(&format!("keys new --plain --out {next}")).await?;
        let file: serde_json::Value = serde_json::from_slice(&std::fs::read(cluster.path(&next))?)?;
        let key: Hash = file.get("public").and_then(|it| it.as_str()).ok_or("no public key")?.parse()?;
        cluster.network()?.mark_newcomer(name)?;
        cluster.stop(name).await?;
        cluster.network()?.stop_signer(name).await?;
        cluster.start(name).await?;
        cluster.settle().await?;
        let is_done = |now: &Layout| now.members.validators.iter().any(|it| it.validator.key.0 == key.0);
        self.govern(format!("validator rotate-key {name} --key {key}"), EPOCH_CHANGE, is_done).await?;
        std::fs::rename(cluster.path(&next), home.join("keys/validator.key"))?;
        self.lost_disks.remove(name);
        Ok(name.into())
    }

    async fn rotate_node_key(&self, name: &str) -> Fallible<String> {
        self.cluster.stop(name).await?;
        self.cluster.witan(&format!("validator rotate-key {name} --node-key")).await?;
        self.cluster.start(name).await?;
        Ok(name.into())
    }

    async fn replace(&mut self, old: &str) -> Fallible<String> {
        let new = self.cluster.network()?.add_candidate()?;
        self.cluster.commission(&new).await?;
        let is_done = |now: &Layout| now.members.validators.iter().any(|it| it.validator.name == new);
        let line = self.govern(format!("validator replace {old} {new}"), EPOCH_CHANGE, is_done).await?;
        self.cluster.publish(&new)?;
        self.cluster.decommission(old).await?;
        Ok(line)
    }

    /// Restores a snapshot that is one fault old.
    async fn restore(&mut self) -> Fallible<String> {
        let cluster = self.cluster;
        let targets = cluster.nodes().into_iter().filter(|node| !self.run.spares(&node.name));
        let (source, target) = (pick(FULL_NODES, &mut self.rng)?, pick(targets, &mut self.rng)?.name);
        cluster.witan(&format!("snapshot create --home {source} --out backup.snapshot")).await?;
        self.nemesis.strike(Duration::ZERO).await?;
        cluster.settle().await?;
        cluster.stop(&target).await?;
        cluster.witan(&format!("snapshot restore backup.snapshot --home {target}")).await?;
        std::fs::remove_dir_all(cluster.path(&target).join("data/ledger/replaced"))?;
        cluster.start(&target).await?;
        Ok(format!("{target} from {source}"))
    }

    async fn lose_disk(&mut self, name: &str) -> Fallible<String> {
        *self.lost_disks.entry(name.into()).or_default() += 1;
        self.cluster.wipe(name).await?;
        self.cluster.start(name).await?;
        Ok(name.into())
    }
}

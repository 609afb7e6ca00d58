//! Losses that only `witan chain recover` repairs.
//!
//! Requests pause for the moment of the loss, so that the judges know exactly which answers it may undo. They go on
//! through the outage and the recovery. If the root group is lost, proofs pause until the verifiers have a new checkpoint.

use super::Operator;
use crate::Fallible;
use crate::cluster::{Cluster, DEADLINE, FULL_NODES, Layout, POLL};
use crate::history::Event;
use crate::protocol::{Reply, Request};
use crate::run::pick;
use rand::RngExt as _;
use rand::seq::SliceRandom as _;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use witan_types::{EngineKind, GroupId, Height};

const SNAPSHOT: &str = "network.snapshot";
/// Long enough for transactions to pile up, and to lock keys in the shards that still run.
const OUTAGE: Duration = Duration::from_secs(4);

type Heights = BTreeMap<GroupId, Height>;

#[derive(Deserialize)]
struct Snapshot {
    groups: Vec<SnapshotGroup>,
}

#[derive(Deserialize)]
struct SnapshotGroup {
    group: GroupId,
    height: Height,
}

impl Operator<'_> {
    /// Shrinks a shard to two members and destroys the disk of one, which every other group tolerates.
    pub(super) async fn lose_shard(&mut self, layout: &Layout, validator: &str) -> Fallible<String> {
        let (cluster, [survivor, _]) = (self.cluster, FULL_NODES);
        let shard = pick(layout.shards.iter().filter(|it| !it.slots.is_empty()), &mut self.rng)?.group;
        // Primary-backup would fail over by itself.
        if layout.members.groups.iter().any(|it| it.group == shard && it.engine.has_views()) {
            let engine = pick(EngineKind::ALL.into_iter().filter(|it| !it.has_views()), &mut self.rng)?;
            cluster.witan(&format!("chain set-engine --group {shard} {engine} --force")).await?;
            cluster.settle().await?;
        }
        cluster.witan(&format!("chain set-members --group {shard} {survivor},{validator} --force")).await?;
        self.destroy_disks(&cluster.settle().await?, &[validator]).await?;
        let down = self.stop_bystander(layout, validator).await?;
        sleep(OUTAGE).await;
        cluster.witan(&format!("chain recover --group {shard}")).await?;
        if let Some(name) = &down {
            cluster.start(name).await?;
        }
        self.set_members(&cluster.settle().await?, shard).await?;
        Ok(format!(
            "group {shard} with the disk of {validator}, while {} was down",
            down.as_deref().unwrap_or("no other")
        ))
    }

    /// Stops a validator with intact data, if the root group can do without it and the `lost` one. Shards that have both
    /// may then lack a quorum.
    async fn stop_bystander(&mut self, layout: &Layout, lost: &str) -> Fallible<Option<String>> {
        if !layout.members.groups.first().is_some_and(|root| root.engine.faults().trusts_members()) {
            return Ok(None);
        }
        let names = layout.members.validators.iter().map(|it| it.validator.name.as_str());
        let name = pick(names.filter(|it| *it != lost && !FULL_NODES.contains(it)), &mut self.rng)?;
        self.cluster.stop(name).await?;
        Ok(Some(name.into()))
    }

    /// Destroys the disks of enough members of a shard to halt the root group.
    pub(super) async fn lose_quorum(&mut self, layout: &Layout, shard: GroupId) -> Fallible<String> {
        let root = layout.members.groups.first().ok_or("there is no root group")?;
        let mut validators: Vec<_> = layout.members.validators.iter().collect();
        validators.retain(|it| !FULL_NODES.contains(&it.validator.name.as_str()));
        validators.shuffle(&mut self.rng);
        validators.sort_by_key(|it| !it.groups.contains(&shard));
        validators.truncate(if root.engine.faults().trusts_members() { 3 } else { 2 });
        let lost: Vec<&str> = validators.iter().map(|it| it.validator.name.as_str()).collect();

        let _proofs = self.workloads.pause_proofs().await;
        self.destroy_disks(layout, &lost).await?;
        self.recover().await?;
        Ok(lost.join(" "))
    }

    /// Restarts nodes with empty disks. Survivors have every block that a client was told of, so the judges excuse nothing.
    async fn destroy_disks(&mut self, layout: &Layout, lost: &[&str]) -> Fallible {
        let (cluster, requests) = (self.cluster, self.workloads.pause_requests().await);
        until("the shards come to rest", async || is_at_rest(cluster).await).await?;
        for &name in lost {
            *self.lost_disks.entry(name.into()).or_default() += 1;
            cluster.network()?.kill(name).await?;
            cluster.delete_data(name)?;
        }
        drop(requests);
        for name in lost {
            cluster.start(name).await?;
        }
        until("the new disks catch up", async || has_caught_up(cluster, layout).await).await
    }

    /// Takes a snapshot under load, changes the network, and then loses all but keys and settings.
    pub(super) async fn lose_network(&mut self, layout: &Layout, validator: &str) -> Fallible<String> {
        let (cluster, workloads, history) = (self.cluster, self.workloads, self.run.history);
        let (source, kept_us) = (pick(FULL_NODES, &mut self.rng)?, history.now_us());
        let executed = executed_heights(cluster).await?;
        until("a snapshot has the earlier blocks", async || back_up(cluster, source, &executed).await)
            .await?;
        let change = match self.rng.random() {
            true => self.swap_engine(layout).await?,
            false => self.move_slots(layout).await?,
        };
        let rotation = match self.rng.random() {
            true => self.rotate_validator_key(validator).await.map(|_| "validator")?,
            false => self.rotate_node_key(validator).await.map(|_| "node")?,
        };
        cluster.settle().await?;

        let (_proofs, requests) = tokio::join!(workloads.pause_proofs(), workloads.pause_requests());
        workloads.audit().await?;
        cluster.require_running()?;
        cluster.network()?.kill_all().await?;
        history.record(Event::Rollback { kept_us, at_us: history.now_us() })?;
        drop(requests);
        // They do not count as wiped, because the recovery must seat them without a rejoin.
        for node in cluster.nodes() {
            let folders = ["data", "signed"].map(|folder| cluster.path(&node.name).join(folder));
            folders.iter().filter(|folder| folder.exists()).try_for_each(std::fs::remove_dir_all)?;
            cluster.witan(&format!("snapshot restore {SNAPSHOT} --home {}", node.name)).await?;
            cluster.start(&node.name).await?;
        }
        self.recover().await?;
        Ok(format!("to a snapshot of {source}, before `{change}` and a new {rotation} key of {validator}"))
    }

    async fn recover(&self) -> Fallible {
        let (cluster, nodes) = (self.cluster, self.cluster.nodes());
        sleep(OUTAGE).await;
        cluster.witan("chain recover --all").await?;
        if cluster.settle().await?.members.validators.len() + 1 != nodes.len() {
            return Err("the recovery has removed a running validator".into());
        }
        let trusted = &nodes.first().ok_or("there are no nodes")?.client;
        let checkpoint = serde_json::to_value(witan_proofs::fetch_checkpoint(trusted, None).await?)?;
        for application in &self.run.applications {
            match application.call(&nodes, Request::Trust { checkpoint: checkpoint.clone() }).await? {
                Reply::Done => {}
                reply => return Err(format!("{} rejects the checkpoint: {reply:?}", application.name).into()),
            }
        }
        Ok(())
    }
}

async fn until(what: &str, condition: impl AsyncFn() -> Fallible<bool>) -> Fallible {
    let started = Instant::now();
    while !condition().await? {
        if started.elapsed() > DEADLINE {
            return Err(format!("timed out waiting until {what}").into());
        }
        sleep(POLL).await;
    }
    Ok(())
}

/// The highest block of each group that any node has executed.
async fn executed_heights(cluster: &Cluster) -> Fallible<Heights> {
    let mut heights = Heights::new();
    for node in cluster.nodes() {
        for status in node.client.status().await?.groups {
            let height = heights.entry(status.group).or_default();
            *height = status.height.max(*height);
        }
    }
    Ok(heights)
}

/// Takes a snapshot, which must suffice for a recovery. Returns whether it reaches these heights.
async fn back_up(cluster: &Cluster, source: &str, heights: &Heights) -> Fallible<bool> {
    cluster.witan(&format!("snapshot create --home {source} --out {SNAPSHOT}")).await?;
    let snapshot: Snapshot =
        cluster.witan_json(&format!("snapshot verify {SNAPSHOT} --genesis genesis.json --network")).await?;
    Ok(snapshot.groups.iter().all(|it| heights.get(&it.group).is_none_or(|height| it.height >= *height)))
}

/// Whether no transaction is in flight, and every host has sealed every block.
async fn is_at_rest(cluster: &Cluster) -> Fallible<bool> {
    let executed = executed_heights(cluster).await?;
    for node in cluster.nodes() {
        for status in node.client.status().await?.groups {
            let is_sealed = executed.get(&status.group) == Some(&status.sealed_height);
            if !is_sealed || !node.client.locks(status.group, 1, None).await?.items.is_empty() {
                return Ok(false);
            }
        }
    }
    Ok(true)
}

/// Whether every node knows the configuration, and has the sealed blocks of its groups.
async fn has_caught_up(cluster: &Cluster, layout: &Layout) -> Fallible<bool> {
    cluster.require_running()?;
    for node in cluster.nodes() {
        let Ok(view) = node.client.membership().await else { return Ok(false) };
        let is_current = view.groups.iter().all(|group| match &group.hosted {
            Some(hosted) => hosted.is_current && hosted.sealed_height > 0,
            None => !group.members.contains(&node.name),
        });
        if view.version < layout.members.version || !is_current {
            return Ok(false);
        }
    }
    Ok(true)
}

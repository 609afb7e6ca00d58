//! Fault injection on a local network, using signals for process faults and `fault_set` for faults
//! inside a node.
//!
//! Active faults are recorded in `faults.json`, next to `testnet.json`, so that a later command can
//! list and heal them.

mod effects;
mod store;
#[cfg(test)]
mod tests;

pub use store::{Staged, forget};

use crate::local::{LocalError, Network, NodeEntry, command};
use effects::{OnNode, on_nodes};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use witan_checks::faults::theory::{Members, Setting};
use witan_checks::faults::{DiskTrouble, Fault, Span, Who};
use witan_checks::unix_ms;
use witan_rpc::{Client, ClientError, RpcError};
use witan_types::{Genesis, GroupId};

/// The timeout for a node to apply or clear a fault.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for a node to list its active faults.
const LIST_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout for a restarted node to respond.
const RESTART_TIMEOUT: Duration = Duration::from_secs(30);
/// The time after a fault's planned end at which a node clears it automatically.
const MARGIN: Duration = Duration::from_secs(10);
/// The longest expiry that nodes accept for a fault.
const MAX_EXPIRY: Duration = Duration::from_millis(witan_rpc::methods::MAX_FAULT_MS);
/// The maximum number of active faults.
const MAX_STAGED: usize = 16;

/// An error injecting or healing a fault.
#[derive(Debug, thiserror::Error)]
pub enum StageError {
    /// An operation on the local network failed.
    #[error(transparent)]
    Local(#[from] LocalError),
    /// The fault is invalid or names an unknown node, or too many faults are active.
    #[error("{0}")]
    Senseless(String),
    /// The fault targets the leader of a group that has none.
    #[error("group {0} has no leader; specify a node, such as n0")]
    NoLeader(GroupId),
    /// A node failed to apply or clear the fault.
    #[error("{node} failed to apply or clear the fault: {why}; see `{status}`")]
    Node {
        /// The node's name.
        node: String,
        /// The RPC error.
        why: String,
        /// The command that shows the node's status.
        status: String,
    },
    /// The fault does not exist or was already healed.
    #[error("there is no fault {id}: another command may have healed it; see `{list}`")]
    Unknown {
        /// The requested fault id.
        id: u64,
        /// The command that lists active faults.
        list: String,
    },
}

/// A local network and its active faults.
#[derive(Debug)]
pub struct Stage {
    network: Network,
    genesis: Genesis,
    staged: Vec<Staged>,
}

impl Stage {
    /// Wraps a network and loads the faults that earlier commands injected.
    ///
    /// # Errors
    /// Fails if the network's files cannot be read.
    pub fn open(network: Network) -> Result<Stage, StageError> {
        let (genesis, staged) = (network.genesis()?, store::read(network.folder())?);
        Ok(Stage { network, genesis, staged })
    }

    /// Returns the network.
    pub fn network(&self) -> &Network {
        &self.network
    }

    /// Returns the network, leaving its faults active.
    pub fn into_network(self) -> Network {
        self.network
    }

    /// Returns the active faults, oldest first.
    pub fn staged(&self) -> &[Staged] {
        &self.staged
    }

    /// Returns the network parameters that predictions need.
    pub fn setting(&self) -> Setting {
        let groups = self.network.description().groups.iter().map(|group| Members {
            group: GroupId(group.id),
            engine: group.engine,
            places: group.validators.iter().filter_map(|name| self.index_of(name)).collect(),
        });
        let parameters = &self.genesis.parameters;
        Setting {
            groups: groups.collect(),
            nodes: u16::try_from(self.network.description().nodes.len()).unwrap_or(u16::MAX),
            max_timeout: Duration::from_millis(parameters.max_timeout_ms),
            max_drift: Duration::from_millis(parameters.max_drift_ms),
            prepare_timeout: Duration::from_millis(parameters.prepare_timeout_ms),
        }
    }

    /// Replaces leader targets with the current leaders and validates the fault. A link fault from
    /// a leader stays unresolved, because it tracks leader changes.
    ///
    /// # Errors
    /// Fails if the fault is invalid for this network or targets the leader of a group that has
    /// none.
    pub async fn resolve(&self, fault: &Fault) -> Result<Fault, StageError> {
        let led = |who: Who| if let Who::Leader(group) = who { Some(group) } else { None };
        let resolved = if fault.follows_leaders() {
            fault.clone()
        } else {
            let leaders = self.leaders(&fault.named().into_iter().filter_map(led).collect()).await;
            fault.resolve(&|group| leaders.get(&group).copied()).map_err(StageError::NoLeader)?
        };
        resolved.sense(&self.setting()).map_err(StageError::Senseless)?;
        Ok(resolved)
    }

    /// Returns the index of a group's leader, according to the node in the highest view.
    pub async fn leader(&self, group: GroupId) -> Option<u16> {
        self.leaders(&BTreeSet::from([group])).await.remove(&group)
    }

    async fn leaders(&self, asked: &BTreeSet<GroupId>) -> BTreeMap<GroupId, u16> {
        if asked.is_empty() {
            return BTreeMap::new();
        }
        let reports = self.network.status().await;
        let mut views: BTreeMap<GroupId, (u64, u16)> = BTreeMap::new();
        for status in reports.iter().filter_map(|report| report.status.as_ref()) {
            for group in status.groups.iter().filter(|group| asked.contains(&group.group)) {
                let leader = self.network.description().leader(group);
                let index = leader.and_then(|name| self.index_of(name));
                // The node in the highest view has the most recent information.
                if let Some(index) =
                    index.filter(|_| views.get(&group.group).is_none_or(|(view, _)| group.view > *view))
                {
                    views.insert(group.group, (group.view, index));
                }
            }
        }
        views.into_iter().map(|(group, (_, index))| (group, index)).collect()
    }

    fn index_of(&self, name: &str) -> Option<u16> {
        let found = self.network.description().nodes.iter().position(|node| node.name == name)?;
        u16::try_from(found).ok()
    }

    /// Returns the name of the node that `who` indexes, if it exists.
    pub fn name_of(&self, who: Who) -> Option<&str> {
        let node = self.network.description().nodes.get(usize::from(who.place()?))?;
        Some(&node.name)
    }

    fn names(&self, targets: &[Who]) -> Vec<String> {
        targets.iter().filter_map(|who| self.name_of(*who)).map(str::to_owned).collect()
    }

    /// Injects a fault and returns its id.
    ///
    /// The fault stays active until it is healed. If `lasts` is given, nodes clear their part
    /// automatically somewhat later, in case this command dies first.
    ///
    /// # Errors
    /// As [`Stage::resolve`], or if a running node rejects the fault. A partly applied fault is
    /// rolled back.
    pub async fn begin(&mut self, fault: &Fault, lasts: Option<Duration>) -> Result<u64, StageError> {
        self.refresh()?;
        let now = self.resolve(fault).await?;
        let killed: Vec<u32> = match &now {
            Fault::Kill { nodes } => self.names(nodes).iter().filter_map(|name| self.pid(name)).collect(),
            _ => Vec::new(),
        };
        let mut id = None;
        // Record the fault before applying it, so that a later command can heal it if this one
        // dies.
        self.update(|stored| {
            if stored.len() < MAX_STAGED {
                let next = stored.iter().map(|staged| staged.id).max().unwrap_or(0).saturating_add(1);
                let (fault, now, lasts, begun_ms) = (fault.clone(), now.clone(), lasts.map(Span), unix_ms());
                stored.push(Staged {
                    id: next,
                    fault,
                    now,
                    begun_ms,
                    lasts,
                    on_nodes: vec![],
                    twin: None,
                    killed,
                });
                id = Some(next);
            }
        })?;
        let id = id.ok_or_else(|| {
            let heal = command(self.network.folder(), "testnet fault heal");
            StageError::Senseless(format!(
                "the limit of {MAX_STAGED} active faults is reached; heal them with `{heal}`"
            ))
        })?;
        if let Err(error) = self.apply(id, &now, lasts).await {
            self.end(id).await?;
            return Err(error);
        }
        Ok(id)
    }

    async fn apply(&mut self, id: u64, fault: &Fault, lasts: Option<Duration>) -> Result<(), StageError> {
        match fault {
            Fault::Kill { nodes } => {
                for name in self.names(nodes) {
                    self.network.kill(&name).await?;
                }
                return Ok(());
            }
            Fault::Pause { nodes } => {
                return Ok(self.names(nodes).iter().try_for_each(|name| self.network.pause(name))?);
            }
            Fault::Twin { node, audience } => {
                let (first, audience) = (self.names(&[*node]), self.names(audience));
                for name in first {
                    let twin = self.network.start_twin(&name, &audience)?;
                    self.change(id, |staged| staged.twin = Some(twin.name.clone()))?;
                    self.network.wait_answering(&[twin.name], RESTART_TIMEOUT).await?;
                }
            }
            _ => {}
        }
        self.set_on(id, &self.on_nodes(id, fault), lasts).await
    }

    /// Returns the per-node effects of a fault.
    fn on_nodes(&self, id: u64, fault: &Fault) -> Vec<OnNode> {
        let twin =
            self.staged.iter().find(|staged| staged.id == id).and_then(|staged| staged.twin.as_deref());
        on_nodes(fault, &self.network.description().nodes, twin)
    }

    /// Applies each effect to its node, skipping nodes that are not running.
    async fn set_on(&mut self, id: u64, on: &[OnNode], lasts: Option<Duration>) -> Result<(), StageError> {
        for OnNode { name, effect } in on {
            let Some(pid) = self.pid(name) else { continue };
            let ends = lasts.map(|lasts| lasts.saturating_add(MARGIN).min(MAX_EXPIRY));
            let set = self.client(name)?.set_fault(effect.clone(), ends).await;
            let set = set.map_err(|error| self.refused(name, &error))?;
            self.change(id, |staged| staged.on_nodes.push((name.clone(), set, pid)))?;
        }
        Ok(())
    }

    /// Reapplies active faults to restarted nodes, which lose them on restart. Effects already in
    /// place are skipped. Returns the faults that were reapplied.
    ///
    /// # Errors
    /// Fails if a node rejects a fault.
    pub async fn stage_again(&mut self, nodes: &[String]) -> Result<Vec<Staged>, StageError> {
        let mut again = Vec::new();
        for staged in self.staged.clone() {
            let mut paused = match &staged.now {
                Fault::Pause { nodes } => self.names(nodes),
                _ => Vec::new(),
            };
            paused.retain(|name| nodes.contains(name));
            paused.iter().try_for_each(|name| self.network.pause(name))?;
            let has_it =
                |node: &str| staged.on_nodes.iter().any(|on| on.0 == node && self.pid(node) == Some(on.2));
            let mut on = self.on_nodes(staged.id, &staged.now);
            on.retain(|on| nodes.contains(&on.name) && !has_it(&on.name));
            self.set_on(staged.id, &on, staged.lasts.map(|span| span.0)).await?;
            if !paused.is_empty() || !on.is_empty() {
                again.push(staged);
            }
        }
        Ok(again)
    }

    /// Removes from kill faults the nodes that another command has restarted.
    ///
    /// # Errors
    /// Fails if `faults.json` cannot be read or written.
    pub fn forget_returned(&mut self) -> Result<(), StageError> {
        self.refresh()?;
        let pid = |who: &Who| self.pid(self.name_of(*who)?);
        self.staged = store::change(&self.network, |stored| {
            stored.retain_mut(|Staged { now, killed, .. }| {
                let Fault::Kill { nodes } = now else { return true };
                nodes.retain(|who| pid(who).is_none_or(|pid| killed.contains(&pid)));
                !nodes.is_empty()
            });
        })?;
        Ok(())
    }

    /// Returns the process id of a running node or twin.
    fn pid(&self, name: &str) -> Option<u32> {
        let twin = self.network.description().twins.iter().find(|twin| twin.name == name);
        twin.map_or_else(|| self.network.pid(name), |twin| twin.pid)
    }

    /// Heals a fault and restarts the nodes that it terminated. A fault that cannot be healed stays
    /// listed.
    ///
    /// # Errors
    /// Fails if the fault does not exist, a node fails to clear it, or a node does not restart.
    pub async fn end(&mut self, id: u64) -> Result<Staged, StageError> {
        let begun_ms = self.staged.iter().find(|staged| staged.id == id).map(|staged| staged.begun_ms);
        // Another command may have healed the fault or stopped the network, after which its id can
        // be reused.
        self.refresh()?;
        let is_it = |staged: &&Staged| staged.id == id && Some(staged.begun_ms) == begun_ms;
        let staged = self.staged.iter().find(is_it).cloned().ok_or_else(|| {
            let list = command(self.network.folder(), "testnet fault list");
            StageError::Unknown { id, list }
        })?;
        let mut back = Vec::new();
        match &staged.now {
            Fault::Pause { nodes } => {
                self.names(nodes).iter().try_for_each(|name| self.network.resume(name))?;
            }
            Fault::Kill { nodes } => back = self.names(nodes),
            Fault::Disk { nodes, trouble: DiskTrouble::Full | DiskTrouble::FailSync } => {
                back = self.names(nodes);
                // The node may be exiting, or still running because it has not written since the
                // fault began.
                for name in &back {
                    self.network.stop(name).await?;
                }
            }
            _ => self.clear(&staged).await?,
        }
        if let Some(twin) = &staged.twin {
            self.network.stop_twin(twin).await?;
        }
        for name in &back {
            self.network.start(name)?;
        }
        self.network.wait_answering(&back, RESTART_TIMEOUT).await?;
        self.update(|stored| stored.retain(|other| other.id != id))?;
        self.stage_again(&back).await?;
        Ok(staged)
    }

    /// Heals all recorded faults, newest first, and then clears faults that other clients set on
    /// nodes.
    ///
    /// # Errors
    /// As [`Stage::end`].
    pub async fn heal(&mut self) -> Result<Vec<Staged>, StageError> {
        let mut ended = Vec::new();
        while let Some(newest) = self.staged.last().map(|staged| staged.id) {
            match self.end(newest).await {
                Ok(staged) => ended.push(staged),
                // Another command healed it first.
                Err(StageError::Unknown { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        for name in self.staged_by_others().await {
            let cleared = self.client(&name)?.clear_faults(None).await;
            cleared.map_err(|error| self.refused(&name, &error))?;
        }
        Ok(ended)
    }

    /// Returns the nodes with unrecorded faults, set directly over JSON-RPC by a client such as the
    /// explorer. Unresponsive nodes are omitted.
    pub async fn staged_by_others(&self) -> Vec<String> {
        let mut nodes = Vec::new();
        for NodeEntry { name, .. } in &self.network.description().nodes {
            let Some(pid) = self.pid(name) else { continue };
            let from_here = self.staged.iter().flat_map(|staged| &staged.on_nodes);
            let from_here: Vec<u64> =
                from_here.filter(|on| on.0 == *name && on.2 == pid).map(|on| on.1).collect();
            let Ok(client) = self.client(name) else { continue };
            // A paused node never responds.
            let faults = tokio::time::timeout(LIST_TIMEOUT, client.faults()).await;
            let faults = faults.ok().and_then(Result::ok).unwrap_or_default();
            if faults.iter().any(|fault| !from_here.contains(&fault.id)) {
                nodes.push(name.clone());
            }
        }
        nodes
    }

    /// Clears a fault's effects on nodes. A process that has exited has nothing to clear.
    async fn clear(&self, staged: &Staged) -> Result<(), StageError> {
        for (name, id, pid) in &staged.on_nodes {
            if self.pid(name) != Some(*pid) {
                continue;
            }
            match self.client(name)?.clear_faults(Some(*id)).await {
                Ok(_) | Err(ClientError::Rpc(RpcError::NotFound { .. })) => {}
                // The process has exited, and its faults ended with it.
                Err(_) if !self.network.is_running(name) => {}
                Err(error) => return Err(self.refused(name, &error)),
            }
        }
        Ok(())
    }

    /// Reloads state that other commands may have changed.
    fn refresh(&mut self) -> Result<(), StageError> {
        self.network.refresh()?;
        self.staged = store::read(self.network.folder())?;
        Ok(())
    }

    fn change(&mut self, id: u64, change: impl FnOnce(&mut Staged)) -> Result<(), StageError> {
        self.update(|stored| {
            if let Some(staged) = stored.iter_mut().find(|staged| staged.id == id) {
                change(staged);
            }
        })
    }

    /// Updates `faults.json` under the network's lock.
    fn update(&mut self, change: impl FnOnce(&mut Vec<Staged>)) -> Result<(), StageError> {
        self.staged = store::change(&self.network, change)?;
        Ok(())
    }

    fn client(&self, name: &str) -> Result<Client, StageError> {
        let url = &self.network.node_or_twin(name)?.rpc;
        self.network.client_at(url, RESPONSE_TIMEOUT).map_err(|error| self.refused(name, &error))
    }

    fn refused(&self, node: &str, error: &ClientError) -> StageError {
        let status = command(self.network.folder(), "testnet status");
        StageError::Node { node: node.to_owned(), why: error.to_string(), status }
    }
}

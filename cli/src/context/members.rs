//! Keeps the members in `testnet.json` current. A change that was approved through `--rpc`, or took effect after its
//! command had returned, leaves them outdated.

use super::Context;
use futures::{StreamExt as _, stream};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};
use witan_rpc::{Client, GroupMembership, MembershipView, Standing};
use witan_testnet::local::{Description, GroupEntry, Network};
use witan_types::GroupId;

/// The longest that unresponsive nodes delay a command.
const TIMEOUT: Duration = Duration::from_secs(1);
const CONCURRENT_REQUESTS: usize = 3;

impl Context {
    /// Updates the members of the local network, unless the command names its nodes.
    pub(crate) async fn refresh_members(&self) {
        if let Some(network) = self.whole_network() {
            self.refresh(network).await;
        }
    }

    /// Keeps [`Context::rpc_url`] from choosing a removed validator. Only a permissioned network disconnects those.
    pub(crate) async fn refresh_contacts(&self) {
        let is_permissioned = |network: &Network| network.genesis().is_ok_and(|it| it.permissioned);
        if let Some(network) = self.whole_network().filter(is_permissioned) {
            self.refresh(network).await;
        }
    }

    async fn refresh(&self, mut network: Network) {
        if let Some(view) = self.current_view(&network).await
            && !is_recorded(network.description(), &view)
            && let Err(error) = network.record_members(&view)
        {
            self.output.note(&format!("cannot record the network's current members: {error}"));
        }
    }

    /// The first view if it confirms the file, and otherwise the newest: a lagging node must not undo a recorded change.
    async fn current_view(&self, network: &Network) -> Option<MembershipView> {
        let options = self.client_options().ok()?;
        let running = network.description().nodes.iter().filter(|node| network.is_running(&node.name));
        let clients = running.filter_map(|node| Client::with_options(&node.rpc, &options).ok());
        let requests = clients.map(|client| async move { client.membership().await.ok() });
        let mut views = stream::iter(requests).buffer_unordered(CONCURRENT_REQUESTS);
        let (deadline, mut current) = (Instant::now() + TIMEOUT, Vec::new());
        while let Ok(Some(view)) = timeout_at(deadline, views.next()).await {
            current.extend(view.filter(is_current));
            if current.first().is_some_and(|first| is_recorded(network.description(), first)) {
                break;
            }
        }
        current.into_iter().max_by_key(|view| view.at.height)
    }
}

/// Whether a node votes with a quorum. A removed one repeats for a while that its peers have one.
fn is_current(view: &MembershipView) -> bool {
    let root = view.groups.iter().find(|it| it.group == GroupId::ROOT).and_then(|it| it.hosted.as_ref());
    root.is_some_and(|it| it.standing == Standing::Voting && it.has_quorum && it.is_current && !it.abandoned)
}

fn is_recorded(description: &Description, view: &MembershipView) -> bool {
    // The stand-ins of a primary-backup shard come and go without a change of the configuration.
    let is_same = |(entry, group): (&GroupEntry, &GroupMembership)| {
        (entry.id, entry.engine) == (group.group.0, group.engine)
            && (entry.validators == group.members || group.engine.has_views())
    };
    let is_listed = |id: &str| view.validators.iter().any(|it| it.validator.node.to_string() == id);
    description.groups.len() == view.groups.len()
        && description.groups.iter().zip(&view.groups).all(is_same)
        && description.nodes.iter().all(|node| node.validator == is_listed(&node.node_id))
}

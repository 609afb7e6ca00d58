//! Conditions of a network that many tests wait for.

use crate::harness::network::{Testnet, text_of};
use crate::harness::wait::{find, require, require_eq, satisfying, until};
use std::collections::BTreeMap;
use witan_rpc::{At, Finding, ManyValues, RpcError};
use witan_types::GroupId;

impl Testnet {
    /// Waits until the node is ready and has a block in each of its groups. It answers requests earlier.
    pub(crate) async fn ready(&self, node: &str) {
        until(&format!("{node} is ready"), async || {
            let status = self.client(node).status().await?;
            require(status.ready && status.groups.iter().all(|group| group.height > 0), &status)
        })
        .await;
    }

    pub(crate) async fn exited(&self, node: &str) {
        until(&format!("{node} has no process"), async || require_eq(self.network.pid(node), None)).await;
    }

    /// Waits until all nodes are ready, and the hosts of each group are at the same sealed block.
    pub(crate) async fn settled(&self) {
        until("the hosts of each group report the same sealed block", async || {
            let mut tips = BTreeMap::new();
            for node in self.names() {
                let status = self.client(&node).status().await?;
                require(status.ready, (&node, &status.reasons))?;
                for group in status.groups {
                    let tip = (group.height, group.state_root);
                    let first = *tips.entry(group.group).or_insert(tip);
                    require(tip == first && group.sealed_height == group.height, (&node, &group, first))?;
                }
            }
            Ok(())
        })
        .await;
    }

    /// Waits until the node has a value that was written through another node.
    pub(crate) async fn reads(&self, node: &str, key: &str, value: &str) {
        until(&format!("{node} reads {key}"), async || {
            let read = self.client(node).state(key.as_bytes(), At::Latest, false).await?;
            require_eq(text_of(read.value).as_deref(), Some(value))
        })
        .await;
    }

    /// Reads strictly. Only a read that missed its deadline is repeated, since a busy machine can exceed `readTimeoutMs`.
    pub(crate) async fn strict_read<K: AsRef<[u8]>>(&self, node: &str, keys: &[K]) -> ManyValues {
        let keys: Vec<&[u8]> = keys.iter().map(AsRef::as_ref).collect();
        until(&format!("{node} serves a strict read"), async || {
            match self.client(node).strict_states(&keys).await {
                Err(error) if error.rpc().map(RpcError::reason) == Some("DEADLINE") => Err(error.into()),
                read => Ok(read.unwrap()),
            }
        })
        .await
    }

    /// Waits until no node holds a lock. Every node must host all of the shards.
    pub(crate) async fn unlocked(&self, shards: u32) {
        for node in self.names() {
            for group in (1..=shards).map(GroupId) {
                until(&format!("group {group} on {node} holds no lock"), async || {
                    satisfying(self.client(&node).locks(group, 10, None).await?.items, Vec::is_empty)
                })
                .await;
            }
        }
    }

    /// Waits until the node's explanation, which it caches, has a finding with this reason.
    pub(crate) async fn finding(&self, node: &str, reason: &str) -> Finding {
        until(&format!("{node} reports {reason}"), async || {
            find(self.client(node).explain().await?.findings, |it| it.reason == reason)
        })
        .await
    }

    /// Waits until the output of `witan explain` is as expected.
    pub(crate) async fn explains(&self, is_expected: impl Fn(&str) -> bool) {
        until("`witan explain` gives the cause", async || {
            let said = self.run(&["explain"]).await;
            assert_eq!(said.code, Some(0), "{said:?}");
            require(is_expected(&said.stdout), &said.stdout)
        })
        .await;
    }

    /// Waits until the node's log contains this text.
    pub(crate) async fn logs(&self, node: &str, text: &str) {
        until(&format!("{node} logs {text:?}"), async || {
            let log = std::fs::read_to_string(self.network.log_path(node)?)?;
            require(log.contains(text), log.lines().last())
        })
        .await;
    }
}

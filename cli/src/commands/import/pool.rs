//! The import's connection to a network, with failover between its nodes.

use super::pipeline::{Answer, Fate, Network};
use crate::context::Context;
use crate::error::CliError;
use crate::support::clock::unix_ms;
use crate::support::remote::{failed, first_block};
use crate::support::views::rules_of;
use futures::future::join_all;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_ledger::configuration::WriteRules;
use witan_rpc::methods::CheckPositions;
use witan_rpc::{
    Bookmark, Client, ClientError, GenesisView, Rejection, RpcError, TransactionState, TxStatusView,
};
use witan_testnet::failover::Failover;
use witan_types::{BlockId, GroupId, Height, TxId};

/// How long a node may take to answer before the next one is asked.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// How long to wait before the same bytes go to a node that is not ready, in milliseconds.
const NOT_READY_MS: u64 = 500;
const METHOD_NOT_FOUND: i32 = -32601;

/// Clients of the nodes, at least one.
pub(super) struct Pool {
    nodes: Failover<Vec<Client>>,
    /// The newest block of each group among the outcomes that were reported last.
    reported: BTreeMap<GroupId, Height>,
}

impl Pool {
    /// The node that the command line means, and after it the others of the local network.
    ///
    /// # Errors
    /// If there is none.
    pub(super) fn find(context: &Context) -> Result<Pool, CliError> {
        let mut urls = vec![context.rpc_url()?];
        if let Ok(network) = context.network()
            && network.description().nodes.iter().any(|node| urls.contains(&node.rpc))
        {
            // The port of a stopped node may belong to another network.
            let running = network.description().nodes.iter().filter(|node| network.is_running(&node.name));
            let others = running.map(|node| node.rpc.clone());
            urls.extend(others.filter(|url| !urls.contains(url)).collect::<Vec<_>>());
        }
        let options = context.client_options()?.timeout(ANSWER_WITHIN);
        let clients = urls.iter().map(|url| Client::with_options(url, &options));
        let nodes = Failover::new(clients.collect::<Result<_, _>>().map_err(failed)?, 0);
        Ok(Pool { nodes, reported: BTreeMap::new() })
    }

    pub(super) async fn genesis(&self) -> Result<GenesisView, ClientError> {
        self.client().genesis().await
    }

    pub(super) async fn shards(&self) -> Result<Vec<witan_rpc::ShardView>, ClientError> {
        self.client().shards().await
    }

    pub(super) async fn first_block(&self) -> Result<BlockId, ClientError> {
        first_block(self.client()).await
    }

    fn client(&self) -> &Client {
        self.nodes.node().expect("`find` adds at least one client")
    }
}

impl Network for Pool {
    async fn submit(&mut self, transactions: &[&[u8]]) -> Result<Vec<Answer>, String> {
        self.nodes.call(|client| submit(client, transactions)).await
    }

    async fn fates(&mut self, ids: &[TxId]) -> Result<Vec<Fate>, String> {
        let statuses = |client| join_all(ids.iter().map(move |id| Client::transaction(client, *id)));
        let fates = |client| async move {
            statuses(client)
                .await
                .into_iter()
                .collect::<Result<Vec<TxStatusView>, _>>()
                .map_err(|error| error.to_string())
        };
        let statuses = self.nodes.call(fates).await?;
        self.reported.clear();
        for (group, height) in statuses.iter().filter_map(|status| status.group.zip(status.height)) {
            let newest = self.reported.entry(group).or_default();
            *newest = height.max(*newest);
        }
        Ok(statuses.into_iter().map(fate).collect())
    }

    async fn positions(&mut self, known: &[Bookmark]) -> Result<Option<Vec<Bookmark>>, String> {
        let after = |(group, height): (&GroupId, &Height)| Bookmark {
            group: *group,
            height: height.saturating_add(1),
            index: 0,
            generation: None,
        };
        let positions = known.iter().copied().chain(self.reported.iter().map(after)).collect();
        // Only the node that reported the outcomes knows their generation.
        match self.client().call(&CheckPositions { positions }).await {
            Ok(checked) => {
                Ok(Some(checked.positions.into_iter().skip(known.len()).take(self.reported.len()).collect()))
            }
            Err(ClientError::Rpc(RpcError::Abandoned { .. })) => Ok(None),
            // A node of an earlier release.
            Err(ClientError::Other(error)) if error.code == METHOD_NOT_FOUND => Ok(Some(Vec::new())),
            Err(error) => {
                self.nodes.advance();
                Err(format!("can't confirm the records loaded so far: {error}"))
            }
        }
    }

    async fn write_rules(&mut self) -> WriteRules {
        self.client().write_rules().await.map(|listed| rules_of(&listed)).unwrap_or_default()
    }

    fn now_ms(&self) -> u64 {
        unix_ms()
    }

    async fn pause(&mut self, time: Duration) {
        tokio::time::sleep(time).await;
    }
}

/// Submits a batch to one node. An error means that the next node should be tried.
async fn submit(client: &Client, transactions: &[&[u8]]) -> Result<Vec<Answer>, String> {
    match client.submit_batch(transactions.iter().map(|bytes| bytes.to_vec()).collect()).await {
        Ok(items) if items.len() == transactions.len() => {
            if let Some(why) = items.iter().find_map(|item| obstacle(item.as_ref().err()?.rpc()?)) {
                return Err(why);
            }
            let taken =
                |(_, state)| if state == TransactionState::Expired { Answer::Expired } else { Answer::Taken };
            Ok(items.into_iter().map(|item| item.map_or_else(refusal, taken)).collect())
        }
        Ok(items) => {
            Err(format!("the node returned {} results for {} transactions", items.len(), transactions.len()))
        }
        Err(error @ ClientError::Rpc(RpcError::Forbidden { .. })) => {
            Ok(vec![refusal(error); transactions.len()])
        }
        Err(error) if error.rpc().is_some_and(RpcError::retryable) => {
            Ok(vec![refusal(error); transactions.len()])
        }
        Err(error) => Err(error.to_string()),
    }
}

/// Why this node cannot settle a transaction. Like silence, it leads to the next node and finally stops the import.
fn obstacle(error: &RpcError) -> Option<String> {
    let advice = match error {
        RpcError::Pruned { .. } => "use a node with more history",
        RpcError::Rejected { reason: Rejection::ExpiryTooFar, .. } => "check this machine's clock",
        RpcError::NotReady { .. } | RpcError::Rejected { reason: Rejection::LowDisk, .. } => {
            return Some(error.to_string());
        }
        _ => return None,
    };
    Some(format!("{error}; {advice}, or start over with --again"))
}

/// What a refused transaction means for an import.
fn refusal(error: ClientError) -> Answer {
    let text = error.to_string();
    match error {
        ClientError::Rpc(
            RpcError::MempoolFull { retry_after_ms } | RpcError::RateLimited { retry_after_ms },
        ) => Answer::Later(retry_after_ms),
        ClientError::Rpc(RpcError::Rejected { reason, .. }) => match reason {
            Rejection::Expired => Answer::Expired,
            Rejection::TooLarge | Rejection::Malformed | Rejection::ForbiddenKey => {
                Answer::Refused(reason.name().to_owned())
            }
            // A node with another clock may hold it, and would execute it after a replacement.
            Rejection::ExpiryTooFar | Rejection::QuotaExceeded | Rejection::LowDisk => {
                Answer::Later(NOT_READY_MS)
            }
            Rejection::NotPermitted => Answer::NotPermitted(text),
            Rejection::BadSignature | Rejection::WrongChain | Rejection::NeedsProtocol => {
                Answer::Hopeless(text)
            }
        },
        ClientError::Rpc(RpcError::Unauthorized | RpcError::Forbidden { .. }) => Answer::Hopeless(text),
        ClientError::Rpc(_)
        | ClientError::Other(_)
        | ClientError::Transport { .. }
        | ClientError::Answer { .. } => Answer::Later(NOT_READY_MS),
    }
}

fn fate(status: TxStatusView) -> Fate {
    match status.status {
        TransactionState::Unknown => Fate::Unknown,
        TransactionState::Accepted | TransactionState::Pending => Fate::Waiting,
        TransactionState::Committed => Fate::Committed,
        TransactionState::Expired => Fate::Expired,
        TransactionState::Failed | TransactionState::Aborted => {
            let reason = status.result.and_then(|result| result.reason);
            Fate::Failed(reason.unwrap_or_else(|| status.status.name().to_uppercase()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_expired_transaction_is_signed_again() {
        let answer = |error| refusal(ClientError::Rpc(error));
        assert_eq!(answer(RpcError::rejected(Rejection::Expired, "")), Answer::Expired);
        assert_eq!(answer(RpcError::rejected(Rejection::ExpiryTooFar, "")), Answer::Later(NOT_READY_MS));
        assert!(obstacle(&RpcError::Pruned { oldest_height: 9 }).is_some());
        assert!(obstacle(&RpcError::rejected(Rejection::ExpiryTooFar, "")).is_some());
        assert!(obstacle(&RpcError::rejected(Rejection::LowDisk, "")).is_some());
        assert_eq!(obstacle(&RpcError::rejected(Rejection::QuotaExceeded, "")), None);
    }
}

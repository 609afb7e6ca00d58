//! The import's connection to a network, with failover between its nodes.

use super::pipeline::{Answer, Fate, Network};
use crate::context::{Context, running_urls};
use crate::error::CliError;
use crate::support::clock::unix_ms;
use crate::support::remote::{connect_to_any, first_block, unless_silent};
use crate::support::views::rules_of;
use futures::future::join_all;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use witan_ledger::configuration::WriteRules;
use witan_rpc::client::PROBE_TIMEOUT;
use witan_rpc::methods::CheckPositions;
use witan_rpc::{
    Bookmark, Client, ClientError, GenesisView, Rejection, RpcError, TransactionState, TxStatusView,
};
use witan_testnet::failover::Failover;
use witan_types::{BlockId, GroupId, Height, TxId};

/// How long a node may take to answer before the next one is asked.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// How long a node may report no outcome before the next one is used. It may be cut off from the others.
const PROGRESS_WITHIN: Duration = Duration::from_secs(10);
/// How long to wait before the same bytes go to a node that is not ready, in milliseconds.
const NOT_READY_MS: u64 = 500;
const METHOD_NOT_FOUND: i32 = -32601;

/// Clients of the nodes, at least one.
pub(super) struct Pool {
    /// For reads that any node can serve.
    any: Client,
    /// For the transactions, whose outcomes and positions must come from one node.
    nodes: Failover<Vec<Client>>,
    /// Since when the node in use has been asked without reporting an outcome.
    waiting_since: Option<Instant>,
    /// The newest block of each group among the outcomes that were reported last.
    reported: BTreeMap<GroupId, Height>,
}

impl Pool {
    /// The nodes that the command line means. A node of the local network is followed by the others.
    ///
    /// # Errors
    /// If there is none.
    pub(super) fn find(context: &Context) -> Result<Pool, CliError> {
        let mut urls = context.rpc_urls()?;
        if let (Ok(network), [named]) = (context.network(), urls.clone().as_slice())
            && network.description().nodes.iter().any(|node| node.rpc == *named)
        {
            urls.extend(running_urls(&network).into_iter().filter(|url| url != named));
        }
        let any = connect_to_any(&urls, &context.client_options()?.timeout(ANSWER_WITHIN))?;
        Ok(Pool { nodes: Failover::new(any.nodes(), 0), any, waiting_since: None, reported: BTreeMap::new() })
    }

    pub(super) async fn genesis(&self) -> Result<GenesisView, ClientError> {
        self.any.genesis().await
    }

    pub(super) async fn shards(&self) -> Result<Vec<witan_rpc::ShardView>, ClientError> {
        self.any.shards().await
    }

    pub(super) async fn first_block(&self) -> Result<BlockId, ClientError> {
        first_block(&self.any).await
    }

    fn client(&self) -> &Client {
        self.nodes.node().expect("`find` adds at least one client")
    }

    /// Asks each node at most once, until one succeeds.
    async fn ask<T>(&mut self, request: impl AsyncFn(&Client) -> Result<T, String>) -> Result<T, String> {
        if self.waiting_since.take_if(|since| since.elapsed() >= PROGRESS_WITHIN).is_some() {
            self.nodes.advance();
        }
        self.waiting_since.get_or_insert_with(Instant::now);
        let left = Cell::new(self.any.nodes().len());
        let ask = |node| {
            let has_next = left.replace(left.get() - 1) > 1;
            let answer = unless_silent(node, has_next.then_some(PROBE_TIMEOUT), request(node));
            async { answer.await.map_err(|error| error.to_string())? }
        };
        self.nodes.call(ask).await
    }
}

impl Network for Pool {
    async fn submit(&mut self, transactions: &[&[u8]]) -> Result<Vec<Answer>, String> {
        self.ask(async |client| submit(client, transactions).await).await
    }

    async fn fates(&mut self, ids: &[TxId]) -> Result<Vec<Fate>, String> {
        let look_up = async |client: &Client| {
            let statuses = join_all(ids.iter().map(|id| client.transaction(*id))).await;
            statuses.into_iter().collect::<Result<Vec<TxStatusView>, _>>().map_err(|error| error.to_string())
        };
        let statuses = self.ask(look_up).await?;
        if statuses.iter().any(|status| status.status.is_final()) {
            self.waiting_since = None;
        }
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
        self.any.write_rules().await.map(|listed| rules_of(&listed)).unwrap_or_default()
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

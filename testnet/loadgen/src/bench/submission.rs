//! Batch submission, and the block subscription that observes commits.

use super::batches::Event;
use super::fates::Answer;
use crate::load::Prepared;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::mpsc::UnboundedSender;
use tokio::task::AbortHandle;
use tokio::time::sleep;
use witan_checks::failover::{Failover, retry_after};
use witan_checks::workload::Reach;
use witan_rpc::subscriptions::SubscribeBlocks;
use witan_rpc::{
    BlockNews, BlockTransactions, Client, ClientError, Subscriber, TransactionDetail, TransactionState, Wait,
};
use witan_types::TxId;

/// The delay before resuming a failed subscription.
const RESUBSCRIBE_DELAY: Duration = Duration::from_millis(50);
/// The commit timeout of a transaction submitted on its own.
const SINGLE_TIMEOUT: Duration = Duration::from_secs(15);

type Items = Vec<Result<(TxId, TransactionState), ClientError>>;

/// Submits a batch to the first node that responds. Transactions that meet backpressure are resent
/// unchanged after the suggested delay. A single transaction uses `tx_submit`, whose response
/// reports the commit.
pub(super) async fn submit(
    mut nodes: Failover<Vec<Client>>,
    batch: usize,
    mut rest: Vec<Prepared>,
    events: UnboundedSender<Event>,
    stopped: Arc<AtomicBool>,
) {
    let give_up = |refused, why| drop(events.send(Event::Failed { batch, refused, why }));
    while !rest.is_empty() {
        let answered = nodes.call(|client| submit_to(client, &rest, &events)).await;
        events.send(Event::Answers(answers(&rest, &answered))).ok();
        let retry_after = match answered {
            Ok(Ok(items)) => {
                let (full, after, failure) = split_results(&rest, items);
                if let Some((refused, why)) = failure {
                    give_up(refused, why);
                }
                rest = full;
                after
            }
            Ok(Err(error)) if let Some(after) = backpressure_delay(&error) => after,
            Ok(Err(error)) => return give_up(rest.len(), error.to_string()),
            Err(why) => return give_up(rest.len(), why),
        };
        if !rest.is_empty() {
            events.send(Event::Full).ok();
            sleep(retry_after).await;
            if stopped.load(Ordering::Relaxed) {
                return;
            }
            events.send(Event::Answers(rest.iter().map(|one| (one.id, Answer::Awaited)).collect())).ok();
        }
    }
}

/// Returns what a response means for each transaction of a batch.
fn answers(batch: &[Prepared], response: &Result<Result<Items, ClientError>, String>) -> Vec<(TxId, Answer)> {
    let refusal = |error: &ClientError| retry_after(error).map_or(Answer::Failed, |_| Answer::Refused);
    let ids = batch.iter().map(|one| one.id);
    match response {
        Ok(Ok(items)) => ids
            .zip(items.iter().map(|item| item.as_ref().map_or_else(refusal, |_| Answer::Accepted)))
            .collect(),
        Ok(Err(error)) => ids.map(|id| (id, refusal(error))).collect(),
        Err(_) => ids.map(|id| (id, Answer::Failed)).collect(),
    }
}

/// Submits to one node. The outer error is a transport failure, which causes a failover.
async fn submit_to(
    client: &Client,
    batch: &[Prepared],
    events: &UnboundedSender<Event>,
) -> Result<Result<Items, ClientError>, String> {
    let answer = match batch {
        [alone] => {
            Reach::submit(client, alone.bytes.clone(), Wait::Committed, SINGLE_TIMEOUT).await.map(|status| {
                if status.status == TransactionState::Committed {
                    events.send(Event::Committed { ids: vec![status.tx_id], seen: Instant::now() }).ok();
                }
                vec![Ok((status.tx_id, status.status))]
            })
        }
        _ => client.submit_batch(batch.iter().map(|one| one.bytes.clone()).collect()).await,
    };
    match answer {
        Err(error @ ClientError::Transport { .. }) => Err(error.to_string()),
        answer => Ok(answer),
    }
}

/// Returns the transactions to retry, the retry delay, and the number rejected with the last
/// reason.
fn split_results<T: Clone>(batch: &[T], items: Items) -> (Vec<T>, Duration, Option<(usize, String)>) {
    let (mut full, mut after, mut failure) = (Vec::new(), Duration::ZERO, None);
    for (one, item) in batch.iter().zip(items) {
        let Err(error) = item else {
            continue;
        };
        match backpressure_delay(&error) {
            Some(time) => {
                full.push(one.clone());
                after = after.max(time);
            }
            None => {
                let count = failure.as_ref().map_or(0, |(count, _)| *count);
                failure = Some((count + 1, error.to_string()));
            }
        }
    }
    (full, after, failure)
}

/// Returns the retry delay if the error signals backpressure.
pub(super) fn backpressure_delay(error: &ClientError) -> Option<Duration> {
    retry_after(error).map(|delay| delay.clamp(Duration::from_millis(1), Duration::from_secs(1)))
}

/// A block subscription that reports committed transactions until it is dropped.
pub(super) struct Following(AbortHandle);

impl Following {
    /// Subscribes to new blocks of all groups on the node at `rpc`.
    pub(super) async fn start(rpc: &str, events: &UnboundedSender<Event>) -> Result<Following, ClientError> {
        let request =
            SubscribeBlocks { group: None, since: None, txs: Some(TransactionDetail::Ids), encoding: None };
        let blocks = Subscriber::connect(rpc).await?.follow(request).await?;
        Ok(Following(tokio::spawn(follow(blocks, events.clone())).abort_handle()))
    }
}

impl Drop for Following {
    fn drop(&mut self) {
        self.0.abort();
    }
}

async fn follow(mut blocks: witan_rpc::Following<SubscribeBlocks>, events: UnboundedSender<Event>) {
    while let Some(news) = blocks.next().await.transpose() {
        let Ok(BlockNews::Block(followed)) = news else {
            // The subscription resumes from its last position.
            sleep(RESUBSCRIBE_DELAY).await;
            continue;
        };
        if let Some(BlockTransactions::Ids(ids)) = followed.block.txs {
            let ids = ids.into_iter().map(|id| id.0).collect();
            events.send(Event::Committed { ids, seen: Instant::now() }).ok();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_rpc::{Rejection, RpcError};

    #[test]
    fn backpressure_is_retried_and_rejections_are_counted() {
        let batch: Vec<Vec<u8>> = (0..4_u8).map(|byte| vec![byte]).collect();
        let full = |retry_after_ms| Err(ClientError::Rpc(RpcError::MempoolFull { retry_after_ms }));
        let items = vec![
            Ok((TxId::default(), TransactionState::Accepted)),
            full(20),
            Err(ClientError::Rpc(RpcError::rejected(Rejection::Expired, "late"))),
            full(50),
        ];
        let (kept, after, failure) = split_results(&batch, items);
        assert_eq!(kept, [vec![1], vec![3]]);
        assert_eq!(after, Duration::from_millis(50));
        let (refused, why) = failure.unwrap();
        assert!(refused == 1 && why.contains("late"));
    }
}

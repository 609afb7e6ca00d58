//! The passage of client requests through the [admission window](witan_replica::window), and their retry hints.

use super::{Admitted, RETRY_AFTER_MS, Submitter};
use crate::runtime::Command;
use crate::runtime::admission::Pass;
use crate::runtime::submission::Routed;
use std::collections::BTreeMap;
use std::net::IpAddr;
use tokio::sync::oneshot;
use witan_ledger::Origin;
use witan_ledger::mempool::Load;
use witan_replica::Admission;
use witan_replica::window::Presence;
use witan_rpc::RpcError;
use witan_rpc::view::TxStatusView;
use witan_types::{GroupId, IdentifiedTransaction};

/// A batch with at most this many bytes of JSON is always decoded, because it may be a light client's or an operator's.
const SMALL_BATCH_BYTES: usize = 8 * 1024;

impl Submitter {
    /// Refuses a large batch before it is decoded, if no shard would admit new transactions from this client.
    pub(crate) fn refuse_batch(
        &self,
        client: IpAddr,
        bytes: usize,
        count: &dyn Fn() -> Option<usize>,
    ) -> Option<RpcError> {
        let directory = self.ledgers.directory();
        if bytes <= SMALL_BATCH_BYTES
            || !self.ledgers.shared.window.lock().is_over_share(client, directory.shards())
        {
            return None;
        }
        // Hex doubles the size. The keys are unread, so each shard is charged an equal part.
        let (load, shards) =
            (Load { count: count()? as u64, bytes: bytes as u64 / 2 }, directory.shards().count() as u128);
        let part = |index| load.scaled(index + 1, shards) - load.scaled(index, shards);
        let hints = directory.shards().zip(0..).map(|(shard, index)| self.on_refused(shard, part(index)));
        Some(RpcError::MempoolFull { retry_after_ms: hints.min()? })
    }

    /// Passes one transaction through the window.
    pub(super) async fn enter_alone(
        &self,
        origin: Origin,
        tx: &IdentifiedTransaction,
    ) -> Result<Pass, RpcError> {
        let (pass, verdicts) = self.enter(origin, &[(self.ledgers.coordinator_of(tx)?, tx.clone())]).await;
        if verdicts == [true] {
            Ok(pass)
        } else {
            Err(RpcError::MempoolFull { retry_after_ms: RETRY_AFTER_MS })
        }
    }

    /// Submits the transactions that the window admits. Returns one result per transaction, in order.
    pub(super) async fn admit_within_window(&self, origin: Origin, list: &[Routed]) -> Vec<Admitted> {
        let (pass, verdicts) = self.enter(origin, list).await;
        let admitted: Vec<Routed> =
            list.iter().zip(&verdicts).filter(|it| *it.1).map(|it| it.0.clone()).collect();
        let answers = if admitted.is_empty() { Ok(Vec::new()) } else { self.admit(pass, &admitted).await };
        let mut answers = answers.unwrap_or_else(|error| vec![Err(error); admitted.len()]).into_iter();
        let answer = |is_admitted: bool| {
            is_admitted.then(|| answers.next()).flatten().unwrap_or(Ok(Admission::MempoolFull))
        };
        verdicts.into_iter().map(answer).collect()
    }

    /// Returns a request's pass, and whether it covers each transaction.
    async fn enter(&self, origin: Origin, list: &[Routed]) -> (Pass, Vec<bool>) {
        let shared = &self.ledgers.shared;
        let Origin::Client(client) = origin else { return (origin.into(), vec![true; list.len()]) };
        let place = shared.window.lock().try_admit(shared.now().tick, client, list);
        let (place, verdicts) = match place {
            Some(place) => (place, vec![true; list.len()]),
            None => {
                let presences = Box::pin(self.presences(list)).await;
                shared.window.lock().admit(shared.now().tick, client, list, &presences)
            }
        };
        (shared.window.pass(origin, place), verdicts)
    }

    /// Asks the event loop and the outbox about transactions. If the loop's queue is full, it grants no exception.
    async fn presences(&self, list: &[Routed]) -> Vec<Presence> {
        let (sender, receiver) = oneshot::channel();
        drop(self.commands.try_send(Command::Presence(list.to_vec(), sender)));
        let hosted = receiver
            .await
            .unwrap_or_else(|_| vec![Presence::New { pending_of_signer: usize::MAX }; list.len()]);
        list.iter()
            .zip(hosted)
            .map(|((group, tx), it)| self.ledgers.remote.presence(*group, tx, it))
            .collect()
    }

    /// Gives the transactions of a batch that found no room one hint for each group.
    pub(super) fn set_retry_hints(&self, list: &[Routed], results: &mut [Result<TxStatusView, RpcError>]) {
        let mut refused: BTreeMap<GroupId, (Load, Vec<&mut u64>)> = BTreeMap::new();
        for ((group, tx), result) in list.iter().zip(results) {
            if let Err(RpcError::MempoolFull { retry_after_ms }) = result {
                let (load, hints) = refused.entry(*group).or_default();
                *load = *load + Load::of(tx);
                hints.push(retry_after_ms);
            }
        }
        for (group, (load, hints)) in refused {
            let delay_ms = self.on_refused(group, load);
            hints.into_iter().for_each(|hint| *hint = delay_ms);
        }
    }

    /// Records a refusal for lack of room, and returns its `retryAfterMs`.
    pub(super) fn on_refused(&self, group: GroupId, load: Load) -> u64 {
        metrics::counter!("witan_transactions_refused_total", "group" => group.to_string())
            .increment(load.count);
        let shared = &self.ledgers.shared;
        let delay = shared.window.lock().on_refused(shared.now().tick, group, load, rand::random());
        u64::try_from(delay.as_millis()).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests;

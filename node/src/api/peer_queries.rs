//! The server for queries from peers that do not host a group.
//!
//! Request size, per-peer request rate and concurrency are all bounded.

use crate::api::backend::NodeBackend;
use crate::remote::IncomingQuery;
use crate::remote::message::{Answer, PartStep, Query, QueryKind, TxStatus};
use crate::wire;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Semaphore, mpsc};
use witan_ledger::absence::{Finding, Search, Subject};
use witan_ledger::records::reading::{self, Step};
use witan_ledger::{SentDecision, Store as _};
use witan_p2p::{Misbehaviour, Network};
use witan_replica::{Admission, Origin, learn_together};
use witan_rpc::RpcError;
use witan_types::{GroupId, IdentifiedTransaction, NodeId, Scheme, TxId, Wire as _};

/// The capacity of the request queue.
pub(crate) const MAX_WAITING: usize = 256;
/// The maximum number of requests served concurrently.
const MAX_CONCURRENT: usize = 64;
/// The per-peer limit of requests per second; excess requests get `Busy`.
const MAX_PER_SECOND: u32 = 2_000;

/// A fixed-window rate limiter, with one counter per peer.
#[derive(Debug)]
struct RateLimits {
    since: Instant,
    asked: BTreeMap<NodeId, u32>,
}

impl RateLimits {
    fn take(&mut self, node: NodeId, now: Instant) -> bool {
        if now.saturating_duration_since(self.since) >= Duration::from_secs(1) {
            self.asked.clear();
            self.since = now;
        }
        let asked = self.asked.entry(node).or_default();
        *asked = asked.saturating_add(1);
        *asked <= MAX_PER_SECOND
    }
}

/// Serves peer queries until the channel closes.
pub(crate) async fn serve(
    backend: Arc<NodeBackend>,
    network: Network,
    mut asked: mpsc::Receiver<IncomingQuery>,
) {
    let places = Arc::new(Semaphore::new(MAX_CONCURRENT));
    let mut rations = RateLimits { since: Instant::now(), asked: BTreeMap::new() };
    while let Some(IncomingQuery { from, token, bytes }) = asked.recv().await {
        if !rations.take(from, Instant::now()) {
            // An honest node's clients can cause this rate, so signal overload without penalizing the peer.
            network.respond(token, wire::frame(wire::QUERIES, &Answer::Busy.encode()));
            continue;
        }
        let Ok(query) = Query::decode(&bytes) else {
            network.report(from, Misbehaviour::Malformed);
            continue;
        };
        let Ok(place) = Arc::clone(&places).acquire_owned().await else { return };
        let (backend, network) = (Arc::clone(&backend), network.clone());
        tokio::spawn(async move {
            let (stores, group) = (&backend.ledgers.stores, query.group);
            let before = stores.verdicts();
            let answer = backend.answer(from, query).await;
            let is_withheld =
                stores.topology.hosts(group) && stores.require_open_since(&before, group).is_err();
            let answer = if is_withheld { Answer::Busy } else { answer };
            network.respond(token, wire::frame(wire::QUERIES, &answer.encode()));
            drop(place);
        });
    }
}

impl NodeBackend {
    async fn answer(&self, from: NodeId, query: Query) -> Answer {
        let Query { group, what } = query;
        if self.ledgers.require_readable(group).is_err() {
            // A member that has lost a retired shard's ledger never fetches it again.
            let is_gone =
                matches!(what, QueryKind::Search(_)) && self.ledgers.remote.retired().any(|it| it == group);
            return if is_gone { Answer::Finding(Finding::Pruned(0)) } else { Answer::Busy };
        }
        match what {
            QueryKind::Submit(list) => self.admit_list(from, group, list).await,
            QueryKind::Transaction(id) => {
                self.tx_status(group, id).await.map_or(Answer::Busy, Answer::Stands)
            }
            QueryKind::Part { coordinator, id, decision } => self.part_of(group, coordinator, &id, decision),
            QueryKind::State { keys, at, at_least } => {
                self.prover.prove_state(group, &keys, at, at_least).unwrap_or(Answer::Busy)
            }
            QueryKind::Search(search) => self.answer_search(group, &search).await,
            QueryKind::Ending(id) => {
                Answer::Ending(self.ledgers.stores.find(group, |store| reading::ending(store, &id)))
            }
            QueryKind::Space => Answer::LowSpace(self.disk.space().is_low),
            QueryKind::SpaceWhileLow => {
                let is_validator = self.ledgers.directory().validators().iter().any(|it| it.node == from);
                let mut space = self.disk.space();
                space.report(from, Some(is_validator));
                Answer::LowSpace(space.is_low)
            }
            QueryKind::Stamps(id, reads) => {
                let stamps =
                    self.ledgers.expensive.run(|| Ok(self.tracker.final_stamps(group, &id, &reads))).await;
                stamps.map_or(Answer::Busy, Answer::Stamps)
            }
        }
    }

    async fn answer_search(&self, group: GroupId, search: &Search) -> Answer {
        let finding = self.tracker.search_here(group, search);
        if finding == Finding::Recorded
            && let Some(ended @ TxStatus::Ended(_)) = self.tx_status(group, search.id).await
        {
            return Answer::Stands(ended);
        }
        Answer::Finding(finding)
    }

    /// Verifies and admits forwarded transactions. The peer should have verified them, so an invalid one counts as its
    /// misbehavior.
    async fn admit_list(&self, from: NodeId, group: GroupId, list: Vec<IdentifiedTransaction>) -> Answer {
        let (signatures, chain, count) = (Arc::clone(&self.signatures), self.ledgers.chain, list.len());
        let judged = tokio::task::spawn_blocking(move || {
            let is_good = |known: &IdentifiedTransaction| {
                known.transaction.chain == chain && known.transaction.check_form_of(known.size()).is_ok()
            };
            let are_signed =
                || learn_together(Scheme::Ed25519, signatures.as_ref(), &list.iter().collect::<Vec<_>>());
            (list.iter().all(is_good) && are_signed()).then_some(list)
        });
        let Ok(Some(good)) = judged.await else {
            self.network.report(from, Misbehaviour::Forged);
            return Answer::Busy;
        };
        // Released nodes pass `Expired` on to their clients without a search.
        let confirm = |(admission, tx)| match admission {
            Admission::Expired if !self.tracker.never_ran(Subject::from(tx)) => Admission::Elsewhere,
            Admission::LowSpace if !self.ledgers.remote.serves_evidence(from) => Admission::MempoolFull,
            other => other,
        };
        match self.submitter.admit_to(Origin::Peer(from), group, good.clone()).await {
            Ok(admissions) => Answer::Admitted(admissions.into_iter().zip(&good).map(confirm).collect()),
            Err(RpcError::MempoolFull { .. }) => Answer::Admitted(vec![Admission::MempoolFull; count]),
            // A stopping node may have passed them on.
            Err(_) => Answer::Busy,
        }
    }

    /// Returns a transaction's status, or `None` under overload or if this node cannot tell. The read is expensive
    /// because a proof needs all receipts of the block.
    async fn tx_status(&self, group: GroupId, id: TxId) -> Option<TxStatus> {
        let (stores, before) = (&self.ledgers.stores, self.ledgers.stores.verdicts());
        let is_current = self.ledgers.require_current(group).is_ok();
        let traced = || Ok(self.traced_in(group, &id));
        if let Some(standing) = self.ledgers.expensive.run(traced).await.ok()? {
            return Some(standing);
        }
        let pending = self.tracker.is_pending(id).await;
        // It may have been executed during the query.
        Some(match self.ledgers.expensive.run(traced).await.ok()? {
            Some(standing) => standing,
            None if pending => TxStatus::Accepted,
            None if self.ledgers.shared.has_expired(&id) => TxStatus::Expired,
            None if self.ledgers.shared.dropped(&id).is_some_and(|it| self.tracker.never_ran(it)) => {
                TxStatus::Expired
            }
            None if is_current && stores.require_open_since(&before, group).is_ok() => TxStatus::Unknown,
            None => return None,
        })
    }

    /// Returns the stored status of a transaction that `group` coordinates.
    fn traced_in(&self, group: GroupId, id: &TxId) -> Option<TxStatus> {
        self.ledgers.stores.find(group, |store| {
            if let Some((height, receipt)) = store.find_transaction(id) {
                let proved = self.prover.prove_receipt(group, height, receipt);
                return Some(proved.map_or(TxStatus::Accepted, TxStatus::Ended));
            }
            let known = reading::coordinator_record(store, id)?;
            let participants = known.participants.to_vec();
            Some(TxStatus::Pending { since: known.since_height, participants })
        })
    }

    fn part_of(
        &self,
        group: GroupId,
        coordinator: GroupId,
        id: &TxId,
        decision: Option<SentDecision>,
    ) -> Answer {
        let part = self.ledgers.read(group, |store| {
            let heard = decision.is_some_and(|decision| reading::has_heard(store, coordinator, &decision.to));
            Ok(Answer::Part { heard, step: on_wire(reading::step(store, coordinator, id, decision)) })
        });
        part.unwrap_or(Answer::Busy)
    }
}

fn on_wire(step: Step) -> PartStep {
    match step {
        Step::Asked => PartStep::Asked,
        Step::Prepared(height) => PartStep::Prepared(height),
        Step::Refused(height) => PartStep::Refused(height),
        Step::Applied(height) => PartStep::Applied(height),
        Step::Released(height) => PartStep::Released(height),
        Step::Precommitted(height) => PartStep::Precommitted(height),
        Step::Appealed(height) => PartStep::Appealed(height),
    }
}

#[cfg(test)]
mod tests;

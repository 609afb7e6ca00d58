//! Transaction submission, waiting and lookup.

use super::expired::outcome_unknown;
use super::network::is_syncing;
use super::provisional::confirm_unwritten;
use super::remote_groups::Found;
use super::{NodeBackend, RETRY_AFTER_MS, stopping};
use crate::health::traces;
use crate::remote::{Forwarded, slot_moving};
use crate::runtime::Command;
use crate::runtime::shared::{End, View};
use crate::runtime::submission::{Answer, Refused, Routed, Submission, Submitted};
use futures::future::{join_all, maybe_done, select};
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::mpsc::TrySendError;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;
use witan_ledger::configuration::reading as configuration;
use witan_ledger::execute::{groups_of, keys};
use witan_ledger::{Origin, Store as _};
use witan_replica::host::state_sync::SyncPhase;
use witan_replica::{Admission, Standing};
use witan_rpc::parameter::Wait;
use witan_rpc::view::{TransactionState, TxStatusView};
use witan_rpc::{NotReady, Rejection, RpcError};
use witan_types::Op;
use witan_types::{GroupId, Height, IdentifiedTransaction, SignedTransaction, TxId};

/// The timeout for a remote group to admit a batch.
const SUBMIT_TIMEOUT: Duration = Duration::from_secs(3);
/// The interval at which a transaction is routed again while this node lags behind a slot move.
const RESUBMIT_INTERVAL: Duration = Duration::from_millis(200);

/// A submitted transaction's admission result, or the error that prevented it.
type Admitted = Result<Admission, RpcError>;

/// Transactions by coordinator, each with its index in the request.
type ByGroup = BTreeMap<GroupId, Vec<(usize, IdentifiedTransaction)>>;

fn needs_protocol(version: u32) -> RpcError {
    let detail = format!(
        "it needs protocol version {version}, which the network does not run or its validators do not all support"
    );
    RpcError::rejected(Rejection::NeedsProtocol, detail)
}

fn awaiting_state() -> RpcError {
    let detail = "the node is fetching the state of the transaction's group: retry, or use another node";
    RpcError::NotReady { reason: NotReady::Syncing, detail: detail.into() }
}

fn quota_exceeded(root: &witan_storage::LedgerStore) -> RpcError {
    let detail = if configuration::open_budget(root).is_some() {
        "unlisted signers have used up the shard's budget, or the signer its quota for this minute"
    } else if configuration::is_restricted(root) {
        "the signer has used up its quota for this minute, or unlisted nodes their limit on strict reads"
    } else {
        "the signer has used up its quota for this minute"
    };
    RpcError::rejected(Rejection::QuotaExceeded, detail)
}

fn not_permitted(root: &witan_storage::LedgerStore) -> RpcError {
    let has_rules = !configuration::write_rules(root).0.is_empty();
    let has_budget = configuration::open_budget(root).is_some();
    let detail = match (has_rules, configuration::is_restricted(root)) {
        (false, false) if has_budget => "only operators may approve changes",
        (true, false) if has_budget => {
            "the signer has no grant for a protected key, or approves a change and is not an operator"
        }
        (false, _) => "this network admits only listed signers",
        (true, false) => "the signer has no grant for a protected key that the transaction writes",
        (true, true) => "the signer is not listed, or has no grant for a protected key",
    };
    RpcError::rejected(Rejection::NotPermitted, detail)
}

impl NodeBackend {
    /// Submits a transaction and waits as `wait` specifies.
    pub(super) async fn submit_and_wait(
        &self,
        origin: Origin,
        tx: SignedTransaction,
        wait: Wait,
        timeout: Duration,
    ) -> Result<TxStatusView, RpcError> {
        let tx = IdentifiedTransaction::from(tx);
        let span = self.begin_span(&tx);
        let left =
            Duration::from_millis(tx.transaction.expires_at_ms.saturating_sub(self.shared.clock.wall_ms()));
        let expiry = async {
            if left < timeout {
                Box::pin(self.outlast(&tx, wait)).await
            } else {
                std::future::pending().await
            }
        };
        let mut result = tokio::select! {
            biased;
            result = self.submit_until(origin, &tx, wait, Instant::now() + timeout) => result,
            result = expiry => result,
        };
        if let Ok(status) = &mut result
            && !status.phases.is_empty()
        {
            confirm_unwritten(status, &tx.transaction);
            Box::pin(self.confirm_reads(status)).await;
        }
        span.into_iter().for_each(|span| span.finish(&result));
        result
    }

    /// Boxed, so that an untraced request's future stays small.
    fn begin_span(&self, tx: &IdentifiedTransaction) -> Option<Box<traces::Submission>> {
        self.shared.tracer.as_ref()?.submission(tx.id()).map(Box::new)
    }

    /// Rarely used futures are boxed to keep every request's future small.
    async fn submit_until(
        &self,
        origin: Origin,
        tx: &IdentifiedTransaction,
        wait: Wait,
        deadline: Instant,
    ) -> Result<TxStatusView, RpcError> {
        let mut is_retry = false;
        loop {
            let (id, copy) = (tx.id(), tx.clone());
            let result = if self.awaits_state(self.coordinator_of(tx)?) {
                Err(awaiting_state())
            } else if wait == Wait::Accepted || self.remote.groups().next().is_none() {
                // If all groups are hosted, the waiter hears of the transaction wherever it ends.
                self.submit_to_owner(origin, copy, wait, deadline).await
            } else {
                let direct = async {
                    Ok(Found {
                        status: self.submit_to_owner(origin, copy, wait, deadline).await?,
                        block_id: None,
                    })
                };
                Box::pin(self.following_moves(id, wait, direct)).await.map(|found| found.status)
            };
            if result.is_ok() {
                return result;
            }
            let doubt = match self.confirm_refusal(tx, result).await {
                Ok(it) if wait.is_over(it.status, it.sealed, it.applied) => return Ok(it),
                Ok(it) => RpcError::WaitTimeout { tx_id: id, status: it.status },
                Err(error) if [slot_moving(), outcome_unknown(), awaiting_state()].contains(&error) => error,
                // A member may hold it from an earlier round.
                Err(RpcError::MempoolFull { .. }) if is_retry => {
                    RpcError::WaitTimeout { tx_id: id, status: TransactionState::Unknown }
                }
                Err(error) if is_retry && error != too_late() => return Err(error.after_forwarding()),
                Err(error) => return Err(error),
            };
            is_retry = true;
            if Instant::now() + RESUBMIT_INTERVAL >= deadline || self.shared.is_stopping() {
                return Err(doubt);
            }
            tokio::time::sleep(RESUBMIT_INTERVAL).await;
        }
    }

    /// Whether a snapshot may replace a group's replica, which drops its mempool and skips the receipts of some blocks.
    fn awaits_state(&self, group: GroupId) -> bool {
        let is_empty = |view: &View| {
            view.status.tip.height == 0 && (view.status.standing == Standing::Joining || is_syncing(view))
        };
        self.is_fetching_state(group) || self.shared.view(group).is_some_and(|view| is_empty(&view))
    }

    /// One lying peer can start a state sync, so it counts only if the group is known to be ahead.
    fn is_fetching_state(&self, group: GroupId) -> bool {
        self.shared.sync_progress(group).is_some_and(|progress| {
            progress.phase == SyncPhase::Installing
                || self
                    .shared
                    .view(group)
                    .is_some_and(|view| view.status.sealed_elsewhere > view.status.sealed)
        })
    }

    pub(super) async fn submit_to_owner(
        &self,
        origin: Origin,
        tx: IdentifiedTransaction,
        wait: Wait,
        deadline: Instant,
    ) -> Result<TxStatusView, RpcError> {
        let (group, pooled) = self.route(tx)?;
        self.require_served(group)?;
        if self.remote.has(group) {
            self.require_protocol(&pooled.transaction)?;
            admission_in(self.dispatch(origin, [(group, pooled.clone())])?.answers().await.pop())?;
            return Ok(Box::pin(self.submit_remote(group, pooled, wait, deadline)).await?.status);
        }
        if wait == Wait::Accepted {
            return self.status_after(pooled.id(), self.dispatch(origin, [(group, pooled)])?).await;
        }
        let status = self.submit_until_final(origin, (group, pooled), deadline).await?;
        match wait {
            Wait::Accepted | Wait::Committed => Ok(status),
            Wait::Sealed => self.wait_sealed(status, deadline).await,
            Wait::Applied => {
                let status = Box::pin(self.wait_applied(status, deadline)).await?;
                let is_over = wait.is_over(status.status, status.sealed, status.applied);
                if is_over { Ok(status) } else { self.wait_sealed(status, deadline).await }
            }
        }
    }

    pub(super) async fn submit_all(
        &self,
        origin: Origin,
        txs: Vec<SignedTransaction>,
    ) -> Vec<Result<TxStatusView, RpcError>> {
        let (count, txs) = (txs.len(), IdentifiedTransaction::each(txs));
        let spans = txs.iter().enumerate().filter_map(|(place, tx)| Some((place, self.begin_span(tx)?)));
        let spans: Vec<_> = spans.collect();
        let answered = async {
            let routed = txs.into_iter().map(|pooled| self.route(pooled));
            let routed: Vec<Routed> = routed.collect::<Result<_, _>>()?;
            if routed.iter().any(|(group, _)| self.is_fetching_state(*group)) {
                return Err(awaiting_state());
            }
            let admissions = self.admit(origin, &routed).await?;
            let (mut results, mut refusals) = (Vec::with_capacity(count), Vec::new());
            for ((group, pooled), admitted) in routed.iter().zip(admissions) {
                let admitted = self.require_served(*group).and(admitted);
                results.push(admitted.and_then(|admission| self.admitted(pooled.id(), admission)));
            }
            for ((_, pooled), result) in routed.iter().zip(&mut results) {
                if result.is_err() {
                    refusals
                        .push(async move { *result = self.confirm_refusal(pooled, result.clone()).await });
                }
            }
            join_all(refusals).await;
            Ok(results)
        };
        let results = answered.await.unwrap_or_else(|error| vec![Err(error); count]);
        for (place, span) in spans {
            if let Some(result) = results.get(place) {
                span.finish(result);
            }
        }
        results
    }

    /// Queues transactions for verification. A full queue is reported as a full mempool.
    fn dispatch(
        &self,
        origin: Origin,
        transactions: impl IntoIterator<Item = Routed>,
    ) -> Result<Submitted, RpcError> {
        self.client_verifier
            .submit(origin, transactions)
            .ok_or(RpcError::MempoolFull { retry_after_ms: RETRY_AFTER_MS })
    }

    /// Waits for the admission result of a single transaction and returns its status.
    async fn status_after(&self, id: TxId, submitted: Submitted) -> Result<TxStatusView, RpcError> {
        self.admitted(id, admission_in(submitted.answers().await.pop())?)
    }

    /// Submits transactions to their hosted or remote groups. Returns one result per transaction, in order.
    async fn admit(&self, origin: Origin, transactions: &[Routed]) -> Result<Vec<Admitted>, RpcError> {
        let mut here = self.dispatch(origin, transactions.iter().cloned())?.answers().await.into_iter();
        let (mut elsewhere, mut answers) = (ByGroup::new(), BTreeMap::new());
        for (place, (group, pooled)) in transactions.iter().enumerate() {
            match admission_in(here.next()) {
                Ok(_) if self.remote.has(*group) => match self.require_protocol(&pooled.transaction) {
                    Ok(()) => elsewhere.entry(*group).or_default().push((place, pooled.clone())),
                    Err(error) => answers.extend([(place, Err(error))]),
                },
                admitted => answers.extend([(place, admitted)]),
            }
        }
        let submit = |group: GroupId, list: Vec<IdentifiedTransaction>| async move {
            let ids: Vec<TxId> = list.iter().map(IdentifiedTransaction::id).collect();
            // The outbox retries them, so the client need not wait for unresponsive members.
            let submit = self.remote.submit(group, list);
            let results = tokio::time::timeout(SUBMIT_TIMEOUT, submit).await.unwrap_or_default();
            let results = results.into_iter().chain(std::iter::repeat(Forwarded::PENDING));
            ids.into_iter().zip(results).map(|(id, result)| self.forwarded(id, result)).collect()
        };
        answers.extend(enqueue(elsewhere, submit).await);
        Ok(answers.into_values().collect())
    }

    /// Rejects ops and checks that the network does not run yet, where no local mempool does. Members with an older
    /// release would ban this node for forwarding them.
    pub(super) fn require_protocol(&self, transaction: &witan_types::Transaction) -> Result<(), RpcError> {
        let needed = transaction.protocol();
        let is_premature = transaction.action().is_none() && needed > self.directory().roster().protocol;
        if is_premature { Err(self.unless_behind(needs_protocol(needed))) } else { Ok(()) }
    }

    /// Withholds a rejection that rests on the network's configuration while this node's copy of it may be outdated.
    fn unless_behind(&self, rejection: RpcError) -> RpcError {
        // An empty replica cannot tell how far behind it is until it hears from its group.
        let views = self.shared.views();
        if views
            .iter()
            .any(|view| is_syncing(view) || (view.status.tip.height == 0 && !view.status.has_quorum))
        {
            let detail = "the node is catching up, and can't tell whether the network admits the transaction";
            return RpcError::NotReady { reason: NotReady::Syncing, detail: detail.into() };
        }
        rejection
    }

    fn route(&self, pooled: IdentifiedTransaction) -> Result<Routed, RpcError> {
        // Groups admit gets from any signer, because nodes sign strict reads with their own keys.
        let transaction = &pooled.transaction;
        if transaction.signer.0 != self.reader.public()
            && transaction.ops.iter().all(|op| matches!(op, Op::Get { .. }))
        {
            let root = self.store(GroupId::ROOT)?;
            if configuration::is_restricted(root) && !configuration::signer(root, transaction.signer).allowed
            {
                return Err(self.unless_behind(not_permitted(root)));
            }
        }
        Ok((self.coordinator_of(&pooled)?, pooled))
    }

    /// Returns the group of a transaction's first key, which admits it and coordinates it if it is cross-shard.
    pub(super) fn coordinator_of(&self, pooled: &IdentifiedTransaction) -> Result<GroupId, RpcError> {
        let group = groups_of(&pooled.transaction, |key| self.group_of(key)).next();
        group.ok_or_else(|| RpcError::internal("the transaction touches no group"))
    }

    /// Passes verified transactions to the event loop. A full command queue is reported as a full mempool.
    pub(crate) async fn admit_to(
        &self,
        origin: Origin,
        group: GroupId,
        transactions: Vec<IdentifiedTransaction>,
    ) -> Result<Vec<Admission>, RpcError> {
        let count = transactions.len();
        let (submission, submitted) =
            Submission::new(transactions.into_iter().map(|pooled| Ok((group, pooled))).collect(), None);
        match self.commands.try_send(Command::Submit(vec![submission.with_origin(origin)])) {
            Ok(()) => {
                let mut answers = submitted.answers().await.into_iter();
                (0..count).map(|_| admission_in(answers.next())).collect()
            }
            Err(TrySendError::Full(_)) => Err(RpcError::MempoolFull { retry_after_ms: RETRY_AFTER_MS }),
            Err(TrySendError::Disconnected(_)) => Err(stopping()),
        }
    }

    /// Returns a remote group's admission result, or its rejection if that is not final.
    pub(super) fn forwarded(&self, id: TxId, Forwarded { admission, may_commit }: Forwarded) -> Admitted {
        if may_commit && admission != Admission::Expired {
            self.admitted(id, admission.clone()).map_err(RpcError::after_forwarding)?;
        }
        Ok(admission)
    }

    /// Converts an admission result. An error must pass [`NodeBackend::confirm_refusal`] before a signer sees it.
    pub(super) fn admitted(&self, id: TxId, admission: Admission) -> Result<TxStatusView, RpcError> {
        match admission {
            Admission::Pending => Ok(accepted(id)),
            // Its block may not be flushed yet; in that case report it as accepted.
            Admission::Started | Admission::Final(_) => Ok(self.traced(&id).unwrap_or_else(|| accepted(id))),
            Admission::Expired => is_past_expiry(id, self.shared.has_expired(&id)),
            Admission::ExpiryTooFar(latest) => Err(RpcError::rejected(
                Rejection::ExpiryTooFar,
                format!("expiresAtMs may be at most {latest} now (maxTxLifetimeMs of genesis)"),
            )),
            // The shard and this node's root group are on different sides of a move.
            Admission::Elsewhere => Err(slot_moving()),
            Admission::NotPermitted => Err(self.unless_behind(not_permitted(self.store(GroupId::ROOT)?))),
            Admission::QuotaExceeded => Err(quota_exceeded(self.store(GroupId::ROOT)?)),
            Admission::LowSpace => {
                let who = if self.disk.space().is_low { "this node" } else { "a shard that it uses" };
                let detail = format!(
                    "{who} is low on disk space. It admits only deletes and renewals of existing keys, and \
                     operators' changes that move no slots to it"
                );
                Err(RpcError::rejected(Rejection::LowDisk, detail))
            }
            Admission::NeedsProtocol(version) => Err(self.unless_behind(needs_protocol(version))),
            Admission::MempoolFull | Admission::SignerFull => {
                Err(RpcError::MempoolFull { retry_after_ms: RETRY_AFTER_MS })
            }
        }
    }

    /// Submits a transaction and waits for its outcome. The waiter is registered first, so it cannot miss the
    /// notification. Shutdown ends the wait immediately, but the transaction may still commit through other nodes.
    async fn submit_until_final(
        &self,
        origin: Origin,
        (group, pooled): Routed,
        deadline: Instant,
    ) -> Result<TxStatusView, RpcError> {
        let id = pooled.id();
        let mut waiter =
            self.shared.wait_for(id).ok_or(RpcError::MempoolFull { retry_after_ms: RETRY_AFTER_MS })?;
        let mut told = pin!(maybe_done(tokio::time::timeout_at(deadline, waiter.wait())));
        let is_cross_shard = keys(&pooled.transaction).skip(1).any(|key| self.group_of(&key) != group);
        let _turn = if is_cross_shard {
            let turn = self.shared.contention.wait_turn(&pooled, self.shared.clock.wall_ms(), deadline);
            tokio::select! {
                turn = Box::pin(turn) => Some(turn),
                () = told.as_mut() => None,
            }
        } else {
            None
        };
        let submitted = self.dispatch(origin, [(group, pooled)])?;
        select(told.as_mut(), pin!(submitted.objection())).await;
        // Check the admission even after a notification: a forgery has the same id as the transaction it copies.
        let status = self.status_after(id, submitted).await?;
        if status.status.is_final() {
            return Ok(status);
        }
        told.as_mut().await;
        self.status_at_end(id, told.take_output().and_then(Result::ok).flatten())
    }

    /// Returns a transaction's status after the wait, whether or not a notification arrived.
    fn status_at_end(&self, id: TxId, told: Option<End>) -> Result<TxStatusView, RpcError> {
        if let Some(End::Executed(commit, place)) = &told
            && let Some(status) = self.just_executed(commit, *place)
        {
            return Ok(status);
        }
        let traced = self.traced(&id);
        if let Some(status) = traced.as_ref().filter(|status| status.status.is_final()) {
            return Ok(status.clone());
        }
        if self.shared.has_expired(&id) {
            return Ok(TxStatusView::outside_blocks(id, TransactionState::Expired));
        }
        let status = traced.map_or(TransactionState::Accepted, |status| status.status);
        Err(RpcError::WaitTimeout { tx_id: id, status })
    }

    async fn wait_sealed(&self, status: TxStatusView, deadline: Instant) -> Result<TxStatusView, RpcError> {
        let Some((group, height)) = status.group.zip(status.height) else { return Ok(status) };
        if !self.is_sealed_by(group, height, deadline).await? {
            return Err(RpcError::WaitTimeout { tx_id: status.tx_id, status: status.status });
        }
        Ok(TxStatusView { sealed: true, ..status })
    }

    /// Waits for a block's seal; returns false if the deadline passes first.
    pub(super) async fn is_sealed_by(
        &self,
        group: GroupId,
        height: Height,
        deadline: Instant,
    ) -> Result<bool, RpcError> {
        let mut sealed = self.shared.sealed();
        let reached = sealed.wait_for(|heights| heights.get(&group).is_some_and(|sealed| *sealed >= height));
        Ok(self.store(group)?.sealed_tip() >= height
            || matches!(tokio::time::timeout_at(deadline, reached).await, Ok(Ok(_))))
    }

    /// Waits until every participant has applied the decision, according to local execution for hosted groups and to
    /// f + 1 members for remote ones.
    pub(super) async fn wait_applied(
        &self,
        status: TxStatusView,
        deadline: Instant,
    ) -> Result<TxStatusView, RpcError> {
        let id = status.tx_id;
        // Subscribe before reading, so that no block is missed in between.
        let mut blocks = self.shared.committed();
        let mut newest = self.executed(&id).unwrap_or(status);
        while !newest.applied && newest.status.is_executed() {
            let Some(executed) = self.find(&id) else { return Ok(newest) };
            if self.is_partly_remote(&executed.receipt) {
                return self.wait_applied_remote(&executed, deadline).await;
            }
            if !matches!(tokio::time::timeout_at(deadline, blocks.changed()).await, Ok(Ok(()))) {
                return Err(RpcError::WaitTimeout { tx_id: id, status: newest.status });
            }
            newest = self.executed(&id).unwrap_or(newest);
        }
        Ok(newest)
    }

    pub(super) async fn read_transaction(&self, id: TxId) -> Result<TxStatusView, RpcError> {
        self.require_served(GroupId::ROOT)?;
        let mut status = self.look_up(id).await?;
        if status.status == TransactionState::Unknown {
            // Its receipt may be in a ledger that is withheld.
            self.directory().shards().try_for_each(|shard| self.require_served(shard))?;
        }
        self.confirm_reads(&mut status).await;
        Ok(status)
    }

    async fn look_up(&self, id: TxId) -> Result<TxStatusView, RpcError> {
        if let Some(status) = self.traced_everywhere(&id).await {
            return Ok(status);
        }
        let pending = self.is_pending(id).await;
        // It may have been executed during the query.
        if let Some(status) = self.traced_everywhere(&id).await {
            return Ok(status);
        }
        match (pending, self.shared.has_expired(&id)) {
            (true, _) => Ok(accepted(id)),
            (false, true) => Ok(TxStatusView::outside_blocks(id, TransactionState::Expired)),
            (false, false) => match self.shared.dropped(&id) {
                Some(subject) => Ok(Box::pin(self.status_of_dropped(subject)).await),
                None => self.query_remote(id).await,
            },
        }
    }

    /// Whether the transaction is in a local mempool, or in an executed block that is not flushed yet.
    pub(crate) async fn is_pending(&self, id: TxId) -> bool {
        let (sender, receiver) = oneshot::channel();
        let asked = self.commands.try_send(Command::IsPending(id, sender)).is_ok();
        asked && receiver.await.unwrap_or(false)
    }
}

/// Submits to all groups concurrently and pairs each result with its request index. One group's failure does not affect
/// the others.
async fn enqueue<F>(
    by_group: ByGroup,
    admit: impl Fn(GroupId, Vec<IdentifiedTransaction>) -> F,
) -> impl Iterator<Item = (usize, Admitted)>
where
    F: Future<Output = Vec<Admitted>>,
{
    let answers = by_group.into_iter().map(|(group, list)| {
        let (places, list): (Vec<usize>, Vec<IdentifiedTransaction>) = list.into_iter().unzip();
        let admitted = admit(group, list);
        async move {
            let answers = admitted.await;
            // Missing results mean that the group stopped before it answered.
            let answers = answers.into_iter().chain(std::iter::repeat_with(|| Err(stopping())));
            places.into_iter().zip(answers).collect::<Vec<_>>()
        }
    });
    join_all(answers).await.into_iter().flatten()
}

/// Converts an answer to an admission result. A missing answer means that the node is stopping.
fn admission_in(answer: Option<Answer>) -> Admitted {
    answer.ok_or_else(stopping)?.map_err(refused)
}

pub(super) fn accepted(id: TxId) -> TxStatusView {
    TxStatusView::outside_blocks(id, TransactionState::Accepted)
}

/// Returns the response to an expired submission. One that expired in a local mempool gets the same status as from
/// `tx_get`; any other is rejected.
fn is_past_expiry(id: TxId, waited_here: bool) -> Result<TxStatusView, RpcError> {
    if waited_here {
        Ok(TxStatusView::outside_blocks(id, TransactionState::Expired))
    } else {
        Err(too_late())
    }
}

pub(super) fn too_late() -> RpcError {
    RpcError::rejected(Rejection::Expired, "it expires before the next block")
}

pub(super) fn refused(refused: Refused) -> RpcError {
    match refused {
        Refused::WrongChain => {
            RpcError::rejected(Rejection::WrongChain, "its chain id does not match this network")
        }
        Refused::BadSignature => RpcError::rejected(
            Rejection::BadSignature,
            "the signature does not match the signer and the transaction",
        ),
    }
}

#[cfg(test)]
mod tests;

//! Transaction submission.

mod backpressure;

use super::errors::{RETRY_AFTER_MS, needs_protocol, outcome_unknown, refused, stopping, too_late};
use super::ledgers::{Ledgers, is_syncing};
use super::tracker::{Found, Tracker, confirm_unwritten};
use super::views::accepted;
use crate::health::disk::DiskWatch;
use crate::health::traces;
use crate::ingress::client_signatures::ClientVerifier;
use crate::remote::{Forwarded, slot_moving};
use crate::runtime::Command;
use crate::runtime::admission::Pass;
use crate::runtime::shared::{End, View};
use crate::runtime::submission::{Answer, Routed, Submission, Submitted};
use futures::future::{join_all, maybe_done, select};
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, TrySendError};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;
use witan_ledger::Origin;
use witan_ledger::configuration::{SignedRecovery, reading as configuration};
use witan_ledger::mempool::Load;
use witan_replica::Admission;
use witan_replica::Standing;
use witan_rpc::parameter::Wait;
use witan_rpc::view::{RecoveryAccepted, TransactionState, TxStatusView};
use witan_rpc::{NotReady, Rejection, RpcError};
use witan_types::{GroupId, IdentifiedTransaction, Op, PublicKey, SignedTransaction, TxId, Wire as _};

/// The timeout for a remote group to admit a batch.
const SUBMIT_TIMEOUT: Duration = Duration::from_secs(3);
/// The interval at which a transaction is routed again while this node lags behind a slot move.
const RESUBMIT_INTERVAL: Duration = Duration::from_millis(200);

/// A submitted transaction's admission result, or the error that prevented it.
type Admitted = Result<Admission, RpcError>;

/// Transactions by coordinator, each with its index in the request.
type ByGroup = BTreeMap<GroupId, Vec<(usize, IdentifiedTransaction)>>;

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

/// Passes transactions to their groups, and waits for their outcomes.
#[derive(Debug)]
pub(crate) struct Submitter {
    pub(super) ledgers: Arc<Ledgers>,
    pub(super) tracker: Arc<Tracker>,
    /// The queue for verifying client submissions.
    pub(super) client_verifier: ClientVerifier,
    pub(super) commands: SyncSender<Command>,
    pub(super) disk: Arc<DiskWatch>,
    /// The key that signs this node's strict reads.
    pub(super) strict_reader: PublicKey,
}

impl Submitter {
    /// Submits a transaction and waits as `wait` specifies.
    pub(crate) async fn submit_and_wait(
        &self,
        origin: Origin,
        tx: SignedTransaction,
        wait: Wait,
        timeout: Duration,
    ) -> Result<TxStatusView, RpcError> {
        let tx = IdentifiedTransaction::from(tx);
        let span = self.begin_span(&tx);
        let left = Duration::from_millis(
            tx.transaction.expires_at_ms.saturating_sub(self.ledgers.shared.clock.wall_ms()),
        );
        let expiry = async {
            if left < timeout {
                Box::pin(self.tracker.outlast(&tx, wait)).await
            } else {
                std::future::pending().await
            }
        };
        let has_witness = wait != Wait::Accepted && tx.transaction.is_three_phase();
        let witness = async { Box::pin(self.tracker.await_witness(&tx, wait)).await };
        let mut result = tokio::select! {
            biased;
            result = self.submit_until(origin, &tx, wait, Instant::now() + timeout) => result,
            result = expiry => result,
            status = witness, if has_witness => Ok(status),
        };
        if let Err(RpcError::MempoolFull { retry_after_ms }) = &mut result {
            *retry_after_ms = self.on_refused(self.ledgers.coordinator_of(&tx)?, Load::of(&tx));
        }
        if let Ok(status) = &mut result
            && !status.phases.is_empty()
        {
            confirm_unwritten(status, &tx.transaction);
            Box::pin(self.tracker.confirm_reads(status)).await;
        }
        span.into_iter().for_each(|span| span.finish(&result));
        self.ledgers.if_kept(result?)
    }

    /// Boxed, so that an untraced request's future stays small.
    fn begin_span(&self, tx: &IdentifiedTransaction) -> Option<Box<traces::Submission>> {
        self.ledgers.shared.tracer.as_ref()?.submission(tx.id()).map(Box::new)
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
            // A retry bypasses the window, whose refusal would claim that the request had no effect.
            let pass = if is_retry { origin.into() } else { self.enter_alone(origin, tx).await? };
            let result = if self.awaits_state(self.ledgers.coordinator_of(tx)?) {
                drop(pass);
                Err(awaiting_state())
            } else if wait == Wait::Accepted || self.ledgers.remote.groups().next().is_none() {
                // If all groups are hosted, the waiter hears of the transaction wherever it ends.
                self.submit_to_owner(pass, copy, wait, deadline).await
            } else {
                let direct = async {
                    Ok(Found {
                        status: self.submit_to_owner(pass, copy, wait, deadline).await?,
                        block_id: None,
                    })
                };
                Box::pin(self.tracker.following_moves(id, wait, direct)).await.map(|found| found.status)
            };
            if result.is_ok() {
                return result;
            }
            let doubt = match self.tracker.confirm_refusal(tx, result).await {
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
            if Instant::now() + RESUBMIT_INTERVAL >= deadline || self.ledgers.shared.is_stopping() {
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
        self.ledgers.is_fetching_state(group)
            || self.ledgers.shared.view(group).is_some_and(|view| is_empty(&view))
    }

    pub(crate) async fn submit_to_owner(
        &self,
        pass: Pass,
        tx: IdentifiedTransaction,
        wait: Wait,
        deadline: Instant,
    ) -> Result<TxStatusView, RpcError> {
        let (group, pooled) = self.route(tx)?;
        self.ledgers.require_served(group)?;
        if self.ledgers.remote.has(group) {
            self.ledgers.require_protocol(&pooled.transaction)?;
            let origin = pass.origin;
            admission_in(self.dispatch(pass, [(group, pooled.clone())])?.answers().await.pop())?;
            return Ok(Box::pin(self.submit_remote(origin, group, pooled, wait, deadline)).await?.status);
        }
        if wait == Wait::Accepted {
            return self.status_after(pooled.id(), self.dispatch(pass, [(group, pooled)])?).await;
        }
        let status = self.submit_until_final(pass, (group, pooled), deadline).await?;
        match wait {
            Wait::Accepted | Wait::Committed => Ok(status),
            Wait::Sealed => self.tracker.wait_sealed(status, deadline).await,
            Wait::Applied => {
                let status = Box::pin(self.tracker.wait_applied(status, deadline)).await?;
                let is_over = wait.is_over(status.status, status.sealed, status.applied);
                if is_over { Ok(status) } else { self.tracker.wait_sealed(status, deadline).await }
            }
        }
    }

    pub(crate) async fn submit_all(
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
            if routed.iter().any(|(group, _)| self.ledgers.is_fetching_state(*group)) {
                return Err(awaiting_state());
            }
            let admissions = self.admit_within_window(origin, &routed).await;
            let (mut results, mut refusals) = (Vec::with_capacity(count), Vec::new());
            for ((group, pooled), admitted) in routed.iter().zip(admissions) {
                let admitted = self.ledgers.require_served(*group).and(admitted);
                results.push(admitted.and_then(|admission| self.admitted(pooled.id(), admission)));
            }
            self.set_retry_hints(&routed, &mut results);
            for ((_, pooled), result) in routed.iter().zip(&mut results) {
                if !matches!(result, Ok(_) | Err(RpcError::MempoolFull { .. })) {
                    refusals.push(async move {
                        *result = self.tracker.confirm_refusal(pooled, result.clone()).await
                    });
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
        results.into_iter().map(|status| self.ledgers.if_kept(status?)).collect()
    }

    /// Queues transactions for verification. A full queue is reported as a full mempool.
    fn dispatch(
        &self,
        pass: Pass,
        transactions: impl IntoIterator<Item = Routed>,
    ) -> Result<Submitted, RpcError> {
        self.client_verifier
            .submit(pass, transactions)
            .ok_or(RpcError::MempoolFull { retry_after_ms: RETRY_AFTER_MS })
    }

    /// Waits for the admission result of a single transaction and returns its status.
    async fn status_after(&self, id: TxId, submitted: Submitted) -> Result<TxStatusView, RpcError> {
        self.admitted(id, admission_in(submitted.answers().await.pop())?)
    }

    /// Submits transactions to their hosted or remote groups. Returns one result per transaction, in order.
    async fn admit(&self, pass: Pass, transactions: &[Routed]) -> Result<Vec<Admitted>, RpcError> {
        let origin = pass.origin;
        let mut here = self.dispatch(pass, transactions.iter().cloned())?.answers().await.into_iter();
        let (mut elsewhere, mut answers) = (ByGroup::new(), Vec::with_capacity(transactions.len()));
        for (place, (group, pooled)) in transactions.iter().enumerate() {
            match admission_in(here.next()) {
                Ok(_) if self.ledgers.remote.has(*group) => {
                    match self.ledgers.require_protocol(&pooled.transaction) {
                        Ok(()) => elsewhere.entry(*group).or_default().push((place, pooled.clone())),
                        Err(error) => answers.extend([(place, Err(error))]),
                    }
                }
                admitted => answers.extend([(place, admitted)]),
            }
        }
        let submit = |group: GroupId, list: Vec<IdentifiedTransaction>| async move {
            let ids: Vec<TxId> = list.iter().map(IdentifiedTransaction::id).collect();
            // The outbox retries them, so the client need not wait for unresponsive members.
            let submit = self.ledgers.remote.submit(origin, group, list);
            let results = tokio::time::timeout(SUBMIT_TIMEOUT, submit).await.unwrap_or_default();
            let results = results.into_iter().chain(std::iter::repeat(Forwarded::PENDING));
            ids.into_iter().zip(results).map(|(id, result)| self.forwarded(id, result)).collect()
        };
        answers.extend(enqueue(elsewhere, submit).await);
        answers.sort_unstable_by_key(|(place, _)| *place);
        Ok(answers.into_iter().map(|(_, admitted)| admitted).collect())
    }

    fn route(&self, pooled: IdentifiedTransaction) -> Result<Routed, RpcError> {
        // Groups admit gets from any signer, because nodes sign strict reads with their own keys.
        let transaction = &pooled.transaction;
        if transaction.signer.0 != self.strict_reader
            && transaction.ops.iter().all(|op| matches!(op, Op::Get { .. }))
        {
            self.ledgers.read(GroupId::ROOT, |root| {
                if configuration::is_restricted(root)
                    && !configuration::signer(root, transaction.signer).allowed
                {
                    return Err(self.ledgers.unless_behind(not_permitted(root)));
                }
                Ok(())
            })?;
        }
        self.ledgers.require_forcible(transaction)?;
        Ok((self.ledgers.coordinator_of(&pooled)?, pooled))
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
    pub(crate) fn forwarded(&self, id: TxId, Forwarded { admission, may_commit }: Forwarded) -> Admitted {
        if may_commit && admission != Admission::Expired {
            self.admitted(id, admission.clone()).map_err(RpcError::after_forwarding)?;
        }
        Ok(admission)
    }

    /// Converts an admission result. An error must pass [`Tracker::confirm_refusal`] before a signer sees it.
    pub(crate) fn admitted(&self, id: TxId, admission: Admission) -> Result<TxStatusView, RpcError> {
        match admission {
            Admission::Pending => Ok(accepted(id)),
            // Its block may not be flushed yet; in that case report it as accepted.
            Admission::Started | Admission::Final(_) => {
                Ok(self.tracker.traced(&id).unwrap_or_else(|| accepted(id)))
            }
            Admission::Expired => is_past_expiry(id, self.ledgers.shared.has_expired(&id)),
            Admission::ExpiryTooFar(latest) => Err(RpcError::rejected(
                Rejection::ExpiryTooFar,
                format!("expiresAtMs may be at most {latest} now (maxTxLifetimeMs of genesis)"),
            )),
            // The shard and this node's root group are on different sides of a move.
            Admission::Elsewhere => Err(slot_moving()),
            Admission::NotPermitted => {
                self.ledgers.read(GroupId::ROOT, |root| Err(self.ledgers.unless_behind(not_permitted(root))))
            }
            Admission::QuotaExceeded => self.ledgers.read(GroupId::ROOT, |root| Err(quota_exceeded(root))),
            Admission::LowSpace => {
                let who = if self.disk.space().is_low { "this node" } else { "a shard that it uses" };
                let detail = format!(
                    "{who} is low on disk space. It admits only deletes and renewals of existing keys, and \
                     operators' changes that move no slots to it"
                );
                Err(RpcError::rejected(Rejection::LowDisk, detail))
            }
            Admission::NeedsProtocol(version) => Err(self.ledgers.unless_behind(needs_protocol(version))),
            Admission::MempoolFull | Admission::SignerFull => {
                Err(RpcError::MempoolFull { retry_after_ms: RETRY_AFTER_MS })
            }
        }
    }

    /// Submits a transaction and waits for its outcome. The waiter is registered first, so it cannot miss the
    /// notification. Shutdown ends the wait immediately, but the transaction may still commit through other nodes.
    async fn submit_until_final(
        &self,
        pass: Pass,
        (group, pooled): Routed,
        deadline: Instant,
    ) -> Result<TxStatusView, RpcError> {
        let id = pooled.id();
        let mut waiter = self
            .ledgers
            .shared
            .wait_for(id)
            .ok_or(RpcError::MempoolFull { retry_after_ms: RETRY_AFTER_MS })?;
        let mut told = pin!(maybe_done(tokio::time::timeout_at(deadline, waiter.wait())));
        let submitted = self.dispatch(pass, [(group, pooled)])?;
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
            && let Some(status) = self.tracker.just_executed(commit, *place)
        {
            return Ok(status);
        }
        let traced = self.tracker.traced(&id);
        if let Some(status) = traced.as_ref().filter(|status| status.status.is_final()) {
            return Ok(status.clone());
        }
        if self.ledgers.shared.has_expired(&id) {
            return Ok(TxStatusView::outside_blocks(id, TransactionState::Expired));
        }
        let status = traced.map_or(TransactionState::Accepted, |status| status.status);
        Err(RpcError::WaitTimeout { tx_id: id, status })
    }

    /// Forwards a transaction to its coordinator and waits as `wait` specifies. An outcome is accepted only with a
    /// proof, so committed implies sealed.
    pub(crate) async fn submit_remote(
        &self,
        origin: Origin,
        group: GroupId,
        pooled: IdentifiedTransaction,
        wait: Wait,
        deadline: Instant,
    ) -> Result<Found, RpcError> {
        let id = pooled.id();
        let submitted =
            tokio::time::timeout_at(deadline, self.ledgers.remote.submit(origin, group, vec![pooled])).await;
        // On a timeout the transaction stays in the outbox, which retries until a member responds.
        let result = submitted.ok().and_then(|mut results| results.pop()).unwrap_or(Forwarded::PENDING);
        let admission = self.forwarded(id, result)?;
        let is_final = matches!(admission, Admission::Final(_));
        let status = self.admitted(id, admission)?;
        match wait {
            Wait::Accepted if !is_final => Ok(Found::outside_blocks(status)),
            Wait::Accepted => {
                let found = self.tracker.find_remote(group, id).await.ok().flatten();
                Ok(found.unwrap_or(Found::outside_blocks(status)))
            }
            Wait::Committed | Wait::Sealed => {
                self.tracker.wait_remote(group, id, deadline).await.map(|it| it.0)
            }
            Wait::Applied => {
                let (found, executed) = self.tracker.wait_remote(group, id, deadline).await?;
                let Some(executed) = executed else { return Ok(found) };
                let status = self.tracker.wait_applied_remote(&executed, deadline).await?;
                Ok(Found { status, ..found })
            }
        }
    }

    pub(crate) async fn submit_recovery(&self, bytes: &[u8]) -> Result<RecoveryAccepted, RpcError> {
        let refused =
            |why: String| RpcError::parameter_got("certificate", "a valid recovery certificate", why);
        let signed = SignedRecovery::decode(bytes).map_err(|error| refused(error.to_string()))?;
        let (epoch, (answer, verdict)) = (signed.certificate.recovery.epoch, oneshot::channel());
        let queued = self.commands.try_send(Command::Recover(Box::new(signed), answer));
        queued.map_err(|_| RpcError::internal("the node is too busy: try again"))?;
        verdict.await.map_err(|_| stopping())?.map_err(refused)?;
        Ok(RecoveryAccepted { epoch })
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

/// Returns the response to an expired submission. One that expired in a local mempool gets the same status as from
/// `tx_get`; any other is rejected.
fn is_past_expiry(id: TxId, waited_here: bool) -> Result<TxStatusView, RpcError> {
    if waited_here {
        Ok(TxStatusView::outside_blocks(id, TransactionState::Expired))
    } else {
        Err(too_late())
    }
}

#[cfg(test)]
mod tests;

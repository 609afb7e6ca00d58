//! From a signed transaction to its end: waits, says meanwhile why it takes long, and what is left open if it fails.

use crate::context::Context;
use crate::error::CliError;
use crate::support::clock::unix_ms;
use serde_json::json;
use std::time::{Duration, Instant};
use witan_rpc::methods::MAX_WAIT_MS;
use witan_rpc::{Client, ClientError, RpcError, TransactionState, TxStatusView, Wait, WitnessView};
use witan_testnet::failover::retry_after;
use witan_types::{SignedTransaction, TxId};

/// How long a transaction may take before the user is told why: several times what a network at work needs.
const PATIENCE: Duration = Duration::from_secs(3);
/// How long the node may take to say why.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// The shortest pause before a refused transaction is submitted again, whatever the node suggests.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(50);
/// With less time left, a retry would likely turn a clear refusal into an unknown outcome.
const MIN_TIME_LEFT: Duration = Duration::from_secs(1);
/// The protocol errors of a request that was malformed, unknown or too large.
const NOT_DISPATCHED: [i32; 5] = [-32700, -32600, -32601, -32602, -32007];

/// Submits a transaction and waits for a step of its life, for `timeout` at most.
///
/// # Errors
/// If the node refuses it, can't be reached, or the wait ends first. Says whether the transaction may still commit.
pub(crate) async fn submit(
    client: &Client,
    signed: &SignedTransaction,
    wait: Wait,
    timeout: Duration,
    context: &Context,
) -> Result<TxStatusView, CliError> {
    let mut submission = std::pin::pin!(submit_within(client, signed, wait, timeout));
    let answer = match tokio::time::timeout(PATIENCE, &mut submission).await {
        Ok(answer) => answer,
        Err(_) => tokio::select! {
            answer = &mut submission => answer,
            obstacle = obstacle(client) => {
                if let Some(obstacle) = obstacle {
                    context.output.note(&format!("Still waiting. {obstacle}"));
                }
                submission.await
            }
        },
    };
    match answer {
        Ok(status) => Ok(status),
        Err(error) => Err(Unfinished::new(error, signed, client).await.report(context)),
    }
}

/// Submits the same bytes again while the node has no room, and while `timeout` outlasts the waits that it grants.
async fn submit_within(
    client: &Client,
    signed: &SignedTransaction,
    wait: Wait,
    timeout: Duration,
) -> Result<TxStatusView, ClientError> {
    let (started, longest) = (Instant::now(), Duration::from_millis(MAX_WAIT_MS));
    let (mut answer, mut left) = (client.submit(signed, wait, timeout.min(longest)).await, timeout);
    while let Some(delay) = answer.as_ref().err().and_then(retry_after).map(|it| it.max(MIN_RETRY_DELAY)) {
        left = timeout.saturating_sub(started.elapsed()).saturating_sub(delay);
        let lifetime = Duration::from_millis(signed.transaction.expires_at_ms.saturating_sub(unix_ms()));
        if left.min(lifetime.saturating_sub(delay)) < MIN_TIME_LEFT {
            break;
        }
        tokio::time::sleep(delay).await;
        answer = client.submit(signed, wait, left.min(longest)).await;
    }
    while left > longest && matches!(answer, Err(ClientError::Rpc(RpcError::WaitTimeout { .. }))) {
        left -= longest;
        answer = match client.submit(signed, wait, left.min(longest)).await {
            // A later refusal says nothing of what the first submission did.
            Err(error) if !may_take_effect(&error) => break,
            later => later,
        };
    }
    answer
}

/// What keeps the network from committing, in the node's words; `None` if it knows of nothing.
async fn obstacle(client: &Client) -> Option<String> {
    let explanation = tokio::time::timeout(ANSWER_TIMEOUT, client.explain()).await.ok()?.ok()?;
    explanation.findings.into_iter().next().map(|finding| finding.text)
}

async fn witness(client: &Client, id: TxId) -> Option<WitnessView> {
    tokio::time::timeout(ANSWER_TIMEOUT, client.transaction(id)).await.ok()?.ok()?.witness
}

/// Whether a transaction may have committed, or still may, after its only submission failed with this error.
fn may_take_effect(error: &ClientError) -> bool {
    match error {
        ClientError::Rpc(error) => !error.rules_out_commit(),
        ClientError::Other(view) => !NOT_DISPATCHED.contains(&view.code),
        ClientError::Transport { .. } | ClientError::Answer { .. } => true,
    }
}

/// A transaction that did not get as far as was waited for.
struct Unfinished<'a> {
    error: ClientError,
    signed: &'a SignedTransaction,
    /// What keeps the network from committing it, if it waits in one.
    obstacle: Option<String>,
    /// The outcome, if a witness of three-phase commit knows it.
    witness: Option<WitnessView>,
}

impl<'a> Unfinished<'a> {
    async fn new(error: ClientError, signed: &'a SignedTransaction, client: &Client) -> Unfinished<'a> {
        let waits = matches!(error, ClientError::Rpc(RpcError::WaitTimeout { .. }));
        let obstacle = if waits { obstacle(client).await } else { None };
        let witness = if waits && signed.transaction.is_three_phase() {
            witness(client, signed.id()).await
        } else {
            None
        };
        Unfinished { error, signed, obstacle, witness }
    }

    fn is_open(&self) -> bool {
        may_take_effect(&self.error)
    }

    fn report(&self, context: &Context) -> CliError {
        if !context.output.is_json() {
            return CliError::failed(self.describe(context));
        }
        let document = json!({
            "error": self.error.to_string(),
            "code": self.error.code(),
            "reason": self.error.rpc().map(RpcError::reason),
            "hint": self.error.hint(),
            "txId": self.signed.id().to_string(),
            "mayStillCommit": self.is_open(),
            "obstacle": self.obstacle,
            "witness": self.witness,
        });
        context.output.result(&document, String::new);
        CliError::Exit(1)
    }

    fn describe(&self, context: &Context) -> String {
        let id = self.signed.id();
        if matches!(self.error.rpc(), Some(RpcError::MempoolFull { .. })) {
            let explain = context.command("explain");
            return format!(
                "{}; the transaction was not accepted. Try again later, or run `{explain}`",
                self.error
            );
        }
        let ClientError::Rpc(RpcError::WaitTimeout { status, .. }) = &self.error else {
            let open =
                if self.is_open() { format!(" (transaction {id} may still commit)") } else { String::new() };
            return format!("{}{open}; {}", self.error, witan_input::text::excerpt(self.error.hint()));
        };
        let obstacle = self.obstacle.as_ref().map_or(String::new(), |text| format!(" {text}"));
        let prospect = match status {
            _ if self.witness.is_some_and(|it| it.outcome == TransactionState::Committed) => {
                " It has committed, but only the coordinator has its receipt."
            }
            TransactionState::Accepted if self.signed.transaction.expires_at_ms < unix_ms() => {
                " It has expired, so it can commit only in a block created before its expiry."
            }
            _ if !status.is_final() => " It may still commit.",
            _ => "",
        };
        format!(
            "timed out waiting for transaction {id}, which is {}.{obstacle}{prospect} Check its status with `{}`, \
             and diagnose the network with `{}`",
            status.name(),
            context.command(&format!("tx status {id}")),
            context.command("explain")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_rpc::{NotReady, Rejection};

    #[test]
    fn only_an_error_that_rules_out_a_commit_is_reported_as_final() {
        let timeout = |status| RpcError::WaitTimeout { tx_id: TxId::default(), status };
        let rejection = RpcError::rejected(Rejection::QuotaExceeded, "");
        for (error, is_open) in [
            (RpcError::NotReady { reason: NotReady::Syncing, detail: "the node is stopping".into() }, true),
            (RpcError::Pruned { oldest_height: 9 }, true),
            (RpcError::internal(""), true),
            (timeout(TransactionState::Committed), true),
            (rejection.clone().after_forwarding(), true),
            (rejection, false),
            (timeout(TransactionState::Failed), false),
            (RpcError::MempoolFull { retry_after_ms: 1 }, false),
        ] {
            assert_eq!(may_take_effect(&ClientError::Rpc(error.clone())), is_open, "{error}");
        }
    }
}

//! From a signed transaction to its end: waits, says meanwhile why it takes long, and what is left open if it fails.

use crate::context::Context;
use crate::error::CliError;
use crate::support::clock::unix_ms;
use serde_json::json;
use std::time::Duration;
use witan_rpc::{
    Client, ClientError, RpcError, TransactionState, TxStatusView, Wait, WitnessView, WriteError,
};
use witan_types::{SignedTransaction, TxId};

/// How long a transaction may take before the user is told why: several times what a network at work needs.
const PATIENCE: Duration = Duration::from_secs(3);
/// How long the node may take to say why.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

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
    let mut submission = std::pin::pin!(client.submit_and_wait(signed, wait, timeout));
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
    let (error, is_open) = match answer {
        Ok(status) => return Ok(status),
        Err(WriteError::Refused(error)) => (error, false),
        Err(WriteError::Unknown(_, error)) => (error, true),
        Err(error) => return Err(CliError::failed(error)),
    };
    Err(Unfinished::new(error, is_open, signed, client).await.report(context))
}

/// What keeps the network from committing, in the node's words; `None` if it knows of nothing.
async fn obstacle(client: &Client) -> Option<String> {
    let explanation = tokio::time::timeout(ANSWER_TIMEOUT, client.explain()).await.ok()?.ok()?;
    explanation.findings.into_iter().next().map(|finding| finding.text)
}

async fn witness(client: &Client, id: TxId) -> Option<WitnessView> {
    tokio::time::timeout(ANSWER_TIMEOUT, client.transaction(id)).await.ok()?.ok()?.witness
}

/// A transaction that did not get as far as was waited for.
struct Unfinished<'a> {
    error: ClientError,
    /// Whether it may have committed, or still may.
    is_open: bool,
    signed: &'a SignedTransaction,
    /// What keeps the network from committing it, if it waits in one.
    obstacle: Option<String>,
    /// The outcome, if a witness of three-phase commit knows it.
    witness: Option<WitnessView>,
}

impl<'a> Unfinished<'a> {
    async fn new(
        error: ClientError,
        is_open: bool,
        signed: &'a SignedTransaction,
        client: &Client,
    ) -> Unfinished<'a> {
        let waits = matches!(error, ClientError::Rpc(RpcError::WaitTimeout { .. }));
        let obstacle = if waits { obstacle(client).await } else { None };
        let witness = if waits && signed.transaction.is_three_phase() {
            witness(client, signed.id()).await
        } else {
            None
        };
        Unfinished { error, is_open, signed, obstacle, witness }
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
            "mayStillCommit": self.is_open,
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
                if self.is_open { format!(" (transaction {id} may still commit)") } else { String::new() };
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

//! `witan tx ... --dry-run`: what would happen, with nothing submitted.

use super::Summary;
use crate::context::Context;
use crate::error::CliError;
use crate::support::contact::Contact;
use crate::support::outcome::{describe_calls, is_call_result};
use crate::support::remote::write_readable;
use crate::support::text;
use serde_json::json;
use witan_input::text::escape;
use witan_rpc::transaction_json::unsigned_to_json;
use witan_rpc::{SimulatedState, SimulationView, ValueView};
use witan_types::{Check, Op, SignedTransaction, Transaction, Wire as _};

/// Has the node try a transaction, and prints it with what would become of it. The signature is only printed: with it, the
/// node could execute the transaction.
///
/// # Errors
/// If it would not be applied.
pub(super) async fn show(
    contact: &Contact,
    signed: &SignedTransaction,
    hex: bool,
    summary: Summary<'_>,
    context: &Context,
) -> Result<(), CliError> {
    let mut simulated = contact.ask(async |node| node.simulate_unsigned(&signed.transaction).await).await?;
    let mut said = describe(&simulated, hex);
    said.extend(super::check::describe_failure(&simulated.result, &signed.transaction.checks, hex));
    let (fields, lines) = summary(Some(&simulated.result));
    said += &lines;
    let encoding = write_readable(&mut simulated, hex);
    let mut document = json!({
        "txId": signed.id().to_string(),
        "tx": format!("0x{}", hex::encode(signed.encode())),
        "unsigned": unsigned_to_json(&signed.transaction, encoding),
        "encoding": encoding.name(),
        "submitted": false,
        "simulated": simulated,
    });
    if let Some(object) = document.as_object_mut() {
        object.extend(fields);
    }
    context.output.result(&document, || said);
    match simulated.status {
        SimulatedState::Committed => Ok(()),
        SimulatedState::Failed
        | SimulatedState::Aborted
        | SimulatedState::Deferred
        | SimulatedState::Repeated => Err(CliError::Exit(1)),
    }
}

/// Simulates a transaction's checks one by one, and returns the first that fails on the current state.
pub(super) async fn failing_check<'a>(contact: &Contact, transaction: &'a Transaction) -> Option<&'a Check> {
    for check in transaction.conditions() {
        let (checks, ops) = (vec![check.clone()], vec![Op::Get { key: check.key().into_owned() }]);
        let probe = Transaction { checks, ops, ..*transaction };
        let simulated = contact.ask(async |node| node.simulate_unsigned(&probe).await).await.ok()?;
        if simulated.result.reason.as_deref() == Some("CHECK_FAILED") {
            return Some(check);
        }
    }
    None
}

/// One line on what would become of it, and one for each read, write and lock.
fn describe(simulated: &SimulationView, hex: bool) -> String {
    let what = match simulated.status {
        SimulatedState::Committed => "would be committed",
        SimulatedState::Failed => "would fail",
        SimulatedState::Aborted => "would be aborted",
        SimulatedState::Deferred => "would have to wait",
        SimulatedState::Repeated => "is already executed or pending",
    };
    let mut said = what.to_owned();
    if let Some(reason) = &simulated.result.reason {
        said += &format!(": {}", escape(reason));
    }
    let places: Vec<String> =
        simulated.at.iter().map(|at| format!("{} of group {}", at.height, at.group)).collect();
    said += &format!("; not submitted, simulated after block {}", places.join(", "));
    said += &format!("\ntransaction {}", simulated.tx_id);
    for read in simulated.result.reads.iter().filter(|read| !is_call_result(read)) {
        let value = read.value.as_ref().map_or("(absent)".to_owned(), |value| text::show_value(value, hex));
        said += &format!("\nreads {} = {value}", text::show(&read.key, hex));
    }
    said += &describe_calls(&simulated.result, hex);
    for write in &simulated.writes {
        let value = match &write.value {
            None => "(deleted)".to_owned(),
            Some(ValueView::Bytes(code)) if write.key.starts_with(b"@/code/") => {
                format!("({} bytes of code)", code.len())
            }
            Some(value) => text::show_value(value, hex),
        };
        said += &format!("\nwrites {} = {value}  (group {})", text::show(&write.key, hex), write.group);
    }
    for locked in &simulated.locked {
        let key = text::show(&locked.key, hex);
        said += &format!("\nwaits for {key}, which {} holds  (group {})", locked.tx_id, locked.group);
    }
    said
}

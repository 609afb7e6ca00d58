//! A transaction's outcome as text.

use crate::support::text;
use witan_input::text::escape;
use witan_rpc::{
    FailedCall, Phase, PhaseView, ReadView, TransactionResult, TransactionState, TxStatusView, WitnessView,
};
use witan_types::contract::{CallCause, result_owner};

/// One line on what became of it, and one for each read.
pub(crate) fn describe(status: &TxStatusView, hex: bool) -> String {
    let mut text = status.status.name().to_owned();
    if let Some(reason) = status.result.as_ref().and_then(|result| result.reason.as_ref()) {
        text += &format!(": {}", escape(reason));
    }
    if let (Some(group), Some(height)) = (status.group, status.height) {
        text += &format!(" in block {height} of group {group}");
    }
    text += &describe_witness(status);
    if status.sealed {
        text += ", sealed";
    }
    if status.applied && !status.phases.is_empty() {
        text += ", and finished in every group";
    }
    if status.status == TransactionState::Accepted {
        text +=
            ": it is only in a mempool, which is not durable; it may still commit, fail, expire or be lost";
    }
    text += &format!("\ntransaction {}", status.tx_id);
    for phase in &status.phases {
        text += &format!("\n  group {}: {}", phase.group, describe_phase(phase));
    }
    let reads = (0..).zip(status.result.iter().flat_map(|result| &result.reads));
    for (index, read) in reads.filter(|(_, read)| !is_call_result(read)) {
        let is_listed = status.proof.as_ref().is_some_and(|proof| proof.provisional_reads.contains(&index));
        let label =
            if is_listed || read.provisional == Some(true) { "provisional version" } else { "version" };
        let value = read.value.as_ref().map_or("(absent)".to_owned(), |value| text::show_value(value, hex));
        text += &format!("\n{} = {value}  ({label} {})", text::show(&read.key, hex), read.version);
    }
    text.extend(status.result.as_ref().map(|result| describe_calls(result, hex)));
    text
}

/// The end of the first line, if the outcome does not come from the coordinator.
pub(crate) fn describe_witness(status: &TxStatusView) -> String {
    let Some(WitnessView { outcome, group, height }) = status.witness else { return String::new() };
    let source = format!("according to block {height} of group {group}");
    if status.status == outcome {
        format!(" {source}; the coordinator's receipt is not available yet")
    } else {
        format!(": {} {source}, but only the coordinator has its results", outcome.name())
    }
}

/// Whether a read carries the result of a contract op, which [`describe_calls`] shows instead.
pub(crate) fn is_call_result(read: &ReadView) -> bool {
    read.value.is_some() && result_owner(&read.key).is_some()
}

/// The fuel, output and events of each contract op, or the failure of one. Each line starts with a line break.
pub(crate) fn describe_calls(result: &TransactionResult, hex: bool) -> String {
    let mut text = String::new();
    for call in &result.calls {
        text += &format!("\ncontract {} used {} fuel", call.contract, call.fuel_used);
        if !call.output.is_empty() {
            text += &format!("\n  output: {}", text::show_line(&call.output, hex));
        }
        for (event, sequence) in call.events.iter().zip(call.first_event..=u64::MAX) {
            text += &format!("\n  event {sequence}: {}", text::show_line(event, hex));
        }
    }
    if let Some(failed) = &result.failed_call {
        text += &format!("\nfailed op {}: {}", failed.op, describe_failed_call(failed));
        text += &advise_on_failed_call(failed);
    }
    text
}

/// A further line with the likely remedy, or nothing.
pub(crate) fn advise_on_failed_call(failed: &FailedCall) -> String {
    let advice = match failed.code {
        Some(1_000_001) => {
            "In the Rust SDK, this means that the input does not match the arguments: pass each with --arg TYPE:VALUE."
        }
        Some(1_000_002) => {
            "In the Rust SDK, this means that a stored value has another type, as after an upgrade without a migration."
        }
        Some(1_000_003) => "In the Rust SDK, this means that the method takes no deposit.",
        _ if failed.cause == CallCause::WrongWithdrawal.name() => {
            "Try again, or declare the exact amount with --withdraw. An estimate needs a node that hosts the contract, and the \
             amount may have changed since."
        }
        _ => return String::new(),
    };
    format!("\n  {advice}")
}

pub(crate) fn describe_failed_call(failed: &FailedCall) -> String {
    escape(&format!("{} ({})", failed.message, failed.cause))
}

/// Describes one group's phase of a cross-shard transaction.
fn describe_phase(phase: &PhaseView) -> String {
    let (did, means) = match phase.phase {
        Phase::Pending => ("began", "not decided yet"),
        Phase::Committed => ("committed", "as the coordinator"),
        Phase::Failed => ("failed", "no effect in any group"),
        Phase::Aborted => ("aborted", "no effect in any group"),
        Phase::Asked => ("asked", "this node knows of no vote yet"),
        Phase::Prepared => ("prepared", "its keys are locked until the decision"),
        Phase::Refused => ("refused", "nothing is locked"),
        Phase::Applied => ("applied", "visible"),
        Phase::Released => ("released", "nothing is locked"),
        Phase::Precommitted => ("precommitted", "its keys are locked until the decision reaches it"),
        Phase::Appealed => ("appealed", "its keys are locked until the root group decides"),
    };
    let block = phase.height.map_or(String::new(), |height| format!(" in block {height}"));
    format!("{did}{block} ({means})")
}

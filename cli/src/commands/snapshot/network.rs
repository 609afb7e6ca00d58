//! `witan snapshot verify --network`: whether a file suffices to recover the whole network.

use crate::error::CliError;
use crate::output::Output;
use crate::support::maintenance::with_progress;
use serde::Serialize;
use std::path::Path;
use witan_ledger::export::{CutError, Recoverable, RecoveryCheck};
use witan_ledger::snapshot::Part;
use witan_node::maintenance::{SnapshotReport, visit_snapshot};
use witan_types::Genesis;
use witan_types::action::GENERATIONS_PROTOCOL;

#[derive(Serialize)]
struct Report {
    #[serde(flatten)]
    snapshot: SnapshotReport,
    network: Network,
}

/// The network as the snapshot has it.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Network {
    protocol: u32,
    validators: Vec<String>,
    approvers: Vec<String>,
    required_approvals: usize,
    unfinished_moves: usize,
    prepared_transactions: usize,
}

pub(super) fn verify(file: &Path, genesis: &Genesis, output: Output) -> Result<(), CliError> {
    let (mut check, mut keys) = (RecoveryCheck::new(genesis), 0);
    let snapshot = with_progress(output, |report| {
        visit_snapshot::<CliError>(file, genesis, &mut |group, part| {
            if let Part::State(chunk) = &part {
                keys += chunk.entries.len();
                report(&format!("verified {keys} keys"));
            }
            check.add(group, &part).map_err(|error| refusal(file, &error))
        })
    })?;
    let Recoverable { directory, authority, prepared, .. } =
        check.finish().map_err(|error| refusal(file, &error))?;
    let validators = &directory.roster().validators;
    if authority.accounts.iter().all(|account| directory.validators().iter().any(|it| it.key == account.0)) {
        output.note(
            "warning: validator keys approve the recovery, so rotating or losing one can make this snapshot useless. \
             Name operators.",
        );
    }
    let network = Network {
        protocol: directory.roster().protocol,
        validators: validators.iter().map(|it| String::from_utf8_lossy(&it.validator.name).into()).collect(),
        approvers: authority.accounts.iter().map(ToString::to_string).collect(),
        required_approvals: authority.threshold,
        unfinished_moves: directory.active_moves().count(),
        prepared_transactions: prepared,
    };
    let report = Report { snapshot, network };
    output.result(&report, || describe(&report));
    Ok(())
}

fn refusal(file: &Path, error: &CutError) -> CliError {
    let advice = match error {
        CutError::MissingGroup(_) => "hosts every shard (node.follow = \"all\")",
        _ => "has caught up in every group",
    };
    CliError::failed(format!(
        "the network cannot be recovered from {}: {error}. Take a snapshot on a running node that {advice}",
        file.display()
    ))
}

fn describe(Report { snapshot, network }: &Report) -> String {
    let upgrade = if network.protocol < GENERATIONS_PROTOCOL {
        "; recover with --upgrade, or versions and fencing tokens can repeat"
    } else {
        ""
    };
    let lines = [
        super::table(snapshot).to_string(),
        format!("Protocol version: {}{upgrade}", network.protocol),
        format!("Validators: {}", network.validators.join(" ").escape_debug()),
        format!("Approvals: {} of {}", network.required_approvals, network.approvers.join(" ")),
        format!("Unfinished slot moves: {}", network.unfinished_moves),
        format!("Prepared cross-shard transactions: {}", network.prepared_transactions),
        format!("The whole network can be recovered from {}.", snapshot.path.display()),
    ];
    lines.join("\n")
}

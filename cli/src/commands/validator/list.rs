//! `witan validator list`.

use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use crate::support::nodes::Nodes;
use witan_rpc::{GroupMembership, MembershipView, ValidatorEntry, ValidatorState};
use witan_types::Hash;

pub(super) async fn run(context: &Context) -> Result<(), CliError> {
    let view = Nodes::find(context)?.best(context).await?.view;
    context.output.result(&view, || describe(&view));
    Ok(())
}

fn describe(view: &MembershipView) -> String {
    let mut validators = Table::new(["VALIDATOR", "STATE", "GROUPS", "SUPPORTS", "KEY"]);
    for entry in &view.validators {
        let groups: Vec<String> = entry.groups.iter().map(ToString::to_string).collect();
        validators.row([
            entry.validator.name.clone(),
            state(entry),
            if groups.is_empty() { "-".into() } else { groups.join(",") },
            entry.supported_protocol.map_or("-".into(), |version| format!("protocol {version}")),
            Hash(entry.validator.key.0).to_string(),
        ]);
    }
    let mut groups = Table::new(["GROUP", "EPOCH", "ENGINE", "PROTOCOL", "MEMBERS", "CHANGE"]);
    for group in &view.groups {
        groups.row([
            group.group.to_string(),
            group.epoch.to_string(),
            group.engine.to_string(),
            group.protocol.to_string(),
            group.members.join(" "),
            change(group),
        ]);
    }
    format!("{validators}\n{groups}")
}

fn state(entry: &ValidatorEntry) -> String {
    let activity = match (entry.connected, entry.votes) {
        (false, _) => "not connected",
        (true, false) => "not voting",
        (true, true) => "voting",
    };
    match entry.state {
        ValidatorState::Active => activity.into(),
        ValidatorState::Joining => format!("joining, {activity}"),
        ValidatorState::Leaving => format!("leaving, {activity}"),
    }
}

fn change(group: &GroupMembership) -> String {
    match group.awaited.as_slice() {
        _ if group.settled => "none".into(),
        [] => "in progress".into(),
        awaited => format!("waits for {} to catch up", awaited.join(", ")),
    }
}

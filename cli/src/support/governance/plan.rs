//! The plan that a governance command shows to operators.

use crate::context::Context;
use crate::error::CliError;
use crate::output::lines;
use crate::support::nodes::Node;
use crate::support::text::plural;
use serde::Serialize;
use std::collections::BTreeMap;
use witan_ledger::configuration::Roster;
use witan_ledger::directory::Validator;
use witan_planner::{GroupChange, Review};
use witan_rpc::{ValidatorEntry, ValidatorState};
use witan_types::action::MAX_REPAIR_COMMITS;
use witan_types::genesis::GenesisValidator;
use witan_types::{Action, Change, ChangeKind, GroupId, Hash, SlotAssignment, ValidatorIndex};

/// A change, with what it does to each group.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Plan {
    summary: String,
    pub(crate) action: Action,
    /// The configuration version that it creates.
    pub(crate) version: u64,
    /// The hash that operators approve.
    hash: String,
    pub(crate) required_approvals: usize,
    pub(super) groups: Vec<GroupChange>,
    pub(crate) notes: Vec<String>,
    /// False if the network already is as the action wants it.
    #[serde(skip)]
    pub(super) changes: bool,
    #[serde(skip)]
    pub(super) roster: Roster,
    /// The groups that halt until a member restarts with its new node key.
    #[serde(skip)]
    pub(crate) pauses: Vec<GroupId>,
}

impl Plan {
    /// Plans an action on the configuration of `node`, with the checks of [`witan_planner::review`].
    ///
    /// # Errors
    /// If the action is invalid or unsafe.
    pub(crate) fn new(node: &Node, others: &[Node], action: Action, force: bool) -> Result<Plan, CliError> {
        if let Action::AddValidator { validator, .. } | Action::ReplaceValidator { validator, .. } = &action
            && !witan_node::is_node_id(validator.node)
        {
            return Err(CliError::failed(format!(
                "{} is not a node key: copy it from `witan keys list`",
                validator.node
            )));
        }
        let (view, reference) = (&node.view, node.report()?);
        let others = others.iter().map(Node::report).collect::<Result<Vec<_>, _>>()?;
        let Review { roster, groups, notes, pauses } =
            witan_planner::review(&reference, &others, &action, force).map_err(CliError::failed)?;
        let before = reference.roster;
        let changes = match action {
            Action::RestrictSigners { restricted } => restricted != view.restricted_signers,
            Action::AllowSigners { .. }
            | Action::SetQuota { .. }
            | Action::SetOpenBudget { .. }
            | Action::RepairChannels { .. }
            | Action::AllowWriter { .. }
            | Action::OpenPrefix { .. }
            | Action::Recover { .. }
            | Action::StartGeneration { .. }
            | Action::CancelMove { .. }
            | Action::DrainShard { .. }
            | Action::SetRebalancer { .. } => true,
            Action::SetSpares { group, limited, ref places } => {
                let spares = before.validators.iter().filter(|it| places.contains(&it.place));
                let names = limited.then(|| spares.map(|it| Validator::from(it).name).collect::<Vec<_>>());
                node.group(group).is_none_or(|it| it.spares != names)
            }
            Action::MoveSlots { ref ranges } => !ranges.is_empty(),
            Action::AllowFollower { node, allowed } => before.followers.contains(&node) != allowed,
            _ => roster != before,
        };
        let version = view.version.saturating_add(1);
        Ok(Plan {
            summary: describe_action(&action, &view.validators),
            hash: Change { version, kind: ChangeKind::Action(action.clone()) }.hash().to_string(),
            required_approvals: view.authority.threshold.into(),
            groups,
            notes,
            action,
            version,
            changes,
            roster,
            pauses,
        })
    }

    pub(crate) fn change(&self) -> Change {
        Change { version: self.version, kind: ChangeKind::Action(self.action.clone()) }
    }

    /// Prints the plan for people. With `--json` it is part of the result.
    pub(crate) fn print(&self, context: &Context) {
        if !context.output.is_json() {
            context.output.text(&self.describe());
        }
    }

    fn describe(&self) -> String {
        let mut text = vec![format!("Plan: {}", self.summary)];
        let alike =
            |one: &GroupChange, next: &GroupChange| (&one.before, &one.after) == (&next.before, &next.after);
        for changes in self.groups.chunk_by(alike) {
            let Some(GroupChange { before, after, .. }) = changes.first() else { continue };
            let ids: Vec<String> = changes.iter().map(|change| change.group.to_string()).collect();
            let noun = if ids.len() == 1 { "group" } else { "groups" };
            text.push(format!("  {noun} {}", ids.join(", ")));
            text.extend([format!("    now   {before}"), format!("    then  {after}")]);
        }
        text.extend(self.notes.iter().map(|note| format!("  {note}")));
        text.push(format!("  Change {}; approvals required: {}.", self.hash, self.required_approvals));
        lines(text)
    }
}

/// Describes an action in one line. Validators that `validators` lacks are shown by index.
pub(crate) fn describe_action(action: &Action, validators: &[ValidatorEntry]) -> String {
    let name = |place: &ValidatorIndex| {
        let entries = validators.iter().filter(|entry| entry.place == *place);
        let entry = entries.min_by_key(|entry| entry.state == ValidatorState::Leaving);
        entry.map_or_else(|| format!("#{place}"), |entry| entry.validator.name.clone())
    };
    let names = |places: &[ValidatorIndex]| places.iter().map(name).collect::<Vec<_>>().join(" ");
    match action {
        Action::Upgrade { protocol } => format!("raise the protocol version to {protocol}"),
        Action::AddValidator { validator, .. } => format!("add validator {}", identity(validator)),
        Action::RemoveValidator { place, evidence } if *evidence == Hash::default() => {
            format!("remove validator {}", name(place))
        }
        Action::RemoveValidator { place, evidence } => {
            format!("remove validator {} for the equivocation {evidence}", name(place))
        }
        Action::ReplaceValidator { place, validator } => {
            format!("give the seats of validator {} to {}", name(place), identity(validator))
        }
        Action::SetMembers { group, places } => {
            format!("set the members of group {group} to {}", names(places))
        }
        Action::SetSpares { group, limited, places } => describe_spares(*group, *limited, &names(places)),
        Action::SetEngine { group, engine } => format!("set the engine of group {group} to {engine}"),
        Action::Recover { recovery } | Action::StartGeneration { recovery, .. } => format!(
            "recover group {} from block {} ({}), as epoch {}",
            recovery.group, recovery.height, recovery.block_id, recovery.epoch
        ),
        Action::AllowWriter { prefix, account, allowed } => {
            let verb = if *allowed { "grant" } else { "revoke" };
            format!("{verb} write permission under \"{}\" for {account}", prefix.escape_ascii())
        }
        Action::OpenPrefix { prefix } => format!("remove the protection of \"{}\"", prefix.escape_ascii()),
        Action::RestrictSigners { restricted: true } => "admit only allowed signers".into(),
        Action::RestrictSigners { restricted: false } => "admit any signer".into(),
        Action::AllowSigners { accounts, allowed } => {
            let accounts: Vec<String> = accounts.iter().map(ToString::to_string).collect();
            format!("{} signers {}", if *allowed { "allow" } else { "revoke" }, accounts.join(" "))
        }
        Action::SetOpenBudget { bytes_per_minute: 0 } => "remove the budget of unlisted signers".into(),
        Action::SetOpenBudget { bytes_per_minute } => {
            format!("limit unlisted signers to {bytes_per_minute} bytes per shard and minute")
        }
        Action::SetQuota { account, per_minute: 0 } => format!("remove the quota of {account}"),
        Action::SetQuota { account, per_minute } => {
            format!("limit {account} to {} per shard and minute", plural(per_minute, "transaction"))
        }
        Action::AllowFollower { node, allowed } => {
            format!("{} follower {node}", if *allowed { "allow" } else { "revoke" })
        }
        Action::Enrol { group, .. } => format!("request a vote in group {group}"),
        Action::Suspect { group, view, .. } => format!("end view {view} of group {group}"),
        Action::MoveSlots { ranges } | Action::Rebalance { ranges, .. } => {
            format!("move slots: {}", describe_ranges(ranges))
        }
        Action::RepairChannels { group, other, outgoing, incoming, commits } => {
            describe_repair([*group, *other], [*outgoing, *incoming], commits.len())
        }
        Action::CancelMove { id } => format!("cancel move {id}"),
        Action::AddShard { group, .. } => format!("add shard {group}"),
        Action::DrainShard { group, ranges } => {
            format!("retire shard {group}, and move its slots: {}", describe_ranges(ranges))
        }
        Action::SetRebalancer { max_slots: 0, .. } => "revoke the rebalancer".into(),
        Action::SetRebalancer { account, max_slots, interval_seconds } => {
            format!("let {account} move up to {} every {interval_seconds} s", plural(max_slots, "slot"))
        }
    }
}

fn identity(it: &GenesisValidator) -> String {
    format!("{} (key {}, node {})", it.name.escape_debug(), Hash(it.key.0), it.node)
}

fn describe_spares(group: GroupId, limited: bool, names: &str) -> String {
    match (limited, names) {
        (false, _) => format!("let group {group} recruit any validator"),
        (true, "") => format!("let group {group} recruit no spares"),
        (true, names) => format!("limit the spares of group {group} to {names}"),
    }
}

fn describe_repair([group, other]: [GroupId; 2], [outgoing, incoming]: [u64; 2], commits: usize) -> String {
    let shards = format!("between shards {group} and {other}");
    let repair = match (outgoing, incoming) {
        (0, 0) => format!("repair the channels {shards}"),
        _ => format!("repair the channels {shards} (skip to messages {outgoing} and {incoming})"),
    };
    match commits {
        0 => repair,
        MAX_REPAIR_COMMITS => format!("apply {commits} of the prepared transactions {shards}"),
        _ => format!("{repair}, and apply {commits} of their prepared transactions"),
    }
}

fn describe_ranges(ranges: &[SlotAssignment]) -> String {
    let mut counts: BTreeMap<GroupId, usize> = BTreeMap::new();
    ranges.iter().for_each(|it| *counts.entry(it.to).or_default() += (it.first..=it.last).len());
    let parts: Vec<String> = counts.iter().map(|(to, count)| format!("{count} to shard {to}")).collect();
    if parts.is_empty() { "none".into() } else { parts.join(", ") }
}

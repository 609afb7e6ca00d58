//! The effect of an action on each group, and the checks that keep it from stalling or weakening one.

use crate::context::Context;
use crate::error::CliError;
use serde::Serialize;
use std::collections::BTreeMap;
use witan_ledger::Member;
use witan_ledger::configuration::{GroupPlan, Roster};
use witan_ledger::directory::Validator;
use witan_rpc::{MembershipView, ValidatorEntry, ValidatorState};
use witan_types::genesis::GenesisValidator;
use witan_types::{
    Action, Change, ChangeKind, Committee, EngineKind, FIRST_PROTOCOL, GroupId, Hash, SlotAssignment,
    ValidatorIndex, Wire as _,
};

/// A change, with what it does to each group.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::commands) struct Plan {
    summary: String,
    pub(in crate::commands) action: Action,
    /// The configuration version that it creates.
    pub(in crate::commands) version: u64,
    /// The hash that operators approve.
    hash: String,
    pub(in crate::commands) required_approvals: usize,
    pub(super) groups: Vec<GroupChange>,
    pub(in crate::commands) notes: Vec<String>,
    /// False if the network already is as the action wants it.
    #[serde(skip)]
    pub(super) changes: bool,
    #[serde(skip)]
    pub(super) roster: Roster,
}

#[derive(Debug, Serialize)]
pub(super) struct GroupChange {
    pub(super) group: GroupId,
    before: Shape,
    after: Shape,
}

/// A group's engine and members.
#[derive(PartialEq, Debug, Serialize)]
struct Shape {
    engine: EngineKind,
    members: Vec<String>,
    quorum: usize,
    /// The number of faulty members that it survives.
    tolerates: usize,
}

impl Shape {
    fn of(roster: &Roster, group: GroupId, engine: EngineKind) -> Shape {
        let keys = roster.members(group).map(|member| member.validator.key).collect();
        let committee = Committee::new(keys, engine.faults());
        let members = roster.members(group).map(name).collect();
        Shape { engine, members, quorum: committee.quorum(), tolerates: committee.max_faulty() }
    }

    fn describe(&self) -> String {
        let faults = if self.engine.faults().trusts_members() { "crashed" } else { "Byzantine" };
        format!("{} on {}; tolerates {} {faults}", self.engine, self.members.join(" "), self.tolerates)
    }
}

fn name(member: &Member) -> String {
    Validator::from(member).name
}

impl Plan {
    /// Plans an action. `force` accepts a lower fault tolerance.
    ///
    /// # Errors
    /// If the action is invalid or unsafe.
    pub(in crate::commands) fn new(
        view: &MembershipView,
        action: Action,
        force: bool,
    ) -> Result<Plan, CliError> {
        let before = Roster::decode(&view.roster.0)
            .map_err(|error| CliError::failed(format!("cannot decode the node's roster: {error}")))?;
        let roster = match action {
            Action::Upgrade { protocol } if protocol == before.protocol => before.clone(),
            _ => before.after(&action).map_err(CliError::failed)?,
        };
        let changes = match action {
            Action::RestrictSigners { restricted } => restricted != view.restricted_signers,
            Action::AllowSigners { .. }
            | Action::SetQuota { .. }
            | Action::AllowWriter { .. }
            | Action::OpenPrefix { .. }
            | Action::Recover { .. }
            | Action::CancelMove { .. }
            | Action::DrainShard { .. }
            | Action::SetRebalancer { .. } => true,
            Action::MoveSlots { ref ranges } => !ranges.is_empty(),
            Action::AllowFollower { node, allowed } => before.followers.contains(&node) != allowed,
            _ => roster != before,
        };
        let change = |(old, new): (&GroupPlan, &GroupPlan)| {
            let group = old.group;
            let is_same = old.engine == new.engine && before.members(group).eq(roster.members(group));
            let (before, after) =
                (Shape::of(&before, group, old.engine), Shape::of(&roster, group, new.engine));
            (!is_same).then_some(GroupChange { group, before, after })
        };
        let version = view.version.saturating_add(1);
        let mut plan = Plan {
            summary: describe_action(&action, &view.validators),
            hash: Change { version, kind: ChangeKind::Action(action.clone()) }.hash().to_string(),
            required_approvals: view.authority.threshold.into(),
            groups: before.groups.iter().zip(&roster.groups).filter_map(change).collect(),
            notes: Vec::new(),
            action,
            version,
            changes,
            roster,
        };
        match plan.action {
            Action::Upgrade { protocol } if changes => plan.check_support(view, protocol)?,
            // The operators state who survives.
            Action::Recover { .. } => {}
            Action::AddShard { group, engine, .. } => plan.check_new_shard(view, group, engine)?,
            _ => plan.check_groups(view, force)?,
        }
        Ok(plan)
    }

    pub(in crate::commands) fn change(&self) -> Change {
        Change { version: self.version, kind: ChangeKind::Action(self.action.clone()) }
    }

    fn check_support(&mut self, view: &MembershipView, protocol: u32) -> Result<(), CliError> {
        let names = |is_meant: &dyn Fn(&ValidatorEntry) -> bool| {
            let meant = view.validators.iter().filter(|entry| is_meant(entry));
            meant.map(|entry| entry.validator.name.as_str()).collect::<Vec<_>>().join(", ")
        };
        let old = names(&|it| it.connected && it.supported_protocol.unwrap_or(FIRST_PROTOCOL) < protocol);
        if !old.is_empty() {
            return Err(CliError::failed(format!(
                "protocol version {protocol} is not supported by {old}: install a release that supports it there first"
            )));
        }
        let unknown = names(&|it| !it.connected);
        if !unknown.is_empty() {
            self.notes.push(format!("Not connected, so their release is unknown: {unknown}."));
        }
        self.notes.push(format!(
            "Nodes and verifiers need a release that supports version {protocol} from then on. There is no way back."
        ));
        Ok(())
    }

    fn check_new_shard(
        &mut self,
        view: &MembershipView,
        group: GroupId,
        engine: EngineKind,
    ) -> Result<(), CliError> {
        let shape = Shape::of(&self.roster, group, engine);
        let votes = |member: &&Member| {
            view.validators.iter().any(|it| it.validator.key == member.validator.key && it.votes)
        };
        let live = self.roster.members(group).filter(votes).count();
        // A primary-backup shard makes its first block with all members.
        let needed = if engine.has_views() { shape.members.len() } else { shape.quorum };
        if live < needed {
            return Err(CliError::failed(format!(
                "refused: shard {group} would need {needed} voting members and have {live}. Start the others first"
            )));
        }
        self.notes.push(format!("It runs {}.", shape.describe()));
        Ok(())
    }

    fn check_groups(&mut self, view: &MembershipView, force: bool) -> Result<(), CliError> {
        for GroupChange { group, before, after } in &self.groups {
            // A joiner takes its seat only once it runs, so it counts as live.
            let is_down = |member: &&Member| {
                let mut seated = view.validators.iter().filter(|it| it.groups.contains(group));
                seated.any(|it| it.validator.key == member.validator.key && !it.votes)
            };
            let down: Vec<String> = self.roster.members(*group).filter(is_down).map(name).collect();
            let live = after.members.len().saturating_sub(down.len());
            if live < after.quorum {
                return Err(CliError::failed(format!(
                    "refused: group {group} would need {} voting members and have {live}; not voting: {}. \
                     Start or remove those first",
                    after.quorum,
                    down.join(", ")
                )));
            }
            if after.engine.faults().trusts_members() && !before.engine.faults().trusts_members() {
                self.notes.push(format!(
                    "One Byzantine member could then corrupt group {group} and forge its proofs."
                ));
            }
            if after.engine == before.engine && after.tolerates < before.tolerates && !force {
                return Err(CliError::failed(format!(
                    "refused: this lowers the fault tolerance of group {group} from {} to {}. Add a validator first, \
                     or pass --force",
                    before.tolerates, after.tolerates
                )));
            }
        }
        Ok(())
    }

    /// Prints the plan for people. With `--json` it is part of the result.
    pub(in crate::commands) fn print(&self, context: &Context) {
        if !context.output.is_json() {
            context.output.text(&self.describe());
        }
    }

    fn describe(&self) -> String {
        let mut text = format!("Plan: {}\n", self.summary);
        let alike =
            |one: &GroupChange, next: &GroupChange| (&one.before, &one.after) == (&next.before, &next.after);
        for changes in self.groups.chunk_by(alike) {
            let Some(GroupChange { before, after, .. }) = changes.first() else { continue };
            let ids: Vec<String> = changes.iter().map(|change| change.group.to_string()).collect();
            let noun = if ids.len() == 1 { "group" } else { "groups" };
            text += &format!(
                "  {noun} {}\n    now   {}\n    then  {}\n",
                ids.join(", "),
                before.describe(),
                after.describe()
            );
        }
        self.notes.iter().for_each(|note| text += &format!("  {note}\n"));
        text + &format!("  Change {}; approvals required: {}.", self.hash, self.required_approvals)
    }
}

/// Describes an action in one line. Validators that `validators` lacks are shown by index.
pub(in crate::commands) fn describe_action(action: &Action, validators: &[ValidatorEntry]) -> String {
    let name = |place: &ValidatorIndex| {
        let entries = validators.iter().filter(|entry| entry.place == *place);
        let entry = entries.min_by_key(|entry| entry.state == ValidatorState::Leaving);
        entry.map_or_else(|| format!("#{place}"), |entry| entry.validator.name.clone())
    };
    let identity = |it: &GenesisValidator| {
        format!("{} (key {}, node {})", it.name.escape_debug(), Hash(it.key.0), it.node)
    };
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
            format!(
                "set the members of group {group} to {}",
                places.iter().map(name).collect::<Vec<_>>().join(" ")
            )
        }
        Action::SetEngine { group, engine } => format!("set the engine of group {group} to {engine}"),
        Action::Recover { recovery } => format!(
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
        Action::SetQuota { account, per_minute: 0 } => format!("remove the quota of {account}"),
        Action::SetQuota { account, per_minute } => {
            format!("limit {account} to {per_minute} transactions per shard and minute")
        }
        Action::AllowFollower { node, allowed } => {
            format!("{} follower {node}", if *allowed { "allow" } else { "revoke" })
        }
        Action::Enrol { group, .. } => format!("request a vote in group {group}"),
        Action::Suspect { group, view, .. } => format!("end view {view} of group {group}"),
        Action::MoveSlots { ranges } | Action::Rebalance { ranges, .. } => {
            format!("move slots: {}", describe_ranges(ranges))
        }
        Action::CancelMove { id } => format!("cancel move {id}"),
        Action::AddShard { group, .. } => format!("add shard {group}"),
        Action::DrainShard { group, ranges } => {
            format!("retire shard {group}, and move its slots: {}", describe_ranges(ranges))
        }
        Action::SetRebalancer { max_slots: 0, .. } => "revoke the rebalancer".into(),
        Action::SetRebalancer { account, max_slots, interval_seconds } => {
            format!("let {account} move up to {max_slots} slots every {interval_seconds} s")
        }
    }
}

fn describe_ranges(ranges: &[SlotAssignment]) -> String {
    let mut counts: BTreeMap<GroupId, usize> = BTreeMap::new();
    ranges.iter().for_each(|it| *counts.entry(it.to).or_default() += (it.first..=it.last).len());
    let parts: Vec<String> = counts.iter().map(|(to, count)| format!("{count} to shard {to}")).collect();
    if parts.is_empty() { "none".into() } else { parts.join(", ") }
}

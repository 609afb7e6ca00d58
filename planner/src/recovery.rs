//! Recovery: the next step that restarts groups without a quorum from their highest sealed blocks.
//!
//! Every step follows from the reports alone, so an interrupted recovery resumes, and operators on different machines
//! arrive at the same plan.

mod base;
mod branches;
mod members;
mod neighbours;
mod numbers;
mod survey;

pub use branches::{Assumption, Uptake, assumptions};
pub use survey::{is_sealing, is_settled, stalled_groups};

use crate::{Refusal, Report};
use survey::{Group, Host, Survey};
use witan_types::action::GENERATIONS_PROTOCOL;
use witan_types::genesis::GenesisValidator;
use witan_types::{Action, EngineKind, Epoch, GroupId, NodeId, Recovery};

/// What an operator asks for. In [`recover_all`], the members, engine and epoch are those of the root group.
#[derive(Clone, Debug, Default)]
pub struct Request {
    /// The operator's clock, in Unix milliseconds.
    pub now_ms: u64,
    /// The names of the new members. If empty, the validators that host the group.
    pub members: Vec<String>,
    /// The new engine, if it changes.
    pub engine: Option<EngineKind>,
    /// The new epoch's number, if the operator chooses it.
    pub epoch: Option<Epoch>,
    /// New keys for the validators of these names.
    pub replacements: Vec<GenesisValidator>,
    /// Whether to raise a protocol version that has no generations.
    pub upgrade: bool,
    /// Whether to proceed although nodes are missing or clocks differ.
    pub force: bool,
    /// Whether the operator's list of nodes might be incomplete. `true` **refuses** a plan if the list omits a connected
    /// member, unless `force` is set. `false` only warns.
    pub may_omit_nodes: bool,
    /// The nodes that were asked and did not respond.
    pub silent: Vec<String>,
    /// The actions that other operators have signed. The plan takes the generation of one that is otherwise the same.
    pub proposed: Vec<Action>,
}

/// What operators do next.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// Approve this recovery: by a certificate for the root group, by transactions for a shard.
    Recover(Box<RecoveryPlan>),
    /// Approve an [`Action::Upgrade`].
    Upgrade,
    /// Collect new reports later, for this reason.
    Wait(String),
    /// Nothing: every group has a quorum.
    Done,
}

/// The recovery of one group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecoveryPlan {
    /// The action that operators approve.
    pub action: Action,
    /// Its base block, epoch and members.
    pub recovery: Recovery,
    /// The generation that it starts, from protocol version 6.
    pub generation: Option<u32>,
    /// A node that has sealed the base block.
    pub holder: NodeId,
    /// What is kept and lost, and warnings.
    pub notes: Vec<String>,
}

/// The next step of one group's recovery. It replaces an earlier recovery that has not got a quorum.
///
/// # Errors
/// If the group needs no recovery, or none is safe.
pub fn recover_group(reports: &[Report], group: GroupId, request: &Request) -> Result<Step, Refusal> {
    let survey = Survey::complete(reports, request)?;
    let group = survey.group(group)?;
    if let Some(host) = group.quorum_witness() {
        return Err(Refusal::HasQuorum { group: group.id, node: host.report.name.clone() });
    }
    if let Some(host) = group.successor() {
        return Err(Refusal::FailsOver { group: group.id, node: host.report.name.clone() });
    }
    base::find(&group)?;
    let step = step(&group, request, None)?;
    // No shard can be recovered before the root group.
    if group.id != GroupId::ROOT && !request.force {
        neighbours::require_witnesses(&group)?;
    }
    Ok(step)
}

/// The next step of the recovery of every group that lacks a quorum: first the root group, then each shard.
///
/// # Errors
/// If some group cannot be recovered safely. The shards' blocks are checked before the root group is touched.
pub fn recover_all(reports: &[Report], request: &Request) -> Result<Step, Refusal> {
    let survey = Survey::complete(reports, request)?;
    let root = survey.group(GroupId::ROOT)?;
    let shards = || survey.groups().filter(|group| group.id != GroupId::ROOT);
    if root.quorum_witness().is_none() {
        if let Some(reason) = root.delay(request.force) {
            return Ok(Step::Wait(reason));
        }
        for shard in shards().filter(|it| it.quorum_witness().is_none() && !it.hosts.is_empty()) {
            base::find(&shard)?;
        }
        return step(&root, request, None);
    }
    if root.is_changing() {
        return Ok(root_is_changing());
    }
    // Shards whose missing members may have acted on lost blocks go first, and no other goes without them.
    let (doubtful, others): (Vec<_>, Vec<_>) =
        shards().partition(|shard| !request.force && neighbours::unseen_members(shard).is_some());
    let mut first = None;
    for shard in &doubtful {
        match shard_step(shard, request, root.latest.generation)? {
            wait @ Step::Wait(_) => return Ok(wait),
            step => first = first.or(Some(step)),
        }
    }
    if let Some(step) = first {
        return Ok(step);
    }
    let mut otherwise = Ok(Step::Done);
    for shard in &others {
        // A shard that is starting, lacks a signer or is beyond recovery must not keep the others down.
        let may_skip = shard.delay(request.force).is_some() || !shard.without_signer(|_| true).is_empty();
        match shard_step(shard, request, root.latest.generation) {
            Ok(Step::Done) => {}
            Ok(wait @ Step::Wait(_)) if may_skip => otherwise = otherwise.and(Ok(wait)),
            Ok(step) => return Ok(step),
            Err(refusal) => otherwise = otherwise.and(Err(refusal)),
        }
    }
    if otherwise == Ok(Step::Done) {
        members::require_replaced(survey.reference, request)?;
    }
    otherwise
}

/// The next step of one shard in [`recover_all`].
fn shard_step(shard: &Group<'_>, request: &Request, root_generation: u32) -> Result<Step, Refusal> {
    if let Some(reason) = shard.delay(request.force) {
        return Ok(Step::Wait(reason));
    } else if shard.quorum_witness().is_some() {
        return Ok(Step::Done);
    }
    let members = members::planned(shard, request)?;
    step(shard, &Request { members, engine: None, epoch: None, ..request.clone() }, Some(root_generation))
}

/// A group's recovery as if no step had to precede it, for a dry run. Those steps may change its epoch.
///
/// # Errors
/// If it is not safe.
pub fn preview(reports: &[Report], group: GroupId, request: &Request) -> Result<RecoveryPlan, Refusal> {
    plan(&Survey::complete(reports, request)?.group(group)?, request, None)
}

fn root_is_changing() -> Step {
    Step::Wait("the root group has not sealed its latest change".into())
}

/// `shared` is a generation that the group takes if it can.
fn step(group: &Group<'_>, request: &Request, shared: Option<u32>) -> Result<Step, Refusal> {
    let is_shard = group.id != GroupId::ROOT;
    let root = group.survey.group(GroupId::ROOT)?;
    if is_shard && root.quorum_witness().is_none() {
        return Err(Refusal::RootStalled);
    } else if is_shard && root.is_changing() {
        return Ok(root_is_changing());
    } else if let Some(host) = group.uncounted_voter() {
        return Ok(Step::Wait(format!("{} has not reached the root group's recovery", host.report.name)));
    }
    // An upgrade cannot be undone, so it follows the checks.
    let plan = plan(group, request, shared)?;
    // Such a node may hold later seals behind a gap, and would pass the base once it has fetched the rest.
    let base = plan.recovery.height;
    let straddler = group.hosts.iter().find(|it| it.replica.sealed_height < base && it.replica.height > base);
    if let Some(host) = straddler.filter(|_| !request.force) {
        return Ok(Step::Wait(format!("{} is fetching seals of group {}", host.report.name, group.id)));
    }
    if let Some(other) = neighbours::lagging(group).filter(|_| !request.force) {
        return Ok(Step::Wait(format!("no responding node has caught up with group {other}")));
    }
    if !request.force {
        base::require_kept_inputs(group, base::find(group)?)?;
    }
    if let Some(reason) = missing_signers(group, &plan.recovery).filter(|_| !request.force) {
        return Ok(Step::Wait(reason));
    }
    let (needed, current) = (plan.action.protocol(), group.survey.reference.roster.protocol);
    match is_shard && current < needed {
        true if request.upgrade => Ok(Step::Upgrade),
        true => Err(Refusal::NeedsUpgrade { needed, current }),
        false if plan.generation.is_some() && numbers::is_early(group, request) => {
            Ok(Step::Wait("the clock has not reached the next generation".into()))
        }
        false => Ok(Step::Recover(Box::new(plan))),
    }
}

/// Members without their signers would not sign in the new epoch either, and the group may need no recovery once they do.
fn missing_signers(group: &Group<'_>, recovery: &Recovery) -> Option<String> {
    let names = group.without_signer(|node| recovery.members.iter().any(|it| it.validator.node == node));
    let (is_missing, names, id) = (!names.is_empty(), names.join(", "), group.id);
    is_missing.then(|| {
        format!("no signer is available to {names}: start it, or run `witan chain recover --group {id}` with other --members")
    })
}

fn plan(group: &Group<'_>, request: &Request, shared: Option<u32>) -> Result<RecoveryPlan, Refusal> {
    if request.may_omit_nodes && !request.force {
        members::require_reports(group)?;
    }
    let (base, roster) = (base::find(group)?, &group.survey.reference.roster);
    let (members, member_notes) = members::choose(group, request)?;
    let engine = request.engine.unwrap_or(group.latest.engine);
    let recovery = |generation: Option<u32>| -> Result<Recovery, Refusal> {
        Ok(Recovery {
            group: group.id,
            epoch: numbers::epoch(group, request, generation)?,
            engine,
            height: base.replica.sealed_height,
            block_id: base.replica.sealed_block_id,
            members: members.clone(),
        })
    };
    let generation = if request.upgrade || roster.protocol >= GENERATIONS_PROTOCOL {
        group.survey.require_generations()?;
        let proposals = request.proposed.iter().filter_map(Action::recovery);
        let same = proposals.filter(|&(theirs, it)| it > 0 && recovery(Some(it)).as_ref() == Ok(theirs));
        Some(numbers::generation(group, request, &same.map(|(_, it)| it).collect::<Vec<_>>(), shared)?)
    } else if base::contradicts_pending(group, base) {
        return Err(Refusal::NeedsUpgrade { needed: GENERATIONS_PROTOCOL, current: roster.protocol });
    } else if group.id == GroupId::ROOT && engine.protocol() > roster.protocol {
        return Err(Refusal::NeedsUpgrade { needed: engine.protocol(), current: roster.protocol });
    } else {
        None
    };
    let recovery = recovery(generation)?;
    let action = Action::recover(recovery.clone(), generation.unwrap_or(0));
    roster.after(&action).map_err(Refusal::Invalid)?;
    let mut notes = [losses(group, base), member_notes, consequences(group, generation)].concat();
    notes.extend(missing_signers(group, &recovery).map(|reason| format!("Warning: {reason}.")));
    if group.id != GroupId::ROOT {
        notes.extend(neighbours::doubts(group).map(|(other, members)| {
            format!("Warning: keep {members} stopped until group {other} is recovered too.")
        }));
    }
    if request.force {
        notes.push(
            "Warning: --force may hide that another group has acted on a lost block. The two then need \
             `witan chain repair`, and transactions may stay half applied. Keep a snapshot from before the loss: \
             only that makes them whole."
                .into(),
        );
    }
    Ok(RecoveryPlan { action, recovery, generation, holder: base.report.node, notes })
}

fn losses(group: &Group<'_>, base: Host<'_>) -> Vec<String> {
    let (height, holder) = (base.replica.sealed_height, &base.report.name);
    let unsealed = group.hosts.iter().filter(|host| host.replica.height > height);
    let lost = unsealed.map(|host| host.replica.unsealed_transactions).max().unwrap_or(0);
    let mut notes = vec![
        format!("Kept: every block up to {height}, which {holder} has sealed."),
        format!(
            "Lost: all later blocks. The responding nodes know of {lost} committed transactions in them."
        ),
        "Lost: any block that only the missing members hold, even a sealed one.".into(),
        "Cross-shard transactions resume, and release their locks.".into(),
        "Lost transactions can execute again until they expire. Subscribers must read the state again."
            .into(),
    ];
    let hosting = group.survey.reports.iter().filter(|report| report.replica(group.id).is_some());
    for report in hosting.filter(|it| group.hosts.iter().all(|host| host.report.node != it.node)) {
        notes.push(format!(
            "{} is left out: an earlier recovery discarded blocks that it holds.",
            report.name
        ));
    }
    if height == 0 {
        notes.push(format!(
            "Warning: group {} restarts empty. If a snapshot has its keys, restore that one instead.",
            group.id
        ));
    }
    if !base.replica.is_current {
        notes.push(format!(
            "Warning: peers of {holder} report later sealed blocks. Name those nodes with --rpc."
        ));
    }
    notes
}

fn consequences(group: &Group<'_>, generation: Option<u32>) -> Vec<String> {
    let mut notes = vec![match generation {
        Some(generation) => {
            format!("Generation {generation} starts: new versions and fencing tokens exceed all lost ones.")
        }
        None => format!(
            "Warning: versions and fencing tokens can repeat. To prevent that, pass --upgrade, which raises the protocol \
             version to {GENERATIONS_PROTOCOL}."
        ),
    }];
    if generation.is_some() && group.survey.reference.roster.protocol < GENERATIONS_PROTOCOL {
        notes.push(format!(
            "The protocol version rises to {GENERATIONS_PROTOCOL}, which nodes and verifiers must support. There is no way back."
        ));
    }
    if group.id == GroupId::ROOT {
        notes.push("Verifiers need a new checkpoint for later epochs.".into());
        notes
            .push("Operators, signers, followers and keys that a lost block revoked are valid again.".into());
        notes.push(
            "Keep every missing node stopped until it is restored: it serves lost blocks unless it learns of this recovery."
                .into(),
        );
        if !group.is_witnessed() {
            notes.extend(group.survey.groups().filter(|it| it.quorum_witness().is_some()).map(|it| {
                format!(
                    "Group {} has a quorum and keeps its generation. If its members lost their data, first rebuild \
                     their homes with `witan snapshot restore`, or its versions can repeat.",
                    it.id
                )
            }));
            notes.push(
                "Too few consensus logs survive to rule out that this epoch number was used before. Rotate all validator \
                 keys afterwards."
                    .into(),
            );
        }
    } else if generation.is_some() {
        notes.push(
            "The shard's unfinished slot moves are cancelled, unless their target already serves.".into(),
        );
    }
    notes
}

#[cfg(test)]
mod tests;

//! A recovery's generation and epoch. Both must exceed those of the lost blocks, which no restored ledger knows.

use super::Request;
use super::survey::Group;
use crate::Refusal;
use witan_types::action::{GENERATIONS_PROTOCOL, REPAIRS_PROTOCOL};
use witan_types::generation::{MAX_RECOVERY_EPOCH, at, first_epoch};
use witan_types::{Epoch, GroupId};

/// The tolerated difference between two clocks.
const MAX_SKEW_SECONDS: u32 = 60;
/// The most that used generations may be ahead of a correct clock. The IDs of planned moves lead it by up to 128 s.
const MAX_LEAD_SECONDS: u32 = 128 + MAX_SKEW_SECONDS;
/// The time that operators have to sign a plan.
const MAX_PLAN_AGE_SECONDS: u32 = 24 * 60 * 60;
/// The fewest epochs that the root group skips if some may be unknown. It cannot take its number from the clock, because released
/// verifiers accept only small ones. Without generations, this is also the most that execution lets it skip.
const ROOT_SKIP: u64 = 64;
/// The number of lost epochs beyond which a single node's word is not taken.
const MAX_LOST_EPOCHS: u64 = 4096;

fn lowest_generation(group: &Group<'_>) -> u32 {
    let known = group.hosts.iter().map(|host| host.replica.highest_generation.saturating_add(1));
    known.fold(group.latest.min_generation, u32::max)
}

/// Whether the clock has yet to reach the next generation. If it were used early, a later restore could draw it again.
pub(super) fn is_early(group: &Group<'_>, request: &Request) -> bool {
    (1..=MAX_LEAD_SECONDS).contains(&lowest_generation(group).saturating_sub(at(request.now_ms)))
}

/// Chooses the generation: one that other operators have `proposed`, else the `shared` one, else the current time.
pub(super) fn generation(
    group: &Group<'_>,
    request: &Request,
    proposed: &[u32],
    shared: Option<u32>,
) -> Result<u32, Refusal> {
    let (own, lowest) = (at(request.now_ms), lowest_generation(group));
    let clocks: Vec<u64> = group.survey.reports.iter().filter_map(|report| report.now_ms).collect();
    let network = witan_ledger::median(&clocks).map_or(own, at);
    let now = match (own.abs_diff(network), lowest.saturating_sub(own)) {
        (0..=MAX_SKEW_SECONDS, 0..=MAX_LEAD_SECONDS) => own.max(network).max(lowest),
        _ if request.force => own.max(lowest),
        (skew, lead) => return Err(Refusal::ClockSkew(skew.max(lead).into())),
    };
    let timely = now.saturating_sub(MAX_PLAN_AGE_SECONDS).max(lowest)..=now.saturating_add(MAX_SKEW_SECONDS);
    // Operators who proposed at the same time converge on the lowest.
    match (proposed.iter().copied().filter(|it| timely.contains(it)).min(), proposed.first()) {
        (Some(generation), _) => Ok(generation),
        (None, Some(&generation)) if group.id == GroupId::ROOT => {
            Err(Refusal::UntimelyGeneration { generation, now })
        }
        (None, _) => Ok(shared.filter(|it| timely.contains(it)).unwrap_or(now)),
    }
}

/// Chooses an epoch above all in which a reachable node has signed, and above those that may be lost without a trace.
pub(super) fn epoch(group: &Group<'_>, request: &Request, generation: Option<u32>) -> Result<Epoch, Refusal> {
    let (id, latest, reference) = (group.id, group.latest.epoch, group.survey.reference);
    // Abandoned replicas have signed too. Lost members may have entered a root epoch that only an unsealed block lists.
    let used = group.survey.reports.iter().filter_map(|it| {
        let listed = it.group(id).filter(|_| id == GroupId::ROOT).map_or(latest, |root| root.epoch);
        Some((it.replica(id)?.highest_epoch.max(listed), &it.name))
    });
    let (reported, node) = used.max().ok_or(Refusal::NoHost(id))?;
    let highest = reported.max(latest);
    let plausible = match id {
        GroupId::ROOT => latest,
        _ => latest.max(first_epoch(at(request.now_ms).saturating_add(MAX_SKEW_SECONDS))),
    };
    // Other shards stop a broken channel only if the epoch's number shows a new generation.
    let may_break = request.force && id != GroupId::ROOT && reference.roster.protocol >= REPAIRS_PROTOCOL;
    let lowest = first_epoch(generation.filter(|_| may_break).unwrap_or(0));
    let epoch = match request.epoch {
        Some(epoch) if epoch <= highest => return Err(Refusal::EpochUsed { group: id, highest }),
        Some(epoch) if epoch < lowest => {
            return Err(Refusal::Invalid(format!(
                "a forced recovery needs epoch {lowest} or later: omit --epoch"
            )));
        }
        Some(epoch) => epoch,
        None if highest > after(plausible, MAX_LOST_EPOCHS) => {
            return Err(Refusal::ImplausibleEpoch { group: id, epoch: highest, node: node.clone() });
        }
        None => after(highest, 0).max(beyond_lost_epochs(group, highest, generation)),
    };
    let old_limit = after(latest, if id == GroupId::ROOT { ROOT_SKIP } else { 0 });
    if epoch > MAX_RECOVERY_EPOCH {
        Err(Refusal::Invalid(format!("a recovery's epoch is at most {MAX_RECOVERY_EPOCH}")))
    } else if generation.is_none() && epoch > old_limit {
        Err(Refusal::NeedsUpgrade { needed: GENERATIONS_PROTOCOL, current: reference.roster.protocol })
    } else {
        Ok(epoch)
    }
}

fn beyond_lost_epochs(group: &Group<'_>, highest: Epoch, generation: Option<u32>) -> Epoch {
    match (group.id, generation) {
        (GroupId::ROOT, _) if group.is_witnessed() => highest,
        // Two restores of one snapshot then rarely share a number.
        (GroupId::ROOT, Some(generation)) => after(highest, ROOT_SKIP + u64::from(generation) % ROOT_SKIP),
        // The other half is left for further attempts.
        (GroupId::ROOT, None) => after(group.latest.epoch, ROOT_SKIP / 2),
        (_, Some(generation)) => first_epoch(generation),
        (_, None) => highest,
    }
}

fn after(epoch: Epoch, skipped: u64) -> Epoch {
    Epoch(epoch.0.saturating_add(skipped).saturating_add(1))
}

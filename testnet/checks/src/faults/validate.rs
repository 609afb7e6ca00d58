//! Validation of a fault against a network, shared by scenario files and the CLI.

use super::theory::Setting;
use super::{DiskTrouble, Fault, Line, Who};
use std::collections::BTreeSet;
use std::time::Duration;
use witan_replica::attack::Attack;
use witan_rpc::methods::MAX_FAULT_DELAY_MS;
use witan_types::GroupId;

/// The maximum link or disk delay that nodes accept.
const MAX_DELAY: Duration = Duration::from_millis(MAX_FAULT_DELAY_MS);

impl Fault {
    /// Validates the fault against a network.
    ///
    /// # Errors
    /// Returns a user-facing description of the problem.
    pub fn sense(&self, setting: &Setting) -> Result<(), String> {
        known(setting, &self.named())?;
        match self {
            Fault::Kill { nodes } | Fault::Pause { nodes } | Fault::Isolate { nodes } => named(nodes),
            Fault::Clock { nodes, .. } => named(nodes),
            Fault::Disk { nodes, trouble } => {
                match trouble {
                    DiskTrouble::Slow(delay) if delay.is_zero() => {
                        return Err("the delay of a slow disk must be more than 0s".into());
                    }
                    DiskTrouble::Slow(delay) => bounded(delay.0)?,
                    DiskTrouble::Full | DiskTrouble::FailSync => {}
                }
                named(nodes)
            }
            Fault::Partition { sides, .. } => {
                let all: Vec<Who> = sides.concat();
                let once = all.iter().collect::<BTreeSet<_>>().len() == all.len();
                let some = sides.len() >= 2 && sides.iter().all(|side| !side.is_empty());
                let why = "a partition needs at least two non-empty sides with no node in common, such as n0,n1 n2,n3";
                if once && some { Ok(()) } else { Err(why.into()) }
            }
            Fault::Link { from, to, line } => self.validate_link(from, to, line),
            Fault::Twin { node, audience } => {
                named(audience)?;
                member(setting, *node)?;
                let others = audience.iter().all(|who| who.place().is_some() && who != node);
                if others {
                    Ok(())
                } else {
                    Err("the audience of a twin must list other nodes by name, such as n0".into())
                }
            }
            Fault::Byzantine { behaviour: Attack::Twin, .. } => {
                Err("twin is a separate kind of fault, with a node and an audience".into())
            }
            Fault::Byzantine { behaviour: Attack::Forget, .. } => {
                Err("the forget attack exists only in `witan sim run --byzantine=forget`".into())
            }
            Fault::Byzantine { behaviour: Attack::WithholdBatches, .. } => {
                Err("the withhold-batches attack exists only in `witan sim run --byzantine=withhold-batches`"
                    .into())
            }
            Fault::Byzantine { behaviour: Attack::SlowLeader, .. } => {
                Err("slow leaders exist only in `witan sim run --byzantine=slow-leader`".into())
            }
            Fault::Byzantine { node, .. } => member(setting, *node),
            Fault::TwoPhase { from, to } => {
                let there = |group: &GroupId| setting.groups.iter().any(|members| members.group == *group);
                if from != to && there(from) && there(to) {
                    return Ok(());
                }
                Err(format!("groups {from} and {to} must be two different groups of this network"))
            }
        }
    }

    fn validate_link(&self, from: &[Who], to: &[Who], line: &Line) -> Result<(), String> {
        if *line == Line::default() {
            return Err(
                "the link fault has no effect: set a delay, jitter, loss, duplication, reordering or bandwidth"
                    .into(),
            );
        }
        let shares = [line.loss_percent, line.duplicate_percent, line.reorder_percent];
        if let Some(share) = shares.into_iter().find(|share| *share > 100) {
            return Err(format!("{share} percent is out of range: use at most 100"));
        }
        bounded(line.delay.0)?;
        bounded(line.jitter.0)?;
        if self.follows_leaders() {
            let only_late = Line { delay: line.delay, ..Line::default() };
            let all_lead = from.iter().all(|who| who.place().is_none());
            if *line != only_late || !to.is_empty() || !all_lead {
                let why = "a link fault from a leader supports only a delay, and applies to all receivers";
                return Err(why.into());
            }
        }
        named(from)
    }
}

fn named(targets: &[Who]) -> Result<(), String> {
    if targets.is_empty() {
        Err("the fault has no target: specify a node, such as n0".into())
    } else {
        Ok(())
    }
}

fn bounded(span: Duration) -> Result<(), String> {
    if span <= MAX_DELAY {
        Ok(())
    } else {
        Err(format!("{} s is too long: use at most {} s", span.as_secs(), MAX_DELAY.as_secs()))
    }
}

fn known(setting: &Setting, targets: &[Who]) -> Result<(), String> {
    for who in targets {
        match who {
            Who::Node(index) if *index >= setting.nodes => {
                let last = setting.nodes.saturating_sub(1);
                return Err(format!("there is no node {who}: the nodes are n0 to n{last}"));
            }
            Who::Leader(group) if !setting.groups.iter().any(|members| members.group == *group) => {
                return Err(format!("there is no group {group}"));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Requires the target of a Byzantine or twin fault to be a validator given by name.
fn member(setting: &Setting, node: Who) -> Result<(), String> {
    let Some(index) = node.place() else {
        return Err(format!("{node}: a Byzantine or twin fault needs a node name, such as n2"));
    };
    let votes = setting.groups.iter().any(|members| members.places.contains(&index));
    if votes {
        Ok(())
    } else {
        Err(format!("{node} is not a validator, so it cannot be Byzantine or have a twin"))
    }
}

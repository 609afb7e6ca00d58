//! Translation of a fault into per-node `fault_set` effects.

use crate::local::NodeEntry;
use std::collections::BTreeSet;
use witan_checks::faults::{DiskTrouble, Fault, Reach, Who};
use witan_checks::millis;
use witan_replica::attack::Attack;
use witan_rpc::{BadLine, CutDirection, FaultEffect, Lie};

/// An effect to apply to one node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct OnNode {
    /// The name of a node or twin.
    pub(super) name: String,
    pub(super) effect: FaultEffect,
}

/// Returns the per-node effects of a resolved fault. Faults applied by signal have none.
pub(super) fn on_nodes(fault: &Fault, nodes: &[NodeEntry], twin: Option<&str>) -> Vec<OnNode> {
    let names: Vec<String> = nodes.iter().map(|node| node.name.clone()).collect();
    let mut on = by_name(fault, &names, twin);
    // Nodes know only validators by name, so peers are identified by node id.
    let id = |name: &mut String| {
        if let Some(node) = nodes.iter().find(|node| node.name == *name) {
            name.clone_from(&node.node_id);
        }
    };
    for OnNode { effect, .. } in &mut on {
        match effect {
            FaultEffect::Network { drop, .. } => drop.iter_mut().for_each(id),
            FaultEffect::Line { nodes: Some(nodes), .. } => nodes.iter_mut().for_each(id),
            _ => {}
        }
    }
    on
}

fn by_name(fault: &Fault, names: &[String], twin: Option<&str>) -> Vec<OnNode> {
    let name = |index: u16| names.get(usize::from(index)).cloned().unwrap_or_default();
    let named =
        |targets: &[Who]| targets.iter().filter_map(|who| who.place()).map(name).collect::<Vec<String>>();
    let each = |targets: &[Who], effect: FaultEffect| {
        let on = |name: String| OnNode { name, effect: effect.clone() };
        named(targets).into_iter().map(on).collect::<Vec<_>>()
    };
    match fault {
        Fault::Kill { .. } | Fault::Pause { .. } => Vec::new(),
        Fault::Partition { .. } | Fault::Isolate { .. } => cuts(fault, names),
        Fault::Link { from, line, .. } if fault.follows_leaders() => {
            let late = |who: &Who| match who {
                Who::Leader(group) => {
                    Some(FaultEffect::Proposals { group: *group, delay_ms: millis(line.delay.0) })
                }
                Who::Node(_) => None,
            };
            let on = |name: &String| {
                let effects = from.iter().filter_map(late);
                effects.map(|effect| OnNode { name: name.clone(), effect }).collect::<Vec<_>>()
            };
            names.iter().flat_map(on).collect()
        }
        Fault::Link { from, to, line } => {
            let line = BadLine {
                delay_ms: millis(line.delay.0),
                jitter_ms: millis(line.jitter.0),
                loss_percent: line.loss_percent,
                duplicate_percent: line.duplicate_percent,
                reorder_percent: line.reorder_percent,
                bytes_per_second: u64::from(line.kilobytes_per_second).saturating_mul(1_000),
            };
            let to = named(to);
            let lines = named(from).into_iter().filter_map(|name| {
                let to = if to.is_empty() { names } else { &to };
                let nodes: Vec<String> = to.iter().filter(|other| **other != name).cloned().collect();
                let (is_idle, nodes) = (nodes.is_empty(), Some(nodes));
                (!is_idle).then_some(OnNode { name, effect: FaultEffect::Line { nodes, line } })
            });
            lines.collect()
        }
        Fault::Twin { node, audience } => between_twins(&named(&[*node]), &named(audience), names, twin),
        Fault::Byzantine { node, behaviour } => rpc_behaviour(*behaviour)
            .map(|behaviour| each(&[*node], FaultEffect::Byzantine { behaviour }))
            .unwrap_or_default(),
        Fault::Clock { nodes, offset_ms } => each(nodes, FaultEffect::Clock { offset_ms: *offset_ms }),
        Fault::Disk { nodes, trouble } => each(
            nodes,
            match trouble {
                DiskTrouble::Slow(delay) => FaultEffect::Disk { delay_ms: millis(delay.0) },
                DiskTrouble::Full => FaultEffect::DiskFull,
                DiskTrouble::FailSync => FaultEffect::DiskFailSync,
            },
        ),
        Fault::TwoPhase { from, to } => {
            let on = |name: &String| OnNode {
                name: name.clone(),
                effect: FaultEffect::Channel { from_group: *from, to_group: *to },
            };
            names.iter().map(on).collect()
        }
    }
}

/// Returns the links that each node must drop for a partition or isolation.
fn cuts(fault: &Fault, names: &[String]) -> Vec<OnNode> {
    let mut reach = Reach::whole(u16::try_from(names.len()).unwrap_or(u16::MAX));
    reach.apply(fault);
    let mut on = Vec::new();
    for (index, name) in (0_u16..).zip(names) {
        let (blocked_in, blocked_out) = reach.around(index);
        let both: BTreeSet<u16> = blocked_in.intersection(&blocked_out).copied().collect();
        for (nodes, direction) in [
            (both.clone(), CutDirection::Both),
            (&blocked_in - &both, CutDirection::In),
            (&blocked_out - &both, CutDirection::Out),
        ] {
            let drop: Vec<String> =
                nodes.iter().filter_map(|at| names.get(usize::from(*at)).cloned()).collect();
            if !drop.is_empty() {
                on.push(OnNode { name: name.clone(), effect: FaultEffect::Network { drop, direction } });
            }
        }
    }
    on
}

/// Connects the audience only to the twin, and all other nodes only to the original process.
fn between_twins(first: &[String], audience: &[String], names: &[String], twin: Option<&str>) -> Vec<OnNode> {
    let apart = |drop: Vec<String>| FaultEffect::Network { drop, direction: CutDirection::Both };
    let (Some(first), Some(twin)) = (first.first(), twin) else { return Vec::new() };
    let others: Vec<String> =
        names.iter().filter(|name| *name != first && !audience.contains(name)).cloned().collect();
    let mut on = vec![OnNode { name: first.clone(), effect: apart(audience.to_vec()) }];
    if !others.is_empty() {
        on.push(OnNode { name: twin.to_owned(), effect: apart(others) });
    }
    on
}

/// Maps an attack to its RPC form. Returns `None` for attacks that `fault_set` does not offer.
fn rpc_behaviour(attack: Attack) -> Option<Lie> {
    match attack {
        Attack::Mute => Some(Lie::Mute),
        Attack::Equivocate => Some(Lie::Equivocate),
        Attack::Delay => Some(Lie::Delay),
        Attack::Withhold => Some(Lie::Withhold),
        Attack::Replay => Some(Lie::Replay),
        Attack::Corrupt => Some(Lie::Corrupt),
        Attack::MisleadSync => Some(Lie::MisleadSync),
        Attack::FalseShares => Some(Lie::FalseShares),
        Attack::Twin | Attack::Forget | Attack::WithholdBatches | Attack::SlowLeader => None,
    }
}

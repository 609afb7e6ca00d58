//! Text formatting helpers for explanations.

use crate::chaos::faults::Fault;
use std::time::Duration;
use witan_p2p::{Cut, Line};
use witan_types::NodeId;

/// The maximum number of nodes named in a sentence.
pub(super) const MAX_NAMED: usize = 8;

/// Formats `n0`, `n0 and n1` or `n0, n1 and n2`. Names beyond [`MAX_NAMED`] are only counted.
pub(super) fn listed<T: AsRef<str>>(names: &[T]) -> String {
    let more = names.len().saturating_sub(MAX_NAMED);
    let mut shown: Vec<String> = names.iter().take(MAX_NAMED).map(|name| name.as_ref().to_owned()).collect();
    if more > 0 {
        shown.push(format!("{more} more"));
    }
    match shown.split_last() {
        None => "no validators".to_owned(),
        Some((only, [])) => only.clone(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
    }
}

/// Formats milliseconds as seconds.
#[expect(clippy::cast_precision_loss, reason = "shown with one digit after the point")]
pub(super) fn seconds(ms: u64) -> String {
    if ms < 10_000 { format!("{:.1} s", ms as f64 / 1000.0) } else { format!("{} s", ms / 1000) }
}

/// Formats an age, such as `5 min ago`.
pub(super) fn ago(age: Duration) -> String {
    let seconds = age.as_secs();
    match seconds {
        0..120 => format!("{seconds} s ago"),
        120..7_200 => format!("{} min ago", seconds / 60),
        7_200..172_800 => format!("{} hours ago", seconds / 3_600),
        _ => format!("{} days ago", seconds / 86_400),
    }
}

/// Selects the singular or plural form for `count`.
pub(super) fn by_count<'a>(count: usize, one: &'a str, many: &'a str) -> &'a str {
    if count == 1 { one } else { many }
}

/// Describes an injected fault, with the affected node as the subject.
pub(super) fn describe_fault(fault: &Fault, name_of: impl Fn(&NodeId) -> String) -> String {
    let names = |nodes: &[NodeId]| listed(&nodes.iter().map(&name_of).collect::<Vec<String>>());
    match fault {
        Fault::Clock { offset_ms } => {
            let way = if *offset_ms < 0 { "behind" } else { "ahead" };
            format!("its clock is set {} ms {way}", offset_ms.unsigned_abs())
        }
        Fault::Disk { delay_ms } => format!("each fsync takes {delay_ms} ms longer"),
        Fault::Network { nodes, cut } => {
            let how = match cut {
                Cut::Both => "is cut off from",
                Cut::In => "receives nothing from",
                Cut::Out => "can't send to",
            };
            format!("it {how} {}", names(nodes))
        }
        Fault::DiskFull => "its disk is full".into(),
        Fault::DiskFailSync => "its fsyncs fail".into(),
        Fault::Shares => "it sends no seal shares".into(),
        Fault::Line { nodes, line } => {
            format!("its link to {} is degraded: {}", names(nodes), describe_link(line))
        }
        Fault::Byzantine(attack) => format!("it is Byzantine ({attack})"),
        Fault::Proposals { group, delay_ms } => {
            format!("its proposals in group {group} are delayed by {delay_ms} ms")
        }
        Fault::Channel { from, to } => format!("it withholds group {from}'s messages to group {to}"),
    }
}

fn describe_link(line: &Line) -> String {
    let Line { delay, jitter, loss_percent, duplicate_percent, reorder_percent, bytes_per_second } = line;
    let facts = [
        (delay.as_millis(), " ms of delay"),
        (jitter.as_millis(), " ms of jitter"),
        (u128::from(*loss_percent), "% lost"),
        (u128::from(*duplicate_percent), "% duplicated"),
        (u128::from(*reorder_percent), "% reordered"),
        (u128::from(*bytes_per_second), " bytes per second"),
    ];
    let told = facts.iter().filter(|(amount, _)| *amount > 0).map(|(amount, unit)| format!("{amount}{unit}"));
    told.collect::<Vec<_>>().join(", ")
}

//! Memory, open files and disk use level off. All three rise and fall, so their extremes in each third are compared.

use crate::history::Event;
use crate::usage::{MEASURED_NODE, Usage};

/// The most that the level of the last third of the samples may exceed the earlier ones.
const MAX_GROWTH_PERCENT: u64 = 15;
/// The most that the level may rise twice in a row.
const MAX_STEADY_GROWTH_PERCENT: u64 = 5;

struct Measure {
    name: &'static str,
    value: fn(&Usage) -> u64,
    /// Selects the level among two values.
    extreme: fn(u64, u64) -> u64,
    /// A rise that is always allowed.
    slack: u64,
}

const MEASURES: [Measure; 3] = [
    Measure { name: "peak memory in KiB", value: |it| it.memory_kib, extreme: u64::max, slack: 0 },
    Measure { name: "peak of open files", value: |it| it.open_files, extreme: u64::max, slack: 0 },
    // Each drained shard keeps its last blocks and its checkpoint, and each epoch its records.
    Measure { name: "compacted disk use in KiB", value: |it| it.disk_kib, extreme: u64::min, slack: 2048 },
];

fn samples(events: &[Event]) -> Vec<Usage> {
    events.iter().filter_map(|it| if let Event::Usage(usage) = it { Some(*usage) } else { None }).collect()
}

/// Each measure's level in each third of the samples. A short run has none.
pub(crate) fn levels(events: &[Event]) -> Vec<(&'static str, [u64; 3])> {
    let samples = samples(events);
    let level = |measure: &Measure, third: usize| {
        let range = samples.len() * third / 3..samples.len() * (third + 1) / 3;
        samples.get(range).unwrap_or_default().iter().map(measure.value).reduce(measure.extreme).unwrap_or(0)
    };
    let levels = MEASURES.map(|measure| (measure.name, [0, 1, 2].map(|third| level(&measure, third))));
    if samples.len() < 3 { Vec::new() } else { levels.into() }
}

pub(super) fn judge(events: &[Event]) -> Vec<String> {
    let mut violations = Vec::new();
    if samples(events).chunk_by(|one, next| one.pid == next.pid).count() > 1 {
        violations.push(format!("{MEASURED_NODE} was restarted while it was measured"));
    }
    for (Measure { slack, .. }, (name, [first, second, last])) in MEASURES.into_iter().zip(levels(events)) {
        let earlier = first.max(second);
        let exceeds =
            |later: u64, earlier: u64, percent: u64| later > earlier + slack.max(earlier * percent / 100);
        let is_steady = exceeds(second, first, MAX_STEADY_GROWTH_PERCENT)
            && exceeds(last, second, MAX_STEADY_GROWTH_PERCENT);
        if is_steady || exceeds(last, earlier, MAX_GROWTH_PERCENT) {
            violations.push(format!("the {name} of {MEASURED_NODE} rose from {earlier} to {last}"));
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violations(change: impl Fn(u64, &mut Usage)) -> Vec<String> {
        let sample = |step: u64| {
            let mut usage =
                Usage { pid: 7, memory_kib: 100, open_files: 100, disk_kib: 6000 + step % 20 * 1000 };
            change(step, &mut usage);
            Event::Usage(usage)
        };
        judge(&(0..90).map(sample).collect::<Vec<_>>())
    }

    #[test]
    fn a_sawtooth_and_a_filling_cache_pass() {
        assert_eq!(violations(|step, usage| usage.memory_kib += step.min(50) * 5), [""; 0]);
    }

    #[test]
    fn a_leak_or_a_restart_fails() {
        assert_eq!(
            violations(|step, usage| usage.memory_kib += step),
            ["the peak memory in KiB of n0 rose from 159 to 189"]
        );
        assert_eq!(violations(|step, usage| usage.open_files += step / 3).len(), 1);
        assert_eq!(violations(|step, usage| usage.disk_kib += step * 150).len(), 1);
        assert_eq!(violations(|step, usage| usage.pid += u32::from(step > 40)).len(), 1);
    }
}

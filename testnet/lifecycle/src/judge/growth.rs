//! Memory, open files and disk use level off. Flushes make all three rise and fall, so their peaks are compared.

use crate::history::Event;
use crate::usage::{MEASURED_NODE, Usage};

/// The most that the peak of the last third of the samples may exceed the earlier one.
const MAX_GROWTH_PERCENT: u64 = 15;
/// The most that the peak may rise twice in a row.
const MAX_STEADY_GROWTH_PERCENT: u64 = 5;

type Measure = fn(&Usage) -> u64;

const MEASURES: [(&str, Measure); 3] = [
    ("memory in KiB", |usage| usage.memory_kib),
    ("open files", |usage| usage.open_files),
    ("disk use in KiB", |usage| usage.disk_kib),
];

fn samples(events: &[Event]) -> Vec<Usage> {
    events.iter().filter_map(|it| if let Event::Usage(usage) = it { Some(*usage) } else { None }).collect()
}

/// Each measure's peak in each third of the samples. A short run has none.
pub(crate) fn peaks(events: &[Event]) -> Vec<(&'static str, [u64; 3])> {
    let samples = samples(events);
    let peak = |measure: Measure, third: usize| {
        let range = samples.len() * third / 3..samples.len() * (third + 1) / 3;
        samples.get(range).unwrap_or_default().iter().map(measure).max().unwrap_or(0)
    };
    let peaks = MEASURES.map(|(name, measure)| (name, [0, 1, 2].map(|third| peak(measure, third))));
    if samples.len() < 3 { Vec::new() } else { peaks.into() }
}

pub(super) fn judge(events: &[Event]) -> Vec<String> {
    let mut violations = Vec::new();
    if samples(events).chunk_by(|one, next| one.pid == next.pid).count() > 1 {
        violations.push(format!("{MEASURED_NODE} was restarted while it was measured"));
    }
    for (name, [first, second, last]) in peaks(events) {
        let earlier = first.max(second);
        let exceeds = |later: u64, earlier: u64, percent: u64| later * 100 > earlier * (100 + percent);
        let is_steady = exceeds(second, first, MAX_STEADY_GROWTH_PERCENT)
            && exceeds(last, second, MAX_STEADY_GROWTH_PERCENT);
        if is_steady || exceeds(last, earlier, MAX_GROWTH_PERCENT) {
            violations.push(format!("the peak {name} of {MEASURED_NODE} rose from {earlier} to {last}"));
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
                Usage { pid: 7, memory_kib: 100, open_files: 100, disk_kib: 100 + step % 20 * 10 };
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
        assert_eq!(violations(|step, usage| usage.disk_kib += step * 5).len(), 1);
        assert_eq!(violations(|step, usage| usage.pid += u32::from(step > 40)).len(), 1);
    }
}

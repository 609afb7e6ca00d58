//! Simulates every file of the scenario gallery and checks its expected verdict.

use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use witan_testnet::scenario::{Outcome, Scenario, Script, Verdict, simulate};

/// Every file of the gallery.
fn gallery() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios");
    let files = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let mut files: Vec<PathBuf> = files.collect();
    files.sort();
    files
}

/// Runs scenarios on all cores.
fn verdicts(scenarios: Vec<Script>) -> Vec<Verdict> {
    let threads = std::thread::available_parallelism().map_or(1, NonZero::get);
    let (waiting, verdicts) = (Mutex::new(scenarios.into_iter()), Mutex::new(Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                let next = || waiting.lock().unwrap().next();
                for script in std::iter::from_fn(next) {
                    let started = std::time::Instant::now();
                    let verdict = script.simulate().unwrap();
                    println!(
                        "{:>6} ms  {} {}",
                        started.elapsed().as_millis(),
                        verdict.outcome,
                        script.scenario.name
                    );
                    verdicts.lock().unwrap().push(verdict);
                }
            });
        }
    });
    verdicts.into_inner().unwrap()
}

#[test]
fn every_gallery_scenario_reaches_its_expected_verdict() {
    let files = gallery();
    assert!(files.len() >= 15, "{} files", files.len());
    let scenarios: Vec<Script> = files.iter().map(|file| Script::open(file).unwrap()).collect();
    let verdicts = verdicts(scenarios);
    assert_eq!(verdicts.len(), files.len(), "every file of the folder runs");
    let bad: Vec<String> =
        verdicts.iter().filter(|verdict| verdict.outcome != Outcome::Pass).map(Verdict::to_string).collect();
    assert!(bad.is_empty(), "{} did not pass:\n{}", bad.len(), bad.join("\n\n"));
}

/// The statistics at the end of a run.
fn figures(name: &str) -> String {
    turned(name, &[]).timeline.last().unwrap().text.clone()
}

#[test]
fn scenarios_exercise_the_behaviour_that_they_describe() {
    let stalls = figures("participant-stalls");
    assert!(
        !stalls.contains(" 0 timed out") && !stalls.contains(" 0 applied"),
        "some are given up in time: {stalls}"
    );
    let crash = figures("coordinator-crash");
    assert!(!crash.contains(" 0 applied"), "{crash}");
    let is_found_out = |seed: u64| {
        let twin = turned("twin-pbft", &[("nodes = 4", &format!("nodes = 4\nseed = {seed}"))]);
        !twin.timeline.last().unwrap().text.contains("no equivocation reports")
    };
    assert!((1..=10).any(is_found_out), "somebody hears both of who contradicts itself, sooner or later");
}

#[test]
fn the_outage_of_a_coordinator_blocks_only_two_phase_commit() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios/coordinator-outage.toml");
    let note = Script::open(&path).unwrap().simulate().unwrap().timeline.pop().unwrap().text;
    let seconds: Vec<u64> =
        note.split(' ').filter_map(|word| word.parse().ok()).map(|ms: u64| ms / 1_000).collect();
    // The appeal is sent after 10 s. Its verdict, from a root group that has lost two members, takes up to 2 s more.
    assert!(matches!(seconds[..], [two_phase, 10..=12] if two_phase >= 20), "{note}");
}

/// A gallery file with some text replaced, so that its expectation is wrong.
fn turned(name: &str, changes: &[(&str, &str)]) -> Verdict {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios").join(name).with_extension("toml");
    let mut text = std::fs::read_to_string(path).unwrap();
    for (from, to) in changes {
        assert!(text.contains(from), "{name} has no {from:?}");
        text = text.replace(from, to);
    }
    simulate(&Scenario::read(name, &text).unwrap()).unwrap()
}

#[test]
fn expected_progress_that_does_not_occur_fails() {
    let verdict = turned("cap", &[("progress = false", "progress = true")]);
    assert_eq!(verdict.outcome, Outcome::Fail);
    assert_eq!(verdict.reasons.len(), 2, "{verdict}");
    assert!(verdict.reasons[0].contains("not met: group 1 makes progress from 4s to 10s"), "{verdict}");
}

#[test]
fn a_halt_that_is_expected_of_a_healthy_group_fails() {
    let verdict = turned("partition-pbft", &[("progress = true", "progress = false")]);
    assert_eq!(verdict.outcome, Outcome::Fail);
    assert_eq!(verdict.reasons.len(), 2, "before the split, and on the larger side: {verdict}");
}

#[test]
fn an_expected_fork_that_does_not_occur_fails() {
    let pbft = ("[[fault]]", "[verdict]\nsafety = 'broken'\nliveness = 'lost'\n[[fault]]");
    let verdict = turned("twin-pbft", &[pbft]);
    assert_eq!(verdict.outcome, Outcome::Fail);
    assert!(verdict.reasons[0].contains("no checker found one"), "{verdict}");
    let alone =
        turned("twin-raft", &[("sides = [[\"n0\"], [\"n1\"]]", "sides = [[\"n0\"], [\"n1\", \"n2\"]]")]);
    assert_eq!(alone.outcome, Outcome::Fail, "one side has no majority: {alone}");
}

#[test]
fn an_unexpected_fork_is_a_safety_violation() {
    let verdict = turned("twin-raft", &[("safety = \"broken\"", "safety = \"holds\"")]);
    assert_eq!((verdict.outcome, verdict.outcome.exit_code()), (Outcome::Safety, 4));
    assert!(verdict.reasons[0].contains("agreement violated"), "{verdict}");
}

#[test]
fn a_fork_is_shown_with_both_blocks() {
    let verdict = turned("twin-raft", &[]);
    assert_eq!(verdict.outcome, Outcome::Pass, "{verdict}");
    let text = verdict.to_string();
    assert!(
        text.contains("VIOLATED: agreement") && text.contains("the expected SAFETY violation was detected"),
        "{text}"
    );
    assert_eq!(text.matches("(state ").count(), 2, "{text}");
}

#[test]
fn a_scenario_replays_bit_for_bit() {
    let timelines = || turned("leader-flapping", &[]);
    assert_eq!(timelines(), timelines());
    assert_ne!(
        timelines().expectations,
        turned("leader-flapping", &[("lasts", "seed = 8\nlasts")]).expectations
    );
}

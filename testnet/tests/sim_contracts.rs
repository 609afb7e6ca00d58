//! Simulated contracts, under random faults with attackers, epochs, moves, pruning and recoveries.

use crate::common::{hold_every_promise, sample};
use std::path::Path;
use witan_ledger::two_phase::PlantedFault;
use witan_testnet::sim::{Attacks, CannotRun, Plan, Promise, Report, Scenario, Signatures, run};
use witan_types::EngineKind;

/// The campaign's scenario for a seed. The divisors share no factor with the twelve attacks or with each other.
fn varied(seed: u64) -> Scenario {
    let nth = |engines: &[EngineKind], number: u64| {
        *engines.iter().cycle().nth(usize::try_from(number).unwrap()).unwrap()
    };
    let plain = Scenario::of(seed, 4).sharded(if seed.is_multiple_of(13) { 3 } else { 2 });
    let scenario = match seed {
        _ if seed % 47 == 20 => plain.with_moves().planned(Plan::Pruning(None)),
        _ if seed % 67 == 30 => plain.with_resharding(),
        _ if seed.is_multiple_of(11) => plain.with_recoveries(),
        _ if seed % 11 > 8 => plain.with_moves(),
        _ => plain.with_epochs(),
    };
    let scenario = match seed % 5 {
        1 | 2 if !seed.is_multiple_of(11) => {
            scenario.with(nth(&[EngineKind::HotStuff, EngineKind::Pbft], seed / 60)).under(Attacks::Drawn)
        }
        3 => scenario.mixed(&[nth(&EngineKind::ALL, seed / 5), nth(&EngineKind::ALL, seed / 5 + 2)]),
        _ => scenario.with(nth(&EngineKind::ALL, seed / 5)),
    };
    scenario
        .signed(if seed.is_multiple_of(59) { Signatures::Real } else { Signatures::StandIn })
        .with_contracts()
}

fn assert_calls_across_shards(reports: &[Report]) {
    let idle: Vec<u64> = reports.iter().filter(|it| it.contracts.across == 0).map(|it| it.seed).collect();
    assert!(idle.is_empty(), "these seeds committed no cross-shard call: {idle:?}");
}

/// `WITAN_WRITE_BANK=1` assembles the module again.
#[test]
fn the_module_is_its_source_without_the_names() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("sim/src/workload/contracts/bank.wat");
    let (mut module, binary) = (wat::parse_file(&source).unwrap(), source.with_extension("wasm"));
    let names = module.windows(5).position(|bytes| bytes == b"\x04name").unwrap();
    // The section starts with its ID and a length of two bytes.
    module.truncate(names - 3);
    if std::env::var_os("WITAN_WRITE_BANK").is_some() {
        std::fs::write(&binary, &module).unwrap();
    }
    assert!(module == std::fs::read(binary).unwrap(), "bank.wasm is stale: set WITAN_WRITE_BANK=1");
}

#[test]
fn contracts_follow_their_model_under_faults_attackers_and_moves() {
    // Seed 43 retries a call after all its slots have moved to the coordinator.
    let reports = hold_every_promise(sample([9, 1, 2, 3, 4, 10, 43].map(varied)));
    assert_calls_across_shards(&reports);
}

#[test]
fn contracts_survive_recoveries() {
    let reports = hold_every_promise(sample([11, 22].map(varied)));
    assert_calls_across_shards(&reports);
    assert!(reports.iter().all(|it| it.recoveries.of_root + it.recoveries.of_shards >= 2));
}

#[test]
fn a_run_with_contracts_replays_exactly_and_needs_several_shards() {
    let scenario = Scenario::of(2, 4).with_contracts();
    let first = run(&scenario).unwrap();
    assert!(first.violation.is_none() && first.reads.polled > 0, "{first}");
    assert_eq!(run(&scenario).unwrap().trace, first.trace);
    assert_eq!(first.replay, "witan sim run -n 4 --engine hotstuff --shards 2 --epochs --contracts --seed 2");
    assert_eq!(scenario.sharded(1).check(), Err(CannotRun::Contracts));
}

/// Asserts that a mutant violates one of these invariants, in a scenario that passes without it. The search starts at a seed that is
/// known to do so.
fn assert_caught(fault: PlantedFault, first: u64, promises: &[Promise]) {
    let scenario = |seed| Scenario::of(seed, 4).with(EngineKind::Raft).sharded(3).with_contracts();
    let mut reports = (first..first + 100)
        .map(|seed| run(&Scenario { ledger_fault: Some(fault), ..scenario(seed) }).unwrap());
    let report = reports.find(|it| it.violation.as_ref().is_some_and(|it| promises.contains(&it.promise)));
    let report = report.unwrap_or_else(|| panic!("no seed found {fault:?}"));
    let violation = report.violation.as_ref().unwrap();
    println!("{fault:?}, seed {}: {}: {}", report.seed, violation.promise, violation.what);
    hold_every_promise(vec![scenario(report.seed)]);
}

#[test]
fn a_mutant_that_reruns_a_contract_at_the_commit_is_caught() {
    assert_caught(PlantedFault::CommitRerunsContract, 1, &[Promise::Serializability]);
}

#[test]
fn a_mutant_whose_gets_ignore_the_lock_on_a_contract_is_caught() {
    assert_caught(PlantedFault::ReadsSkipDescriptor, 16, &[Promise::Serializability]);
}

#[test]
fn a_mutant_whose_fuel_depends_on_the_cache_is_caught() {
    assert_caught(PlantedFault::CacheHitsCostLess, 1, &[Promise::Agreement]);
}

#[test]
fn a_mutant_that_withdraws_more_than_the_contract_pays_is_caught() {
    assert_caught(PlantedFault::WithdrawalWithoutPay, 9, &[Promise::Serializability]);
}

#[test]
fn a_mutant_that_loses_effects_in_a_restart_is_caught() {
    assert_caught(PlantedFault::RestartLosesEffects, 1, &[Promise::Agreement, Promise::Serializability]);
}

#[test]
fn a_mutant_whose_strict_reads_ignore_effects_is_caught() {
    assert_caught(PlantedFault::ReadsIgnoreEffects, 1, &[Promise::Serializability, Promise::Conservation]);
}

/// `make sim SWEEP=contracts` runs it with hundreds of seeds, which must meet every kind of situation.
#[test]
fn campaign() {
    let reports = crate::common::campaign("WITAN_CONTRACT_SEEDS", "20..21", varied);
    assert_calls_across_shards(&reports);
    let sum = |count: fn(&Report) -> u64| reports.iter().map(count).sum::<u64>();
    let totals = [
        ("deploys", sum(|it| it.contracts.deploys)),
        ("upgrades", sum(|it| it.contracts.upgrades)),
        ("calls", sum(|it| it.contracts.calls)),
        ("withdrawals", sum(|it| it.contracts.withdrawals)),
        ("cross-shard transactions", sum(|it| it.contracts.across)),
        ("failures", sum(|it| it.contracts.failures)),
        ("out of fuel", sum(|it| it.contracts.out_of_fuel)),
        ("strict reads", sum(|it| it.reads.polled)),
        ("scans", sum(|it| it.reads.scans)),
        ("crashes", sum(|it| it.crashes)),
        ("epoch changes", sum(|it| it.epochs.changes)),
        ("slot moves", sum(|it| it.moves.done)),
        ("state syncs", sum(|it| it.state_syncs)),
        ("recoveries", sum(|it| it.recoveries.of_root + it.recoveries.of_shards)),
    ];
    println!("{totals:?}");
    assert!(reports.len() < 40 || totals.iter().all(|(_, count)| *count > 0));
}

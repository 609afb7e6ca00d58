//! Remote signers: twins that share one, crashes between persisting, signing and sending, and random faults with every
//! other feature.

use crate::common::{campaign, hold_every_promise, sample};
use witan_consensus::{hotstuff, pbft};
use witan_replica::attack::Attack;
use witan_testnet::sim::{
    Attacks, Crash, PipelineCrash, Plan, Promise, Report, RuleFault, Scenario, Signatures, Step, Whom, run,
};
use witan_types::EngineKind;

const BFT: [EngineKind; 2] = [EngineKind::HotStuff, EngineKind::Pbft];

fn twins(engine: EngineKind, seed: u64) -> Scenario {
    Scenario::of(seed, 4).with(engine).under(Attacks::All(Attack::Twin))
}

fn sum(reports: &[Report], count: fn(&Report) -> u64) -> u64 {
    reports.iter().map(count).sum()
}

/// With signers, any evidence violates a promise.
fn assert_only_local_keys_equivocate(engine: EngineKind, seeds: &str) {
    let shared = campaign("WITAN_SIGNER_SEEDS", seeds, move |seed| twins(engine, seed).with_signers());
    let local = hold_every_promise(shared.iter().take(20).map(|it| twins(engine, it.seed)).collect());
    let (refused, evidence) = (sum(&shared, |it| it.signers.refused), sum(&local, |it| it.accusations));
    println!(
        "{engine}: {refused} refusals in {} seeds; with local keys, {evidence} accusations in {}",
        shared.len(),
        local.len()
    );
    assert!(refused > 0 && evidence > 0);
    assert_eq!(sum(&shared, |it| it.accusations), 0);
}

#[test]
fn campaign_of_twins_under_hotstuff() {
    assert_only_local_keys_equivocate(EngineKind::HotStuff, "1..4");
}

#[test]
fn campaign_of_twins_under_pbft() {
    assert_only_local_keys_equivocate(EngineKind::Pbft, "1..4");
}

#[test]
fn a_validator_that_forgets_its_log_is_refused_and_never_accused() {
    for engine in BFT {
        let forgetful =
            |seed| Scenario::of(seed, 4).with(engine).under(Attacks::All(Attack::Forget)).with_signers();
        let reports = hold_every_promise((1..=3).map(forgetful).collect());
        assert!(sum(&reports, |it| it.signers.refused) > 0, "{engine}");
    }
}

fn varied(seed: u64) -> Scenario {
    let engine = *EngineKind::ALL.iter().cycle().nth(usize::try_from(seed).unwrap()).unwrap();
    let plain = Scenario::of(seed, 4).with(engine).signed(Signatures::StandIn);
    let scenario = match seed % 7 {
        0 => plain.sharded(2).with_recoveries(),
        1 => plain.with_moves().with_reads().with_three_phase(),
        2 => plain.planned(Plan::Pruning(None)),
        3 if BFT.contains(&engine) => plain.with_epochs().under(Attacks::Drawn),
        4 if BFT.contains(&engine) => Scenario { nodes: 16, ..plain },
        3 | 4 => plain,
        _ => plain.with_epochs(),
    };
    scenario.with_signers()
}

#[test]
fn campaign_with_every_feature() {
    let reports = campaign("WITAN_SIGNER_FEATURE_SEEDS", "5..7", varied);
    let totals = [
        ("signatures", sum(&reports, |it| it.signers.signed)),
        ("signer crashes", sum(&reports, |it| it.signers.crashes)),
        ("epoch changes", sum(&reports, |it| it.epochs.changes)),
        ("key rotations", sum(&reports, |it| it.epochs.rotations)),
        ("rejoins", sum(&reports, |it| it.epochs.rejoins)),
        ("view changes", sum(&reports, |it| it.epochs.view_changes)),
        ("state syncs", sum(&reports, |it| it.state_syncs)),
        ("recoveries", sum(&reports, |it| it.recoveries.of_root + it.recoveries.of_shards)),
    ];
    println!("{totals:?}");
    assert!(
        totals.iter().take(if reports.len() < 40 { 3 } else { totals.len() }).all(|(_, count)| *count > 0)
    );
}

fn crashing(engine: EngineKind, place: usize, (whom, crash): (Whom, Crash)) -> Scenario {
    let plan = Plan::CrashInPipeline(PipelineCrash { place, whom, crash });
    Scenario::of(6, 4).with(engine).planned(plan).with_signers()
}

/// The crash points from the write of a record to the sending of its message.
fn signing_places(engine: EngineKind) -> Vec<usize> {
    let calm = hold_every_promise(vec![crashing(engine, 0, (Whom::All, Crash::Power))]).remove(0);
    let around = [Step::RecordsToWrite, Step::RecordsWriting, Step::RecordsWritten, Step::ProposalSent];
    let steps = [Step::OF_SIGNERS, around].concat();
    assert!(steps.iter().all(|step| calm.places.iter().any(|(_, at)| at == step)), "{calm}");
    (1..).zip(&calm.places).filter(|(_, (_, step))| steps.contains(step)).map(|(place, _)| place).collect()
}

fn crash_everywhere(engine: EngineKind) {
    let targets = [
        (Whom::All, Crash::Power),
        (Whom::All, Crash::Process),
        (Whom::Leader, Crash::Power),
        (Whom::Other, Crash::Process),
        (Whom::Signer, Crash::Power),
        (Whom::Signers, Crash::Power),
    ];
    let places = signing_places(engine);
    println!("{engine}: {} places", places.len());
    let runs = targets.iter().flat_map(|target| places.iter().map(|place| crashing(engine, *place, *target)));
    assert!(hold_every_promise(sample(runs)).iter().all(|report| report.crashed.is_some()));
}

#[test]
fn the_network_resumes_after_a_crash_at_any_signing_step_under_hotstuff() {
    crash_everywhere(EngineKind::HotStuff);
}

#[test]
fn the_network_resumes_after_a_crash_at_any_signing_step_under_pbft() {
    crash_everywhere(EngineKind::Pbft);
}

#[test]
fn the_network_resumes_after_a_crash_at_any_signing_step_under_raft() {
    crash_everywhere(EngineKind::Raft);
}

/// Asserts that an honest node is refused or has a message rejected. The write-ahead checker would find some of these mutants
/// before they do harm.
fn assert_caught(engine: EngineKind, fault: RuleFault, harm: &str) {
    let scenario = |seed| Scenario::of(seed, 4).with(engine).signed(Signatures::StandIn).with_signers();
    let mutated = |seed| Scenario {
        rule_fault: Some(fault),
        unchecked: [Promise::WriteAhead].into(),
        ..scenario(seed)
    };
    let is_harmed = |report: &Report| report.violation.as_ref().is_some_and(|it| it.what.contains(harm));
    let report = (1..100).map(|seed| run(&mutated(seed)).unwrap()).find(is_harmed);
    let report = report.unwrap_or_else(|| panic!("no seed found {fault:?}"));
    println!("{fault:?}, seed {}: {}", report.seed, report.violation.as_ref().unwrap().what);
    hold_every_promise(vec![scenario(report.seed)]);
}

#[test]
fn a_mutant_that_signs_before_it_persists_is_caught() {
    assert_caught(
        BFT[0],
        RuleFault::HotStuff(hotstuff::PlantedFault::SignsBeforeDurable),
        "refused a statement",
    );
    assert_caught(BFT[1], RuleFault::Pbft(pbft::PlantedFault::SignsBeforeDurable), "refused a statement");
}

#[test]
fn a_mutant_that_sends_or_counts_a_blank_signature_is_caught() {
    for fault in [hotstuff::PlantedFault::SendsBlank, hotstuff::PlantedFault::CountsBlank] {
        assert_caught(BFT[0], RuleFault::HotStuff(fault), "does not verify");
    }
    for fault in [pbft::PlantedFault::SendsBlank, pbft::PlantedFault::CountsBlank] {
        assert_caught(BFT[1], RuleFault::Pbft(fault), "does not verify");
    }
}

//! Scenario tests of the primary-backup engine, in which the test acts as the view service. Some scenarios target a
//! mutant (a deliberate bug): the chain must fork if and only if the mutant is enabled. `paxos_stories.rs` covers the
//! other mutants of the replication code that the two engines share.

use crate::common::stage::{Drafts, Staged, forks_only_under, ids};
use witan_consensus::engine::{Engine as _, Input, Outputs, Seq, Setup, Suspicion};
use witan_consensus::primary_backup::{Message, PlantedFault, PrimaryBackup, Record};
use witan_consensus::replication::PlantedFault as Replication;
use witan_types::{ValidatorIndex, View};

type Stage = crate::common::stage::Stage<PrimaryBackup>;

impl Staged for PrimaryBackup {
    type Fault = PlantedFault;

    fn open_with(
        setup: Setup,
        records: Vec<(Seq, Record)>,
        fault: Option<PlantedFault>,
    ) -> (Self, Outputs<Self>) {
        match fault {
            Some(fault) => PrimaryBackup::open_with_fault(setup, records, fault),
            None => PrimaryBackup::open(setup, records),
        }
    }

    fn is_greeting(_: &Message) -> bool {
        false
    }
}

/// Has the primary, member 0, propose a block, and delivers all messages so that the block is decided.
fn start(stage: &mut Stage) {
    stage.drafts = Drafts::WhenTold;
    stage.deliver(|_| true);
    propose(stage, 0);
}

fn propose(stage: &mut Stage, primary: usize) {
    stage.now += std::time::Duration::from_millis(50);
    stage.draft(primary);
    stage.deliver(|_| true);
}

/// Fires a member's timers `beats` times and drops all messages. Returns the member's report of failed peers, if any.
fn wait(stage: &mut Stage, member: usize, beats: usize) -> Option<Suspicion> {
    (0..beats).for_each(|_| stage.fire_timers(member));
    stage.lose(|_| true);
    stage.engine(member).suspicion()
}

/// Fires the timers of `backup` so that it suspects the primary. If the backup reports a failure and holds a block of
/// this epoch, the test acts as the view service: it gives the backup a new view, in which the backup is primary and
/// the suspected members are removed.
fn fail_over(stage: &mut Stage, backup: usize) {
    if let Some(suspicion) = wait(stage, backup, 20).filter(|it| it.has_block) {
        let view = View::first(stage.size()).after(stage.setup(backup).me, &suspicion.suspects);
        stage.feed(backup, Input::View(view.unwrap()));
    }
}

#[test]
fn a_block_waits_for_every_backup_until_a_view_removes_the_silent_one() {
    let mut stage = Stage::new(3, None);
    start(&mut stage);
    stage.draft(0);
    for _ in 0..5 {
        assert_eq!(stage.engine(0).suspicion(), None);
        stage.deliver(|letter| letter.is_between(&[0, 1]));
        stage.fire_timers(0);
    }
    assert_eq!(stage.decided(0).len(), 1);
    let suspects = vec![ValidatorIndex(2)];
    assert_eq!(
        stage.engine(0).suspicion(),
        Some(Suspicion { view: 1, suspects: suspects.clone(), has_block: true })
    );
    stage.feed(0, Input::View(View::first(3).after(ValidatorIndex(0), &suspects).unwrap()));
    stage.deliver(|letter| letter.is_between(&[0, 1]));
    assert_eq!((stage.decided(0).len(), ids(stage.decided(1))), (2, ids(stage.decided(0))));
}

#[test]
fn a_closed_connection_shortens_the_wait_and_an_answer_withdraws_the_suspicion() {
    let mut stage = Stage::new(2, None);
    start(&mut stage);
    assert_eq!(wait(&mut stage, 1, 1), None);
    stage.feed(1, Input::Disconnected(ValidatorIndex(0)));
    assert!(wait(&mut stage, 1, 1).is_some());
    stage.fire_timers(1);
    stage.deliver(|_| true);
    assert_eq!(stage.engine(1).suspicion(), None);
}

/// Member 1, the backup, is promoted and decides block A. If `restarts` is set, member 1 then restarts. The old primary
/// sends member 1 a conflicting block B, which arrives before the view service reminds member 1 of the new view.
fn deposed_primary_proposes(stage: &mut Stage, restarts: bool) {
    start(stage);
    fail_over(stage, 1);
    let view = View::first(2).after(ValidatorIndex(1), &[ValidatorIndex(0)]).unwrap();
    stage.draft(1);
    assert_eq!(stage.decided(1).len(), 2);
    if restarts {
        stage.restart(1);
    }
    propose(stage, 0);
    stage.feed(1, Input::View(view));
}

#[test]
fn a_deposed_primary_decides_nothing() {
    for restarts in [false, true] {
        let mut stage = Stage::new(2, None);
        deposed_primary_proposes(&mut stage, restarts);
        assert_eq!((stage.decided(0).len(), stage.has_forked()), (1, false));
    }
}

#[test]
fn a_backup_that_does_not_fence_the_old_primary_forks() {
    for fault in [Replication::AcceptsBelowPromise, Replication::PromiseNotSaved, Replication::SmallQuorum] {
        forks_only_under(PlantedFault::Replication(fault), 2, |stage: &mut Stage| {
            deposed_primary_proposes(stage, true)
        });
    }
}

#[test]
fn a_backup_that_does_not_save_blocks_forks() {
    forks_only_under(PlantedFault::Replication(Replication::BlockNotSaved), 2, |stage: &mut Stage| {
        start(stage);
        stage.restart(1);
        stage.feed(1, Input::View(View::first(2).after(ValidatorIndex(1), &[ValidatorIndex(0)]).unwrap()));
        propose(stage, 1);
    });
}

#[test]
fn members_that_skip_the_view_service_fork() {
    forks_only_under(PlantedFault::SkipsViewService, 2, |stage: &mut Stage| {
        start(stage);
        for member in [0, 1] {
            wait(stage, member, 20);
        }
        propose(stage, 0);
        propose(stage, 1);
    });
}

#[test]
fn a_restarted_primary_that_reuses_its_ballot_forks() {
    forks_only_under(PlantedFault::ReusesAttempt, 2, |stage: &mut Stage| {
        start(stage);
        // The primary sends a block, and crashes before it has written it.
        let written = stage.disk(0).len();
        stage.draft(0);
        let late = std::mem::take(&mut stage.pool);
        stage.restart_with(0, written);
        stage.draft_delay_ms = 5;
        stage.deliver(|_| true);
        propose(stage, 0);
        assert_eq!(stage.decided(0).len(), 2);
        stage.restart(1);
        stage.pool = late;
        stage.deliver(|letter| letter.to == 1);
        fail_over(stage, 1);
        assert_eq!(stage.decided(1).len(), 2);
    });
}

#[test]
fn a_backup_that_has_lost_blocks_and_takes_over_forks() {
    forks_only_under(PlantedFault::IgnoresLostBlocks, 2, |stage: &mut Stage| {
        start(stage);
        let old_copy = stage.disk(1).len();
        propose(stage, 0);
        stage.restart_with(1, old_copy);
        stage.fire_timers(0);
        stage.deliver(|letter| letter.to == 1);
        fail_over(stage, 1);
        propose(stage, 1);
    });
}

#[test]
fn a_primary_without_its_data_proposes_nothing_and_is_replaced() {
    let mut stage = Stage::new(2, None);
    start(&mut stage);
    stage.restart_with(0, 0);
    stage.deliver(|_| true);
    assert!(!stage.draft(0) && wait(&mut stage, 0, 20).is_none());
    fail_over(&mut stage, 1);
    propose(&mut stage, 1);
    assert_eq!((stage.decided(1).len(), stage.has_forked()), (2, false));
}

#[test]
fn a_restarted_backup_without_work_notices_a_primary_that_is_down() {
    let mut stage = Stage::new(2, None);
    start(&mut stage);
    stage.fire_timers(0);
    stage.deliver(|_| true);
    let stable = stage.decided(1)[0].header.clone();
    stage.restart_from(1, &stable);
    assert_eq!(wait(&mut stage, 1, 20).map(|it| it.suspects), Some(vec![ValidatorIndex(0)]));
}

//! The root group as the view service of a primary-backup shard. Validators 5 and 6 are its members, and 7 and 8 are spares.

use super::*;

impl Network {
    fn with_views() -> Network {
        let mut genesis = Network::start().genesis;
        (genesis.validators, genesis.permissioned) = ((5..=8).map(candidate).collect(), true);
        genesis.groups[1].engine = EngineKind::PrimaryBackup;
        genesis.groups[1].members = Some(vec![0, 1]);
        Network::of(genesis)
    }

    fn suspect(
        &mut self,
        reporter: u8,
        (epoch, view): (u64, u64),
        suspect: u16,
    ) -> Result<(), FailureReason> {
        self.report(reporter, (epoch, view), suspect, true)
    }

    fn report(
        &mut self,
        reporter: u8,
        (epoch, view): (u64, u64),
        suspect: u16,
        has_block: bool,
    ) -> Result<(), FailureReason> {
        let (epoch, suspects) = (Epoch(epoch), vec![ValidatorIndex(suspect)]);
        let kind = ChangeKind::Action(Action::Suspect { group: SHARD, epoch, view, suspects, has_block });
        self.approve(reporter, &Change { version: 0, kind })
    }

    /// The numbers of the validators in the latest view.
    fn serving(&self) -> Vec<u8> {
        self.root().directory().serving_nodes(SHARD).iter().map(|node| node.0.0[0]).collect()
    }

    fn candidates(&self) -> Vec<u8> {
        self.root().directory().candidates(SHARD).map(|member| member.validator.node.0.0[0]).collect()
    }
}

#[test]
fn the_first_report_of_a_view_wins() {
    let mut network = Network::with_views();
    network.suspect(6, (1, 1), 0).unwrap();
    assert_eq!(network.suspect(5, (1, 1), 1), Err(FailureReason::StaleVersion));
    assert_eq!(network.suspect(5, (1, 2), 1), Err(FailureReason::BadChange), "it has lost its seat");
    assert_eq!(network.suspect(6, (1, 2), 1), Err(FailureReason::BadChange), "the last member stays");
    assert_eq!(
        (network.serving(), network.configuration().version),
        (vec![6], Network::with_views().configuration().version)
    );
    network.restarts_as_it_was();
}

#[test]
fn only_a_member_with_the_first_block_reports() {
    let mut network = Network::with_views();
    for outsider in [1, 7] {
        assert_eq!(network.suspect(outsider, (1, 1), 0), Err(FailureReason::NotPermitted));
    }
    assert_eq!(network.report(6, (1, 1), 0, false), Err(FailureReason::NotPermitted));
    assert_eq!(network.suspect(6, (2, 1), 0), Err(FailureReason::BadChange));
    assert_eq!(network.serving(), [5, 6]);
}

#[test]
fn an_invited_spare_stands_in_until_the_removed_member_enrols_again() {
    let mut network = Network::with_views();
    assert_eq!(network.enrol(7, 1, log(1)), Err(FailureReason::NotPermitted));
    network.suspect(6, (1, 1), 0).unwrap();
    network.settle();
    assert_eq!(network.candidates(), [5, 6, 7]);
    assert_eq!(network.enrol(8, 1, log(1)), Err(FailureReason::NotPermitted));
    network.enrol(7, 1, log(1)).unwrap();
    network.settle();
    assert_eq!((network.serving(), network.record().terms.epoch()), (vec![6, 7], Epoch(2)));
    assert_eq!(network.suspect(6, (1, 2), 0), Err(FailureReason::StaleVersion));
    network.enrol(5, 2, log(2)).unwrap();
    network.settle();
    assert_eq!((network.serving(), network.candidates()), (vec![5, 6], vec![5, 6]));
    network.restarts_as_it_was();
}

impl Network {
    /// Lets a member report the other one, and a spare take its seat.
    fn replace(&mut self, reporter: u8, spare: u8) {
        let (epoch, other) = (self.record().terms.epoch().0, u16::from(self.serving()[0] == reporter));
        self.suspect(reporter, (epoch, 1), other).unwrap();
        while !self.candidates().contains(&spare) {
            self.deliver(0);
        }
        self.enrol(spare, epoch, log(spare)).unwrap();
        self.settle();
    }
}

#[test]
fn a_returning_member_is_seated_without_waiting_for_the_other() {
    let mut network = Network::with_views();
    network.replace(6, 7);
    network.replace(7, 8);
    assert_eq!(network.serving(), [7, 8]);
    network.enrol(5, 3, log(1)).unwrap();
    network.settle();
    assert_eq!(network.serving(), [5, 7]);
}

#[test]
fn a_removed_stand_in_loses_its_seat_while_a_member_is_down() {
    let mut network = Network::with_views();
    network.replace(6, 7);
    network.enact(Action::RemoveValidator { place: ValidatorIndex(2), evidence: Hash::default() }).unwrap();
    network.settle();
    assert_eq!(network.serving(), [6]);
}

#[test]
fn another_spare_is_invited_if_the_first_stays_silent() {
    let mut network = Network::with_views();
    network.suspect(5, (1, 1), 1).unwrap();
    // Each block takes 10 ms.
    for (blocks, candidates) in [(400, vec![5, 6, 7]), (200, vec![5, 6, 7, 8])] {
        (0..blocks).for_each(|_| drop(network.deliver(0)));
        assert_eq!(network.candidates(), candidates);
    }
}

#[test]
fn the_new_engines_need_protocol_version_4_and_the_root_group_runs_no_primary_backup() {
    let mut genesis = Network::start().genesis;
    genesis.permissioned = true;
    let mut network = Network::of(genesis);
    let swap = |group, engine| Action::SetEngine { group, engine };
    for (protocol, verdict) in [(3, Err(FailureReason::BadChange)), (4, Ok(()))] {
        network.enact(Action::Upgrade { protocol }).unwrap();
        network.settle();
        for engine in [EngineKind::Paxos, EngineKind::PrimaryBackup] {
            assert_eq!(network.enact(swap(SHARD, engine)), verdict);
        }
    }
    assert_eq!(network.enact(swap(GroupId::ROOT, EngineKind::PrimaryBackup)), Err(FailureReason::BadChange));
}

#[test]
fn a_swap_to_another_engine_waits_until_the_vacancy_is_filled() {
    let mut network = Network::with_views();
    network.suspect(6, (1, 1), 0).unwrap();
    network.enact(Action::SetEngine { group: SHARD, engine: EngineKind::Paxos }).unwrap();
    network.settle();
    assert_eq!(network.record().terms.record.engine, EngineKind::PrimaryBackup);
    network.enrol(7, 1, log(1)).unwrap();
    network.settle();
    assert_eq!((network.serving(), network.record().terms.record.engine), (vec![6, 7], EngineKind::Paxos));
}

fn set_spares(group: GroupId, limited: bool, places: &[u16]) -> Action {
    Action::SetSpares { group, limited, places: places.iter().copied().map(ValidatorIndex).collect() }
}

#[test]
fn only_allowed_spares_are_recruited() {
    let mut network = Network::with_views();
    network.enact(Action::Upgrade { protocol: 5 }).unwrap();
    network.settle();
    assert_eq!(network.enact(set_spares(SHARD, true, &[3])), Err(FailureReason::BadChange), "version 5");
    network.enact(Action::Upgrade { protocol: 6 }).unwrap();
    network.settle();
    for invalid in [
        set_spares(GroupId::ROOT, true, &[]),
        set_spares(GroupId(9), true, &[]),
        set_spares(SHARD, true, &[3, 2]),
        set_spares(SHARD, true, &[4]),
        set_spares(SHARD, false, &[3]),
    ] {
        assert_eq!(network.enact(invalid), Err(FailureReason::BadChange));
    }
    network.enact(set_spares(SHARD, true, &[3])).unwrap();
    network.suspect(6, (3, 1), 0).unwrap();
    // Past the time of a second invitation.
    (0..600).for_each(|_| drop(network.deliver(0)));
    assert_eq!(network.candidates(), [5, 6, 8]);
    assert_eq!(network.enrol(7, 3, log(1)), Err(FailureReason::NotPermitted));
    network.restarts_as_it_was();

    network.enact(set_spares(SHARD, true, &[])).unwrap();
    assert_eq!(network.enrol(8, 3, log(1)), Err(FailureReason::NotPermitted), "its invitation is void");
    network.enact(set_spares(SHARD, false, &[])).unwrap();
    network.settle();
    assert_eq!(network.candidates(), [5, 6, 7, 8]);
    network.restarts_as_it_was();
}

#[test]
fn a_stand_in_is_needed_once_it_could_not_enrol_again() {
    let mut network = Network::with_views();
    for failovers in 1..=64 {
        network.replace(6, 7);
        let root = network.root();
        assert_eq!(root.directory().needs_stand_in(SHARD, root.tip().time_ms), failovers == 64);
        network.enrol(5, network.record().terms.epoch().0, log(5)).unwrap();
        network.settle();
    }
}

use super::*;
use witan_types::genesis::{GenesisGroup, GenesisValidator, Operators, Parameters};
use witan_types::{EngineKind, Genesis, Hash, SecretKey};

fn node(number: u8) -> NodeId {
    NodeId(Hash([number; 32]))
}

/// The shards that refuse writes, among three disjoint ones of `size` members under a BFT root group.
fn refusing(engine: EngineKind, size: u8, reports: &[(u8, Option<bool>)], absent: &[u8]) -> Vec<u32> {
    let validator = |n| GenesisValidator {
        name: format!("n{n}"),
        key: SecretKey::from_seed([n; 32]).public(),
        node: node(n),
    };
    let shard = |id: u8| GenesisGroup {
        id: GroupId(id.into()),
        engine,
        members: Some(((id - 1) * size..id * size).map(u16::from).collect()),
    };
    let genesis = Genesis {
        name: "space".into(),
        time_ms: 1,
        devnet: true,
        permissioned: true,
        validators: (0..3 * size).map(validator).collect(),
        followers: Vec::new(),
        operators: Operators::default(),
        groups: vec![GenesisGroup::of_all(GroupId::ROOT, EngineKind::HotStuff), shard(1), shard(2), shard(3)],
        balances: Vec::new(),
        parameters: Parameters::default(),
    };
    let mut space = Space { absent: absent.iter().copied().map(node).collect(), ..Space::default() };
    reports.iter().for_each(|(number, is_low)| space.report(node(*number), *is_low));
    space.judge(node(u8::MAX), &Directory::first(&genesis)).groups.iter().map(|group| group.0).collect()
}

#[test]
fn writes_resume_a_little_above_the_threshold() {
    let mut space = Space::default();
    for (free, is_low) in [(160, false), (159, true), (169, true), (170, false), (160, false)] {
        space.measure(free, 160);
        assert_eq!(space.is_low, is_low, "{free}");
    }
}

#[test]
fn a_group_is_low_once_it_cannot_do_without_its_members_that_are() {
    let low = [9, 0, 1, 2].map(|number| (number, Some(true)));
    for (engine, size, spare) in
        [(EngineKind::HotStuff, 4, 1), (EngineKind::Raft, 5, 2), (EngineKind::PrimaryBackup, 2, 0)]
    {
        assert!(refusing(engine, size, &low[..=spare], &[]).is_empty(), "{engine:?}");
        assert_eq!(refusing(engine, size, &low[..=spare + 1], &[]), [1], "{engine:?}");
    }
}

#[test]
fn a_member_that_is_down_cannot_stand_in_for_one_that_is_low() {
    assert_eq!(refusing(EngineKind::HotStuff, 4, &[(0, Some(true))], &[1]), [1]);
    assert!(refusing(EngineKind::HotStuff, 4, &[(0, Some(true))], &[4, 5]).is_empty());
}

#[test]
fn shards_do_not_fill_the_members_that_the_root_group_needs() {
    let low = [0, 1, 5, 6, 10, 11].map(|number| (number, Some(true)));
    assert!(refusing(EngineKind::Raft, 5, &low[..4], &[]).is_empty());
    assert_eq!(refusing(EngineKind::Raft, 5, &low, &[]), [1, 2, 3]);
}

#[test]
fn an_old_report_counts_only_beside_a_current_one() {
    let after = |later: &[_]| {
        refusing(EngineKind::HotStuff, 4, &[&[(0, Some(true)), (1, Some(true))][..], later].concat(), &[])
            == [1]
    };
    assert!(after(&[(0, None)]));
    assert!(!after(&[(0, None), (1, None)]));
    assert!(!after(&[(0, Some(false)), (0, None)]));
}

use super::*;
use witan_types::genesis::{GenesisGroup, GenesisValidator, Operators, Parameters};
use witan_types::{EngineKind, FaultModel, Genesis, Hash, PublicKey};

/// A node's routes from group 1.
fn routes_of(genesis: &Genesis, node: NodeId) -> BTreeMap<GroupId, Route> {
    let (directory, group) = (Directory::first(genesis), GroupId(1));
    let (terms, identity) =
        (directory.record(group).unwrap().terms.clone(), crate::Identity { node, validator: None });
    routes(&directory, &Membership::new(terms, genesis.base_header(group), identity, Default::default()))
}

fn node(index: u16) -> NodeId {
    NodeId(Hash([byte(index) + 1; 32]))
}

fn byte(index: u16) -> u8 {
    u8::try_from(index).unwrap()
}

/// A network of ten validators whose groups from 1 on have these members.
fn genesis(groups: &[(EngineKind, &[u16])]) -> Genesis {
    let validator = |index: u16| GenesisValidator {
        name: format!("n{index}"),
        key: PublicKey([byte(index) + 101; 32]),
        node: node(index),
    };
    let group = |(id, (engine, members)): (u32, &(EngineKind, &[u16]))| GenesisGroup {
        id: GroupId(id),
        engine: *engine,
        members: Some(members.to_vec()),
    };
    let root = GenesisGroup::of_all(GroupId(0), EngineKind::HotStuff);
    Genesis {
        name: "routes".into(),
        time_ms: 1,
        devnet: true,
        permissioned: true,
        validators: (0..10).map(validator).collect(),
        followers: Vec::new(),
        operators: Operators::default(),
        groups: std::iter::once(root).chain((1..).zip(groups).map(group)).collect(),
        balances: Vec::new(),
        parameters: Parameters::default(),
    }
}

/// Returns the first-choice senders and all senders for each member of group 2 that is not in group 1.
fn heard(genesis: &Genesis) -> BTreeMap<NodeId, (Vec<NodeId>, Vec<NodeId>)> {
    let mut heard: BTreeMap<NodeId, (Vec<NodeId>, Vec<NodeId>)> = BTreeMap::new();
    for from in genesis.members(GroupId(1)) {
        let Some(route) = routes_of(genesis, from.node).remove(&GroupId(2)) else {
            continue;
        };
        route.first.into_iter().for_each(|to| heard.entry(to).or_default().0.push(from.node));
        route.all.into_iter().for_each(|to| heard.entry(to).or_default().1.push(from.node));
    }
    heard
}

#[test]
fn each_receiver_has_f_plus_one_first_senders_and_no_duplicate_sender() {
    let sources: [&[u16]; 4] = [&[0, 1, 2, 3], &[0, 2, 4, 5, 6, 7, 8], &[3], &[1, 9]];
    let destinations: [&[u16]; 4] = [&[4, 5, 6, 7], &[0, 1, 2, 3, 4, 5, 6, 7, 8, 9], &[9], &[2, 3, 4, 5, 8]];
    for engine in [EngineKind::HotStuff, EngineKind::Raft] {
        for (source, destination) in sources.iter().flat_map(|source| destinations.map(|to| (source, to))) {
            let genesis = genesis(&[(engine, source), (EngineKind::Pbft, destination)]);
            let copies = genesis.committee(GroupId(1)).unwrap().max_faulty() + 1;
            let heard = heard(&genesis);
            let remote: Vec<u16> =
                destination.iter().copied().filter(|index| !source.contains(index)).collect();
            let expected: Vec<NodeId> = remote.iter().map(|index| node(*index)).collect();
            assert_eq!(heard.keys().copied().collect::<Vec<_>>(), expected, "{source:?} to {destination:?}");
            for (to, (mut first, all)) in heard {
                first.sort();
                first.dedup();
                assert_eq!(first.len(), copies, "{to} hears from {first:?}");
                assert_eq!(all.len(), source.len(), "and from everyone when it is offered again");
            }
        }
    }
    assert_eq!(EngineKind::Raft.faults(), FaultModel::Crash, "both rules of faults were tried");
}

#[test]
fn nothing_is_sent_if_every_node_hosts_every_group() {
    let all: Vec<u16> = (0..10).collect();
    let genesis = genesis(&[(EngineKind::HotStuff, &all), (EngineKind::HotStuff, &all)]);
    for validator in &genesis.validators {
        assert_eq!(routes_of(&genesis, validator.node), BTreeMap::new());
    }
}

#[test]
fn a_non_member_does_not_relay_for_a_group() {
    let genesis = genesis(&[(EngineKind::HotStuff, &[0, 1, 2, 3]), (EngineKind::HotStuff, &[4, 5, 6, 7])]);
    assert_eq!(routes_of(&genesis, node(4)), BTreeMap::new());
}

#[test]
fn messages_for_the_root_group_go_to_nodes_that_do_not_host_the_sender() {
    let genesis = genesis(&[(EngineKind::HotStuff, &[0, 1, 2, 3])]);
    let route = routes_of(&genesis, node(0)).remove(&GroupId(0)).unwrap();
    assert_eq!(route.all, (4..10).map(node).collect::<Vec<_>>());
}

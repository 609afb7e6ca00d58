use super::*;
use witan_ledger::records::Record;
use witan_ledger::{Entry, EpochRecord, Value, Version};
use witan_types::genesis::{GenesisGroup, GenesisValidator, Operators, Parameters};
use witan_types::{EngineKind, Genesis, Hash, NodeId, PublicKey, Wire as _};

/// The warnings for a network of 100 validators that has had these epochs.
fn warnings(epochs: impl Iterator<Item = (u32, u64)>) -> String {
    let validator =
        |n| GenesisValidator { name: format!("n{n}"), key: PublicKey([n; 32]), node: NodeId(Hash([n; 32])) };
    let genesis = Genesis {
        name: "age".into(),
        time_ms: 1,
        devnet: true,
        permissioned: false,
        validators: (1..=100).map(validator).collect(),
        followers: Vec::new(),
        operators: Operators::default(),
        groups: (0..2).map(|id| GenesisGroup::of_all(GroupId(id), EngineKind::HotStuff)).collect(),
        balances: Vec::new(),
        parameters: Parameters::default(),
    };
    let (mut directory, first) =
        (Directory::first(&genesis), EpochRecord::first(&genesis, GroupId::ROOT).unwrap());
    for (group, epoch) in epochs.map(|(group, epoch)| (GroupId(group), Epoch(epoch))) {
        let value = Value::Record(EpochRecord { group, epoch, ..first.clone() }.encode());
        directory.learn(&Record::Epoch(group, epoch).key(), &Entry { value, version: Version::new(0, 1, 0) });
    }
    let mut found = Vec::new();
    limits(Age::of(&directory), &mut found);
    assert!(found.iter().all(|it| it.ready));
    found.into_iter().map(|it| it.finding.text).collect()
}

#[test]
fn a_limit_is_announced_at_three_quarters() {
    let after_epochs = |count| warnings((2..=count).map(|epoch| (0, epoch)));
    assert_eq!([1_000, 1_500].map(after_epochs), ["", ""]);
    assert!(after_epochs(1_100).contains("in a proof document"));
    let with_shard = |group| warnings([(group, 1)].into_iter());
    assert_eq!(with_shard(191), "");
    assert!(with_shard(192).contains("75% of its shard numbers"));
}

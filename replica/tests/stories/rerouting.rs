//! Submissions that were routed by an outdated slot map.

use crate::cluster::{Cluster, genesis, node};
use std::sync::Arc;
use witan_ledger::moves::{Move, MoveRecord, MoveStage};
use witan_ledger::records::Record;
use witan_ledger::shards::ShardStage;
use witan_ledger::{Directory, Entry, Origin, SLOTS, Value, Version};
use witan_replica::Admission;
use witan_replica::host::{Action, Host};
use witan_types::codec::encode;
use witan_types::{GroupId, IdentifiedTransaction};

#[test]
fn a_submission_to_a_shard_that_has_just_retired_is_forwarded_to_the_new_owner() {
    let (source, target) = (GroupId(1), GroupId(2));
    let plan = Move { id: 1, source, target, slots: (0..SLOTS).collect() };
    let no_fences = 0_u32;
    let mut directory = Directory::first(&genesis(1));
    for (record, bytes) in [
        (Record::Move(1), encode(&MoveRecord { plan, stage: MoveStage::Done, map_version: Some(2) })),
        (Record::Shard(source), encode(&(source, ShardStage::Retired, no_fences))),
    ] {
        directory.learn(&record.key(), &Entry { value: Value::Record(bytes), version: Version::default() });
    }
    let (mut host, cluster) = (Host::<()>::new(node(0), Arc::new(directory), 0), Cluster::of(1, 0));
    let tx = IdentifiedTransaction::from(cluster.put(1));
    assert_eq!(host.submit(cluster.now(), source, vec![(Origin::Local, tx.clone())]), [Admission::Pending]);
    let actions = host.take_actions();
    let [(group, Action::Forward(list))] = actions.as_slice() else { panic!("{actions:?}") };
    assert_eq!((*group, list), (target, &vec![tx]));
}

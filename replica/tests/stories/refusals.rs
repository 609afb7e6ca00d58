//! A member whose signer has refused a statement.

use crate::cluster::{Cluster, key};
use std::time::Duration;
use witan_consensus::guard::Request;
use witan_replica::Event;

#[test]
fn a_refused_member_counts_as_missing_only_while_the_group_waits_for_its_next_block() {
    let mut cluster = Cluster::running(4, 0);
    cluster.execute(0, 1);
    cluster.isolate(0);
    let statement = cluster.status(3).outcome.signing_bytes().into();
    cluster.step(3, Event::Signed(vec![(Request { key: key(3).public(), statement }, None)]));
    cluster.run(Duration::from_secs(2));
    assert!(!cluster.status(3).lacks_signer && cluster.status(1).has_quorum, "it may sign the next block");

    cluster.isolate(1);
    let waiting = cluster.put(2);
    cluster.submit(3, &waiting);
    cluster.run(Duration::from_secs(2));
    assert!(cluster.status(3).lacks_signer);

    cluster.connect_all();
    cluster.run(Duration::from_secs(20));
    cluster.isolate(3);
    let next = cluster.put(3);
    cluster.submit(3, &next);
    assert!(cluster.status(3).has_work && !cluster.status(3).lacks_signer, "a later block is sealed");
}

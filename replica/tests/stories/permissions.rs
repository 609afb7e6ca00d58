//! Write permissions at intake. The ledger's tests cover a block that holds a forbidden write all the same.

use crate::cluster::{Cluster, key, node, put_at};
use crate::parameters::after_root_message;
use std::time::Duration;
use witan_ledger::two_phase::Message::Access;
use witan_replica::{Admission, Event, Message, Source, Ticket};
use witan_types::{Account, Action};

#[test]
fn a_forbidden_write_is_not_admitted_from_a_client_a_peer_or_gossip() {
    let rule =
        Action::AllowWriter { prefix: b"app/".to_vec(), account: Account(key(0).public()), allowed: true };
    let mut cluster = after_root_message(Cluster::running(4, 0), &Access(rule));
    let sources = [Source::Gossip(node(1)), Source::Node(node(1)), Source::Request(node(1), Ticket(1))];
    for (salt, source) in (1..).zip(sources) {
        let put = |key: &str| put_at(key.into(), &cluster.genesis, salt, cluster.now().wall_ms + 60_000);
        let (forbidden, open) = (put("app/key"), put("apple"));
        let message = Message::Transactions(vec![forbidden.clone().into(), open.clone().into()]);
        for place in [0, 2, 3] {
            cluster.step(place, Event::Message(source, cluster.judged(1, &message)));
            assert_eq!(cluster.status(place).mempool_count, 1);
        }
        cluster.run(Duration::from_secs(10));
        assert!(matches!(cluster.submit(0, &open), Admission::Final(_)));
        assert_eq!(cluster.submit(0, &forbidden), Admission::NotPermitted);
    }
}

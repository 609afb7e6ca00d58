//! A member forwards a lone transaction at once, and gathers those of concurrent clients.

use crate::cluster::{GROUP, genesis, put};
use crate::hosts::Hosts;
use std::time::Duration;
use witan_replica::{Message, Origin, PlantedFault};
use witan_types::EngineKind;

const INSTANT: Duration = Duration::from_micros(100);

/// A shard, and a member that does not lead it.
fn shard(engine: EngineKind, mutant: Option<PlantedFault>) -> (Hosts, usize) {
    let mut genesis = genesis(4);
    genesis.groups[1].engine = engine;
    let hosts = Hosts::of(genesis, mutant);
    let leader = hosts.status(0, GROUP).consensus.unwrap().leader.unwrap();
    (hosts, (usize::from(leader.0) + 1) % 4)
}

fn submit(hosts: &mut Hosts, at: usize, salt: u64) {
    let tx = put(&hosts.genesis, salt, hosts.now().wall_ms + 60_000);
    hosts.with_host(at, |host, now| drop(host.submit(now, GROUP, vec![(Origin::Local, tx.into())])));
}

#[test]
fn one_client_never_waits_for_the_batching_delay() {
    for engine in [EngineKind::HotStuff, EngineKind::Raft] {
        for mutant in [None, Some(PlantedFault::LoneTransactionWaits)] {
            let (mut hosts, at) = shard(engine, mutant);
            for salt in 0..3 {
                submit(&mut hosts, at, salt);
                hosts.run(INSTANT, INSTANT);
            }
            assert_eq!(hosts.status(at, GROUP).mempool_count == 0, mutant.is_none(), "{engine}");
        }
    }
}

#[test]
fn concurrent_clients_share_messages() {
    for engine in [EngineKind::HotStuff, EngineKind::Raft] {
        for (mutant, expected) in [(None, 2), (Some(PlantedFault::ForwardsEachSubmission), 256)] {
            let (mut hosts, at) = shard(engine, mutant);
            hosts.loses = |_, message| matches!(message, Message::Transactions(_) | Message::Batch(_));
            (0..256).for_each(|salt| submit(&mut hosts, at, salt));
            hosts.pass(Duration::from_millis(20));
            hosts.lost.dedup();
            assert_eq!(hosts.lost.len(), expected, "{engine}");
        }
    }
}

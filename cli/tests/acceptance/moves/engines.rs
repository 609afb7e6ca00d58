//! Slot moves and engine swaps with Paxos and primary-backup.

use super::{LIFETIME, govern, json, key_in, reaches, signed, submit};
use crate::harness::command::text;
use crate::harness::network::{Testnet, from_nothing, put, signal, tell_story};
use crate::harness::slots::Slot;
use crate::harness::wait::{require, until};
use nix::sys::signal::Signal;
use std::cell::Cell;
use std::time::Duration;
use witan_rpc::MoveState;
use witan_testnet::local::Spec;
use witan_testnet::workload::{ListsPlan, run_lists};
use witan_types::{EngineKind, GroupId};

/// Makes changes to three shards while a list-append history is checked for strict serializability.
fn under_lists(engine: EngineKind, members: [&[u16]; 3], changes: impl AsyncFn(&Testnet)) {
    let slot = Slot::take();
    let spec = Spec {
        validators: 5,
        engine,
        shards: 3,
        group_nodes: (1..).map(GroupId).zip(members.map(<[u16]>::to_vec)).collect(),
        permissioned: true,
        max_tx_lifetime: Some(2 * LIFETIME),
        port_base: slot.port_base(),
        ..Spec::default()
    };
    tell_story(spec, async |testnet: &mut Testnet| {
        let (clients, is_done) = (["n0", "n2", "n4"].map(|name| testnet.client(name)), Cell::new(false));
        let lists = async {
            let (window, mut across) = (Duration::from_secs(8), 0);
            let plan = ListsPlan { clients: 3, lists: 8, strict_reads: 10, window, lifetime: LIFETIME };
            while !is_done.get() {
                let report = run_lists(&clients, testnet.genesis().chain(), &testnet.secret(0), &plan).await;
                across += report.unwrap_or_else(|violation| panic!("{violation}")).across;
            }
            assert!(across > 0);
        };
        let changes = async {
            changes(testnet).await;
            is_done.set(true);
        };
        tokio::join!(lists, changes);
        json(testnet, "testnet check").await;
    });
}

/// Moves all slots of shard 1 to shard 2 while n1, a member of both, is killed. Then moves those of shard 3 to shard 1.
async fn move_slots(testnet: &Testnet) {
    // A move waits only for the expiry of earlier transactions, and the load may not have reached shard 1 yet.
    submit(testnet, "n0", &signed(testnet, LIFETIME, vec![put(&key_in(0..100, "early"), "1")])).await;
    let kill = async {
        reaches(testnet, "n0", 1, MoveState::Waiting).await;
        signal(testnet.network.pid("n1").unwrap(), Signal::SIGKILL);
    };
    tokio::join!(govern(testnet, "shard move --slots 0..1364 --to 2"), kill);
    json(testnet, "testnet start n1").await;
    govern(testnet, "shard move --slots 2731..4095 --to 1").await;
}

#[test]
fn three_paxos_shards_stay_strictly_serializable_while_slots_move() {
    under_lists(EngineKind::Paxos, [&[0, 1, 2], &[1, 2, 3], &[2, 3, 4]], move_slots);
}

#[test]
fn three_primary_backup_shards_stay_strictly_serializable_while_slots_move() {
    under_lists(EngineKind::PrimaryBackup, [&[0, 1], &[1, 2], &[3, 4]], move_slots);
}

#[test]
fn shards_swap_to_and_from_both_engines_under_load() {
    under_lists(EngineKind::Raft, [&[0, 1, 2], &[1, 2, 3], &[2, 3, 4]], async |testnet| {
        for engine in ["paxos", "primary-backup", "raft"] {
            govern(testnet, &format!("chain set-engine --group 1 {engine}")).await;
        }
        govern(testnet, "shard add --engine primary-backup").await;
        govern(testnet, "chain set-engine --group 0 paxos").await;
        let refused = testnet.run(&["chain", "set-engine", "--group", "0", "primary-backup"]).await;
        assert!(refused.code == Some(1) && refused.stderr.contains("view service"), "{refused:?}");
    });
}

/// `fixtures/README.md` lists what the stored network went through.
#[test]
fn stored_homes_of_protocol_4_open_return_a_seat_and_replay_from_genesis() {
    from_nothing(EngineKind::PrimaryBackup, async |_| {
        let mut testnet = Testnet::unpack("protocol-4");
        let proof = testnet.network.folder().join("proof.json");
        assert_eq!(json(&testnet, &format!("verify {}", text(&proof))).await["engine"], "primary-backup");
        let slot = Slot::take();
        json(&testnet, &format!("testnet up --detach --port-base {}", slot.port_base())).await;
        testnet.network.refresh().unwrap();
        until("n0 has its seat again", async || {
            let shard =
                testnet.client("n1").membership().await?.groups.into_iter().nth(1).ok_or("no shard")?;
            require(shard.members == ["n0", "n1"] && shard.settled, shard)
        })
        .await;
        super::shards::old_and_new_nodes_have_the_stored_keys(&mut testnet).await;
    });
}

//! Compatibility with stored data: the current binary opens what released binaries wrote into `compat/data`.
//!
//! Every folder there is one release; `compat/data/README.md` describes the layout.

mod compare;
mod files;
mod fixture;
mod recovery;

use crate::network::runtime;
use crate::slots::Slot;
use fixture::Fixture;
use witan_types::EngineKind;

/// Ends every failure message of this module.
const ADVICE: &str = "Data written by a release must keep working, and its fixture is never rewritten: \
                      see \"Stored data\" in CONTRIBUTING.md.";

#[test]
fn hotstuff_homes_open_recover_and_replay() {
    check_homes(EngineKind::HotStuff);
}

#[test]
fn pbft_homes_open_recover_and_replay() {
    check_homes(EngineKind::Pbft);
}

#[test]
fn raft_homes_open_recover_and_replay() {
    check_homes(EngineKind::Raft);
}

/// Runs the network of `engine` from every release that has one.
fn check_homes(engine: EngineKind) {
    let slot = Slot::take();
    let folders = files::releases().into_iter().map(|release| release.join(engine.to_string()));
    let folders: Vec<_> = folders.filter(|folder| folder.exists()).collect();
    assert!(!folders.is_empty(), "compat/data has no {engine} network. {ADVICE}");
    for folder in folders {
        runtime().block_on(async {
            let mut fixture = Fixture::unpack(&folder, slot.port_base());
            compare::proofs(&fixture).await;

            // One validator has no quorum, so it stays exactly where the kill left it.
            let witness = fixture.expected.witness.clone();
            fixture.start(std::slice::from_ref(&witness)).await;
            compare::answers(&fixture, &witness, &fixture.expected.pinned).await;
            compare::answers(&fixture, &witness, &fixture.expected.latest).await;
            recovery::assert_interrupted(&fixture).await;

            let others: Vec<_> =
                fixture.testnet.names().into_iter().filter(|name| *name != witness).collect();
            fixture.start(&others).await;
            recovery::unsealed_block_is_sealed(&fixture).await;
            recovery::pending_transactions_end_atomically(&fixture).await;
            recovery::import_resumes(&fixture).await;
            recovery::encrypted_key_signs(&fixture).await;
            recovery::all_groups_commit(&fixture).await;

            let follower = fixture.testnet.network.add_follower().unwrap();
            fixture.start(std::slice::from_ref(&follower)).await;
            recovery::all_nodes_reach_the_same_roots(&fixture).await;
            for node in fixture.testnet.names() {
                compare::answers(&fixture, &node, &fixture.expected.pinned).await;
            }
            fixture.testnet.network.down().await.unwrap();
        });
    }
}

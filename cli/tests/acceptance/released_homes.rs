//! Compatibility with stored data: the current binary opens what released binaries wrote into `compat/data`.
//!
//! Every folder there is one release; `compat/data/README.md` describes the layout.

mod applications;
mod backups;
mod compare;
mod files;
mod fixture;
mod recovery;

use crate::harness::network::runtime;
use crate::harness::slots::Slot;
use fixture::Fixture;

/// The network with one shard per engine, which releases have from 0.1.1 on.
const ALL_ENGINES: &str = "all-engines";

/// Ends every failure message of this module.
const ADVICE: &str = "Data written by a release must keep working, and its fixture is never rewritten: \
                      see \"Stored data\" in CONTRIBUTING.md.";

#[test]
fn hotstuff_homes_open_recover_and_replay() {
    check_homes("hotstuff");
}

#[test]
fn pbft_homes_open_recover_and_replay() {
    check_homes("pbft");
}

#[test]
fn raft_homes_open_recover_and_replay() {
    check_homes("raft");
}

#[test]
fn homes_with_all_engines_open_recover_and_replay() {
    check_homes(ALL_ENGINES);
}

/// Runs the network of this name from every release that has one.
fn check_homes(name: &str) {
    for folder in files::networks(name) {
        let slot = Slot::take();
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
            if let Some(keys) = &fixture.expected.applications {
                applications::stored_rules_apply(&fixture, keys).await;
            }

            let follower = fixture.add_follower();
            fixture.start(std::slice::from_ref(&follower)).await;
            let with_history = fixture.testnet.names();
            backups::start_follower_from_snapshot(&mut fixture).await;
            recovery::all_nodes_reach_the_same_roots(&fixture).await;
            for node in with_history {
                let history = fixture.expected.truncated.get(&node).unwrap_or(&fixture.expected.pinned);
                compare::answers(&fixture, &node, history).await;
            }
            fixture.testnet.network.down().await.unwrap();
        });
    }
}

//! The snapshot and the export of a release, and the verification of its stopped homes.

use super::compare::difference;
use super::fixture::{Fixture, Offline};
use super::{ALL_ENGINES, files};
use crate::harness::command::text;
use crate::harness::network::runtime;
use crate::harness::slots::Slot;

#[test]
fn ledgers_snapshots_and_exports_verify_and_restore_offline() {
    for folder in files::networks(ALL_ENGINES) {
        let slot = Slot::take();
        runtime().block_on(async {
            let fixture = Fixture::unpack(&folder, slot.port_base());
            assert!(!fixture.expected.offline.is_empty(), "{}", fixture.problem("no commands are recorded"));
            for Offline { command, result } in &fixture.expected.offline {
                let current = fixture.run(&command.split(' ').collect::<Vec<_>>()).await;
                if let Some(what) = difference("result", result, &current) {
                    panic!("{}", fixture.problem(format!("`witan {command}`: {what}")));
                }
            }
        });
    }
}

/// Starts a new follower from the release's snapshot, if there is one.
pub(super) async fn start_follower_from_snapshot(fixture: &mut Fixture) {
    let Some(snapshot) = fixture.expected.snapshot.clone() else { return };
    let follower = fixture.add_follower();
    let home = &fixture.testnet.network.node(&follower).unwrap().home;
    fixture.run(&["snapshot", "restore", &snapshot, "--home", text(home)]).await;
    fixture.start(&[follower]).await;
}

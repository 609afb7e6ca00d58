//! The verdict on a ledger that lags its group when it opens.

use crate::cluster::GROUP;
use crate::hosts::Hosts;
use crate::recovery::copy;
use witan_consensus::engine::Tick;
use witan_replica::{Message, Withheld};
use witan_types::{Action, EngineKind};

const FOLLOWER: usize = 4;

fn verdict(hosts: &Hosts) -> (Result<(), Withheld>, bool) {
    let host = hosts.machines[FOLLOWER].host.as_ref().unwrap();
    (host.eligibility().may_serve_latest(GROUP), hosts.status(FOLLOWER, GROUP).is_in_touch)
}

/// The verdict as if the wait for a quorum had not timed out.
fn may_prove(hosts: &Hosts, at: usize) -> Result<(), Withheld> {
    hosts.machines[at].host.as_ref().unwrap().eligibility().may_prove_latest(Tick::default(), GROUP)
}

#[test]
fn an_old_or_empty_ledger_is_withheld_until_it_has_caught_up() {
    for (is_empty, misses_epoch) in [(true, false), (false, false), (false, true)] {
        let mut hosts = Hosts::upgraded(&[0, 1, 2, 3], 6);
        let backup = if is_empty { Default::default() } else { copy(&hosts.machines[FOLLOWER].ledgers) };
        hosts.stop(&[FOLLOWER]);
        hosts.put();
        if misses_epoch {
            hosts.approve(Action::SetEngine { group: GROUP, engine: EngineKind::Pbft });
        }
        hosts.machines[FOLLOWER].ledgers = backup;
        hosts.loses = |group, message| group == GROUP && matches!(message, Message::BlocksRequest { .. });
        hosts.start(&[FOLLOWER]);
        assert_eq!(verdict(&hosts), (Err(Withheld::CatchingUp), false));
        hosts.stop(&[0, 1, 2, 3]);
        assert_eq!(verdict(&hosts).0, Err(Withheld::CatchingUp), "the lag stays known");
        hosts.loses = |_, _| false;
        hosts.start(&[0, 1, 2, 3]);
        hosts.settle();
        assert_eq!(verdict(&hosts), (Ok(()), true));
    }
}

#[test]
fn a_node_that_restarts_alone_serves_its_ledger_as_out_of_touch() {
    let mut hosts = Hosts::running(&[0, 1, 2, 3]);
    hosts.stop(&[0, 1, 2, 3, FOLLOWER]);
    hosts.start(&[FOLLOWER]);
    assert_eq!(verdict(&hosts), (Ok(()), false));
    assert_eq!(may_prove(&hosts, FOLLOWER), Err(Withheld::Unconfirmed));
    hosts.start(&[0]);
    assert_eq!([0, FOLLOWER].map(|at| may_prove(&hosts, at)), [Err(Withheld::Unconfirmed); 2]);
    hosts.start(&[1, 2]);
    assert_eq!([0, FOLLOWER].map(|at| may_prove(&hosts, at)), [Ok(()); 2]);
}

#[test]
fn a_sole_member_that_cannot_vote_waits_for_no_peer() {
    let mut hosts = Hosts::upgraded(&[0], 6);
    hosts.stop(&[0, 1, 2, 3, FOLLOWER]);
    hosts.machines[0].logs.clear();
    hosts.start(&[0]);
    assert!(hosts.machines[0].host.as_ref().unwrap().eligibility().may_vote(GROUP).is_err());
    assert_eq!(may_prove(&hosts, 0), Ok(()));
}

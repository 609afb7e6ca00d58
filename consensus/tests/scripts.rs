//! Golden tests of the protocols: `consensus/tests/scripts/<engine>/<story>.txt`. A script begins with a description of
//! the scenario and its expected result. Blocks of commands follow, each with the members' expected outputs.
//! `scripts/play.rs` lists the commands.
//!
//! A script fails if its outputs change. If the change is intended, regenerate the outputs and review the diff:
//!
//! ```sh
//! WITAN_WRITE_SCRIPTS=1 cargo test -p witan-consensus --test all scripts
//! git diff consensus/tests/scripts
//! ```
//!
//! To add an engine, write an adapter like `scripts/hotstuff.rs`, a folder of scripts, and a test here.
#![allow(clippy::disallowed_methods, reason = "it reads its scripts from files")]

pub mod command;
pub mod golden;
pub mod hotstuff;
pub mod pbft;
pub mod play;
pub mod raft;
pub mod told;

use play::Play;
use told::Told;
use witan_consensus::hotstuff::HotStuff;
use witan_consensus::pbft::Pbft;
use witan_consensus::raft::Raft;

/// Each case pairs a script with a deliberate bug. Asserts that the script passes without the bug, and fails when the
/// bug is enabled on all members.
fn assert_scripts_catch<E: Told>(engine: &str, cases: &[(&str, E::Fault)])
where
    E::Fault: std::fmt::Debug,
{
    for (script, fault) in cases {
        let holds = |fault| golden::holds(engine, script, &mut Play::<E>::of(fault));
        assert!(holds(None) && !holds(Some(*fault)), "{script} tells {fault:?}");
    }
}

#[test]
fn hotstuff_scripts_catch_mutants() {
    use witan_consensus::hotstuff::PlantedFault as Fault;
    assert_scripts_catch::<HotStuff>(
        "hotstuff",
        &[
            ("inflated_certificate", Fault::RoundUnbound),
            ("bad_high_certificate", Fault::HighestUnchecked),
            ("two_votes", Fault::GroundsUnchecked),
            ("leader_by_tc", Fault::HighestNotLearnt),
            ("stale_lock", Fault::TimeoutCertificateIgnored),
            ("vote_kept_over_a_crash", Fault::VoteWithoutRecord),
            ("vote_kept_over_a_crash", Fault::VoteTwice),
            ("ancestors_oldest_first", Fault::NewestFirst),
            ("ancestors_oldest_first", Fault::DecidedAgain),
        ],
    );
}

#[test]
fn pbft_scripts_catch_mutants() {
    use witan_consensus::pbft::PlantedFault as Fault;
    assert_scripts_catch::<Pbft>(
        "pbft",
        &[
            ("prepared_block_keeps_its_id", Fault::ChoiceIgnored),
            ("several_heights_in_order", Fault::NewestFirst),
            ("several_heights_in_order", Fault::DecidedAgain),
            ("several_heights_in_order", Fault::CommitOutOfOrder),
        ],
    );
}

#[test]
fn raft_scripts_catch_mutants() {
    use witan_consensus::raft::PlantedFault as Fault;
    assert_scripts_catch::<Raft>(
        "raft",
        &[
            ("partitioned_leader", Fault::QuorumUnchecked),
            ("returning_member_does_not_disturb", Fault::PreVoteSkipped),
            ("leader_that_is_heard_stays", Fault::LeaderDisowned),
            ("hand_over", Fault::DecidedAgain),
        ],
    );
}

#[test]
fn hotstuff_matches_its_scripts() {
    golden::replay_all("hotstuff", || Play::<HotStuff>::of(None));
}

#[test]
fn pbft_matches_its_scripts() {
    golden::replay_all("pbft", || Play::<Pbft>::of(None));
}

#[test]
fn raft_matches_its_scripts() {
    golden::replay_all("raft", || Play::<Raft>::of(None));
}

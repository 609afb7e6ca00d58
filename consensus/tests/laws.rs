//! Checks every engine against the safety and liveness properties ("laws") of `witan_consensus::kit`.

#[path = "../examples/sequencer.rs"]
#[expect(dead_code, reason = "the example's main function")]
mod sequencer;

use crate::common::committee;
use crate::common::polled::Polls;
use proptest::prelude::*;
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{Engine, To};
use witan_consensus::hotstuff::HotStuff;
use witan_consensus::kit::{Cluster, Subject, Weather};
use witan_consensus::paxos::{self, Paxos};
use witan_consensus::pbft::{self, Pbft};
use witan_consensus::primary_backup::{self, PrimaryBackup};
use witan_consensus::raft::{self, Raft};
use witan_consensus::replication;
use witan_types::{Block, Header, Scheme};

fn pbft_commitments(_: usize, _: To, message: &pbft::Message) -> Vec<(String, String)> {
    let at = |what: &str, view: pbft::View, block: pbft::Point| {
        vec![(format!("{what} at {} in view {view}", block.height), format!("{}", block.id))]
    };
    match message {
        pbft::Message::PrePrepare(proposal) => at("prepare", proposal.prepare.view, proposal.prepare.block),
        pbft::Message::Prepare(prepare) => at("prepare", prepare.vote.view, prepare.vote.block),
        pbft::Message::Commit(vote) => at("commit", vote.view, vote.block),
        pbft::Message::ViewChange(change) => {
            vec![(format!("view change to {}", change.view), format!("{:?}", change.claims()))]
        }
        pbft::Message::NewView(_)
        | pbft::Message::Final(_)
        | pbft::Message::Prepared(_)
        | pbft::Message::Rival(_)
        | pbft::Message::Hello(_)
        | pbft::Message::Fetch(_)
        | pbft::Message::Blocks(_)
        | pbft::Message::Gone(_) => Vec::new(),
    }
}

fn raft_commitments(author: usize, to: To, message: &raft::Message) -> Vec<(String, String)> {
    let vote =
        |term: raft::Term, candidate: usize| vec![(format!("vote in term {term}"), format!("{candidate}"))];
    match (message, to) {
        (raft::Message::RequestVote(request), _) => vote(request.term, author),
        (raft::Message::VoteReply(reply), To::One(candidate)) if reply.granted => {
            vote(reply.term, candidate.at())
        }
        (raft::Message::Append(append), _) => {
            let entry = |block: &Arc<Block>| {
                let Header { height, tag, .. } = block.header;
                (format!("entry at {height} of term {tag}"), format!("{}", block.id()))
            };
            append.entries.iter().map(entry).collect()
        }
        _ => Vec::new(),
    }
}

/// The proposals in a message, keyed by height and ballot: a ballot may propose only one block per height.
fn proposals<B: std::fmt::Debug>(message: &replication::Message<B>) -> Vec<(String, String)> {
    let replication::Message::Accept(accept) = message else { return Vec::new() };
    let proposal = |block: &Arc<Block>| {
        (format!("{} under {:?}", block.header.height, accept.ballot), block.id().to_string())
    };
    accept.blocks.iter().map(proposal).collect()
}

fn hotstuff() -> Subject<HotStuff> {
    Subject { commitments: crate::common::hotstuff::commitments, ..Subject::default() }
}

fn pbft() -> Subject<Pbft> {
    Subject { commitments: pbft_commitments, ..Subject::default() }
}

fn raft() -> Subject<Raft> {
    Subject { commitments: raft_commitments, ..Subject::default() }
}

fn paxos() -> Subject<Paxos> {
    let commitments = |_, _, message: &_| {
        if let paxos::Message::Replication(it) = message { proposals(it) } else { Vec::new() }
    };
    Subject { commitments, ..Subject::default() }
}

fn primary_backup() -> Subject<PrimaryBackup> {
    let commitments = |_, _, message: &_| {
        if let primary_backup::Message::Replication(it) = message { proposals(it) } else { Vec::new() }
    };
    Subject { commitments, ..Subject::default() }
}

/// Checks that strict (linearizable) reads miss no decided block despite loss, delay and crashes.
///
/// Also checks that no read waits forever. Each member tells a reader a height or round to wait for. After the group
/// has recovered, decided more blocks and become idle, the chain must have reached all of those targets.
fn check_strict_reads<E: Engine + 'static>(subject: &Subject<E>, size: usize, seed: u64) {
    let (mut cluster, polls) = Polls::cluster(subject, E::mark, size, seed);
    cluster.run(2_000);
    cluster.heal();
    cluster.gains(5, 120_000);
    cluster.set_work(false);
    cluster.run(20_000);
    polls.borrow().assert_fresh_and_reached(&cluster.chain);
}

/// Strict (linearizable) reads must complete in an idle group. The test stops submitting work while faults are still
/// occurring. It then heals the network and shuts down as many members as the group tolerates. Only HotStuff and Raft
/// are checked, because reads under the other engines may stall until the next block (see `marks.rs`).
#[test]
fn hotstuff_and_raft_reach_their_marks_without_new_work() {
    fn check<E: Engine + 'static>(subject: &Subject<E>, seed: u16) {
        let size = 2 + usize::from(seed % 4);
        let (mut cluster, polls) = Polls::cluster(subject, E::mark, size, seed.into());
        cluster.weather.crash_once_in = 60;
        cluster.run(50 + 3 * usize::from(seed));
        cluster.set_work(false);
        cluster.heal();
        (0..committee::<E>(size, subject.scheme).max_faulty()).for_each(|member| cluster.stop(member));
        cluster.run(5_000);
        polls.borrow().assert_fresh_and_reached(&cluster.chain);
    }
    for seed in 0..200 {
        check(&hotstuff(), seed);
        check(&raft(), seed);
    }
}

#[test]
fn random_runs_find_a_stale_read_if_marks_are_decided_heights() {
    fn finds<E: Engine + 'static>(subject: &Subject<E>) {
        let (mut cluster, polls) = Polls::cluster(subject, |it| Some(it.status().decided), 4, 1);
        cluster.run(4_000);
        assert!(polls.borrow().stale_read().is_some(), "{subject:?}");
    }
    finds(&pbft());
    finds(&raft());
    finds(&paxos());
}

macro_rules! laws {
    ($($module:ident = $engine:ident),+) => {$(
        mod $module {
            use super::*;

            proptest! {
                #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

                #[test]
                fn survives_faults(seed: u64, size in 1_usize..8) {
                    $engine().survives_faults(size, seed, 4_000);
                }

                #[test]
                fn falls_silent_without_work(seed: u64, size in 1_usize..8) {
                    $engine().falls_silent_without_work(size, seed);
                }

                #[test]
                fn marks_cover_every_decided_block_and_are_reached_when_idle(seed: u64, size in 1_usize..8) {
                    check_strict_reads(&$engine(), size, seed);
                }

                #[test]
                fn progresses_without_the_faulty(seed: u64, size in 2_usize..11) {
                    $engine().progresses_without_the_faulty(size, seed);
                }
            }

            #[test]
            fn survives_faults_with_real_signatures() {
                Subject { scheme: Scheme::Ed25519, ..$engine() }.survives_faults(4, 11, 400);
            }
        }
    )+};
}

laws!(
    of_hotstuff = hotstuff,
    of_pbft = pbft,
    of_raft = raft,
    of_paxos = paxos,
    of_primary_backup = primary_backup
);

#[test]
fn an_engine_of_another_crate_can_be_tested() {
    (0..20).for_each(sequencer::check);
}

/// The milliseconds that four members need for 100 blocks on a fast network, with the one-way `link` (from, to) cut.
fn time_with_cut_link(link: Option<(usize, usize)>) -> u128 {
    let fast = Weather { delay_ms: 1, ..Weather::FAIR };
    let mut cluster = Cluster::new(&hotstuff(), 4, 3, fast);
    link.into_iter().for_each(|(from, to)| cluster.cut_line(from, to));
    while cluster.highest() < 200 {
        assert!(cluster.run(1), "a group with work is never still");
    }
    cluster.now_ms()
}

/// A member that cannot hear one leader falls behind. Because leaders rotate, that member soon has to lead, and could
/// then stall the whole group.
#[test]
fn one_cut_link_hardly_slows_hotstuff() {
    let whole = time_with_cut_link(None);
    for (from, to) in (0..4).flat_map(|from| (0..4).map(move |to| (from, to))).filter(|(from, to)| from != to)
    {
        let cut = time_with_cut_link(Some((from, to)));
        assert!(cut * 2 < whole * 3, "{cut} ms instead of {whole} without the line from {from} to {to}");
    }
}

#[test]
fn quorum_engines_recover_from_an_hour_long_partition() {
    (4..8).for_each(|size| hotstuff().recovers_from_an_hour_apart(size, 3));
    (4..8).for_each(|size| pbft().recovers_from_an_hour_apart(size, 3));
    for size in [4, 6] {
        raft().recovers_from_an_hour_apart(size, 3);
        paxos().recovers_from_an_hour_apart(size, 3);
    }
}

/// Guards against a bug seen in Besu's QBFT, where a partition left members in different rounds with long timeouts
/// (hyperledger/besu #7642). In Witan, members that cannot reach a quorum stay in one round, view or term, so their
/// timeouts do not grow.
#[test]
fn without_a_quorum_no_engine_needs_a_cap_on_timeouts() {
    fn uncapped<E: Engine>(subject: Subject<E>) {
        Subject { max_timeout: Duration::from_secs(24 * 3600), ..subject }.recovers_from_an_hour_apart(4, 3);
    }
    uncapped(hotstuff());
    uncapped(pbft());
    uncapped(raft());
    uncapped(paxos());
}

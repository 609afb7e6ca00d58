//! Diagnostic rules, which turn a situation into findings that name the affected nodes.

mod age;
mod failover;
mod isolation;
mod membership;
mod network;
mod node;
mod signer;

pub(super) use age::Age;
pub(super) use node::expires_everything;

use super::situation::Situation;
use super::words::MAX_NAMED;
use witan_rpc::view::Finding;
use witan_types::GroupId;

/// A finding, and whether the node remains ready despite it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Found {
    pub(super) finding: Finding,
    pub(super) ready: bool,
}

/// Runs all rules and returns their findings, most important first.
pub(super) fn diagnose(situation: &Situation) -> Vec<Found> {
    let mut found = Vec::new();
    node::liveness(situation, &mut found);
    membership::abandoned(situation, &mut found);
    // All that this node knows of the others comes from a dead chain.
    if situation.abandoned.contains(&GroupId::ROOT) {
        return found;
    }
    node::forked(situation, &mut found);
    network::wrong_genesis(situation, &mut found);
    isolation::isolated(situation, &mut found);
    signer::unavailable(situation, &mut found);
    network::no_quorum(situation, &mut found);
    failover::stopped(situation, &mut found);
    node::state_sync(situation, &mut found);
    membership::outdated(situation, &mut found);
    network::stuck(situation, &mut found);
    membership::broken_channels(situation, &mut found);
    membership::vote(situation, &mut found);
    node::clock(situation, &mut found);
    node::block_time(situation, &mut found);
    node::syncing(situation, &mut found);
    node::space(situation, &mut found);
    node::mempool(situation, &mut found);
    node::overloaded(situation, &mut found);
    node::disk(situation, &mut found);
    signer::refusals(situation, &mut found);
    network::accused(situation, &mut found);
    network::locks(situation, &mut found);
    network::elsewhere(situation, &mut found);
    network::strangers(situation, &mut found);
    network::mute(situation, &mut found);
    network::absent(situation, &mut found);
    failover::under_replicated(situation, &mut found);
    membership::joiners(situation, &mut found);
    stuck_moves(situation, &mut found);
    node::faults(situation, &mut found);
    node::old_backlog(situation, &mut found);
    network::foreign_peers(situation, &mut found);
    age::limits(situation.age, &mut found);
    found
}

/// Creates a finding that does not affect readiness.
fn info(reason: &str, group: Option<GroupId>, nodes: &[&str], text: String, fix: String) -> Found {
    let nodes = nodes.iter().take(MAX_NAMED).map(|name| (*name).to_owned()).collect();
    Found { finding: Finding { reason: reason.to_owned(), group, nodes, text, fix }, ready: true }
}

/// Creates a finding that makes the node not ready.
fn critical(reason: &str, group: Option<GroupId>, nodes: &[&str], text: String, fix: String) -> Found {
    Found { ready: false, ..info(reason, group, nodes, text, fix) }
}

fn stuck_moves(situation: &Situation, found: &mut Vec<Found>) {
    for (group, what, obstacle) in situation.stuck_moves.iter().take(MAX_NAMED) {
        let (cause, fix) = obstacle.split_once(". ").unwrap_or((obstacle, ""));
        found.push(info("MOVE_STUCK", Some(*group), &[], format!("{what} is stuck. {cause}."), fix.into()));
    }
}

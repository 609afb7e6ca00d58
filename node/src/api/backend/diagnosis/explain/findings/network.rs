//! Findings about other nodes, as observed from this one.

use super::super::situation::{Accused, GroupSituation, Link, Lock, Member, Situation, Stranger};
use super::super::words::{ago, by_count, listed, seconds};
use super::isolation::{is_isolated, other_node_remedy};
use super::membership::recover_command;
use super::{Found, critical, info, node};
use std::collections::BTreeMap;
use std::time::Duration;
use witan_types::GroupId;

/// The age from which a lock is reported; locks are normally held only briefly.
const OLD_LOCK: Duration = Duration::from_secs(5);
/// The maximum number of transactions reported for old locks.
const MAX_LOCKS: usize = 4;

fn names<'a>(members: &[&'a Member]) -> Vec<&'a str> {
    members.iter().map(|member| member.name.as_str()).collect()
}

/// Formats `group 1` or `groups 0 and 1`.
fn groups_named(groups: &[GroupId]) -> String {
    let numbers: Vec<String> = groups.iter().map(ToString::to_string).collect();
    format!("{} {}", by_count(groups.len(), "group", "groups"), listed(&numbers))
}

/// Reports this node's genesis as wrong if a quorum of validators runs another chain.
pub(super) fn wrong_genesis(situation: &Situation, found: &mut Vec<Found>) {
    let others = other_chain_has_quorum(situation);
    let Some(first) = others.first() else { return };
    let me = situation.node.as_str();
    let theirs = first.chain.as_deref().unwrap_or("unknown (different protocol version)");
    let names: Vec<&str> = others.iter().map(|stranger| stranger.name.as_str()).collect();
    let text = format!(
        "{me} has a different genesis from {}, so they refuse to connect: its chain is {}, and theirs is {theirs}.",
        listed(&names),
        situation.chain
    );
    let fix = format!(
        "Stop {me}, copy their genesis.json into its home, move its data folder and this chain's signed/ \
         records away, and start it."
    );
    found.push(critical("WRONG_GENESIS", None, &[me], text, fix));
}

/// Returns the validators that share one other chain, if they form a quorum of all validators.
fn other_chain_has_quorum(situation: &Situation) -> Vec<&Stranger> {
    let Some(root) = situation.groups.first() else { return Vec::new() };
    let mut chains: BTreeMap<Option<&str>, Vec<&Stranger>> = BTreeMap::new();
    for stranger in situation.strangers.iter().filter(|stranger| stranger.validator) {
        chains.entry(stranger.chain.as_deref()).or_default().push(stranger);
    }
    chains.into_values().find(|nodes| nodes.len() >= root.quorum).unwrap_or_default()
}

/// Reports validators on another chain. The chain that a quorum runs is the correct one.
pub(super) fn strangers(situation: &Situation, found: &mut Vec<Found>) {
    if !other_chain_has_quorum(situation).is_empty() {
        return;
    }
    let me = situation.node.as_str();
    let is_ours = situation.groups.first().is_some_and(GroupSituation::reaches_quorum);
    for stranger in situation.strangers.iter().filter(|stranger| stranger.validator) {
        let Stranger { name, id, address, chain, .. } = stranger;
        let chain =
            chain.as_deref().map_or("a different protocol version".to_owned(), |it| format!("chain {it}"));
        let text = format!(
            "{name} ({id} at {address}) has a different genesis from {me}, so they refuse to connect: it \
             uses {chain} instead of {}.",
            situation.chain
        );
        let fix = if is_ours {
            format!(
                "Stop {name}, copy {me}'s genesis.json into its home, move its data folder away, and start it."
            )
        } else {
            format!(
                "Compare the genesis.json of {me} and {name} with those of the other validators: the \
                 correct one is the one that a quorum has."
            )
        };
        found.push(info("WRONG_GENESIS", None, &[name], text, fix));
    }
}

/// Reports all non-validators on other chains in a single finding.
pub(super) fn foreign_peers(situation: &Situation, found: &mut Vec<Found>) {
    let others: Vec<&Stranger> = situation.strangers.iter().filter(|stranger| !stranger.validator).collect();
    if others.is_empty() {
        return;
    }
    let names: Vec<&str> = others.iter().map(|stranger| stranger.name.as_str()).collect();
    let addresses: Vec<&str> = others.iter().map(|stranger| stranger.address.as_str()).collect();
    let text = format!(
        "{} {} a different genesis from {}, and {} refused.",
        listed(&names),
        by_count(names.len(), "has", "have"),
        situation.node,
        by_count(names.len(), "is", "are")
    );
    let fix = format!(
        "No action is needed unless {} to this network; in that case, install the network's genesis.json at {}.",
        by_count(names.len(), "it belongs", "they belong"),
        listed(&addresses)
    );
    found.push(info("WRONG_GENESIS", None, &names, text, fix));
}

/// Reports groups without a quorum. Groups that miss the same members share a finding.
pub(super) fn no_quorum(situation: &Situation, found: &mut Vec<Found>) {
    if is_isolated(situation) {
        return;
    }
    let me = situation.node.as_str();
    let lacking: Vec<&GroupSituation> =
        situation.groups.iter().filter(|group| !group.has_quorum() && !group.is_outdated).collect();
    let reason = if lacking.len() == situation.groups.len() { "NO_QUORUM" } else { "GROUP_WITHOUT_QUORUM" };
    let mut alike: BTreeMap<Shortfall<'_>, Vec<GroupId>> = BTreeMap::new();
    for group in
        lacking.iter().filter(|it| !it.engine.has_views() && !situation.abandoned.contains(&it.group))
    {
        let shortfall = Shortfall {
            absent: Absent::of(group, situation),
            lacks_own: group.lacks_own_vote(),
            reached: group.reached(),
            quorum: group.quorum,
        };
        alike.entry(shortfall).or_default().push(group.group);
    }
    for (Shortfall { absent, lacks_own, reached, quorum }, groups) in alike {
        let text = format!(
            "{}, so {} {} only {reached} of the {quorum} validators needed for a quorum and {} no blocks.",
            absent.reported_by(me, lacks_own),
            groups_named(&groups),
            by_count(groups.len(), "has", "have"),
            by_count(groups.len(), "produces", "produce")
        );
        let needed = quorum.saturating_sub(reached);
        let fix = format!(
            "{}: {needed} more {} needed. If their data is lost for good, run {}.",
            absent.remedy(situation),
            by_count(needed, "is", "are"),
            recover_command(situation, &groups)
        );
        let group = if let [only] = groups.as_slice() { Some(*only) } else { None };
        found.push(critical(reason, group, &absent.all(), text, fix));
    }
}

/// The votes that a group lacks for a quorum. Groups with equal shortfalls share a finding.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Shortfall<'a> {
    absent: Absent<'a>,
    /// Whether this node is a member but is not voting.
    lacks_own: bool,
    reached: usize,
    quorum: usize,
}

/// The members whose votes are missing, by cause.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Absent<'a> {
    /// Not connected.
    away: Vec<&'a str>,
    /// Connected, but sending nothing.
    silent: Vec<&'a str>,
    /// Running, but not voting.
    mute: Vec<&'a str>,
    /// Running another chain.
    on_other_chain: Vec<&'a str>,
}

impl<'a> Absent<'a> {
    fn of(group: &'a GroupSituation, situation: &Situation) -> Absent<'a> {
        let is_stranger = |member: &&Member| situation.strangers.iter().any(|it| it.name == member.name);
        let (connected, apart): (Vec<&Member>, Vec<&Member>) =
            group.missing().into_iter().partition(|member| member.connected);
        let (mute, silent): (Vec<&Member>, Vec<&Member>) = connected.into_iter().partition(|it| it.heard);
        let (on_other_chain, away): (Vec<&Member>, Vec<&Member>) = apart.into_iter().partition(is_stranger);
        Absent {
            away: names(&away),
            silent: names(&silent),
            mute: names(&mute),
            on_other_chain: names(&on_other_chain),
        }
    }

    /// Returns the disconnected or silent members that satisfy `holds`.
    fn down(&self, holds: impl Fn(&str) -> bool) -> Absent<'a> {
        let those = |names: &[&'a str]| names.iter().copied().filter(|name| holds(name)).collect();
        let (away, silent) = (those(&self.away), those(&self.silent));
        Absent { away, silent, mute: Vec::new(), on_other_chain: Vec::new() }
    }

    fn all(&self) -> Vec<&'a str> {
        [self.away.as_slice(), &self.silent, &self.mute, &self.on_other_chain].concat()
    }

    fn reported_by(&self, me: &str, lacks_own: bool) -> String {
        let away =
            (!self.away.is_empty()).then(|| format!("{} can't be reached from {me}", listed(&self.away)));
        let silent = (!self.silent.is_empty()).then(|| {
            format!(
                "{} {} connected to {me} but silent",
                listed(&self.silent),
                by_count(self.silent.len(), "is", "are")
            )
        });
        let mute = (!self.mute.is_empty()).then(|| run_without_voting(&self.mute));
        let on_other_chain = (!self.on_other_chain.is_empty()).then(|| {
            format!(
                "{} {} a different genesis from {me}",
                listed(&self.on_other_chain),
                by_count(self.on_other_chain.len(), "has", "have")
            )
        });
        let own = lacks_own.then(|| format!("{me} itself is not voting"));
        let told: Vec<String> = [away, silent, mute, on_other_chain, own].into_iter().flatten().collect();
        told.join(", and ")
    }

    fn remedy(&self, situation: &Situation) -> String {
        let (me, link) = (situation.node.as_str(), |name: &str| situation.links.get(name));
        let (mut down, mut unlisted, mut addresses) = (Vec::new(), Vec::new(), Vec::new());
        for name in self.away.iter().copied() {
            match link(name) {
                Some(Link::Unreachable(address)) => addresses.push(format!(
                    "{name} is running, but {me} cannot connect to {address}: open that port, or correct p2p.advertise on {name}"
                )),
                Some(Link::OtherNode(address)) => addresses.push(other_node_remedy(me, name, address)),
                Some(Link::Refuses) => addresses.push(format!(
                    "{name} is running, but refuses {me}: call node_explain on it. If it has missed a change of keys, \
                     its p2p.peers needs a current id"
                )),
                Some(Link::NewNodeKey) => addresses.push(format!(
                    "{name}'s node key was rotated: run it with the new one as keys/node.key, and put its new id \
                     into {me}'s p2p.peers"
                )),
                Some(Link::NoAddress) => unlisted.push(name),
                _ => down.push(name),
            }
        }
        if !unlisted.is_empty() {
            let (names, start) = (listed(&unlisted), start_command(&unlisted));
            addresses.push(format!(
                "Start {names} ({start}); if running, {me} lacks the address: add it to p2p.peers, or set p2p.discovery to \"on\""
            ));
        }
        if !unlisted.is_empty() && !situation.sources.is_empty() {
            let sources = listed(&situation.sources);
            addresses.push(format!(
                "{me}'s ledger may predate a change of keys, since it does not list {sources}"
            ));
        }
        let network = |names: &[&str]| {
            format!("or repair the network between {me} and {}", by_count(names.len(), "it", "them"))
        };
        let away = (!down.is_empty()).then(|| {
            let (names, start) = (listed(&down), start_command(&down));
            format!("Start {names} ({start}), {}", network(&down))
        });
        let silent = (!self.silent.is_empty()).then(|| {
            let hang = by_count(self.silent.len(), "is paused or hung", "are paused or hung");
            let suspected = |name: &&str| match link(name) {
                Some(Link::Connected(level @ 1..)) => format!("{name} (suspicion {level})"),
                _ => (*name).to_owned(),
            };
            let names: Vec<String> = self.silent.iter().map(suspected).collect();
            format!("Check whether {} {hang}, {}", listed(&names), network(&self.silent))
        });
        let mute = (!self.mute.is_empty()).then(|| ask_why(&self.mute));
        let on_other_chain = (!self.on_other_chain.is_empty()).then(|| {
            format!("Give {} the same genesis", listed(&[&[me], self.on_other_chain.as_slice()].concat()))
        });
        let ways: Vec<String> =
            addresses.into_iter().chain([away, silent, mute, on_other_chain].into_iter().flatten()).collect();
        if ways.is_empty() { format!("See {me}'s other findings") } else { ways.join(". ") }
    }
}

fn run_without_voting(names: &[&str]) -> String {
    format!("{} {} running but not voting", listed(names), by_count(names.len(), "is", "are"))
}

fn ask_why(names: &[&str]) -> String {
    format!("Call node_explain on {}", listed(names))
}

/// Reports members that run without voting, in groups that still have a quorum.
pub(super) fn mute(situation: &Situation, found: &mut Vec<Found>) {
    let mut alike: BTreeMap<Vec<&str>, Vec<GroupId>> = BTreeMap::new();
    for group in situation.groups.iter().filter(|group| group.has_quorum()) {
        alike.entry(Absent::of(group, situation).mute).or_default().push(group.group);
    }
    for (mute, groups) in alike.into_iter().filter(|(mute, _)| !mute.is_empty()) {
        let text = format!(
            "{}: {} without {}.",
            run_without_voting(&mute),
            other_groups_note(&groups),
            by_count(mute.len(), "it", "them")
        );
        found.push(info("NOT_VOTING", None, &mute, text, format!("{}.", ask_why(&mute))));
    }
}

fn other_groups_note(groups: &[GroupId]) -> String {
    format!("{} {}", groups_named(groups), by_count(groups.len(), "continues", "continue"))
}

pub(super) fn start_command(names: &[&str]) -> String {
    format!("on a local network: `witan testnet start {}`", names.join(" "))
}

/// Reports groups that commit no block despite a quorum and pending work.
pub(super) fn stuck(situation: &Situation, found: &mut Vec<Found>) {
    // A fork already explains the stall.
    let stuck = |group: &&GroupSituation| group.has_quorum() && group.is_stuck() && !group.contradicted;
    for group in situation.groups.iter().filter(stuck) {
        let leader = group.leader_name().unwrap_or("No validator");
        let text = format!(
            "{leader} leads group {}, which has produced no block for {} although work is pending and {} \
             reaches {} validators (quorum is {}): {} consecutive views timed out.",
            group.group,
            node::waited(group),
            situation.node,
            group.reached(),
            group.quorum,
            group.timeouts
        );
        let fix =
            "Compare node_explain and the logs on all members: check clocks, disks, and which validators \
             time out in which view."
                .to_owned();
        found.push(critical("NO_PROGRESS", Some(group.group), &[leader], text, fix));
    }
}

/// Reports members that are down, in groups that still have a quorum.
pub(super) fn absent(situation: &Situation, found: &mut Vec<Found>) {
    let me = situation.node.as_str();
    let mut told: Vec<&str> = Vec::new();
    // Check shards first: they are more specific than the root group, which contains all validators.
    let (root, keys): (Vec<&GroupSituation>, Vec<_>) =
        situation.groups.iter().partition(|group| group.group == GroupId::ROOT);
    // Require a directly reachable quorum: a follower may be connected to only a few of the running members.
    for group in keys.into_iter().chain(root).filter(|group| group.reaches_quorum()) {
        // Other rules report members that run another chain or do not vote.
        let absent = Absent::of(group, situation);
        let leader = absent.down(|name| group.leader_name() == Some(name) && !told.contains(&name));
        if !leader.all().is_empty() {
            found.push(dead_leader(situation, group, &leader));
            told.extend(leader.all());
        }
        let others = absent.down(|name| !told.contains(&name));
        if others.all().is_empty() {
            continue;
        }
        let text = format!(
            "{}; group {} continues with {} validators (quorum is {}).",
            others.reported_by(me, false),
            group.group,
            group.reached(),
            group.quorum
        );
        let warning =
            if group.reached() == group.quorum { ": one more failure will halt the group" } else { "" };
        let fix = format!("{}{warning}.", others.remedy(situation));
        found.push(info("VALIDATOR_DOWN", Some(group.group), &others.all(), text, fix));
        told.extend(others.all());
    }
}

fn dead_leader(situation: &Situation, group: &GroupSituation, leader: &Absent<'_>) -> Found {
    let me = situation.node.as_str();
    let when = match group.next_timeout_ms {
        Some(next) => format!("its view times out in {}", seconds(next)),
        None => "the next transaction must wait for its view to time out".to_owned(),
    };
    let text = format!(
        "{}, and is the leader of group {} in view {}: {when}, and then one of the {} reachable validators \
         takes over.",
        leader.reported_by(me, false),
        group.group,
        group.view,
        group.reached()
    );
    let fix = format!("{}: until then, every view that it leads costs a timeout.", leader.remedy(situation));
    info("DEAD_LEADER", Some(group.group), &leader.all(), text, fix)
}

/// Reports remote groups with less than a quorum of members connected to this node.
pub(super) fn elsewhere(situation: &Situation, found: &mut Vec<Found>) {
    if is_isolated(situation) {
        return;
    }
    let me = situation.node.as_str();
    for group in situation.elsewhere.iter().filter(|group| !group.has_quorum()) {
        let missing = names(&group.missing());
        if group.has_views {
            let (text, fix) = super::failover::no_current_replica(situation, group.group, &missing);
            found.push(info("NO_CURRENT_REPLICA", Some(group.group), &missing, text, fix));
            continue;
        }
        let text = format!(
            "{} can't be reached from {me}, so group {}, which {me} does not host, appears to have no quorum.",
            listed(&missing),
            group.group
        );
        let fix = format!(
            "Start {} ({}); until then, transactions on that group's keys must wait.",
            listed(&missing),
            start_command(&missing)
        );
        found.push(info("GROUP_WITHOUT_QUORUM", Some(group.group), &missing, text, fix));
    }
}

/// Reports validators that equivocated.
pub(super) fn accused(situation: &Situation, found: &mut Vec<Found>) {
    let me = situation.node.as_str();
    for Accused { name, group, conflict, age } in &situation.accused {
        let text = format!("{name} equivocated: it signed {conflict} in group {group}, {}.", ago(*age));
        let fix = format!(
            "Run `witan chain evidence` against {me} to see both messages. Either {name}'s key is in use on \
             two nodes, its data/consensus was restored from an old copy, or it is Byzantine: fix the \
             cause, or stop {name}."
        );
        // Omit the group, so that reports from several nodes deduplicate.
        found.push(info("ACCUSED", None, &[name], text, fix));
    }
}

/// Reports keys that remain locked while waiting for another group.
pub(super) fn locks(situation: &Situation, found: &mut Vec<Found>) {
    for lock in
        situation.locks.iter().filter(|lock| lock.age >= situation.parameters.scale(OLD_LOCK)).take(MAX_LOCKS)
    {
        let Lock { group, key, more, transaction, since_height, age, awaits, phase } = lock;
        // A group without a quorum releases nothing, whatever the others have sent it.
        let is_stalled = !missing_of(situation, &[*group]).is_empty();
        let awaits = if is_stalled { &[*group][..] } else { awaits };
        let missing = missing_of(situation, awaits);
        let awaited = groups_named(awaits);
        let why = if missing.is_empty() {
            format!("{} is waiting for {awaited}", situation.node)
        } else {
            format!(
                "{} can't be reached from {}, and {awaited} can't decide without {}",
                listed(&missing),
                situation.node,
                by_count(missing.len(), "it", "them")
            )
        };
        let keys = if *more > 0 { format!("{key} and {more} more keys") } else { key.clone() };
        let age = seconds(u64::try_from(age.as_millis()).unwrap_or(u64::MAX));
        let three_phase = phase.filter(|_| !is_stalled).map_or(String::new(), |phase| match phase {
            witan_rpc::Phase::Appealed => {
                " It uses three-phase commit, and has appealed to the root group.".into()
            }
            _ => format!(
                " It uses three-phase commit and is {}, so the root group will decide it soon.",
                phase.name()
            ),
        });
        let text = format!(
            "{why}, so transaction {transaction} has kept {keys} of group {group} locked since block \
             {since_height}, {age} ago.{three_phase}"
        );
        let fix = if missing.is_empty() {
            format!(
                "Call node_explain on the members of {awaited}. The keys are released after the decision; \
                 until then, transactions that need them must wait."
            )
        } else {
            format!(
                "Start {} ({}). The keys are released after {awaited} can decide; until then, transactions \
                 that need them must wait.",
                listed(&missing),
                start_command(&missing)
            )
        };
        let nodes = if missing.is_empty() { vec![situation.node.as_str()] } else { missing };
        found.push(info("LOCKED_KEY", Some(*group), &nodes, text, fix));
    }
}

/// Returns the unreachable members of those `groups` that lack a quorum.
fn missing_of<'a>(situation: &'a Situation, groups: &[GroupId]) -> Vec<&'a str> {
    let here = situation.groups.iter().filter(|group| !group.has_quorum() && groups.contains(&group.group));
    let there =
        situation.elsewhere.iter().filter(|group| !group.has_quorum() && groups.contains(&group.group));
    let missing = here.flat_map(GroupSituation::missing).chain(there.flat_map(|group| group.missing()));
    let mut names: Vec<&str> = missing.map(|member| member.name.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    names
}

//! One paragraph for a network, of what its nodes say: those that don't answer first, then those that can't reach each
//! other, then whatever else the nodes find.

use crate::support::text::plural;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use witan_rpc::{Explanation, Finding};
use witan_testnet::local::command;
use witan_types::{ChainId, GroupId};

/// Findings of nodes that the paragraph tells.
const MAX_TOLD: usize = 5;
/// The hosts that are asked for a group's members before the recorded ones are used.
const MAX_ASKED: usize = 3;
/// What nodes say of others that don't answer, which is told already.
const OF_OTHERS: [&str; 4] = ["NO_QUORUM", "GROUP_WITHOUT_QUORUM", "DEAD_LEADER", "VALIDATOR_DOWN"];
/// Those that say no more than that a member is missing.
const MISSING: [&str; 2] = ["DEAD_LEADER", "VALIDATOR_DOWN"];
/// The findings of a validator that runs but does not vote.
const NOT_VOTING: [&str; 2] = ["NOT_VOTING", "SIGNER_UNAVAILABLE"];

/// What a node said.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Answer {
    name: String,
    answers: bool,
    explanation: Option<Explanation>,
    /// Whether its process runs.
    #[serde(skip)]
    runs: bool,
    /// The error that its process ended with, or why a node that was named by its address tells nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    /// The chain that it says to be of, where that is not known beforehand.
    #[serde(skip)]
    chain: Option<ChainId>,
}

impl Answer {
    pub(super) fn new(
        name: String,
        runs: bool,
        explanation: Option<Explanation>,
        error: Option<String>,
    ) -> Answer {
        Answer { name, answers: explanation.is_some(), explanation, runs, error, chain: None }
    }

    /// A node that is up, but at one of its RPC limits.
    pub(super) fn refused(name: String, why: String) -> Answer {
        Answer { answers: true, ..Answer::new(name, true, None, Some(why)) }
    }

    fn refusal(&self) -> Option<String> {
        let why = self.error.as_ref().filter(|_| self.answers && self.explanation.is_none())?;
        Some(format!("{} refused the call: {why}.", self.name))
    }

    pub(super) fn of_chain(self, chain: ChainId) -> Answer {
        Answer { chain: Some(chain), ..self }
    }
}

/// The voters of a group.
#[derive(Clone, Debug)]
pub(super) struct GroupFacts {
    pub(super) group: GroupId,
    pub(super) members: Vec<String>,
    pub(super) quorum: usize,
}

/// The paragraph, whose commands are about the network in this folder.
pub(super) fn summary(network: &Path, groups: &[GroupFacts], answers: &[Answer]) -> String {
    let all: Vec<&str> = answers.iter().map(|answer| answer.name.as_str()).collect();
    let silent: Vec<&Answer> = answers.iter().filter(|answer| !answer.answers).collect();
    if silent.len() == all.len() {
        return nobody(network, &all, &silent);
    }
    let mut sentences = Vec::new();
    if !silent.is_empty() {
        sentences.push(of_silent(groups, &silent, answers));
        sentences.extend(mends(network, &silent));
    }
    sentences.extend(of_answering(answers, &silent));
    sentences.join(" ")
}

/// The paragraph for nodes that were named by their addresses: one in its own words, several put together, those of each chain by
/// themselves. Of members that were not named it has what these say.
pub(super) fn of_named(answers: &[Answer]) -> String {
    if let [Answer { explanation: Some(said), .. }] = answers {
        return said.summary.clone();
    }
    let silent = answers.iter().filter(|answer| !answer.answers);
    let why = |answer: &Answer| answer.error.as_ref().map_or(String::new(), |error| format!(": {error}"));
    let mut sentences: Vec<String> =
        silent.map(|answer| format!("{} did not respond{}.", answer.name, why(answer))).collect();
    sentences.extend(answers.iter().filter_map(Answer::refusal));
    let mut chains: BTreeMap<ChainId, Vec<Answer>> = BTreeMap::new();
    for answer in answers {
        if let Some(chain) = answer.chain {
            chains.entry(chain).or_default().push(answer.clone());
        }
    }
    for (chain, answers) in &chains {
        if chains.len() > 1 {
            sentences.push(format!("Chain {chain}:"));
        }
        sentences.extend(of_answering(answers, &[]));
    }
    sentences.join(" ")
}

/// What nodes of one network say that is not told yet, and how its groups stand.
fn of_answering(answers: &[Answer], silent: &[&Answer]) -> Vec<String> {
    let (mut sentences, told) = of_apart(answers);
    sentences.extend(of_findings(answers, silent, &told));
    sentences.extend(answers.iter().filter_map(Answer::refusal));
    if sentences.is_empty() && silent.is_empty() {
        let names: Vec<&str> = answers.iter().map(|answer| answer.name.as_str()).collect();
        sentences.push(format!("No problems found on {}.", listed(&names)));
    }
    sentences.extend(of_groups(answers));
    sentences
}

fn nobody(network: &Path, all: &[&str], silent: &[&Answer]) -> String {
    if silent.iter().all(|answer| !answer.runs) {
        let (names, up) = (listed(all), command(network, "testnet up"));
        let none =
            format!("{names}: not running. Run `{up}` to start the network with its existing keys and data.");
        return [vec![none], errors(silent)].concat().join(" ");
    }
    let running: Vec<&str> = silent.iter().filter(|it| it.runs).map(|it| it.name.as_str()).collect();
    let logs = command(network, "testnet logs");
    format!("No response from {} (still running: {}): see `{logs}`.", listed(all), listed(&running))
}

/// Whether a node that answers is said not to vote, and is missed in this group: it may vote in others.
fn is_mute(answers: &[Answer], group: GroupId, name: &str) -> bool {
    let said = || answers.iter().filter_map(|answer| answer.explanation.as_ref());
    let names = |names: &[String]| names.iter().any(|it| it == name);
    (said()
        .flat_map(|it| &it.findings)
        .any(|it| NOT_VOTING.contains(&it.reason.as_str()) && names(&it.nodes))
        || answers.iter().any(|it| it.name == name && is_isolated(it)))
        && said().flat_map(|it| &it.groups).any(|it| it.group == group && names(&it.missing))
}

/// The votes that a group has left.
struct Tally {
    group: GroupId,
    left: usize,
    quorum: usize,
    missing: Vec<String>,
}

/// The members that a group runs with, which differ from the recorded ones during a change. `ask` gets them from the
/// node at an index of `answers`. The furthest hosts go first, since others may be in an earlier epoch.
pub(super) async fn running_members<F: Future<Output = Option<GroupFacts>>>(
    recorded: GroupFacts,
    answers: &[Answer],
    ask: impl Fn(usize, GroupId) -> F,
) -> GroupFacts {
    // Votes are counted only to tell what the silent nodes cost.
    if answers.iter().all(|it| it.answers) {
        return recorded;
    }
    let progress = |(index, answer): (usize, &Answer)| {
        let report = answer.explanation.as_ref()?.groups.iter().find(|it| it.group == recorded.group)?;
        (!is_stray(answer)).then_some((report.sealed_height, report.reached, index))
    };
    let hosts: BTreeSet<_> = answers.iter().enumerate().filter_map(progress).collect();
    for (.., index) in hosts.into_iter().rev().take(MAX_ASKED) {
        if let Some(running) = ask(index, recorded.group).await {
            return running;
        }
    }
    recorded
}

/// Nodes that don't answer, and what comes of it where others answer without voting.
fn of_silent(groups: &[GroupFacts], silent: &[&Answer], answers: &[Answer]) -> String {
    let names: Vec<&str> = silent.iter().map(|answer| answer.name.as_str()).collect();
    let verb = if names.len() == 1 { "is" } else { "are" };
    let is_silent = |name: &String| names.contains(&name.as_str());
    let tally = |facts: &GroupFacts| {
        let votes = |name: &&String| !is_silent(name) && !is_mute(answers, facts.group, name);
        let (voters, missing): (Vec<&String>, Vec<&String>) = facts.members.iter().partition(votes);
        let missing = missing.into_iter().cloned().collect();
        Tally { group: facts.group, left: voters.len(), quorum: facts.quorum, missing }
    };
    let tallies: Vec<Tally> = groups.iter().map(tally).collect();
    let (dead, dead_anyway): (Vec<&Tally>, Vec<&Tally>) =
        tallies.iter().filter(|it| it.left < it.quorum).partition(|it| it.missing.iter().any(is_silent));
    let mut findings = answers.iter().filter_map(|it| it.explanation.as_ref()).flat_map(|it| &it.findings);
    let consequence = match dead.as_slice() {
        [] if !dead_anyway.is_empty() => String::new(),
        // Only the nodes know the view of a primary-backup shard.
        [] if findings.any(|it| ["NO_CURRENT_REPLICA", "AWAITING_VIEW"].contains(&it.reason.as_str())) => {
            String::new()
        }
        [] => {
            let spare =
                tallies.iter().filter(|it| !it.missing.is_empty()).map(|it| it.left - it.quorum).min();
            match spare {
                Some(0) => {
                    "; every group still has a quorum, but one more failure would halt a group".to_owned()
                }
                _ => "; every group still has a quorum".to_owned(),
            }
        }
        dead => {
            let mut alike: BTreeMap<(usize, usize), Vec<String>> = BTreeMap::new();
            for it in dead {
                alike.entry((it.left, it.quorum)).or_default().push(it.group.to_string());
            }
            let votes = |((left, quorum), groups): (&(usize, usize), &Vec<String>)| match groups.as_slice() {
                [only] => {
                    format!(
                        "group {only} has only {left} of the {quorum} votes it needs and produces no blocks"
                    )
                }
                several => {
                    format!(
                        "groups {} have only {left} of the {quorum} votes they need and produce no blocks",
                        listed(several)
                    )
                }
            };
            let votes: Vec<String> = alike.iter().map(votes).collect();
            format!(", so {}", listed(&votes))
        }
    };
    format!("{} {verb} not responding{consequence}.", listed(&names))
}

/// What to do about nodes that don't answer.
fn mends(network: &Path, silent: &[&Answer]) -> Vec<String> {
    let mut sentences = Vec::new();
    let (running, stopped): (Vec<&Answer>, Vec<&Answer>) = silent.iter().copied().partition(|it| it.runs);
    if !stopped.is_empty() {
        let names: Vec<&str> = stopped.iter().map(|answer| answer.name.as_str()).collect();
        let verb = if names.len() == 1 { "is" } else { "are" };
        let start = command(network, &format!("testnet start {}", names.join(" ")));
        let failed = errors(&stopped);
        let when = if failed.is_empty() { "" } else { " after fixing the error" };
        sentences.extend(failed);
        sentences.push(format!("{} {verb} not running: run `{start}`{when}.", listed(&names)));
    }
    if !running.is_empty() {
        let names: Vec<&str> = running.iter().map(|answer| answer.name.as_str()).collect();
        let verb = if names.len() == 1 { "is" } else { "are" };
        let logs = command(network, &format!("testnet logs {}", names.join(" ")));
        sentences.push(format!("{} {verb} running but unresponsive: see `{logs}`.", listed(&names)));
    }
    sentences
}

/// The errors that nodes ended with, in their own words, which tell the next step too.
fn errors(stopped: &[&Answer]) -> Vec<String> {
    let said = |answer: &&Answer| {
        let error = answer.error.as_ref()?;
        Some(format!("{} exited with an error: {}.", answer.name, error.trim_end_matches('.')))
    };
    stopped.iter().filter_map(said).collect()
}

/// Nodes that answer and can't reach each other; and which nodes that tells of.
fn of_apart(answers: &[Answer]) -> (Vec<String>, BTreeSet<String>) {
    let answering: BTreeSet<&str> =
        answers.iter().filter(|it| it.answers).map(|it| it.name.as_str()).collect();
    let findings =
        answers.iter().filter_map(|answer| answer.explanation.as_ref()).flat_map(|said| &said.findings);
    // A signer's refusal explains its node's absence from one group only.
    let (refusals, others): (Vec<&Finding>, Vec<&Finding>) =
        findings.partition(|it| it.reason == "SIGNER_UNAVAILABLE" && it.group.is_some());
    let is_refused =
        |group, name: &String| refusals.iter().any(|it| it.group == Some(group) && it.nodes.contains(name));
    // These nodes have a more specific finding than a partition.
    let strays: BTreeSet<&str> = others
        .into_iter()
        .filter(|finding| {
            ["WRONG_GENESIS", "ABANDONED_CHAIN"].iter().chain(&NOT_VOTING).any(|it| *it == finding.reason)
        })
        .flat_map(|finding| finding.nodes.iter().map(String::as_str))
        .chain(answers.iter().filter(|answer| is_isolated(answer)).map(|answer| answer.name.as_str()))
        .collect();
    let mut cuts: Vec<(&str, BTreeSet<&str>)> = Vec::new();
    for answer in answers.iter().filter(|answer| !strays.contains(answer.name.as_str())) {
        let groups = answer.explanation.iter().flat_map(|said| &said.groups);
        // A follower needs no connection to every member.
        let groups = groups.filter(|group| group.view > 0 || group.leader.is_some() || !group.progressing);
        let missing = groups
            .flat_map(|it| it.missing.iter().filter(|name| !is_refused(it.group, name)))
            .map(String::as_str);
        let cut: BTreeSet<&str> =
            missing.filter(|name| answering.contains(name) && !strays.contains(name)).collect();
        if !cut.is_empty() {
            cuts.push((&answer.name, cut));
        }
    }
    cuts.sort_by_key(|(_, cut)| std::cmp::Reverse(cut.len()));
    let (mut sentences, mut told) = (Vec::new(), BTreeMap::<&str, &BTreeSet<&str>>::new());
    for (name, cut) in &cuts {
        if cut.iter().all(|other| told.get(other).is_some_and(|theirs| theirs.contains(name))) {
            continue;
        }
        let others: Vec<&str> = cut.iter().copied().collect();
        sentences.push(format!(
            "{name} responds but can't reach {}, although {} too: the network is partitioned. Repair it; \
             until then, only a side with a quorum makes progress.",
            listed(&others),
            if others.len() == 1 { "that node responds" } else { "those nodes respond" }
        ));
        told.insert(name, cut);
    }
    let named = cuts.iter().flat_map(|(name, cut)| cut.iter().chain([name]).map(|it| (*it).to_owned()));
    (sentences, named.collect())
}

/// Whether a node reports that its own keys or configuration cut it off.
fn is_isolated(answer: &Answer) -> bool {
    let mut findings = answer.explanation.iter().flat_map(|said| &said.findings);
    findings.any(|finding| finding.reason == "NO_QUORUM" && finding.nodes == [answer.name.as_str()])
}

/// Whether a node says that it is of another chain than the others.
fn is_stray(answer: &Answer) -> bool {
    let mut findings = answer.explanation.iter().flat_map(|said| &said.findings);
    findings.any(|finding| finding.reason == "WRONG_GENESIS" && finding.nodes.contains(&answer.name))
}

/// A node's own report that it does not vote.
fn own_report<'a>(name: &str, answers: &'a [Answer]) -> Option<&'a Finding> {
    let said = answers.iter().find(|answer| answer.name == name)?.explanation.as_ref()?;
    said.findings.iter().find(|own| NOT_VOTING.contains(&own.reason.as_str()) && own.nodes == [name])
}

/// Whether others report validators that do not vote, each of which also reports so itself, with the cause.
fn is_explained_at_first_hand(finding: &Finding, answers: &[Answer]) -> bool {
    (finding.reason == "NOT_VOTING" || MISSING.contains(&finding.reason.as_str()))
        && finding.nodes.iter().all(|name| own_report(name, answers).is_some_and(|own| own != finding))
}

/// What the nodes find, each once, without what was told before.
fn of_findings(answers: &[Answer], silent: &[&Answer], apart: &BTreeSet<String>) -> Vec<String> {
    let known = |name: &String| silent.iter().any(|it| it.name == *name) || apart.contains(name);
    let is_told =
        |finding: &Finding| OF_OTHERS.contains(&finding.reason.as_str()) && finding.nodes.iter().all(known);
    let (mut seen, mut missed) = (BTreeSet::new(), BTreeSet::new());
    let mut is_news = |finding: &&Finding| {
        let news = finding.nodes.iter().filter(|name| missed.insert((*name).clone())).count();
        news > 0 || !MISSING.contains(&finding.reason.as_str())
    };
    let mut fresh: Vec<&Finding> = answers
        .iter()
        .filter_map(|answer| Some((is_stray(answer), answer.explanation.as_ref()?)))
        .flat_map(|(stray, said)| said.findings.iter().map(move |finding| (stray, finding)))
        // A node of another chain reaches nobody of this one, which says nothing of the others.
        .filter(|(stray, finding)| !(*stray && OF_OTHERS.contains(&finding.reason.as_str())))
        .map(|(_, finding)| finding)
        .filter(|finding| !is_explained_at_first_hand(finding, answers))
        .filter(|finding| !is_told(finding))
        .filter(|finding| seen.insert((&finding.reason, finding.group, &finding.nodes)))
        .filter(|finding| !OF_OTHERS.contains(&finding.reason.as_str()) || is_news(finding))
        .collect();
    // A forked group makes no block for that reason, whichever chain the node has that says so.
    let is = |finding: &Finding, reason: &str| finding.reason == reason;
    let forked: BTreeSet<Option<GroupId>> =
        fresh.iter().filter(|it| is(it, "FORKED")).map(|it| it.group).collect();
    fresh.retain(|finding| !(is(finding, "NO_PROGRESS") && forked.contains(&finding.group)));
    // Validators that do not vote all miss each other. Those repetitions would crowd out the causes.
    let mut stopped = BTreeSet::new();
    fresh.retain(|finding| {
        let is_shut_out = |name: &String| {
            finding.nodes.len() > 1 && answers.iter().any(|it| it.name == *name && is_isolated(it))
        };
        let is_consequence = OF_OTHERS.contains(&finding.reason.as_str())
            && finding
                .nodes
                .iter()
                .all(|name| known(name) || is_shut_out(name) || own_report(name, answers).is_some());
        !is_consequence || stopped.insert(finding.group)
    });
    // A missing signer is the cause of what the other nodes find, and a backlog is a consequence.
    fresh.sort_by_key(|finding| (!is(finding, "SIGNER_UNAVAILABLE"), is(finding, "OLD_BACKLOG")));
    let more = fresh.len().saturating_sub(MAX_TOLD);
    fresh.truncate(MAX_TOLD);
    let mut sentences: Vec<String> = Vec::new();
    // What fixes several in a row is told once.
    for alike in fresh.chunk_by(|one, next| (&one.reason, &one.fix) == (&next.reason, &next.fix)) {
        sentences.extend(alike.iter().map(|finding| finding.text.clone()));
        sentences.extend(alike.first().map(|finding| finding.fix.clone()));
    }
    if more > 0 {
        sentences.push(format!("{}: see --json.", plural(more, "more finding")));
    }
    sentences
}

/// How far each group with keys is, as the node says that is furthest.
fn of_groups(answers: &[Answer]) -> Option<String> {
    let views =
        || answers.iter().filter_map(|answer| answer.explanation.as_ref()).flat_map(|said| &said.groups);
    let groups: BTreeSet<GroupId> =
        views().map(|view| view.group).filter(|it| *it != GroupId::ROOT).collect();
    let furthest = |group: GroupId| {
        views().filter(|view| view.group == group).max_by_key(|view| (view.leader.is_some(), view.height))
    };
    let states: Vec<String> = groups
        .into_iter()
        .filter_map(furthest)
        .map(|view| {
            let leader = view.leader.as_ref().map_or(String::new(), |leader| format!(", led by {leader}"));
            format!("group {} ({}) is at block {}{leader}", view.group, view.engine.label(), view.height)
        })
        .collect();
    let mut text = listed(&states);
    let first = text.get(..1)?.to_uppercase();
    text.replace_range(..1, &first);
    (!states.is_empty()).then(|| format!("{text}."))
}

/// `n0`, `n0 and n1`, `n0, n1 and n2`.
fn listed<T: AsRef<str>>(names: &[T]) -> String {
    let names: Vec<&str> = names.iter().map(AsRef::as_ref).collect();
    match names.split_last() {
        None => String::new(),
        Some((only, [])) => (*only).to_owned(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
    }
}

#[cfg(test)]
mod tests;

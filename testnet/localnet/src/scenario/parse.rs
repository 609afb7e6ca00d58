//! Parsing and validation of a scenario file, completed before anything runs.

use super::decode::{Decoded, IN_FAULT, Problems, Table};
use super::error::ScenarioError;
use super::expect::Expectation;
use super::file::{
    MAX_EXPECTATIONS, MAX_FAULTS, MAX_FILE, MAX_LASTS, MAX_NODES, MAX_TPS, Network, Right, Scenario, Script,
};
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;
use toml::Spanned;
use toml::de::DeTable;
use witan_checks::faults::{Fault, Span, Who};
use witan_checks::timeline::{Load, Timed};
use witan_input::Document;
use witan_types::genesis::MAX_GROUPS;
use witan_types::{EngineKind, GroupId};

/// The top level of the file. Required keys are optional here, so that one missing key does not hide other problems.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
struct RawScenario {
    about: Option<Spanned<String>>,
    nodes: Option<Spanned<u16>>,
    engine: Option<EngineKind>,
    #[serde(default = "one")]
    shards: Spanned<u32>,
    #[serde(default)]
    group_engines: BTreeMap<Spanned<String>, EngineKind>,
    #[serde(default)]
    group_nodes: BTreeMap<Spanned<String>, Vec<Who>>,
    #[serde(default)]
    permissioned: bool,
    #[serde(default)]
    block_time: Span,
    #[serde(default = "seed")]
    seed: u64,
    lasts: Option<Spanned<Span>>,
    load: Option<Spanned<Load>>,
    commit: Option<Spanned<Commit>>,
    // These two are decoded table by table. They are listed for the message about an unknown key.
    #[serde(rename = "fault")]
    _fault: Option<IgnoredAny>,
    #[serde(rename = "expect")]
    _expect: Option<IgnoredAny>,
    #[serde(default)]
    verdict: Right,
}

/// The commit protocols of the load.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Commit {
    TwoPhase,
    Both,
}

fn one() -> Spanned<u32> {
    Spanned::new(0..0, 1)
}

fn seed() -> u64 {
    1
}

/// The scheduling keys of a `[[fault]]` table.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Times {
    at: Span,
    r#for: Option<Span>,
    every: Option<Span>,
    times: Option<u32>,
}

const TIMES: [&str; 4] = ["at", "for", "every", "times"];

/// The keys that every scenario has.
const REQUIRED: [&str; 4] = ["about", "nodes", "engine", "lasts"];

impl Script {
    /// Reads and validates a file.
    ///
    /// # Errors
    /// Returns every problem found, with its line and column.
    pub fn open(path: &Path) -> Result<Script, ScenarioError> {
        let refuse = |why: String| ScenarioError::File { path: path.into(), why };
        let file = std::fs::File::open(path).map_err(|error| refuse(error.to_string()))?;
        let document = Document::from_reader(path.display().to_string(), file, MAX_FILE as u64);
        Script::from_document(&document.map_err(|error| refuse(error.details()))?)
    }

    fn from_document(document: &Document) -> Result<Script, ScenarioError> {
        let (table, mut problems) = Problems::parse(document);
        let script = script(&mut problems, document.name(), table);
        problems.finish(script)
    }
}

impl Scenario {
    /// Reads and validates a file, without the settings of a [`Script`].
    ///
    /// # Errors
    /// Returns every problem found, with its line and column.
    pub fn open(path: &Path) -> Result<Scenario, ScenarioError> {
        Script::open(path).map(|script| script.scenario)
    }

    /// Parses and validates the text of a file.
    ///
    /// # Errors
    /// Returns every problem found, with its line and column.
    pub fn read(file: &str, text: &str) -> Result<Scenario, ScenarioError> {
        if text.len() > MAX_FILE {
            let why = format!("the file has {} bytes, above the limit of {MAX_FILE}", text.len());
            return Err(ScenarioError::Nonsense { name: file.into(), line: 1, why });
        }
        Script::from_document(&Document::from_text(file, text)).map(|script| script.scenario)
    }
}

/// Validates every part whose prerequisites are valid. The result counts only if no problem was recorded.
fn script(problems: &mut Problems<'_>, file: &str, mut table: Table<'_>) -> Option<Script> {
    for key in REQUIRED.into_iter().filter(|key| !table.get_ref().contains_key(*key)) {
        problems.add(0, format!("missing field `{key}`"));
    }
    let fault_tables = problems.take_tables(&mut table, "fault");
    let expect_tables = problems.take_tables(&mut table, "expect");
    let Decoded::<RawScenario> { value, dropped } = problems.decode(table, "");
    let raw = value?;
    let network = network(problems, &raw, &dropped);
    let lasts = raw.lasts.as_ref().and_then(|lasts| {
        let (start, Span(lasts)) = (lasts.span().start, *lasts.get_ref());
        let why = || format!("`lasts` is {}: use more than 0s and at most {}", Span(lasts), Span(MAX_LASTS));
        problems.require(lasts <= MAX_LASTS && !lasts.is_zero(), start, why).then_some(lasts)
    });
    if let Some(about) = &raw.about {
        problems.require(!about.get_ref().trim().is_empty(), about.span().start, || {
            "`about` must not be empty".into()
        });
    }
    if let Some(load) = &raw.load {
        let Load { tps, cross_shard_percent } = *load.get_ref();
        problems.require((1..=MAX_TPS).contains(&tps), load.span().start, || {
            format!("`tps` is {tps}: use 1 to {MAX_TPS}")
        });
        problems.require(cross_shard_percent <= 100, load.span().start, || {
            format!("`cross-shard-percent` is {cross_shard_percent}: use at most 100")
        });
    }
    let both = raw.commit.as_ref().filter(|commit| *commit.get_ref() == Commit::Both);
    let uses_both_commits = both.is_some_and(|both| {
        problems.require(*raw.shards.get_ref() > 1, both.span().start, || {
            "`commit` needs at least two shards".into()
        })
    });
    let faults = faults(problems, network.as_ref(), lasts, fault_tables);
    let expectations = expectations(problems, network.as_ref(), lasts, expect_tables);
    let scenario = Scenario {
        name: Path::new(file).file_stem().map_or(file.into(), |stem| stem.to_string_lossy().into_owned()),
        file: file.to_owned(),
        about: raw.about?.get_ref().trim().to_owned(),
        network: network?,
        seed: raw.seed,
        lasts: lasts?,
        load: raw.load.map(Spanned::into_inner),
        faults,
        expectations,
        right: raw.verdict,
    };
    Some(Script { scenario, uses_both_commits })
}

/// Returns the network if its size and engine are valid. `dropped` lists the keys whose values were not.
fn network(problems: &mut Problems<'_>, raw: &RawScenario, dropped: &[String]) -> Option<Network> {
    let is_dropped = |key: &str| dropped.iter().any(|dropped| dropped == key);
    let shards = *raw.shards.get_ref();
    let fits = usize::try_from(shards).is_ok_and(|shards| (1..MAX_GROUPS).contains(&shards));
    problems.require(fits, raw.shards.span().start, || {
        format!("`shards` is {shards}: use 1 to {}", MAX_GROUPS - 1)
    });
    let (start, nodes) = raw.nodes.as_ref().map(|nodes| (nodes.span().start, *nodes.get_ref()))?;
    let why = || format!("`nodes` is {nodes}: use 1 to {MAX_NODES}");
    if !problems.require((1..=MAX_NODES).contains(&nodes), start, why) || !fits || is_dropped("shards") {
        return None;
    }
    let group = |name: &str| {
        let id = if name == "root" { Some(0) } else { name.parse().ok() };
        let id = id.filter(|id: &u32| *id <= shards).map(GroupId);
        id.ok_or_else(|| format!("there is no group {name:?}: expected root or 1 to {shards}"))
    };
    let mut engines = BTreeMap::new();
    for (name, engine) in &raw.group_engines {
        engines.extend(problems.check(name.span().start, group(name.get_ref())).map(|id| (id, *engine)));
    }
    let mut members = BTreeMap::new();
    for (name, targets) in &raw.group_nodes {
        let Some(id) = problems.check(name.span().start, group(name.get_ref())) else { continue };
        let places: BTreeSet<u16> = targets.iter().filter_map(|who| who.place()).collect();
        let fits = places.len() == targets.len() && places.last().is_some_and(|last| *last < nodes);
        let why = || {
            format!(
                "the members of group {id} must be distinct nodes from n0 to n{}, and the root group's cannot be set",
                nodes.saturating_sub(1)
            )
        };
        if problems.require(fits && id != GroupId::ROOT, name.span().start, why) {
            members.insert(id, places.into_iter().collect());
        }
    }
    let (engine, permissioned, block_time) = (raw.engine?, raw.permissioned, raw.block_time.0);
    let network = Network { nodes, engine, shards, engines, members, permissioned, block_time };
    let trusting =
        (0..=shards).map(|id| network.engine_of(GroupId(id))).rfind(|it| it.faults().trusts_members());
    problems.require(trusting.is_none() || permissioned || is_dropped("permissioned"), start, || {
        format!("{} does not tolerate Byzantine nodes: add `permissioned = true`", trusting.unwrap_or(engine))
    });
    Some(network)
}

/// Returns all faults, with repetitions expanded, sorted by start time.
fn faults(
    problems: &mut Problems<'_>,
    network: Option<&Network>,
    lasts: Option<Duration>,
    tables: Vec<Table<'_>>,
) -> Vec<Timed> {
    let mut faults = Vec::new();
    let mut has_conflict = false;
    for table in tables {
        let (span, start) = (table.span(), table.span().start);
        let (times, what): (DeTable<'_>, DeTable<'_>) =
            table.into_inner().into_iter().partition(|(key, _)| TIMES.contains(&key.get_ref().as_ref()));
        let times = problems.decode::<Times>(Spanned::new(span.clone(), times), IN_FAULT).complete();
        let fault = problems.decode::<Fault>(Spanned::new(span, what), IN_FAULT).complete();
        if let Some((network, fault)) = network.zip(fault.as_ref()) {
            problems.check(start, sense(network, fault));
        }
        let windows =
            times.zip(lasts).and_then(|(times, lasts)| problems.check(start, repeated(&times, lasts)));
        let Some((fault, windows)) = fault.zip(windows).filter(|_| faults.len() <= MAX_FAULTS) else {
            continue;
        };
        faults.extend(windows.into_iter().map(|(at, until)| Timed { fault: fault.clone(), at, until }));
        problems.require(faults.len() <= MAX_FAULTS, start, || {
            format!("more than {MAX_FAULTS} faults, including repetitions")
        });
        has_conflict = has_conflict || problems.check(start, check_twin_conflict(&faults)).is_none();
    }
    faults.sort_by_key(|timed| timed.at);
    faults
}

/// Returns the start and end time of each repetition of a fault.
fn repeated(times: &Times, lasts: Duration) -> Result<Vec<(Duration, Duration)>, String> {
    let Times { at, r#for: length, every, times } = times;
    let (every, count) = match (every, times) {
        (None, None) => (Duration::ZERO, 1),
        (Some(every), Some(count)) => (every.0, *count),
        _ => return Err("`every` and `times` must be set together".into()),
    };
    if count == 0 || usize::try_from(count).map_or(true, |count| count > MAX_FAULTS) {
        return Err(format!("`times` is {count}: use 1 to {MAX_FAULTS}"));
    }
    if length.is_some_and(|length| length.is_zero()) {
        return Err("`for` must be more than 0s".into());
    }
    if count > 1 && length.is_none_or(|length| length.0 > every) {
        return Err(format!("a repeated fault needs `for`, no longer than `every` ({})", Span(every)));
    }
    let mut windows = Vec::new();
    for number in 0..count {
        let begins = every.checked_mul(number).and_then(|later| later.checked_add(at.0));
        let begins = begins.filter(|begins| *begins < lasts);
        let begins =
            begins.ok_or_else(|| format!("the fault starts after the scenario ends at {}", Span(lasts)))?;
        let ends = length.and_then(|length| begins.checked_add(length.0)).unwrap_or(lasts).min(lasts);
        windows.push((begins, ends));
    }
    Ok(windows)
}

/// Validates a fault against the scenario's network.
fn sense(network: &Network, fault: &Fault) -> Result<(), String> {
    if matches!(fault, Fault::Twin { .. } | Fault::Byzantine { .. }) && !network.members.is_empty() {
        return Err("Byzantine and twin faults cannot be combined with `group-nodes`".into());
    }
    fault.sense(&network.setting(true))
}

fn check_twin_conflict(faults: &[Timed]) -> Result<(), String> {
    let mut twins = BTreeSet::new();
    let mut byzantine = BTreeSet::new();
    for timed in faults {
        match &timed.fault {
            Fault::Twin { node, .. } => twins.insert(*node),
            Fault::Byzantine { node, .. } => byzantine.insert(*node),
            _ => continue,
        };
    }
    match twins.intersection(&byzantine).next() {
        Some(node) => Err(format!("{node} cannot have both a twin and a Byzantine fault")),
        None => Ok(()),
    }
}

fn expectations(
    problems: &mut Problems<'_>,
    network: Option<&Network>,
    lasts: Option<Duration>,
    tables: Vec<Table<'_>>,
) -> Vec<Expectation> {
    if let Some(excess) = tables.get(MAX_EXPECTATIONS) {
        problems.add(excess.span().start, format!("more than {MAX_EXPECTATIONS} expectations"));
    }
    let mut expectations = Vec::new();
    for table in tables {
        let start = table.span().start;
        let Some(expected) = problems.decode::<Expectation>(table, "").complete() else { continue };
        let Expectation { from, to, because, .. } = &expected;
        if let Some(lasts) = lasts {
            problems.require(from < to && to.0 <= lasts, start, || {
                format!(
                    "invalid window from {from} to {to}: it must be non-empty and end within `lasts` ({})",
                    Span(lasts)
                )
            });
        }
        problems.require(!because.trim().is_empty(), start, || "`because` must not be empty".into());
        if let Some(network) = network {
            problems.check(start, check_observers(network, &expected));
        }
        expectations.push(expected);
    }
    expectations
}

/// Checks that an expectation's group exists, and that the nodes it names are members.
fn check_observers(network: &Network, Expectation { group, nodes, .. }: &Expectation) -> Result<(), String> {
    if group.0 > network.shards {
        return Err(format!("there is no group {group}: the groups are 0 (root) to {}", network.shards));
    }
    if let Some(unknown) = nodes.iter().find(|who| who.place().is_some_and(|index| index >= network.nodes)) {
        return Err(format!(
            "there is no node {unknown}: the nodes are n0 to n{}",
            network.nodes.saturating_sub(1)
        ));
    }
    let members = network.members_of(*group);
    match nodes.iter().find(|who| who.place().is_none_or(|index| !members.contains(&index))) {
        Some(outside) => {
            Err(format!("{outside} is not a member of group {group}: list members by name, such as n0"))
        }
        None => Ok(()),
    }
}

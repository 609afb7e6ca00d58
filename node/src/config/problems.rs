//! Configuration validation and its error messages.

use super::environment::variable_of;
use super::settings::KEYS;
use super::{Config, Source};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

/// The maximum number of configured peers.
const MAX_PEERS: usize = 256;
/// The maximum length of a node name, in characters.
const MAX_NAME: usize = 64;
/// The maximum Damerau-Levenshtein distance of a suggested key.
const MAX_EDITS: usize = 3;
/// The length at which a message truncates a quoted key or value.
const MAX_QUOTED_CHARS: usize = 200;

/// A single configuration error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// The key (`rpc.listen`), or empty if the problem concerns the whole file.
    pub key: String,
    /// The description, including the value and its source.
    pub message: String,
}

/// An invalid configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigError {
    /// All problems; never empty.
    pub problems: Vec<Problem>,
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.problems.as_slice() {
            [only] => f.write_str(&only.message),
            all => {
                write!(f, "the configuration has {} problems:", all.len())?;
                all.iter().try_for_each(|problem| write!(f, "\n  {}", problem.message))
            }
        }
    }
}

impl std::error::Error for ConfigError {}

impl fmt::Display for Source<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Source::File(path, position) => write!(f, "{} ({position})", path.display()),
            Source::Environment => f.write_str("the environment"),
            Source::Flag => f.write_str("the command line"),
        }
    }
}

/// Reports an unknown key, with a suggestion. `shown` is the user's spelling.
pub(super) fn unknown(key: &str, shown: &str, source: Source<'_>) -> Problem {
    let shown = excerpt(shown);
    let hint = match suggestion(&excerpt(key).to_ascii_lowercase()) {
        Some((section, "")) => format!("did you mean `[{section}]`?"),
        Some((section, name)) => format!("did you mean `{}`?", written(section, name, key, source)),
        None => format!(
            "sections are {}",
            KEYS.iter().map(|(section, _)| *section).collect::<Vec<_>>().join(", ")
        ),
    };
    Problem { key: key.to_owned(), message: format!("unknown key `{shown}` in {source}: {hint}") }
}

/// Reports an invalid value.
pub(super) fn wrong(key: &str, value: impl fmt::Display, expected: &str, source: Source<'_>) -> Problem {
    let value = excerpt(&value.to_string());
    Problem { key: key.to_owned(), message: format!("`{key}` in {source} is {value}: expected {expected}") }
}

/// Truncates user input and escapes invisible and terminal control characters.
fn excerpt(text: &str) -> String {
    let shown = |character: char| match character {
        '"' | '\'' | '\\' => character.to_string(),
        _ => character.escape_debug().to_string(),
    };
    text.chars().take(MAX_QUOTED_CHARS).map(shown).collect()
}

/// Formats a known key in the syntax of `source`.
fn written(section: &str, name: &str, given: &str, source: Source<'_>) -> String {
    match source {
        Source::Environment => variable_of(section, name),
        Source::File(..) if given.split('.').next() == Some(section) => name.to_owned(),
        Source::File(..) | Source::Flag => format!("{section}.{name}"),
    }
}

/// Suggests a known key: a similar one in the same section, else the same name in another, else a similar section.
fn suggestion(key: &str) -> Option<(&'static str, &'static str)> {
    let (section, name) = key.split_once('.').unwrap_or((key, ""));
    let named = |section: &'static str, names: &'static [&'static str]| {
        names.iter().map(move |name| (section, *name))
    };
    let own = KEYS.iter().find(|(known, _)| *known == section);
    let near = own.and_then(|(section, names)| closest(name, named(section, names), |(_, name)| name));
    let all = || KEYS.iter().flat_map(|(section, names)| named(section, names));
    let same_name = || all().find(|(_, known)| *known == name || *known == key);
    let near_section =
        || closest(section, KEYS.iter().map(|(section, _)| (*section, "")), |(section, _)| section);
    near.or_else(same_name).or_else(|| {
        let (section, _) = near_section()?;
        let (_, names) = KEYS.iter().find(|(known, _)| *known == section)?;
        let inside = closest(name, named(section, names), |(_, name)| name);
        Some(inside.filter(|_| !name.is_empty()).unwrap_or((section, "")))
    })
}

pub(super) fn closest<'a, T: Copy>(
    given: &str,
    known: impl Iterator<Item = T>,
    text: impl Fn(T) -> &'a str,
) -> Option<T> {
    let scored = known.map(|item| (strsim::damerau_levenshtein(given, text(item)), item));
    let best = scored.min_by_key(|(edits, _)| *edits)?;
    (best.0 <= MAX_EDITS.min(given.len().div_ceil(2))).then_some(best.1)
}

/// Checks ranges and the constraints between settings. `sources` maps each key to its origin.
pub(super) fn check(config: &Config, sources: &BTreeMap<String, String>) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut require = |holds: bool, key: &str, message: String| {
        if !holds {
            let source = sources.get(key).map(|source| format!(" in {source}")).unwrap_or_default();
            problems.push(Problem { key: key.to_owned(), message: format!("`{key}`{source} {message}") });
        }
    };
    let (node, p2p, rpc) = (&config.node, &config.p2p, &config.rpc);
    let name_fits =
        (1..=MAX_NAME).contains(&node.name.chars().count()) && !node.name.chars().any(char::is_control);
    require(
        name_fits,
        "node.name",
        format!("must have 1 to {MAX_NAME} characters, none of them control characters"),
    );
    let most = Duration::from_secs(60);
    require(node.shutdown_timeout <= most, "node.shutdown_timeout", "must be at most 1m".into());
    require(
        p2p.peers.len() <= MAX_PEERS,
        "p2p.peers",
        format!("lists {} peers, above the limit of {MAX_PEERS}", p2p.peers.len()),
    );
    let mut seen = BTreeSet::new();
    for peer in &p2p.peers {
        require(seen.insert(peer.node), "p2p.peers", format!("lists node {} twice", peer.node));
    }
    require(
        p2p.max_inbound_per_address <= p2p.max_inbound,
        "p2p.max_inbound_per_address",
        above("max_inbound"),
    );
    let bodies = 1024..=64 * 1024 * 1024;
    require(bodies.contains(&rpc.max_body_bytes), "rpc.max_body_bytes", "must be 1024 to 67108864".into());
    require(
        bodies.contains(&rpc.max_response_bytes),
        "rpc.max_response_bytes",
        "must be 1024 to 67108864".into(),
    );
    require((1..=10_000).contains(&rpc.max_batch), "rpc.max_batch", "must be 1 to 10000".into());
    require(
        rpc.tls_key.0.is_none() || rpc.tls.0.is_some(),
        "rpc.tls_key",
        "needs rpc.tls, the certificate".into(),
    );
    require(rpc.max_connections >= 1, "rpc.max_connections", "must be at least 1".into());
    require(rpc.max_calls >= 1, "rpc.max_calls", "must be at least 1".into());
    // One client may use at most a quarter of the budget, which must still fit one call.
    let call = rpc.max_body_bytes.saturating_add(rpc.max_response_bytes).saturating_mul(4);
    require(
        rpc.max_pending_bytes >= call,
        "rpc.max_pending_bytes",
        format!("must be at least {call}, enough for four calls of maximum size"),
    );
    let pool = &config.mempool;
    require(pool.max_transactions >= 1, "mempool.max_transactions", "must be at least 1".into());
    require(pool.max_bytes >= 1024 * 1024, "mempool.max_bytes", "must be at least 1048576".into());
    require(
        pool.max_per_signer <= pool.max_transactions,
        "mempool.max_per_signer",
        above("max_transactions"),
    );
    require(pool.max_per_signer >= 1, "mempool.max_per_signer", "must be at least 1".into());
    require(config.tracing.sample_one_in >= 1, "tracing.sample_one_in", "must be at least 1".into());
    for (key, address) in listeners_on_taken_ports(config) {
        require(false, key, format!("is {address}, but another listener uses that port"));
    }
    problems
}

fn listeners_on_taken_ports(config: &Config) -> Vec<(&'static str, SocketAddr)> {
    let listens = [
        ("p2p.listen", Some(config.p2p.listen)),
        ("rpc.listen", Some(config.rpc.listen)),
        ("metrics.listen", config.metrics.listen.0),
    ];
    let mut ports = BTreeSet::new();
    let listens = listens.into_iter().filter_map(|(key, address)| Some((key, address?)));
    listens.filter(|(_, address)| address.port() != 0 && !ports.insert(address.port())).collect()
}

fn above(other: &str) -> String {
    format!("must be at most {other}")
}

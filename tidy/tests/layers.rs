//! The modules of the larger crates depend only on lower layers.

use super::{none, sources};

/// The top-level modules of `node/src`, lowest first.
const NODE_LAYERS: &[&str] = &[
    "config",
    "error",
    "keys",
    "genesis_file",
    "home",
    "tokens",
    "wire",
    "log_keys",
    "topology",
    "os",
    "certificate",
    "health",
    "chaos",
    "prune",
    "maintenance",
    "runtime",
    "signer",
    "state_sync",
    "remote",
    "ingress",
    "api",
    "run",
];

/// The top-level modules of `replica/src`, lowest first.
const REPLICA_LAYERS: &[&str] = &[
    "faults",
    "retry",
    "window",
    "branch",
    "eligibility",
    "message",
    "triage",
    "membership",
    "deferred",
    "verify",
    "log_head",
    "signer",
    "event",
    "signing",
    "stretch",
    "peers",
    "context",
    "screening",
    "sync",
    "relay",
    "commit",
    "pool",
    "inspection",
    "batches",
    "propose",
    "pipeline",
    "engine",
    "replica",
    "host",
    "attack",
];

/// The top-level modules of `ledger/src`, lowest first. Those from `configuration` on gather public types, so none of the
/// layers may use them.
const LEDGER_LAYERS: &[&str] = &[
    "model",
    "tree",
    "store",
    "tables",
    "execute",
    "ledger",
    "cost",
    "mempool",
    "reads",
    "portable",
    "snapshot",
    "export",
    "memory_store",
    "absence",
    "configuration",
    "contracts",
    "expiry",
    "moves",
    "records",
    "shards",
    "two_phase",
];

/// The top-level modules of `storage/src`, lowest first.
const STORAGE_LAYERS: &[&str] = &[
    "error",
    "files",
    "extents",
    "keys",
    "families",
    "floors",
    "options",
    "torn",
    "instance",
    "formats",
    "migration",
    "marker",
    "original",
    "pending_file",
    "scratch",
    "snapshot_file",
    "switch",
    "pages",
    "trees",
    "evidence",
    "signer",
    "log",
    "ledger",
    "database",
    "storage",
    "restore",
    "dry_run",
    "engine_stats",
    "usage",
    "space",
];

/// The top-level modules of `cli/src`, lowest first.
const CLI_LAYERS: &[&str] = &[
    "error",
    "profile",
    "output",
    "files",
    "context",
    "owner",
    "support",
    "commands",
    "command_line",
    "released_surface",
    "main",
];

/// The modules of `cli/src/support`, lowest first.
const CLI_SUPPORT_LAYERS: &[&str] = &[
    "clock",
    "runtime",
    "text",
    "arguments",
    "views",
    "config",
    "genesis",
    "identity",
    "keys",
    "maintenance",
    "bad_lines",
    "scenario",
    "outcome",
    "remote",
    "contact",
    "names",
    "nodes",
    "contracts",
    "epoch_proofs",
    "document",
    "follow",
    "signing",
    "submitting",
    "validators",
    "governance",
    "transaction",
];

/// The parts of `cli/src` that run test networks.
const CLI_TEST_TOOLS: &[&str] =
    &["commands/bench", "commands/sim", "commands/testnet", "support/bad_lines", "support/scenario"];

#[test]
fn node_modules_use_only_lower_layers() {
    check_layers("node/src/", NODE_LAYERS);
}

#[test]
fn replica_modules_use_only_lower_layers() {
    check_layers("replica/src/", REPLICA_LAYERS);
}

#[test]
fn ledger_modules_use_only_lower_layers() {
    check_layers("ledger/src/", LEDGER_LAYERS);
}

#[test]
fn storage_modules_use_only_lower_layers() {
    check_layers("storage/src/", STORAGE_LAYERS);
}

#[test]
fn cli_modules_use_only_lower_layers() {
    check_layers("cli/src/", CLI_LAYERS);
    check_uses("cli/src/support/", "crate::support::", |own, used| {
        is_at_or_below(CLI_SUPPORT_LAYERS, own, used)
    });
}

#[test]
fn no_command_uses_another() {
    check_uses("cli/src/commands/", "crate::commands::", |own, used| own == used);
}

/// Any command may address a local network, and `import` shares its failover with the load generator.
#[test]
fn production_commands_take_no_utilities_from_the_testnet_crate() {
    let mut found = Vec::new();
    for (path, code) in production_code("cli/src/") {
        if !CLI_TEST_TOOLS.iter().any(|tool| path.starts_with(tool)) {
            let wrong =
                names_after(&code, "witan_testnet::").filter(|used| !["local", "failover"].contains(used));
            found.extend(wrong.map(|used| format!("cli/src/{path} may not use witan_testnet::{used}")));
        }
    }
    none(&found);
}

fn check_layers(folder: &str, layers: &[&str]) {
    check_uses(folder, "crate::", |own, used| is_at_or_below(layers, own, used));
}

/// A name in no layer fails, because a re-export would hide its module from this test.
fn is_at_or_below(layers: &[&str], own: &str, used: &str) -> bool {
    layers.iter().skip_while(|layer| **layer != used).any(|layer| *layer == own)
}

/// Checks how the modules of a folder use each other, whether through the folder's `prefix` or through `super`.
fn check_uses(folder: &str, prefix: &str, may_use: impl Fn(&str, &str) -> bool) {
    let mut found = Vec::new();
    for (path, code) in production_code(folder) {
        let own = first_name(&path);
        if own == "lib" || own == "mod" {
            continue;
        }
        if !may_use(own, own) {
            found.push(format!("{folder}{path}: {own} is in no layer"));
            continue;
        }
        let relative = "super::".repeat(path.trim_end_matches("/mod.rs").split('/').count());
        let used = names_after(&code, prefix).chain(names_after(&code, &relative));
        let wrong = used.filter(|used| !may_use(own, used));
        found.extend(wrong.map(|used| format!("{folder}{path} may not use {prefix}{used}")));
    }
    none(&found);
}

/// Returns each file's path below `folder`, and its text without tests and comments.
fn production_code(folder: &str) -> impl Iterator<Item = (String, String)> {
    sources().into_iter().filter_map(move |(path, text)| {
        let below = path.strip_prefix(folder)?;
        let is_test = below.split(['/', '.']).any(|step| step == "tests" || step == "fixtures");
        let code = text.split("#[cfg(test)]\nmod tests {").next()?;
        let lines = code.split_inclusive('\n').filter(|line| !line.trim_start().starts_with("//"));
        (!is_test).then(|| (below.to_owned(), lines.collect()))
    })
}

/// Returns the name after each `prefix`, or all names of a list in braces.
fn names_after<'a>(code: &'a str, prefix: &'a str) -> impl Iterator<Item = &'a str> {
    code.split(prefix).skip(1).flat_map(|rest| {
        match rest.strip_prefix('{').and_then(|it| it.split_once("};")) {
            Some((list, _)) => list.trim_end().split_terminator(',').map(first_name).collect(),
            None => vec![first_name(rest)],
        }
    })
}

fn first_name(text: &str) -> &str {
    text.trim_start()
        .split(|character: char| !character.is_alphanumeric() && character != '_')
        .next()
        .unwrap_or_default()
}

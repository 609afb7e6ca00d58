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
    "branch",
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

fn check_layers(folder: &str, layers: &[&str]) {
    let rank = |module: &str| layers.iter().position(|layer| *layer == module);
    let mut found = Vec::new();
    for (path, text) in sources() {
        let Some(below) = path.strip_prefix(folder).filter(|below| *below != "lib.rs") else { continue };
        if below.split(['/', '.']).any(|step| step == "tests" || step == "fixtures") {
            continue;
        }
        let module = below.split(['/', '.']).next().unwrap();
        let Some(own) = rank(module) else {
            found.push(format!("{path}: {module} is in no layer"));
            continue;
        };
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        let lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
        for rest in lines.flat_map(|line| line.split("crate::").skip(1)) {
            let used = rest
                .split(|character: char| !character.is_alphanumeric() && character != '_')
                .next()
                .unwrap();
            // A re-export of `lib.rs`, or `crate::{a, b}`, would hide the module from this test.
            if rank(used).is_none_or(|used| used > own) {
                found.push(format!("{path} may not use crate::{used}"));
            }
        }
    }
    none(&found);
}

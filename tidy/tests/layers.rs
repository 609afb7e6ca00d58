//! The modules of the node and replica crates depend only on lower layers.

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
    "batches",
    "propose",
    "pipeline",
    "engine",
    "replica",
    "host",
    "attack",
];

#[test]
fn node_modules_use_only_lower_layers() {
    check_layers("node/src/", NODE_LAYERS);
}

#[test]
fn replica_modules_use_only_lower_layers() {
    check_layers("replica/src/", REPLICA_LAYERS);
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
        for rest in code.split("crate::").skip(1) {
            let used = rest
                .split(|character: char| !character.is_alphanumeric() && character != '_')
                .next()
                .unwrap();
            // `crate::{a, b}` would hide its modules from this test.
            if used.is_empty() || rank(used).is_some_and(|used| used > own) {
                found.push(format!("{path} may not use crate::{used}"));
            }
        }
    }
    none(&found);
}

//! Each value of a key has one version, later ones are higher, and a version check passes only on that value.

use super::{Index, branches};
use crate::protocol::Version;
use std::collections::BTreeMap;

pub(super) fn judge(index: &Index<'_>) -> Vec<String> {
    let mut violations = Vec::new();
    // A list's length identifies its value.
    let mut seen = BTreeMap::new();
    for line in &index.lines {
        for entry in line.lists() {
            let (key, Some(Version(version))) = (entry.key.as_str(), entry.version) else { continue };
            let (first, source) = *seen.entry((key, entry.items.len())).or_insert((version, line));
            if first != version {
                violations.push(format!("{line}: {key} has version {version}, but {first} in {source}"));
            } else if (version == 0) != entry.items.is_empty() {
                violations.push(format!("{line}: {key} must have version 0 exactly if it is absent"));
            }
        }
    }
    for (((key, _), (earlier, source)), ((next_key, _), (later, line))) in
        seen.iter().zip(seen.iter().skip(1))
    {
        if key == next_key && later <= earlier {
            violations.push(format!("{line}: the version of {key} did not rise since {source}"));
        }
    }
    let lost = branches::lost_times(index.events);
    for (item, transaction) in &index.transactions {
        let Some(guard) = &transaction.plan.guard else { continue };
        let Some(length) = index.list(&guard.key).iter().position(|other| other == item) else { continue };
        // The workload has read the version that it checks, but perhaps on a lost branch.
        let was_read = !lost.iter().any(|time| time.contains(&transaction.began_us));
        if seen
            .get(&(guard.key.as_str(), length))
            .map_or(was_read, |(version, _)| *version != guard.version.0)
        {
            violations.push(format!("transaction {item} passed a stale version check on {}", guard.key));
        }
    }
    violations
}

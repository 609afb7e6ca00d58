//! The version checker: a write gets a higher version than its key has ever had, even in a block that a recovery dropped.

use super::{CheckResult, Promise, ensure};
use std::collections::BTreeMap;
use witan_ledger::{BlockCommit, Version};
use witan_types::{GroupId, Height, Key};

/// Every version of every key, with the block that issued it; `None` once that block is dropped.
#[derive(Debug, Default)]
pub(crate) struct Versions(BTreeMap<Key, BTreeMap<Version, Option<(GroupId, Height)>>>);

impl Versions {
    /// Checks a group's next block.
    pub(crate) fn executed(&mut self, commit: &BlockCommit) -> CheckResult {
        let (group, height) = (commit.outcome.group, commit.outcome.height);
        for (key, entry) in commit.changes.iter().filter(|(key, _)| !key.is_reserved()) {
            let Some(version) = entry.as_ref().map(|entry| entry.version) else { continue };
            let issued = self.0.entry(key.clone()).or_default();
            // Renewals and moves write a version again. The ownership checker tells them from other writes.
            if issued.get(&version).is_some_and(Option::is_some) {
                continue;
            }
            let highest = issued.keys().next_back().copied();
            ensure(Promise::Ownership, Some(version) > highest, || {
                format!(
                    "a version fell or repeated: block {height} gives {key:?} {version:x?} after {highest:x?}"
                )
            })?;
            issued.insert(version, Some((group, height)));
        }
        Ok(())
    }

    /// Notes that a group's blocks above `height` are dropped.
    pub(crate) fn recover(&mut self, group: GroupId, height: Height) {
        for block in self.0.values_mut().flat_map(BTreeMap::values_mut) {
            block.take_if(|(of, at)| *of == group && *at > height);
        }
    }
}

//! The world's view of contracts: it feeds their checkers, and decides when a run has made enough calls.

use super::World;
use crate::checkers::CheckResult;
use crate::checkers::contracts::books;
use witan_ledger::{BlockCommit, Entry, Read};
use witan_types::Key;

/// A run with contracts counts only if it committed this many cross-shard transactions with contract ops.
const MIN_CALLS_ACROSS: u64 = 5;

impl World {
    /// Checks the first execution of a block.
    pub(super) fn check_contract_block(&mut self, commit: &BlockCommit) -> CheckResult {
        if self.scenario.has_contracts() {
            let writes = self.checks.contracts.executed(commit, &self.checks.ownership)?;
            self.load.reads.checker.decided(commit, writes);
        }
        Ok(())
    }

    /// Audits a strict read, if it has all the books.
    pub(crate) fn audit_read(&self, reads: &[Read]) -> CheckResult {
        let mut wanted = books::keys(&self.load.clients.contracts.addresses);
        if !wanted.all(|key| reads.iter().any(|read| read.key == key)) {
            return Ok(());
        }
        self.audit(reads.iter().filter_map(|read| Some((&read.key, read.entry.as_ref()?))))
    }

    /// Audits a consistent view of all the books.
    pub(crate) fn audit<'a>(&self, rows: impl Iterator<Item = (&'a Key, &'a Entry)>) -> CheckResult {
        if self.scenario.has_contracts() {
            books::audit(&self.load.clients.contracts.addresses, rows)
        } else {
            Ok(())
        }
    }

    pub(super) fn check_contracts_at_rest(&self) -> CheckResult {
        self.audit(self.checks.ownership.entries())
            .and_then(|()| self.checks.contracts.at_rest(&self.checks.ownership))
    }

    /// Whether a run with contracts must go on, because too few cross-shard calls have committed and survived.
    pub(crate) fn lacks_calls(&self) -> bool {
        let across = || match self.scenario.recovers() {
            true => self.recoveries.timeline.calls_across(),
            false => self.checks.contracts.counts.across,
        };
        self.scenario.has_contracts() && across() < MIN_CALLS_ACROSS
    }
}

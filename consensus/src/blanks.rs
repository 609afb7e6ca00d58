//! Queues an engine's statements (such as votes) for a remote signer. An unsigned statement is called *blank*.
//!
//! A statement is offered for signing only once its record is durable. Otherwise, after a power failure, the signer
//! could remember a vote that the engine has forgotten. The engine's view-change messages would omit that vote, so the
//! signer would never sign them.

use crate::engine::{Seq, Unsigned};
use std::collections::VecDeque;

/// The statements that wait for the remote signer. Each has a key of type `P`, which tells the engine where in its
/// state to put the signature.
#[derive(Clone, Debug)]
pub(crate) struct Blanks<P> {
    /// The statements that are not yet durable, each with its record's sequence number once that is assigned.
    waiting: VecDeque<(Option<Seq>, P, Unsigned)>,
    durable: Vec<(P, Unsigned)>,
}

impl<P> Default for Blanks<P> {
    fn default() -> Blanks<P> {
        Blanks { waiting: VecDeque::new(), durable: Vec::new() }
    }
}

impl<P: PartialEq> Blanks<P> {
    /// Adds a statement that is not yet durable. The next call to [`Blanks::on_recorded`] supplies the sequence number
    /// of the log record that holds the statement.
    pub(crate) fn push(&mut self, key: P, statement: Unsigned) {
        self.waiting.push_back((None, key, statement));
    }

    /// Adds a durable statement, and drops any older statement with the same key.
    ///
    /// The older statement must stay queued until its replacement is durable. If it were dropped sooner, the signer
    /// could skip it and sign later statements. A crash could then restore the older statement, which the signer would
    /// refuse.
    pub(crate) fn push_durable(&mut self, key: P, statement: Unsigned) {
        self.durable.retain(|(earlier, _)| *earlier != key);
        self.durable.push((key, statement));
    }

    pub(crate) fn on_recorded(&mut self, seq: Seq) {
        for (record, ..) in self.waiting.iter_mut().rev().take_while(|(record, ..)| record.is_none()) {
            *record = Some(seq);
        }
    }

    pub(crate) fn on_durable(&mut self, durable: Seq) {
        let is_durable =
            |(record, ..): &mut (Option<Seq>, P, Unsigned)| record.is_some_and(|seq| seq <= durable);
        while let Some((_, key, statement)) = self.waiting.pop_front_if(is_durable) {
            self.push_durable(key, statement);
        }
    }

    /// The durable statements, oldest first.
    pub(crate) fn list(&self) -> Vec<Unsigned> {
        self.durable.iter().map(|(_, statement)| statement.clone()).collect()
    }

    /// Removes a durable statement, and returns its key.
    pub(crate) fn take(&mut self, statement: &Unsigned) -> Option<P> {
        let index = self.durable.iter().position(|(_, listed)| listed.bytes == statement.bytes)?;
        Some(self.durable.remove(index).0)
    }

    /// Drops the durable statements that are no longer needed.
    pub(crate) fn retain(&mut self, is_needed: impl Fn(&P) -> bool) {
        self.durable.retain(|(key, _)| is_needed(key));
    }
}

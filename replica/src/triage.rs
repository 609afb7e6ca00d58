//! Sorts out, before verification, the messages that a replica no longer needs.
//!
//! Shares and seals of sealed blocks are dropped. In a large group, a vote that a certificate has made surplus is set
//! aside, as is a stale timeout or view change. It is verified only if its sender repeats it, and so needs an answer, or
//! sends something that it may contradict. No evidence of equivocation is therefore lost.

use crate::message::Message;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use witan_consensus::engine::Engine;
use witan_consensus::statement::{Settled, Statement};
use witan_consensus::with_engine;
use witan_types::{Committee, EngineKind, Height, ValidatorIndex, Wire};

/// Statements are tracked this many views and numbers around the engine's own, which covers the engines' tallies.
const WINDOW: u64 = 64;
/// The most statements tracked for one sender. An honest one makes at most three for each number in the window.
const MAX_STATEMENTS: usize = 512;
/// The most bytes set aside for one sender.
const MAX_BYTES: usize = 64 << 10;
/// The number of certified votes that are remembered.
const MAX_CERTIFIED: usize = 128;

type ReadStatement = fn(&[u8]) -> Option<Statement>;

/// The result of triage for one received message.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Triaged {
    /// Earlier messages of the same sender that were set aside, and must be verified and delivered first.
    pub released: Vec<Vec<u8>>,
    /// Whether to verify and deliver the message itself.
    pub is_needed: bool,
}

impl Triaged {
    pub(crate) const NEEDED: Triaged = Triaged { released: Vec::new(), is_needed: true };
    const SURPLUS: Triaged = Triaged { released: Vec::new(), is_needed: false };
}

/// The triage of one group in one epoch. The replica and its verifiers share it.
#[derive(Clone, Debug)]
pub(crate) struct Triage {
    /// Reads an engine message. `None` in a small group, where late votes are few and show who lags.
    statement: Option<ReadStatement>,
    /// A member that seals alone compares late shares with its own result.
    needs_late_shares: bool,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    sealed: Height,
    settled: Settled,
    /// The votes for which the engine has held a certificate, oldest first.
    certified: VecDeque<Statement>,
    senders: BTreeMap<ValidatorIndex, Sender>,
}

#[derive(Debug, Default)]
struct Sender {
    /// Its statements within the window, each with its message while that is set aside.
    statements: Vec<(Statement, Option<Vec<u8>>)>,
    /// Set once a statement went untracked for lack of room: nothing is set aside until the engine passes this number.
    untracked_until: Option<u64>,
}

impl Triage {
    pub(crate) fn new(engine: EngineKind, committee: &Committee) -> Triage {
        let statement: ReadStatement = with_engine!(engine, E => E::statement);
        Triage {
            statement: committee.is_large().then_some(statement),
            needs_late_shares: committee.quorum() == 1,
            state: Arc::default(),
        }
    }

    /// Publishes the replica's progress.
    pub(crate) fn advance(&self, sealed: Height, settled: Settled) {
        let mut state = self.lock();
        for vote in settled.votes.into_iter().flatten() {
            if !state.settled.votes.contains(&Some(vote)) {
                state.certified.push_back(vote);
            }
        }
        let excess = state.certified.len().saturating_sub(MAX_CERTIFIED);
        state.certified.drain(..excess);
        (state.sealed, state.settled) = (sealed, settled);
    }

    /// Sorts a member's message of this epoch. `tagged` is the message as it was sent, and `bytes` lacks the epoch.
    pub(crate) fn sort(&self, from: ValidatorIndex, tagged: &[u8], bytes: &[u8]) -> Triaged {
        if let Some(statement) = Message::engine_bytes(bytes).and_then(|bytes| self.statement?(bytes)) {
            return self.lock().sort(from, statement, tagged);
        }
        if self.needs_late_shares || !Message::is_about_seals(bytes) {
            return Triaged::NEEDED;
        }
        let newest = match Message::decode(bytes) {
            Ok(Message::Shares { again: false, shares }) => shares.iter().map(|it| it.outcome.height).max(),
            Ok(Message::Seals(seals)) => seals.iter().map(|it| it.outcome.height).max(),
            _ => None,
        };
        if newest.is_some_and(|height| height <= self.lock().sealed) {
            Triaged::SURPLUS
        } else {
            Triaged::NEEDED
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn sort(&mut self, from: ValidatorIndex, statement: Statement, message: &[u8]) -> Triaged {
        let (settled, sender) = (self.settled, self.senders.entry(from).or_default());
        sender.statements.retain(|(known, _)| is_in_window(known, &settled));
        let (mut released, mut is_isolated) = (Vec::new(), true);
        for (_, set_aside) in sender.statements.iter_mut().filter(|(known, _)| known.concerns(&statement)) {
            released.extend(set_aside.take());
            is_isolated = false;
        }
        if !is_in_window(&statement, &settled)
            || sender.statements.iter().any(|(known, _)| *known == statement)
        {
            return Triaged { released, is_needed: true };
        }
        if sender.statements.len() >= MAX_STATEMENTS {
            sender.untracked_until = Some(settled.number.saturating_add(2 * WINDOW));
            return Triaged { released, is_needed: true };
        }
        let is_surplus = match statement {
            Statement::Vote { .. } => self.certified.contains(&statement),
            Statement::Report { view, .. } => view < settled.view,
        };
        let held: usize =
            sender.statements.iter().filter_map(|(_, message)| message.as_ref()).map(Vec::len).sum();
        let sets_aside = is_surplus
            && is_isolated
            && held + message.len() <= MAX_BYTES
            && sender.untracked_until.is_none_or(|until| settled.number > until);
        sender.statements.push((statement, sets_aside.then(|| message.to_vec())));
        Triaged { released, is_needed: !sets_aside }
    }
}

fn is_in_window(statement: &Statement, settled: &Settled) -> bool {
    match *statement {
        Statement::Vote { view, number, .. } => {
            view.abs_diff(settled.view) <= WINDOW && number.abs_diff(settled.number) <= WINDOW
        }
        Statement::Report { view, .. } => view.abs_diff(settled.view) <= WINDOW,
    }
}

#[cfg(test)]
mod tests;

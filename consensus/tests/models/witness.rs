//! Three-phase commit with the root group as witness, as `ledger/src/execute/three_phase.rs` runs it. A shard that
//! times out and cannot decide alone *appeals* to the root group. The first appeal fixes the *verdict*, commit or
//! abort, which the root group keeps until every shard has confirmed receipt.
//!
//! Shard 0 coordinates. Channels are ordered, any message may be delayed for ever, and any timer may fire at any time,
//! which covers every crash and partition of whole groups.

use super::{holds, violates};
use stateright::{Model, Property};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

const ATOMIC: &str = "no shard or client learns of a commit while another learns of an abort";
const TERMINATES: &str = "a shard that reaches the root group releases its locks";
const DELETED: &str = "the root group keeps no verdict once all messages have arrived";

const COORDINATOR: u8 = 0;
const OUTSIDER: u8 = 8;
const ROOT: u8 = 9;

type Attempt = u8;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Message {
    Prepare,
    Yes,
    Precommit,
    Acknowledge,
    /// Ends the current attempt so that the coordinator can start the next.
    Retry,
    Decision {
        commits: bool,
    },
    Appeal {
        commits: bool,
    },
    Verdict {
        commits: bool,
    },
    Decline,
    Confirm {
        has_ended: bool,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Stage {
    Idle,
    Locked { is_precommitted: bool, has_appealed: bool },
    Ended { commits: bool },
}

const PREPARED: Stage = Stage::Locked { is_precommitted: false, has_appealed: false };
const PRECOMMITTED: Stage = Stage::Locked { is_precommitted: true, has_appealed: false };

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct State {
    shards: Vec<(Attempt, Stage)>,
    /// The participants whose vote or acknowledgement the coordinator awaits.
    awaited: BTreeSet<u8>,
    /// The root group's verdict on each attempt (`true` for commit), and the shards that have yet to confirm receipt.
    verdicts: BTreeMap<Attempt, (bool, BTreeSet<u8>)>,
    /// The outcomes that clients could have read from the root group.
    told: BTreeSet<bool>,
    channels: BTreeMap<(u8, u8), VecDeque<(Attempt, Message)>>,
    has_outsider: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Step {
    Deliver(u8, u8),
    Timeout(u8),
    Retry,
    Intrude { commits: bool },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Mutant {
    AcknowledgesAfterAppeal,
    AbortsAfterPrecommit,
    SecondAppealWins,
    OutsiderAppeals,
    /// A participant may receive the root group's decision to abort before the coordinator's prepare. Under this
    /// mutant, the participant acknowledges the decision but sends the coordinator no `Decline`.
    NoDecline,
    /// Clients are told of an abort verdict at once, before any shard confirms that it has aborted.
    AbortIsFinalAtRoot,
    /// The root group sends its commit-or-abort decision only once, even if a shard asks again. A shard may acknowledge
    /// the decision, then receive a late prepare and take its locks. Without a second copy of the decision, that shard
    /// never releases the locks.
    VerdictIsSentOnce,
}

struct Witness {
    participants: u8,
    attempts: Attempt,
    mutant: Option<Mutant>,
}

impl State {
    fn send(&mut self, channel: (u8, u8), attempt: Attempt, message: Message) {
        self.channels.entry(channel).or_default().push_back((attempt, message));
    }

    fn shard(&mut self, shard: u8) -> &mut (Attempt, Stage) {
        &mut self.shards[usize::from(shard)]
    }

    fn is_locked(&self, shard: u8) -> bool {
        matches!(self.shards[usize::from(shard)].1, Stage::Locked { .. })
    }
}

impl Witness {
    fn is(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }

    /// The coordinator enters a stage, and tells the participants.
    fn announce(&self, state: &mut State, stage: Stage, message: Message) {
        state.shard(COORDINATOR).1 = stage;
        let attempt = state.shard(COORDINATOR).0;
        (1..=self.participants).for_each(|to| state.send((COORDINATOR, to), attempt, message));
        state.awaited = (1..=self.participants).filter(|_| state.is_locked(COORDINATOR)).collect();
    }

    fn decide(&self, state: &mut State, commits: bool) {
        self.announce(state, Stage::Ended { commits }, Message::Decision { commits });
    }

    fn at_coordinator(&self, state: &mut State, from: u8, (attempt, message): (Attempt, Message)) {
        let (current, stage) = *state.shard(COORDINATOR);
        let is_precommitted = matches!(stage, Stage::Locked { is_precommitted: true, .. });
        match message {
            Message::Yes if attempt == current && stage == PREPARED => {
                state.awaited.remove(&from);
                if state.awaited.is_empty() {
                    self.announce(state, PRECOMMITTED, Message::Precommit);
                }
            }
            Message::Acknowledge if attempt == current && is_precommitted => {
                state.awaited.remove(&from);
                if state.awaited.is_empty() {
                    self.decide(state, true);
                }
            }
            Message::Decline if attempt == current && stage == PREPARED => self.decide(state, false),
            Message::Verdict { commits } => {
                let has_ended = (attempt == current && is_precommitted) || (stage == PREPARED && !commits);
                if has_ended {
                    self.decide(state, commits);
                }
                state.send((COORDINATOR, ROOT), attempt, Message::Confirm { has_ended });
            }
            _ => {}
        }
    }

    fn at_participant(&self, state: &mut State, me: u8, (attempt, message): (Attempt, Message)) {
        let (current, stage) = *state.shard(me);
        let is_held = attempt == current && state.is_locked(me);
        match message {
            Message::Prepare if stage == Stage::Idle => {
                *state.shard(me) = (attempt, PREPARED);
                state.send((me, COORDINATOR), attempt, Message::Yes);
            }
            Message::Precommit
                if is_held && (stage == PREPARED || self.is(Mutant::AcknowledgesAfterAppeal)) =>
            {
                state.shard(me).1 = PRECOMMITTED;
                state.send((me, COORDINATOR), attempt, Message::Acknowledge);
            }
            Message::Retry if is_held => state.shard(me).1 = Stage::Idle,
            Message::Decision { commits } if is_held => state.shard(me).1 = Stage::Ended { commits },
            Message::Verdict { commits } => {
                if is_held {
                    state.shard(me).1 = Stage::Ended { commits };
                } else if !commits && !self.is(Mutant::NoDecline) {
                    state.send((me, COORDINATOR), attempt, Message::Decline);
                }
                state.send((me, ROOT), attempt, Message::Confirm { has_ended: is_held });
            }
            _ => {}
        }
    }

    fn at_root(&self, state: &mut State, from: u8, (attempt, message): (Attempt, Message)) {
        match message {
            Message::Appeal { commits } if from != OUTSIDER || self.is(Mutant::OutsiderAppeals) => {
                let known = state.verdicts.get(&attempt);
                if known.is_none_or(|(first, _)| *first != commits && self.is(Mutant::SecondAppealWins)) {
                    state.verdicts.insert(attempt, (commits, (0..=self.participants).collect()));
                    state.told.extend((commits || self.is(Mutant::AbortIsFinalAtRoot)).then_some(commits));
                    for to in 0..=self.participants {
                        state.send((ROOT, to), attempt, Message::Verdict { commits });
                    }
                } else if let Some((commits, unconfirmed)) = state.verdicts.get_mut(&attempt)
                    && !self.is(Mutant::VerdictIsSentOnce)
                    && from != OUTSIDER
                    && unconfirmed.insert(from)
                {
                    let commits = *commits;
                    state.send((ROOT, from), attempt, Message::Verdict { commits });
                }
            }
            Message::Confirm { has_ended } => {
                let Some((commits, unconfirmed)) = state.verdicts.get_mut(&attempt) else { return };
                state.told.extend(has_ended.then_some(*commits));
                if unconfirmed.remove(&from) && unconfirmed.is_empty() {
                    state.verdicts.remove(&attempt);
                }
            }
            _ => {}
        }
    }

    fn time_out(&self, state: &mut State, shard: u8) -> Option<()> {
        let (attempt, Stage::Locked { is_precommitted, has_appealed: false }) = *state.shard(shard) else {
            return None;
        };
        if shard == COORDINATOR && (!is_precommitted || self.is(Mutant::AbortsAfterPrecommit)) {
            self.decide(state, false);
        } else {
            state.shard(shard).1 = Stage::Locked { is_precommitted, has_appealed: true };
            state.send((shard, ROOT), attempt, Message::Appeal { commits: is_precommitted });
        }
        Some(())
    }

    /// Whether `shard` can release its locks with help from the root group alone, while all other shards are stopped.
    fn terminates(&self, state: &State, shard: u8) -> bool {
        let steps = [Step::Deliver(shard, ROOT), Step::Deliver(ROOT, shard), Step::Timeout(shard)];
        let step = |state: &State| steps.iter().find_map(|step| self.next_state(state, *step));
        !state.is_locked(shard) || std::iter::successors(step(state), step).any(|it| !it.is_locked(shard))
    }
}

impl Model for Witness {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        let mut state = State {
            shards: vec![(0, Stage::Idle); usize::from(self.participants) + 1],
            awaited: BTreeSet::new(),
            verdicts: BTreeMap::new(),
            told: BTreeSet::new(),
            channels: BTreeMap::new(),
            has_outsider: self.is(Mutant::OutsiderAppeals) || self.participants == 1,
        };
        self.announce(&mut state, PREPARED, Message::Prepare);
        vec![state]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        steps.extend(state.channels.keys().map(|(from, to)| Step::Deliver(*from, *to)));
        steps.extend((0..=self.participants).map(Step::Timeout));
        let (attempt, stage) = state.shards[usize::from(COORDINATOR)];
        steps.extend((stage == PREPARED && attempt + 1 < self.attempts).then_some(Step::Retry));
        if state.has_outsider {
            steps.extend([false, true].map(|commits| Step::Intrude { commits }));
        }
    }

    fn next_state(&self, last: &State, step: Step) -> Option<State> {
        let mut state = last.clone();
        match step {
            Step::Deliver(from, to) => {
                let message = state.channels.get_mut(&(from, to))?.pop_front()?;
                state.channels.retain(|_, messages| !messages.is_empty());
                match to {
                    ROOT => self.at_root(&mut state, from, message),
                    COORDINATOR => self.at_coordinator(&mut state, from, message),
                    _ => self.at_participant(&mut state, to, message),
                }
            }
            Step::Timeout(shard) => self.time_out(&mut state, shard)?,
            Step::Retry => {
                self.announce(&mut state, Stage::Idle, Message::Retry);
                state.shard(COORDINATOR).0 += 1;
                self.announce(&mut state, PREPARED, Message::Prepare);
            }
            Step::Intrude { commits } => {
                state.has_outsider = false;
                self.at_root(&mut state, OUTSIDER, (0, Message::Appeal { commits }));
            }
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Witness>> {
        vec![
            Property::always(ATOMIC, |_: &Witness, state: &State| {
                let is_known = |commits| {
                    state.told.contains(&commits)
                        || state.shards.iter().any(|it| it.1 == Stage::Ended { commits })
                };
                // Once the transaction has committed, every participant must be in the coordinator's attempt and not
                // idle. Otherwise the participant has discarded writes that it should apply.
                let is_lost = |(attempt, stage): &(Attempt, Stage)| {
                    *stage == Stage::Idle || *attempt != state.shards[0].0
                };
                !(is_known(true) && (is_known(false) || state.shards.iter().any(is_lost)))
            }),
            Property::always(TERMINATES, |model: &Witness, state: &State| {
                (0..=model.participants).all(|shard| model.terminates(state, shard))
            }),
            Property::always(DELETED, |_: &Witness, state: &State| {
                !state.channels.is_empty() || state.verdicts.is_empty()
            }),
            Property::sometimes(
                "a participant commits before the coordinator",
                |_: &Witness, state: &State| {
                    state.is_locked(COORDINATOR) && state.shards[1].1 == Stage::Ended { commits: true }
                },
            ),
            Property::sometimes(
                "clients learn of an abort before the coordinator",
                |_: &Witness, state: &State| state.is_locked(COORDINATOR) && state.told.contains(&false),
            ),
        ]
    }
}

#[test]
fn a_witness_keeps_commits_atomic_and_frees_every_shard_that_reaches_it() {
    for (participants, attempts) in [(2, 1), (1, 3)] {
        let name = format!("{participants} participants, {attempts} attempts");
        holds(&name, Witness { participants, attempts, mutant: None }, State::clone);
    }
}

#[test]
fn a_witness_of_two_participants_and_two_attempts_never_forks() {
    holds("2 participants, 2 attempts", Witness { participants: 2, attempts: 2, mutant: None }, State::clone);
}

#[test]
fn each_rule_of_the_witness_is_needed() {
    for (mutant, participants, attempts) in [
        (Mutant::AcknowledgesAfterAppeal, 1, 1),
        (Mutant::AbortsAfterPrecommit, 1, 1),
        (Mutant::SecondAppealWins, 1, 1),
        (Mutant::OutsiderAppeals, 1, 1),
        (Mutant::NoDecline, 2, 1),
        (Mutant::AbortIsFinalAtRoot, 1, 2),
    ] {
        let model = Witness { participants, attempts, mutant: Some(mutant) };
        violates(ATOMIC, &format!("{mutant:?}"), model, State::clone);
    }
    let model = Witness { participants: 2, attempts: 1, mutant: Some(Mutant::VerdictIsSentOnce) };
    violates(TERMINATES, "VerdictIsSentOnce", model, State::clone);
}

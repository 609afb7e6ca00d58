//! Strict reads and consistent scans by a quorum poll: no block, lock or fsync. See docs/protocol.md, "Strict reads".
//!
//! A read *waits* for a poll that starts after its arrival, is *polled* until the ledgers cover the members' marks, and
//! then *completes* once the participants have applied its committed parts. A conflict sends it back to the start.

mod poll;

use crate::faults::{Mutant, PlantedFault};
use crate::inspection::Inspection;
use crate::message::{GroupMark, Message};
use poll::{Tallies, Tally};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_consensus::marks::Mark;
use witan_ledger::BlockCommit;
use witan_ledger::execute::Footprint;
use witan_ledger::reads::{Cut, Draft, Obstacle, ShardState, Shards};
use witan_types::genesis::Parameters;
use witan_types::{GroupId, Key, NodeId};

/// The maximum number of reads in progress.
const MAX_READS: usize = 4_096;
/// The maximum number of reads of ranges in progress. Each visits the locks in its range.
pub const MAX_RANGES: usize = 32;
/// The time after which a poll is given up, and with it a read of keys.
const POLL_TIMEOUT: Duration = Duration::from_secs(1);
/// The time that a read of a range may take. It has no fallback, and may have to outlast the end of a slot move.
const RANGE_TIMEOUT: Duration = Duration::from_secs(10);
/// The number of polls after which a read of keys is given up.
const MAX_ATTEMPTS: u32 = 5;
/// The longest wait for a gap between blocks, or for blocks that give a cut, in each attempt.
const GAP_TIMEOUT: Duration = Duration::from_millis(50);
/// While a poll lacks answers, new reads collect for this long before they start another.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The hosted shards that may be read.
pub(super) type Replicas<'a> = BTreeMap<GroupId, Inspection<'a>>;

/// The keys of a read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Subject {
    /// These keys, read strictly.
    Keys(BTreeSet<Key>),
    /// The keys from `start` to before `end`. Their cut is atomic and fresh, but two of them may order concurrent
    /// transactions differently.
    Range {
        /// The first key.
        start: Key,
        /// The end, if there is one.
        end: Option<Key>,
    },
}

/// The reason for which a read has no cut.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum NoCut {
    /// This node does not serve one of the shards.
    NotHosted,
    /// Too few members are connected, take part in consensus and understand polls.
    NoQuorum,
    /// Writes to the keys left no gap.
    Conflict,
    /// Members did not answer in time, or this node did not reach their marks.
    Timeout,
    /// Too many reads are in progress.
    Busy,
}

/// The host's inputs to a step of its reads.
pub(super) struct Surroundings<'a> {
    pub(super) now: Tick,
    pub(super) clock_ms: u64,
    pub(super) replicas: Replicas<'a>,
    /// The root group's ledger, which no read polls.
    pub(super) root: Option<ShardState<'a>>,
    /// The connected peers that understand polls.
    pub(super) peers: &'a BTreeSet<NodeId>,
    /// Those that have room for another.
    pub(super) available: &'a BTreeSet<NodeId>,
}

/// The results of such a step.
#[derive(Default)]
pub(super) struct Progress {
    /// Polls, each with its recipient, its nonce and the groups of which that node is a member.
    pub(super) polls: Vec<(NodeId, u64, Vec<GroupId>)>,
    pub(super) answers: Vec<(u64, Result<Cut, NoCut>)>,
    pub(super) timer: Option<Duration>,
}

#[derive(Debug)]
struct Read {
    id: u64,
    subject: Subject,
    deadline: Duration,
    attempts: u32,
    /// The end of this attempt's wait for a gap.
    gap_deadline: Duration,
    /// The reason for which the last attempt failed.
    failure: NoCut,
}

/// A read in a poll.
#[derive(Debug)]
struct Attempt {
    read: Read,
    /// The cut from before the poll. A range has none, since any later one is fresh.
    draft: Option<Draft>,
    /// For each group with a conflicting block, the mark that was reached before it.
    limits: BTreeMap<GroupId, Mark>,
    /// Whether the latest blocks have given no cut of the range.
    awaits_block: bool,
}

#[derive(Debug)]
struct Poll {
    started: Duration,
    tallies: Tallies,
    attempts: Vec<Attempt>,
}

enum Verdict {
    Pending,
    Valid(Draft),
    Failed(NoCut),
}

/// The reads in progress on one node.
#[derive(Debug, Default)]
pub(super) struct Reads {
    waiting: Vec<Read>,
    /// By nonce, which ascends.
    polls: BTreeMap<u64, Poll>,
    completing: Vec<(Read, Draft)>,
    nonce: u64,
    timer: Option<Duration>,
    mutant: Mutant,
}

/// A member's answer to a poll.
pub(super) fn answer(nonce: u64, groups: &[GroupId], replicas: &Replicas<'_>) -> Message {
    Message::Marks { nonce, marks: poll::own_marks(groups, replicas) }
}

impl Read {
    fn is_range(&self) -> bool {
        matches!(self.subject, Subject::Range { .. })
    }

    fn draft(&self, shards: &Shards<'_>) -> Result<Draft, Obstacle> {
        match &self.subject {
            Subject::Keys(keys) => Draft::of_keys(keys, shards),
            // Only the root group's ledger shows whether a shard has applied a verdict that another has yet to cause.
            Subject::Range { .. } if !shards.contains_key(&GroupId::ROOT) => Err(Obstacle::Lagging),
            Subject::Range { start, end } => Draft::of_range(start, end.as_ref(), shards),
        }
    }
}

/// The groups that a read must poll. A range has no draft yet, and needs at least every shard with slots.
fn groups_of<'a>(draft: Option<&'a Draft>, shards: &Shards<'_>) -> Cow<'a, BTreeSet<GroupId>> {
    let owners = || shards.iter().filter(|(_, it)| it.has_slots()).map(|(group, _)| *group).collect();
    draft.map_or_else(|| Cow::Owned(owners()), |draft| Cow::Borrowed(draft.groups()))
}

impl Attempt {
    fn judge(&mut self, tallies: &Tallies, cx: &Surroundings<'_>, shards: &Shards<'_>) -> Verdict {
        let is_covered = |group: &GroupId| {
            let tally = tallies.get(group).zip(cx.replicas.get(group));
            tally.is_some_and(|(tally, replica)| tally.is_current(replica) && tally.is_covered())
        };
        let groups = &groups_of(self.draft.as_ref(), shards);
        for (group, tally) in tallies.iter().filter(|(group, _)| groups.contains(group)) {
            if tally.has_failed() {
                return Verdict::Failed(NoCut::NoQuorum);
            } else if !cx.replicas.get(group).is_some_and(|replica| tally.is_current(replica)) {
                return Verdict::Failed(NoCut::Timeout);
            }
        }
        if self.awaits_block || !groups.iter().all(is_covered) {
            return Verdict::Pending;
        } else if self.read.is_range() {
            let draft = self.read.draft(shards);
            self.awaits_block = draft.is_err();
            return match draft {
                Ok(draft) if draft.groups().iter().all(is_covered) => Verdict::Valid(draft),
                Err(Obstacle::NotHosted) => Verdict::Failed(NoCut::NotHosted),
                Ok(_) | Err(_) => Verdict::Pending,
            };
        }
        let precedes_conflict = |(group, limit): (&GroupId, &Mark)| {
            tallies.get(group).and_then(Tally::required).is_some_and(|required| required <= *limit)
        };
        if self.limits.iter().all(precedes_conflict) {
            return self.draft.take().map_or(Verdict::Pending, Verdict::Valid);
        }
        // A block that no other group has a say in was the true state at some moment since the poll.
        let latest = self
            .read
            .draft(shards)
            .ok()
            .filter(|it| it.groups().len() == 1 && it.groups().iter().all(is_covered));
        latest.map_or(Verdict::Failed(NoCut::Conflict), Verdict::Valid)
    }
}

impl Reads {
    /// Nonces start above `nonce`, so that an answer to an earlier process cannot count.
    pub(super) fn new(nonce: u64) -> Reads {
        Reads { nonce, ..Reads::default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.polls.is_empty() && self.completing.is_empty()
    }

    fn all(&self) -> impl Iterator<Item = &Read> {
        let polled = self.polls.values().flat_map(|poll| &poll.attempts).map(|it| &it.read);
        self.waiting.iter().chain(polled).chain(self.completing.iter().map(|(read, _)| read))
    }

    /// Adds a read. It starts in the next [`Reads::advance`].
    pub(super) fn add(
        &mut self,
        Tick(now): Tick,
        id: u64,
        subject: Subject,
        parameters: &Parameters,
    ) -> Result<(), NoCut> {
        let is_range = matches!(subject, Subject::Range { .. });
        let polled: usize = self.polls.values().map(|poll| poll.attempts.len()).sum();
        if self.waiting.len() + polled + self.completing.len() >= MAX_READS
            || (is_range && self.all().filter(|it| it.is_range()).count() >= MAX_RANGES)
        {
            return Err(NoCut::Busy);
        }
        let (deadline, gap_deadline) =
            (now + if is_range { parameters.scale(RANGE_TIMEOUT) } else { POLL_TIMEOUT }, now + GAP_TIMEOUT);
        self.waiting.push(Read { id, subject, deadline, attempts: 0, gap_deadline, failure: NoCut::Timeout });
        Ok(())
    }

    /// Whether a new read would only join others that wait for the running poll.
    pub(super) fn is_collecting(&self, Tick(now): Tick) -> bool {
        self.waiting.len() > 1 && self.next_poll().is_some_and(|at| now < at)
    }

    /// The time before which no poll starts, while the latest lacks answers.
    fn next_poll(&self) -> Option<Duration> {
        let is_open =
            |poll: &&Poll| poll.tallies.values().any(|it| it.required().is_none() && !it.has_failed());
        self.polls.get(&self.nonce).filter(is_open).map(|poll| poll.started + POLL_INTERVAL)
    }

    /// Counts a member's answer, and returns whether a poll was waiting for it.
    pub(super) fn on_marks(&mut self, from: NodeId, nonce: u64, marks: &[GroupMark]) -> bool {
        let nonce = if self.mutant.is(PlantedFault::PollIgnoresNonce) { self.nonce } else { nonce };
        self.polls.get_mut(&nonce).is_some_and(|it| poll::count(&mut it.tallies, from, marks))
    }

    /// Stops waiting for a peer that has disconnected.
    pub(super) fn on_peer_down(&mut self, node: NodeId) {
        for poll in self.polls.values_mut() {
            poll::count(&mut poll.tallies, node, &[]);
        }
    }

    pub(super) fn on_block(&mut self, commit: &BlockCommit, footprint: &Footprint) {
        let group = commit.outcome.group;
        for Poll { tallies, attempts, .. } in self.polls.values_mut() {
            attempts.iter_mut().for_each(|it| it.awaits_block = false);
            let Some(before) = tallies.get_mut(&group).map(|it| it.advance(&commit.block.header)) else {
                continue;
            };
            for Attempt { draft, limits, .. } in attempts {
                if draft.as_mut().is_some_and(|draft| draft.observe(commit, footprint)) {
                    limits.entry(group).or_insert(before);
                }
            }
        }
        for (_, draft) in &mut self.completing {
            draft.observe(commit, footprint);
        }
    }

    /// Starts all reads again, because a replica has closed and its ledger may be replaced.
    pub(super) fn restart(&mut self) {
        let polled = std::mem::take(&mut self.polls).into_values().flat_map(|poll| poll.attempts);
        self.waiting.extend(polled.map(|it| it.read).chain(self.completing.drain(..).map(|(read, _)| read)));
        self.timer = None;
    }

    /// Takes every step that the replicas' state and the time allow.
    pub(super) fn advance(&mut self, cx: &Surroundings<'_>) -> Progress {
        let mut shards: Shards<'_> = cx.replicas.iter().map(|(group, it)| (*group, it.ledger)).collect();
        shards.extend(cx.root.map(|root| (GroupId::ROOT, root)));
        let mut progress = Progress::default();
        self.mutant = cx.replicas.values().next().map(|it| it.mutant).unwrap_or_default();
        self.judge_polls(cx, &shards);
        self.complete(cx, &shards, &mut progress);
        if self.start_poll(cx, &shards, &mut progress) {
            // A group of one member needs no answers.
            self.judge_polls(cx, &shards);
            self.complete(cx, &shards, &mut progress);
        }
        progress.timer = self.set_timer(cx.now.0);
        progress
    }

    fn retry(&mut self, now: Duration, read: Read, failure: NoCut) {
        let (attempts, gap_deadline) = (read.attempts + 1, now + GAP_TIMEOUT);
        self.waiting.push(Read { attempts, gap_deadline, failure, ..read });
    }

    fn judge_polls(&mut self, cx: &Surroundings<'_>, shards: &Shards<'_>) {
        let (now, mut failed) = (cx.now.0, Vec::new());
        for Poll { started, tallies, attempts } in self.polls.values_mut() {
            for mut attempt in std::mem::take(attempts) {
                match attempt.judge(tallies, cx, shards) {
                    Verdict::Valid(draft) => self.completing.push((attempt.read, draft)),
                    Verdict::Failed(failure) => failed.push((attempt.read, failure)),
                    Verdict::Pending if now < attempt.read.deadline.min(*started + POLL_TIMEOUT) => {
                        attempts.push(attempt)
                    }
                    // The read's earlier attempts have used up its time.
                    Verdict::Pending if now < *started + POLL_TIMEOUT / 2 => {
                        let failure = attempt.read.failure;
                        failed.push((attempt.read, failure));
                    }
                    Verdict::Pending if tallies.values().any(|it| it.required().is_none()) => {
                        failed.push((attempt.read, NoCut::NoQuorum));
                    }
                    Verdict::Pending => failed.push((attempt.read, NoCut::Timeout)),
                }
            }
        }
        self.polls.retain(|_, poll| !poll.attempts.is_empty());
        failed.into_iter().for_each(|(read, failure)| self.retry(now, read, failure));
    }

    fn complete(&mut self, cx: &Surroundings<'_>, shards: &Shards<'_>, progress: &mut Progress) {
        for (read, draft) in std::mem::take(&mut self.completing) {
            if draft.is_reordered() && !read.is_range() {
                self.retry(cx.now.0, read, NoCut::Conflict);
            } else if draft.is_complete(shards) {
                progress.answers.push((read.id, Ok(draft.finish(cx.clock_ms))));
            } else if read.deadline <= cx.now.0 {
                progress.answers.push((read.id, Err(NoCut::Timeout)));
            } else {
                self.completing.push((read, draft));
            }
        }
    }

    /// Starts a poll for the waiting reads that are ready, and returns whether there were any.
    fn start_poll(&mut self, cx: &Surroundings<'_>, shards: &Shards<'_>, progress: &mut Progress) -> bool {
        let joins = self.mutant.is(PlantedFault::ReadsJoinPolls) && !self.polls.is_empty();
        if self.next_poll().is_some_and(|at| cx.now.0 < at) && !joins {
            return false;
        }
        let (mut attempts, mut groups) = (Vec::new(), BTreeSet::new());
        for read in std::mem::take(&mut self.waiting) {
            match readiness(&read, cx, shards) {
                Readiness::Ready(draft) => {
                    groups.extend(
                        draft
                            .as_ref()
                            .map_or_else(|| shards.keys().copied().collect(), |it| it.groups().clone()),
                    );
                    attempts.push(Attempt { read, draft, limits: BTreeMap::new(), awaits_block: false });
                }
                Readiness::Waiting => self.waiting.push(read),
                Readiness::Blocked(failure) => self.retry(cx.now.0, read, failure),
                Readiness::Failed(failure) => progress.answers.push((read.id, Err(failure))),
            }
        }
        if attempts.is_empty() {
            return false;
        } else if let Some(running) = self.polls.values_mut().next_back().filter(|_| joins) {
            running.attempts.append(&mut attempts);
            return true;
        }
        self.nonce = self.nonce.wrapping_add(1);
        let tally = |group: GroupId| Some((group, Tally::new(cx.replicas.get(&group)?, cx.available)));
        let tallies: Tallies = groups.into_iter().filter_map(tally).collect();
        let mut asked: BTreeMap<NodeId, Vec<GroupId>> = BTreeMap::new();
        for (group, tally) in &tallies {
            tally.awaited().iter().for_each(|node| asked.entry(*node).or_default().push(*group));
        }
        let nonce = self.nonce;
        progress.polls.extend(asked.into_iter().map(|(node, groups)| (node, nonce, groups)));
        self.polls.insert(nonce, Poll { started: cx.now.0, tallies, attempts });
        true
    }

    /// Returns the delay until the next deadline, unless the timer fires by then anyway.
    fn set_timer(&mut self, now: Duration) -> Option<Duration> {
        let gaps = self.waiting.iter().map(|read| read.gap_deadline);
        let next_poll = self.next_poll().filter(|_| !self.waiting.is_empty());
        let polls = self.polls.values().map(|poll| poll.started + POLL_TIMEOUT);
        let deadlines = self.all().map(|read| read.deadline).chain(gaps).chain(next_poll).chain(polls);
        let next = deadlines.filter(|at| *at > now).min()?;
        if self.timer.is_some_and(|at| now < at && at <= next) {
            return None;
        }
        self.timer = Some(next);
        Some(next - now)
    }
}

enum Readiness {
    Ready(Option<Draft>),
    Waiting,
    /// This attempt has waited in vain.
    Blocked(NoCut),
    Failed(NoCut),
}

fn readiness(read: &Read, cx: &Surroundings<'_>, shards: &Shards<'_>) -> Readiness {
    let has_time = cx.now.0 < read.gap_deadline;
    let is_final = read.failure == NoCut::NotHosted || (read.attempts >= MAX_ATTEMPTS && !read.is_range());
    if read.deadline <= cx.now.0 || is_final {
        return Readiness::Failed(read.failure);
    }
    let wait = |failure: NoCut| if has_time { Readiness::Waiting } else { Readiness::Blocked(failure) };
    let draft = match (!read.is_range()).then(|| read.draft(shards)).transpose() {
        Ok(draft) => draft,
        Err(Obstacle::NotHosted) => return Readiness::Failed(NoCut::NotHosted),
        Err(Obstacle::Unserved | Obstacle::Lagging | Obstacle::TooLarge) => return wait(NoCut::Conflict),
    };
    let groups = groups_of(draft.as_ref(), shards);
    let replicas = || groups.iter().filter_map(|group| cx.replicas.get(group));
    if !replicas().all(|replica| poll::reaches_quorum(replica, cx.peers)) {
        return Readiness::Failed(NoCut::NoQuorum);
    } else if !replicas().all(|replica| poll::reaches_quorum(replica, cx.available)) {
        return Readiness::Waiting;
    } else if !replicas().all(|replica| replica.is_open) {
        return wait(NoCut::Timeout);
    }
    // The poll would require that block, and on contended keys it would probably conflict.
    let needs_gap =
        draft.as_ref().is_some_and(|it| groups.len() > 1 && (read.attempts > 0 || it.is_contended()));
    // Members without a mark need a moment to start their engines.
    let is_early =
        (needs_gap && replicas().any(Inspection::expects_block)) || read.failure == NoCut::NoQuorum;
    if has_time && is_early { Readiness::Waiting } else { Readiness::Ready(draft) }
}

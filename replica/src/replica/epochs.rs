//! A replica's way from one epoch to the next. It also enrols this validator for epochs in which it has no vote yet.

use super::Replica;
use crate::context::{Context, Step};
use crate::deferred::Early;
use crate::engine::{Startup, verify_function};
use crate::event::{Now, Source};
use crate::faults::PlantedFault;
use crate::log_head::Standing;
use crate::membership::{Identity, Membership};
use crate::verify::MessageVerifier;
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{Engine, Tick};
use witan_ledger::configuration::Terms;
use witan_ledger::{Directory, Store};
use witan_types::action::ACTIONS_PROTOCOL;
use witan_types::{
    Account, Action, Change, ChangeKind, Epoch, GroupId, Height, NEWEST_PROTOCOL, Op, SecretKey, Transaction,
};

/// The delay before an enrolment that has not taken effect is signed anew.
const ENROL_AGAIN: Duration = Duration::from_secs(3);
/// The lifetime of an enrolment under the default parameters.
const ENROLMENT_LIFETIME_MS: u64 = 10_000;

/// The state that decides when and how the next epoch starts.
#[derive(Debug, Default)]
pub(super) struct Boundary {
    /// The newest height that is sealed and durable.
    pub(super) stable: Height,
    /// The seed for the engines' jitter.
    pub(super) seed: u64,
    pub(super) screens: bool,
    /// Whether the host stores the log's head. Otherwise this node must not sign after the first epoch.
    pub(super) keeps_head: bool,
    /// Whether a founding member opened this replica with neither a block nor a log.
    pub(super) opened_empty: bool,
    /// Whether a deferred message may have become verifiable.
    pub(super) has_news: bool,
    /// Whether the host has been told to rewind or empty the ledger, or to stop.
    pub(super) is_waiting_for_host: bool,
    /// The base of a recovery whose epoch number this shard has reached on another branch.
    pub(super) missed: Option<Height>,
    /// This shard's latest epoch that a sealed block of the root group lists, once there are generations.
    pub(super) sealed_in_root: Option<Epoch>,
    /// The epoch and time of the last enrolment.
    pub(super) enrolled: Option<(Epoch, Tick)>,
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Starts the next epoch if it is due.
    pub(super) fn cross_boundary(&mut self, step: &mut Step) {
        if let Some(height) = step.effects.rewind {
            return self.rewind(step, height);
        }
        self.publish_directory(step);
        if self.boundary.is_waiting_for_host || self.recover(step) {
            return;
        }
        let cx = self.pipeline.context();
        let (group, epoch) = (cx.members.instance().group, cx.members.instance().epoch);
        let is_early = cx.mutant.is(PlantedFault::JoinerVotesEarly) && cx.members.own_index().is_none();
        let listed =
            cx.directory.record(group).filter(|it| is_early && !it.is_open).map(|record| &record.terms);
        let next = listed.or(cx.ledger.next_epoch()).filter(|next| next.epoch() > epoch);
        if let Some(next) = next.filter(|_| self.boundary.stable == cx.ledger.tip().height).cloned() {
            self.enter_epoch(step, next);
        }
    }

    pub(super) fn enter_epoch(&mut self, step: &mut Step, mut terms: Terms) {
        if terms.protocol > NEWEST_PROTOCOL {
            (step.effects.unsupported, self.boundary.is_waiting_for_host) = (Some(terms.protocol), true);
            return;
        }
        let cx = self.pipeline.context();
        if cx.mutant.is(PlantedFault::CountsRetiredKeys) {
            (terms.record.members, terms.logs) =
                (cx.members.terms().record.members.clone(), cx.members.terms().logs.clone());
        }
        let base = cx.ledger.tip().clone();
        let seat = self.boundary.keeps_head.then(|| self.log.enter(&terms, &base, &mut step.effects));
        let (validator, records) = seat.flatten().unzip();
        let is_rash = cx.mutant.is(PlantedFault::JoinerVotesEarly)
            || cx.mutant.is(PlantedFault::OldBackupVotes)
            || cx.mutant.is(PlantedFault::KeepsOldLog);
        let is_screened =
            self.boundary.screens && !is_rash && records.as_ref().is_some_and(|it| it.list.is_empty());
        let (offset, seed) = (self.log.head().start, self.boundary.seed);
        (self.engine, self.startup) = (None, records.map(|records| Startup { records, offset, seed }));
        let identity = Identity { node: cx.members.own_node(), validator };
        let members = Membership::new(terms, base, identity, cx.members.committee().scheme());
        self.pipeline.enter_epoch(step, members, is_screened);
        if let Some(startup) = &self.startup {
            self.pipeline.restore_logged(&startup.records);
        }
        self.renew_verifier(step);
        // A later recovery may end this epoch too.
        self.recover(step);
        self.start_waiting_engine(step, self.boundary.stable);
    }

    /// In the root group: passes on the directory if a block has changed it.
    pub(super) fn publish_directory(&mut self, step: &mut Step) {
        let cx = self.pipeline.context();
        if cx.members.instance().group == GroupId::ROOT
            && !self.boundary.is_waiting_for_host
            && !Arc::ptr_eq(cx.ledger.directory(), &cx.directory)
        {
            let directory = Arc::clone(cx.ledger.directory());
            step.effects.directory = Some(Arc::clone(&directory));
            self.set_directory(step, directory);
        }
    }

    pub(super) fn set_directory(&mut self, step: &mut Step, directory: Arc<Directory>) {
        self.pipeline.set_directory(directory);
        self.pipeline.check_logged(step.now);
        self.boundary.missed = self.find_missed_recovery();
        self.renew_verifier(step);
        self.enrol(step);
    }

    fn renew_verifier(&mut self, step: &mut Step) {
        let cx = self.pipeline.context();
        self.verifier =
            MessageVerifier::of(&cx.members, &cx.directory, verify_function::<E>(cx.members.entry().engine));
        step.effects.verifier = Some(Box::new(self.verifier.clone()));
        self.boundary.has_news = true;
        self.branches.invalidate();
    }

    pub(super) fn store_head(&mut self, step: &mut Step) {
        if self.boundary.keeps_head {
            self.log.store_head(&mut step.effects);
        }
    }

    pub(super) fn defer(&mut self, early: Early) {
        // The host's verifier may be older than this replica's.
        self.boundary.has_news |= self.verifier.knows(early.needs);
        self.deferred.push(early);
    }

    /// Handles the deferred messages that have become verifiable. They wait while the engine is about to start. An invalid
    /// one is dropped without a penalty.
    pub(super) fn replay_deferred(&mut self, step: &mut Step) {
        if self.pipeline.is_screening() || !std::mem::take(&mut self.boundary.has_news) {
            return;
        }
        for early in self.deferred.take_due(|needs| self.verifier.knows(needs)) {
            let from = early.from;
            if let Ok(message) = self.verifier.verify_early(early) {
                self.on_message(step, Source::Node(from), message);
            }
        }
    }

    /// The latest terms that this node knows of: its root replica may be ahead of this one, or behind it.
    fn latest_terms(&self) -> &Terms {
        let cx = self.pipeline.context();
        let listed = cx.directory.record(cx.members.instance().group).map(|record| &record.terms);
        listed.filter(|listed| listed.epoch() > cx.members.instance().epoch).unwrap_or(cx.members.terms())
    }

    pub(super) fn standing(&self) -> Standing {
        self.log.standing(self.latest_terms(), &self.pipeline.context().directory)
    }

    /// Gives up the vote in a shard that a restored snapshot lacked. Screening has no seal to search, so its members
    /// would start the chain over and repeat its versions.
    pub(super) fn on_root_log_lost(&mut self) {
        if std::mem::take(&mut self.boundary.opened_empty) {
            (self.engine, self.startup) = (None, None);
            self.pipeline.stop_voting();
            self.log.lose();
        }
    }

    pub(super) fn on_rejoin(&mut self, step: &mut Step) {
        if self.standing() == Standing::Lost {
            self.log.request_rejoin(&mut step.effects);
            self.enrol(step);
        }
    }

    /// Asks the root group for a vote in the next epoch, if this node joins or rejoins and has caught up.
    pub(super) fn enrol(&mut self, step: &mut Step) {
        let cx = self.pipeline.context();
        let (group, epoch, now_ms) =
            (cx.members.instance().group, cx.members.instance().epoch, cx.clock_ms(step.now));
        let Some(record) = cx.directory.record(group).filter(|record| record.terms.epoch() == epoch) else {
            return;
        };
        let is_recent =
            |(last, at): (Epoch, Tick)| last == epoch && step.now.tick.0.saturating_sub(at.0) < ENROL_AGAIN;
        let is_due = self.boundary.keeps_head
            && cx.directory.roster().protocol >= ACTIONS_PROTOCOL
            && !self.boundary.enrolled.is_some_and(is_recent)
            && self.pipeline.is_caught_up(step.now)
            && self.wants_seat(step.now);
        let key = is_due.then(|| self.log.key_to_enrol(&cx.directory, &mut step.effects)).flatten();
        let Some(key) = key.filter(|key| record.may_rejoin_at_ms(&key.public()) <= now_ms) else { return };
        let Some(log) = self.log.offered_id(epoch) else { return };
        let action = Action::Enrol { group, epoch, log };
        let transaction = root_transaction(cx, step.now, &key, action, ENROLMENT_LIFETIME_MS);
        self.remote.submit(step, &key, transaction, None);
        self.boundary.enrolled = Some((epoch, step.now.tick));
    }
}

/// Builds a validator's own request to the root group.
pub(super) fn root_transaction<S: Store>(
    cx: &Context<S>,
    now: Now,
    key: &SecretKey,
    action: Action,
    lifetime_ms: u64,
) -> Transaction {
    // The median of a pair's clocks is the slower one, which may be that of the failed member.
    let own_ms = cx.members.view().map_or(0, |_| now.wall_ms);
    Transaction {
        chain: cx.members.instance().chain,
        signer: Account(key.public()),
        // A failure report from before a recovery of the root group must not count after it.
        salt: cx.directory.generation(GroupId::ROOT).into(),
        expires_at_ms: cx
            .clock_ms(now)
            .max(own_ms)
            .saturating_add(cx.ledger.parameters().lifetime_ms(lifetime_ms)),
        checks: Vec::new(),
        ops: vec![Op::Approve { change: Change { version: 0, kind: ChangeKind::Action(action) } }],
    }
}

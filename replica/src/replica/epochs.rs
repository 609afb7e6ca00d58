//! A replica's way from one epoch to the next: after the epoch's last block, or by a recovery. It also enrols this
//! validator for epochs in which it has no vote yet.

use super::Replica;
use crate::context::{Context, Step};
use crate::deferred::Early;
use crate::engine::{Startup, verify_function};
use crate::event::{Now, Source};
use crate::faults::PlantedFault;
use crate::log_head::Standing;
use crate::membership::{Identity, Membership};
use crate::message::Message;
use crate::verify::MessageVerifier;
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{Engine, Tick};
use witan_ledger::configuration::{Certificate, Terms};
use witan_ledger::{Directory, Store};
use witan_types::action::ACTIONS_PROTOCOL;
use witan_types::{
    Account, Action, Change, ChangeKind, Epoch, GroupId, Height, IdentifiedTransaction, NEWEST_PROTOCOL, Op,
    Recovery, SecretKey, Transaction,
};

/// The delay before an enrolment that has not taken effect is signed anew.
const ENROL_AGAIN: Duration = Duration::from_secs(3);
/// The lifetime of an enrolment, unless half the network's limit is shorter.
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
    /// Whether a deferred message may have become verifiable.
    pub(super) has_news: bool,
    /// Whether the host has been told to rewind the ledger or to stop.
    pub(super) is_waiting_for_host: bool,
    /// The epoch and time of the last enrolment.
    pub(super) enrolled: Option<(Epoch, Tick)>,
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Starts the next epoch if it is due.
    pub(super) fn cross_boundary(&mut self, step: &mut Step) {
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

    fn enter_epoch(&mut self, step: &mut Step, mut terms: Terms) {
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
        let seat = self.boundary.keeps_head.then(|| self.log.enter(&terms, base.height, &mut step.effects));
        let (validator, records) = seat.flatten().unzip();
        let is_rash =
            cx.mutant.is(PlantedFault::JoinerVotesEarly) || cx.mutant.is(PlantedFault::OldBackupVotes);
        let is_screened =
            self.boundary.screens && !is_rash && records.as_ref().is_some_and(|it| it.list.is_empty());
        let (offset, seed) = (self.log.head().start, self.boundary.seed);
        (self.engine, self.startup) = (None, records.map(|records| Startup { records, offset, seed }));
        let identity = Identity { node: cx.members.own_node(), validator };
        let members = Membership::new(terms, base, identity, cx.members.committee().scheme());
        self.pipeline.enter_epoch(step, members, is_screened);
        self.renew_verifier(step);
        self.start_waiting_engine(step, self.boundary.stable);
    }

    /// In the root group: passes on the directory if a block has changed it.
    pub(super) fn publish_directory(&mut self, step: &mut Step) {
        let cx = self.pipeline.context();
        if cx.members.instance().group == GroupId::ROOT && !Arc::ptr_eq(cx.ledger.directory(), &cx.directory)
        {
            let directory = Arc::clone(cx.ledger.directory());
            step.effects.directory = Some(Arc::clone(&directory));
            self.set_directory(step, directory);
        }
    }

    pub(super) fn set_directory(&mut self, step: &mut Step, directory: Arc<Directory>) {
        self.pipeline.set_directory(directory);
        self.renew_verifier(step);
        self.enrol(step);
    }

    fn renew_verifier(&mut self, step: &mut Step) {
        let cx = self.pipeline.context();
        self.verifier =
            MessageVerifier::of(&cx.members, &cx.directory, verify_function::<E>(cx.members.entry().engine));
        step.effects.verifier = Some(Box::new(self.verifier.clone()));
        self.boundary.has_news = true;
    }

    pub(super) fn store_head(&mut self, step: &mut Step) {
        if self.boundary.keeps_head {
            step.effects.head = self.log.take_changed_head();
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
            && self.pipeline.is_caught_up(step.now);
        let key = is_due.then(|| self.log.key_to_enrol(&cx.directory, &mut step.effects)).flatten();
        let Some(key) = key.filter(|key| record.may_rejoin_at_ms(&key.public()) <= now_ms) else { return };
        let action = Action::Enrol { group, epoch, log: self.log.head().id };
        step.effects.enrolment = Some(root_transaction(cx, step.now, &key, action, ENROLMENT_LIFETIME_MS));
        self.boundary.enrolled = Some((epoch, step.now.tick));
    }
}

/// Signs a validator's own request to the root group.
pub(super) fn root_transaction<S: Store>(
    cx: &Context<S>,
    now: Now,
    key: &SecretKey,
    action: Action,
    lifetime_ms: u64,
) -> Box<IdentifiedTransaction> {
    // The median of a pair's clocks is the slower one, which may be that of the failed member.
    let own_ms = cx.members.view().map_or(0, |_| now.wall_ms);
    let transaction = Transaction {
        chain: cx.members.instance().chain,
        signer: Account(key.public()),
        salt: 0,
        expires_at_ms: cx
            .clock_ms(now)
            .max(own_ms)
            .saturating_add(lifetime_ms.min(cx.ledger.parameters().max_tx_lifetime_ms / 2)),
        checks: Vec::new(),
        ops: vec![Op::Approve { change: Change { version: 0, kind: ChangeKind::Action(action) } }],
    };
    Box::new(transaction.sign(key).into())
}

/// Recovery.
impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// The next imposed epoch. A later recovery replaces an earlier one that got no sealed block, or that came too late.
    fn due_recovery(&self) -> Option<&Certificate> {
        let cx = self.pipeline.context();
        let (group, epoch) = (cx.members.instance().group, cx.members.instance().epoch);
        let listed = cx.directory.recoveries(group, epoch).map(|record| &record.certificate);
        let accepted = self.log.recovery().filter(|certificate| certificate.recovery.epoch > epoch);
        listed.chain(accepted).reduce(|due, later| {
            let is_replaced =
                later.recovery.height <= due.recovery.height || due.recovery.height < self.pipeline.sealed();
            if is_replaced { later } else { due }
        })
    }

    /// Moves toward an imposed epoch: stops voting, drops the blocks above its base, fetches those up to it, and enters it.
    /// Returns whether the replica must not pass its tip by itself.
    fn recover(&mut self, step: &mut Step) -> bool {
        let Some(certificate) = self.due_recovery().cloned() else { return false };
        let Recovery { group, epoch, height, block_id, .. } = certificate.recovery;
        let (sealed, ledger) = (self.pipeline.sealed(), &self.pipeline.context().ledger);
        let tip = ledger.tip().height;
        if sealed > height
            || (sealed == height && ledger.outcome(height).is_none_or(|it| it.block_id != block_id))
        {
            self.pipeline.refuse_recovery();
            return false;
        }
        (self.engine, self.startup) = (None, None);
        self.pipeline.halt_at(height);
        if tip > height {
            (step.effects.rewind, self.boundary.is_waiting_for_host) = (Some(height), true);
        } else if self.boundary.stable == height {
            let cx = self.pipeline.context();
            let listed = cx
                .directory
                .recoveries(group, Epoch(epoch.0.saturating_sub(1)))
                .next()
                .map(|it| (**it).clone());
            match listed.or_else(|| cx.ledger.certify(&certificate).ok()) {
                Some(record) => {
                    let terms = record.terms();
                    self.pipeline.impose(record);
                    self.enter_epoch(step, terms);
                }
                // A dropped block had changed the operators.
                None => self.log.set_recovery(None),
            }
        }
        tip >= height
    }

    pub(super) fn check_certificate(&self, certificate: &Certificate) -> Result<(), String> {
        let (cx, sealed, recovery) = (self.pipeline.context(), self.pipeline.sealed(), &certificate.recovery);
        if self.log.recovery().is_some_and(|accepted| accepted.recovery == *recovery) {
            return Ok(());
        }
        let sealed_id = cx.ledger.outcome(sealed).map(|outcome| outcome.block_id);
        if recovery.height != sealed || Some(recovery.block_id) != sealed_id {
            return Err(format!(
                "it keeps block {}, but this node's latest sealed block is {sealed}",
                recovery.height
            ));
        }
        let latest = self.due_recovery().map_or(cx.members.instance().epoch, |due| due.recovery.epoch);
        if cx.members.instance().group != GroupId::ROOT || recovery.epoch <= latest {
            return Err(format!(
                "it starts epoch {}, but this node has reached epoch {latest}",
                recovery.epoch
            ));
        }
        cx.ledger.certify(certificate).map(drop)
    }

    pub(super) fn on_certificate(&mut self, certificate: Certificate) {
        let is_known = self.log.recovery().is_some_and(|accepted| accepted.recovery == certificate.recovery);
        if !is_known && self.check_certificate(&certificate).is_ok() {
            self.log.set_recovery(Some(certificate));
        }
    }

    /// Sends a recovery of the root group to the peers whose chain ends at its base.
    pub(super) fn offer_certificates(&self, step: &mut Step) {
        let cx = self.pipeline.context();
        let listed = cx.directory.recoveries(GroupId::ROOT, Epoch(0)).map(|record| &record.certificate);
        for certificate in
            listed.chain(self.log.recovery()).filter(|_| cx.members.instance().group == GroupId::ROOT)
        {
            let is_at_base = |node: &_| {
                cx.peers.heartbeat(node).is_some_and(|it| it.sealed == certificate.recovery.height)
            };
            let message = |node| (node, Message::Recovery(Box::new(certificate.clone())));
            step.effects.requests.extend(cx.peers.connected().filter(is_at_base).map(message));
        }
    }
}

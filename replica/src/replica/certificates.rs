//! The certificates that recover the root group: which of them a replica accepts, and to whom it passes them on.

use super::Replica;
use crate::branch::Fork;
use crate::context::Step;
use crate::message::Message;
use std::collections::BTreeMap;
use witan_consensus::engine::Engine;
use witan_ledger::Store;
use witan_ledger::configuration::{Authority, ImposedEpoch, SignedRecovery, reading};
use witan_types::{Epoch, GroupId, Hash, NodeId, Recovery, Seal, Wire as _, sha256};

/// The most heartbeats between announcements to a peer that stays on another branch.
const REMIND_AFTER: u32 = 8;

/// What a replica knows beside the latest certificate, which is in the log's head.
#[derive(Debug, Default)]
pub(super) struct Certificates {
    /// An older recovery on the way to the latest one. Peers offer it again after a restart.
    earlier: Option<SignedRecovery>,
    /// The last recovery that this replica has entered.
    entered: Option<SignedRecovery>,
    /// For each connected peer: the latest imposed epoch that it was told of, and the heartbeats since.
    told: BTreeMap<NodeId, (Epoch, u32)>,
    /// For each connected member: the hashes of the last two recoveries that it announced. A round has at most two.
    heard: BTreeMap<NodeId, [Hash; 2]>,
}

impl Certificates {
    pub(super) fn entered(&self) -> Option<Fork> {
        self.entered.as_ref().map(fork)
    }
}

fn fork(signed: &SignedRecovery) -> Fork {
    Fork::of(&signed.certificate.recovery, signed.generation)
}

/// The order of recoveries. Epoch numbers alone can repeat after a restore.
fn rank(signed: &SignedRecovery) -> (u32, Epoch) {
    (signed.generation, signed.certificate.recovery.epoch)
}

fn is_same(one: &SignedRecovery, other: &SignedRecovery) -> bool {
    one.generation == other.generation && one.certificate.recovery == other.certificate.recovery
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// The [`rank`] of the epoch that this replica runs.
    fn reached(&self) -> (u32, Epoch) {
        let cx = self.pipeline.context();
        let entered = self.certificates.entered.as_ref().map_or(0, |it| it.generation);
        (cx.directory.generation(GroupId::ROOT).max(entered), cx.members.instance().epoch)
    }

    /// The latest certificate, unless the ledger has passed it. One that may never have taken effect yields to seals.
    fn latest_certificate(&self) -> Option<&SignedRecovery> {
        let latest = self.log.recovery().filter(|it| rank(it) > self.reached());
        latest.filter(|it| self.log.is_recovery_sealed() || !self.contradicts(&it.certificate.recovery))
    }

    /// The accepted certificates that this replica has yet to pass, oldest first.
    pub(super) fn pending_certificates(&self) -> impl Iterator<Item = &SignedRecovery> {
        let earlier = self.certificates.earlier.iter().filter(|it| rank(it) > self.reached());
        earlier.chain(self.latest_certificate())
    }

    /// Whether the running epoch has no sealed block, and its certificate has been replaced.
    pub(super) fn is_entered_certificate_replaced(&self) -> bool {
        let Certificates { earlier, entered, .. } = &self.certificates;
        entered.as_ref().is_some_and(|entered| {
            entered.certificate.recovery.height == self.pipeline.sealed()
                && !earlier.iter().chain(self.log.recovery()).any(|held| held == entered)
        })
    }

    /// Verifies the certificate of a recovery that follows the tip, in order to enter it. An invalid one is dropped.
    pub(super) fn certify(&mut self, due: &Recovery) -> Option<ImposedEpoch> {
        let signed = self.pending_certificates().filter(|it| it.certificate.recovery == *due).last()?.clone();
        let imposed = self.pipeline.context().ledger.certify_recovery(&signed).ok();
        if imposed.is_some() {
            (self.certificates.entered, self.branches.lost) = (Some(signed), None);
        } else if self.log.recovery() == Some(&signed) {
            self.log.set_recovery(None, false);
        }
        imposed
    }

    fn is_accepted(&self, signed: &SignedRecovery) -> bool {
        self.log.recovery().is_some_and(|accepted| is_same(accepted, signed))
    }

    /// Checks an operator's certificate, which must be newer than all that this node knows.
    pub(super) fn check_certificate(&self, signed: &SignedRecovery) -> Result<(), String> {
        match self.is_accepted(signed) {
            true => Ok(()),
            false => self.check_after(signed, self.latest_certificate().map_or(self.reached(), rank)),
        }
    }

    fn check_after(&self, signed: &SignedRecovery, (generation, epoch): (u32, Epoch)) -> Result<(), String> {
        let (sealed, recovery) = (self.pipeline.sealed(), &signed.certificate.recovery);
        let cx = self.pipeline.context();
        if recovery.height != sealed {
            Err(format!(
                "it keeps block {}, but this node's latest sealed block is {sealed}",
                recovery.height
            ))
        } else if self.contradicts(recovery) {
            Err(format!("this node has sealed another block at height {sealed}"))
        } else if signed.generation < generation {
            Err(format!(
                "it starts generation {}, but this node knows generation {generation}",
                signed.generation
            ))
        } else if cx.members.instance().group != GroupId::ROOT || rank(signed) <= (generation, epoch) {
            Err(format!("it starts epoch {}, but this node has reached epoch {epoch}", recovery.epoch))
        } else if cx.ledger.tip().height > sealed && self.is_approved(signed) {
            // Unsealed blocks may have changed the epochs or the roster, so the other rules apply after the rewind.
            Ok(())
        } else {
            cx.ledger.certify_recovery(signed).map(drop)
        }
    }

    pub(super) fn on_certificate(&mut self, signed: SignedRecovery) {
        if !self.is_accepted(&signed) && self.check_certificate(&signed).is_ok() {
            self.log.set_recovery(Some(signed), false);
        }
    }

    /// Handles a peer's certificate. With a verified `seal` of its epoch, it counts wherever this ledger ends.
    pub(super) fn on_peer_certificate(
        &mut self,
        step: &Step,
        from: NodeId,
        signed: SignedRecovery,
        seal: Option<&Seal>,
    ) {
        if let Some(seal) = seal.filter(|_| signed.generation == 0) {
            return self.on_unordered_recovery(step, &signed, seal);
        }
        if rank(&signed) <= self.reached() || (self.is_accepted(&signed) && self.log.is_recovery_sealed()) {
            return;
        }
        let is_later = self.branches.forks.last().is_none_or(|own| {
            own.generation > 0 || self.follows(&signed, own) || self.have_members_passed(&fork(&signed))
        });
        let is_sealed = is_later
            && seal.is_some_and(|seal| self.is_of_other_branch(step, seal))
            && (self.is_approved(&signed) || self.tally_announcement(from, &signed));
        let recovery = &signed.certificate.recovery;
        let later = self.latest_certificate().filter(|latest| rank(latest) > rank(&signed));
        match later.map(|latest| recovery.height < latest.certificate.recovery.height) {
            Some(is_on_the_way) => {
                let is_valid = || self.check_after(&signed, self.reached()).is_ok();
                if is_on_the_way && ((is_sealed && self.contradicts(recovery)) || is_valid()) {
                    self.certificates.earlier = Some(signed);
                }
            }
            None if is_sealed => {
                let contradicted =
                    self.latest_certificate().filter(|it| self.contradicts(&it.certificate.recovery));
                self.certificates.earlier = contradicted.cloned().or(self.certificates.earlier.take());
                self.log.set_recovery(Some(signed), true);
            }
            None => self.on_certificate(signed),
        }
    }

    /// Handles the announcement of a recovery without a generation, whose epoch number does not show how recent it is.
    fn on_unordered_recovery(&mut self, step: &Step, signed: &SignedRecovery, seal: &Seal) {
        let own = self.certificates.entered().or(self.branches.forks.last().copied());
        if self.contradicts(&signed.certificate.recovery)
            && own.is_none_or(|own| self.follows(signed, &own))
            && !self.is_kept_by_members()
            && self.pipeline.voters(step.now).len() < self.pipeline.context().members.deciding_quorum()
            && self.is_of_other_branch(step, seal)
            && self.is_approved(signed)
        {
            self.branches.lost = Some(signed.certificate.recovery.height);
        }
    }

    /// Whether a recovery came after this chain's `own`, because it keeps one of the later blocks.
    fn follows(&self, signed: &SignedRecovery, own: &Fork) -> bool {
        let Recovery { height, block_id, .. } = signed.certificate.recovery;
        height > own.base
            && self.pipeline.context().ledger.outcome(height).is_some_and(|it| it.block_id == block_id)
    }

    /// Whether `seal` shows that a recovery took effect. A certificate alone must not stop a network that regained its
    /// quorum.
    fn is_of_other_branch(&self, step: &Step, seal: &Seal) -> bool {
        let cx = self.pipeline.context();
        let may_be_own = cx.directory.epoch(GroupId::ROOT, seal.outcome.epoch).is_some()
            && match cx.ledger.outcome(seal.outcome.height) {
                Some(own) => own == seal.outcome,
                None => self.pipeline.reaches_quorum(step.now),
            };
        !may_be_own
    }

    /// Counts an announcement, and returns whether an honest member is among those who made it. The signers may have been
    /// revoked in an abandoned block, and revoked operators must not be able to stop a node by themselves.
    fn tally_announcement(&mut self, from: NodeId, signed: &SignedRecovery) -> bool {
        let (members, heard) = (&self.pipeline.context().members, &mut self.certificates.heard);
        let hash = sha256(&[&signed.encode()]);
        let [newer, older] = heard.entry(from).or_default();
        if *newer != hash {
            *older = std::mem::replace(newer, hash);
        }
        heard.retain(|node, _| members.contains(node));
        let liars = if members.is_bft() { members.committee().max_faulty() } else { 0 };
        heard.values().filter(|hashes| hashes.contains(&hash)).count() > liars
    }

    /// Whether the operators that this ledger lists have signed a recovery.
    fn is_approved(&self, signed: &SignedRecovery) -> bool {
        let cx = self.pipeline.context();
        reading::configuration(cx.ledger.store()).is_some_and(|configuration| {
            let authority = Authority::of(&configuration.operators, &cx.ledger.epoch().0.record);
            signed.verify(cx.members.instance().chain, &authority, cx.members.committee().scheme()).is_ok()
        })
    }

    /// Sends each certificate to the peers whose chain ends at its base, and tells all peers of the latest.
    pub(super) fn offer_certificates(&mut self, step: &mut Step) {
        let cx = self.pipeline.context();
        if cx.members.instance().group != GroupId::ROOT || self.pipeline.abandoned().is_some() {
            return;
        }
        let listed = cx.directory.imposed_after(GroupId::ROOT, Epoch(0)).map(|imposed| imposed.signed());
        let unlisted = self.log.recovery().filter(|it| {
            rank(it) > (cx.directory.generation(GroupId::ROOT), cx.ledger.tip().epoch)
                && !self.contradicts(&it.certificate.recovery)
        });
        for signed in listed.chain(unlisted.cloned()) {
            let base = signed.certificate.recovery.height;
            let is_at_base = |node: &NodeId| cx.peers.heartbeat(node).is_some_and(|it| it.sealed == base);
            let generation = signed.generation;
            let message = match generation {
                0 => Message::Recovery(Box::new(signed.certificate)),
                _ => Message::Recovered { recovery: Box::new(signed), seal: None },
            };
            let peers = cx
                .peers
                .connected()
                .filter(is_at_base)
                .filter(|node| generation == 0 || self.branches.understands(node, generation));
            step.effects.requests.extend(peers.map(|node| (node, message.clone())));
        }
        for node in cx.peers.connected().collect::<Vec<_>>() {
            self.announce_recovery(step, node);
        }
    }

    /// Tells a peer of the latest recovery, and of the last one below its sealed height, with exponential backoff.
    pub(super) fn announce_recovery(&mut self, step: &mut Step, node: NodeId) {
        let cx = self.pipeline.context();
        if cx.members.instance().group != GroupId::ROOT || self.pipeline.abandoned().is_some() {
            return;
        }
        let sealed = || {
            let listed = cx.directory.recoveries(GroupId::ROOT, Epoch(0)).map(|it| &it.certificate.recovery);
            listed.filter(|recovery| recovery.height < self.boundary.stable)
        };
        let Some(latest) = sealed().last().map(|recovery| recovery.epoch) else { return };
        if !self.branches.understands(&node, cx.directory.generation(GroupId::ROOT)) {
            return;
        }
        let theirs = cx.peers.heartbeat(&node).map_or(0, |it| it.sealed);
        let passed = sealed().filter(|it| it.height < theirs).last().map(|it| it.epoch);
        let told = self.certificates.told.entry(node).or_insert((latest, 0));
        *told = (latest, if told.0 == latest { told.1.saturating_add(1) } else { 1 });
        if told.1.is_power_of_two()
            || (told.1.is_multiple_of(REMIND_AFTER) && self.branches.is_unaware(&node))
        {
            let epochs = std::iter::once(latest).chain(passed.filter(|epoch| *epoch != latest));
            step.effects.requests.extend(epochs.filter_map(|epoch| Some((node, self.announcement(epoch)?))));
        }
    }

    /// A recovery with the last seal of its epoch, which pruning keeps.
    fn announcement(&self, epoch: Epoch) -> Option<Message> {
        let cx = self.pipeline.context();
        let imposed = cx.directory.imposed(GroupId::ROOT, epoch)?;
        let (closed, stable) =
            (cx.directory.epoch(GroupId::ROOT, epoch)?.record.closed, self.boundary.stable);
        let seal = cx.ledger.store().seal(closed.map_or(stable, |(last, _)| last.min(stable)))?;
        Some(Message::Recovered { recovery: Box::new(imposed.signed()), seal: Some(Box::new(seal)) })
    }

    pub(super) fn forget_announcements(&mut self, node: &NodeId) {
        self.certificates.told.remove(node);
        self.certificates.heard.remove(node);
    }
}

//! Messages across an epoch boundary. Honest members change epochs at different moments, so a message of another epoch
//! is deferred or ignored, and never counts as a forgery.

use super::{Arrival, Clients, Content, EngineVerify, MessageVerifier, NoCache, Rejection, VerifiedMessage};
use crate::deferred::Early;
use crate::membership::Membership;
use crate::message::Message;
use std::sync::Arc;
use witan_ledger::Directory;
use witan_ledger::configuration::{SignedRecovery, Terms};
use witan_types::{Committee, Envelope, Epoch, FIRST_PROTOCOL, GroupId, Header, NodeId, Seal};

impl MessageVerifier {
    /// Creates the verifier of a replica's epoch.
    pub(crate) fn of(
        members: &Membership,
        directory: &Arc<Directory>,
        engine: EngineVerify,
    ) -> MessageVerifier {
        MessageVerifier {
            instance: members.instance(),
            committee: members.committee().clone(),
            validators: Arc::new(members.iter().map(|(index, node)| (node, index)).collect()),
            others: Arc::default(),
            directory: Some(Arc::clone(directory)),
            engine,
            triage: members.triage().clone(),
        }
    }

    /// Whether a message that needs this epoch can be verified.
    pub(crate) fn knows(&self, (group, epoch): (GroupId, Epoch)) -> bool {
        match group == self.instance.group {
            true => epoch <= self.instance.epoch,
            false => self.committee_of(group, epoch).is_some(),
        }
    }

    /// Verifies a message that was deferred.
    pub(crate) fn verify_early(
        &self,
        Early { from, epoch, message, .. }: Early,
    ) -> Result<VerifiedMessage, Rejection> {
        self.verify_in_epoch(self.clients(&NoCache, from), from, epoch, message)
    }

    /// Verifies a message that `from` sent in `epoch`.
    pub(super) fn verify_in_epoch(
        &self,
        clients: Clients<'_>,
        from: NodeId,
        epoch: Epoch,
        message: Message,
    ) -> Result<VerifiedMessage, Rejection> {
        let (group, own) = (self.instance.group, self.instance.epoch);
        let is_elsewhen = |header: &Header| {
            (header.chain, header.group) == (self.instance.chain, group) && header.epoch != own
        };
        let content = match message {
            message if message.is_epoch_bound() && epoch > own => {
                self.early(from, epoch, message, (group, epoch))
            }
            message if message.is_epoch_bound() && epoch < own => Content::Ignored,
            Message::SealedHeader(sealed) if is_elsewhen(&sealed.header) => Content::Ignored,
            // A response never spans epochs.
            Message::Blocks(blocks)
                if blocks.first().is_some_and(|first| is_elsewhen(&first.block.header)) =>
            {
                blocks
                    .into_iter()
                    .next()
                    .map_or(Content::Ignored, |it| Content::OtherEpoch(Box::new(it.block.header)))
            }
            message => self.verify_message(clients, from, message)?,
        };
        Ok(VerifiedMessage { group, epoch: own, content, arrival: Arrival::Fresh })
    }

    /// Verifies that the members of a recovery have made `seal`, unless that recovery is old news.
    pub(super) fn verify_recovery(
        &self,
        signed: Box<SignedRecovery>,
        seal: Option<Box<Seal>>,
    ) -> Result<Content, Rejection> {
        if self.instance.group != GroupId::ROOT {
            return Err(Rejection::Seal);
        }
        let Some(seal) = seal else { return Ok(Content::Recovery(signed, None)) };
        let own = self.directory.as_ref().map_or(0, |it| it.generation(GroupId::ROOT));
        if own > 0 && signed.generation <= own {
            return Ok(Content::Ignored);
        }
        let (recovery, outcome) = (&signed.certificate.recovery, &seal.outcome);
        let record = Terms::of_recovery(recovery, FIRST_PROTOCOL).record;
        let is_valid = (outcome.chain, outcome.group, outcome.epoch)
            == (self.instance.chain, GroupId::ROOT, recovery.epoch)
            && outcome.height > recovery.height
            && record.check().is_ok()
            && seal.verify(&record.committee().under(self.committee.scheme())).is_ok();
        if is_valid { Ok(Content::Recovery(signed, Some(seal))) } else { Err(Rejection::Seal) }
    }

    /// Defers a validator's message. Those of other nodes would only take room.
    pub(super) fn early(
        &self,
        from: NodeId,
        epoch: Epoch,
        message: Message,
        needs: (GroupId, Epoch),
    ) -> Content {
        match self.validators.contains_key(&from) || self.is_validator(&from) {
            true => Content::Early(Box::new(Early { from, epoch, message, needs })),
            false => Content::Ignored,
        }
    }

    fn is_validator(&self, node: &NodeId) -> bool {
        self.directory.iter().flat_map(|it| it.validators()).any(|validator| validator.node == *node)
    }

    /// The first source epoch of these envelopes that is unknown: it may be new, or lost in a recovery.
    pub(super) fn unknown_source<'a>(
        &self,
        envelopes: impl Iterator<Item = &'a Envelope>,
    ) -> Option<(GroupId, Epoch)> {
        let directory = self.directory.as_ref()?;
        let mut sources = envelopes.map(|envelope| (envelope.source(), envelope.seal.outcome.epoch));
        sources
            .find(|(group, epoch)| *group != self.instance.group && directory.epoch(*group, *epoch).is_none())
    }

    /// The committee of another group's epoch.
    pub(super) fn committee_of(&self, group: GroupId, epoch: Epoch) -> Option<Committee> {
        let Some(directory) = &self.directory else {
            return self
                .others
                .get(&group)
                .filter(|_| epoch == Epoch(1))
                .map(|other| other.committee.clone());
        };
        let entry = directory.epoch(group, epoch).filter(|_| group != self.instance.group)?;
        Some(entry.committee.clone().under(self.committee.scheme()))
    }

    /// Whether a node may deliver the envelopes of `source`. Once memberships can change, sender and receiver may know
    /// different ones, so any node may: only validators have the links on which envelopes travel.
    pub(super) fn may_relay(&self, node: &NodeId, source: GroupId) -> bool {
        let Some(directory) = &self.directory else {
            return self.others.get(&source).is_some_and(|other| other.nodes.contains(node));
        };
        let is_member =
            source != self.instance.group && directory.members(source).iter().any(|it| it.node == *node);
        is_member || self.may_change(directory)
    }

    /// Whether this node may have missed changes of membership. A node that has lost its ledger knows only genesis.
    pub(super) fn may_be_outdated(&self) -> bool {
        self.directory.is_some()
    }

    /// Whether the network has left the protocol version whose groups and members are fixed.
    fn may_change(&self, directory: &Directory) -> bool {
        directory.roster().protocol > FIRST_PROTOCOL || self.instance.epoch > Epoch(1)
    }
}

//! With a remote signer, each *statement* (a vote, view change or new view) is first persisted with a placeholder, or
//! *blank*, signature. The statement is sent and counted only after the signer returns the real signature.

use super::reports::signing_bytes;
use super::{Kind, Message, Pbft, PlantedFault, Prepare, View};
use crate::engine::{Seq, Unsigned};
use witan_types::{Height, Signature};

/// Identifies a vote, view change or new view that this member must sign. Only votes have a height.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct StatementId {
    kind: Kind,
    view: View,
    height: Option<Height>,
}

fn is_blank(message: &Message) -> bool {
    match message {
        Message::PrePrepare(proposal) => proposal.prepare.signature.is_blank(),
        Message::Prepare(Prepare { vote, .. }) | Message::Commit(vote) => vote.signature.is_blank(),
        Message::ViewChange(change) => change.signature.is_blank(),
        Message::NewView(new_view) => new_view.signature.is_blank(),
        Message::Final(_)
        | Message::Hello(_)
        | Message::Fetch(_)
        | Message::Blocks(_)
        | Message::Gone(_)
        | Message::Prepared(_)
        | Message::Rival(_) => false,
    }
}

impl Pbft {
    /// The statement that the remote signer must sign for this member's `message`, or `None` if no signature is missing.
    fn blank(&self, message: &Message) -> Option<(StatementId, Unsigned)> {
        let instance = &self.setup.instance;
        let (kind, view, height, bytes) = match Some(message).filter(|message| is_blank(message))? {
            Message::Prepare(Prepare { vote, .. }) => (
                Kind::Prepare,
                vote.view,
                Some(vote.block.height),
                vote.signing_bytes(instance, Kind::Prepare),
            ),
            Message::Commit(vote) => {
                (Kind::Commit, vote.view, Some(vote.block.height), vote.signing_bytes(instance, Kind::Commit))
            }
            Message::ViewChange(it) => {
                (Kind::ViewChange, it.view, None, signing_bytes(instance, it.view, &it.claims()))
            }
            Message::NewView(it) => (Kind::NewView, it.view, None, it.signing_bytes(instance)),
            _ => return None,
        };
        Some((StatementId { kind, view, height }, bytes.into()))
    }

    /// If `message` is still unsigned, queues it for the remote signer. The caller has just logged the message as
    /// record `seq`.
    pub(super) fn queue_for_signer(&mut self, seq: Seq, message: &Message) {
        if let Some((id, statement)) = self.blank(message) {
            self.blanks.push(id, statement);
            self.blanks.on_recorded(seq);
        }
    }

    /// After a restart, finds the logged messages that are still unsigned, and queues them for the remote signer.
    pub(super) fn restore_blanks(&mut self) {
        let promises = &self.promises;
        let request = promises.open_view_change().cloned().map(Message::ViewChange);
        let made = promises.new_view.as_ref().map(|entered| Message::NewView((*entered.value).clone()));
        let votes = promises.slots.values().flat_map(|slot| {
            let prepare = slot.prepare.as_ref().map(|prepare| Message::Prepare(prepare.value.clone()));
            prepare
                .into_iter()
                .chain(slot.commit.as_ref().map(|commit| Message::Commit(commit.value.vote.clone())))
        });
        let own = request.into_iter().chain(made).chain(votes);
        let blanks: Vec<_> = own.filter_map(|message| self.blank(&message)).collect();
        blanks.into_iter().for_each(|(id, statement)| self.blanks.push_durable(id, statement));
    }

    /// Counts this member's own message once its log record is durable. Skips a message that still awaits the remote
    /// signer.
    pub(super) fn count_own(&mut self, message: Message) {
        if !is_blank(&message) || self.rules.0.is(PlantedFault::CountsBlank) {
            self.on_message(self.setup.me, message);
        }
    }

    /// Removes messages that still await the remote signer from the step's output. Also drops obsolete signing
    /// requests: those for old views and for heights up to the last checkpoint.
    pub(super) fn withhold_blanks(&mut self) {
        self.out.send.retain(|(_, message)| !is_blank(message) || self.rules.0.is(PlantedFault::SendsBlank));
        if self.rules.0.is(PlantedFault::SignsBeforeDurable) {
            self.blanks.on_durable(Seq::MAX);
        }
        let (view, stable) = (self.promises.view, self.tree.root().height);
        self.blanks.retain(|id| id.view == view && id.height.is_none_or(|height| height > stable));
    }

    /// Handles the remote signer's reply by sending the signed message and counting it locally. If the signer refused,
    /// nothing is sent, but the unsigned message stays in the log and this member must not contradict it.
    pub(super) fn on_signed(&mut self, statement: &Unsigned, signature: Option<Signature>) {
        let signed = self.blanks.take(statement).zip(signature);
        let Some(message) = signed.and_then(|(id, signature)| self.fill(id, signature)) else { return };
        let proposal = match &message {
            Message::Prepare(prepare) => self.proposal(&prepare.vote, prepare.leader.is_some()),
            _ => None,
        };
        // The statement's record is already durable, so the message need not wait for later records.
        let queued = self.out.send.len();
        self.send_signed(proposal.map_or_else(|| message.clone(), Message::PrePrepare));
        self.out.at_once.extend(self.out.send.drain(queued..));
        if !matches!(message, Message::NewView(_)) {
            self.count_own(message);
        }
    }

    /// Adds the remote signer's signature to the stored message. That message is still the one that was signed, because
    /// a member creates only one message per view, kind and height.
    fn fill(
        &mut self,
        StatementId { kind, height, .. }: StatementId,
        signature: Signature,
    ) -> Option<Message> {
        let promises = &mut self.promises;
        match kind {
            Kind::Prepare => {
                let prepare = &mut promises.slots.get_mut(&height?)?.prepare.as_mut()?.value;
                prepare.vote.signature = signature;
                // A leader's prepare is also the signature of its proposal.
                prepare.leader =
                    prepare.leader.map(|leader| if leader.is_blank() { signature } else { leader });
                Some(Message::Prepare(prepare.clone()))
            }
            Kind::Commit => {
                let vote = &mut promises.slots.get_mut(&height?)?.commit.as_mut()?.value.vote;
                vote.signature = signature;
                Some(Message::Commit(vote.clone()))
            }
            Kind::ViewChange => {
                let request = &mut *promises.view_change.as_mut()?.value;
                request.signature = signature;
                Some(Message::ViewChange(request.clone()))
            }
            Kind::NewView => {
                let made = &mut *promises.new_view.as_mut()?.value;
                made.signature = signature;
                Some(Message::NewView(made.clone()))
            }
        }
    }
}

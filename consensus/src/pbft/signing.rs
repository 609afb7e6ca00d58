//! Statements under a remote key: they are persisted with a blank signature, and sent and counted once it is filled in.

use super::reports::signing_bytes;
use super::{Kind, Message, Pbft, PlantedFault, Prepare, View};
use crate::engine::{Seq, Unsigned};
use witan_types::{Height, Signature};

/// Identifies one of this member's statements. Only votes have a height.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Place {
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
    /// The statement of an own message, if it is blank.
    fn blank(&self, message: &Message) -> Option<(Place, Unsigned)> {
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
        Some((Place { kind, view, height }, bytes.into()))
    }

    /// Queues the statement that was just written to the record `seq`, if it is blank.
    pub(super) fn note_blank(&mut self, seq: Seq, message: &Message) {
        if let Some((place, statement)) = self.blank(message) {
            self.blanks.push(place, statement);
            self.blanks.on_recorded(seq);
        }
    }

    /// Queues the restored blank statements.
    pub(super) fn restore_blanks(&mut self) {
        let promises = &self.promises;
        let asked = promises.open_view_change().cloned().map(Message::ViewChange);
        let made = promises.new_view.as_ref().map(|entered| Message::NewView((*entered.given).clone()));
        let votes = promises.slots.values().flat_map(|slot| {
            let prepare = slot.prepare.as_ref().map(|prepare| Message::Prepare(prepare.given.clone()));
            prepare
                .into_iter()
                .chain(slot.commit.as_ref().map(|commit| Message::Commit(commit.given.vote.clone())))
        });
        let own = asked.into_iter().chain(made).chain(votes);
        let blanks: Vec<_> = own.filter_map(|message| self.blank(&message)).collect();
        blanks.into_iter().for_each(|(place, statement)| self.blanks.push_durable(place, statement));
    }

    /// Counts an own message whose record is durable, unless it is blank.
    pub(super) fn count_own(&mut self, message: Message) {
        if !is_blank(&message) || self.rules.0.is(PlantedFault::CountsBlank) {
            self.on_message(self.setup.me, message);
        }
    }

    /// Removes the blank messages from a step's output, and gives up on those of earlier views and stable heights.
    pub(super) fn withhold_blanks(&mut self) {
        self.out.send.retain(|(_, message)| !is_blank(message) || self.rules.0.is(PlantedFault::SendsBlank));
        if self.rules.0.is(PlantedFault::SignsBeforeDurable) {
            self.blanks.on_durable(Seq::MAX);
        }
        let (view, stable) = (self.promises.view, self.tree.root().height);
        self.blanks.retain(|place| place.view == view && place.height.is_none_or(|height| height > stable));
    }

    /// Sends and counts a statement that the signer has signed. A refused one stays blank, and its promise holds.
    pub(super) fn on_signed(&mut self, statement: &Unsigned, signature: Option<Signature>) {
        let signed = self.blanks.take(statement).zip(signature);
        let Some(message) = signed.and_then(|(place, signature)| self.fill(place, signature)) else { return };
        let proposal = match &message {
            Message::Prepare(prepare) => self.proposal(&prepare.vote, prepare.leader.is_some()),
            _ => None,
        };
        // Its record is durable, so it need not wait for later ones.
        let queued = self.out.send.len();
        self.send_signed(proposal.map_or_else(|| message.clone(), Message::PrePrepare));
        self.out.at_once.extend(self.out.send.drain(queued..));
        if !matches!(message, Message::NewView(_)) {
            self.count_own(message);
        }
    }

    /// Fills in a signature. The statement is still the one at its place, because a view has only one there.
    fn fill(&mut self, Place { kind, height, .. }: Place, signature: Signature) -> Option<Message> {
        let promises = &mut self.promises;
        match kind {
            Kind::Prepare => {
                let prepare = &mut promises.slots.get_mut(&height?)?.prepare.as_mut()?.given;
                prepare.vote.signature = signature;
                // A leader's prepare is also the signature of its proposal.
                prepare.leader =
                    prepare.leader.map(|leader| if leader.is_blank() { signature } else { leader });
                Some(Message::Prepare(prepare.clone()))
            }
            Kind::Commit => {
                let vote = &mut promises.slots.get_mut(&height?)?.commit.as_mut()?.given.vote;
                vote.signature = signature;
                Some(Message::Commit(vote.clone()))
            }
            Kind::ViewChange => {
                let asked = &mut *promises.view_change.as_mut()?.given;
                asked.signature = signature;
                Some(Message::ViewChange(asked.clone()))
            }
            Kind::NewView => {
                let made = &mut *promises.new_view.as_mut()?.given;
                made.signature = signature;
                Some(Message::NewView(made.clone()))
            }
        }
    }
}

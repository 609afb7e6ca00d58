//! The host's exchange with a remote signer.
//!
//! One list of requests is in flight at a time. When it is answered, the host asks the replicas what they need next, so
//! requests share the signer's fsync, nothing queues up during an outage, and nothing must be resent after one.

use super::{Action, Host};
use crate::event::{Event, Now};
use crate::signer::SignerView;
use std::sync::Arc;
use witan_consensus::guard::{MAX_REQUESTS, Request};
use witan_types::{GroupId, Signature};

type ByGroup = Vec<(GroupId, Vec<Request>)>;

#[derive(Debug, Default)]
pub(super) struct Signing {
    /// The signer's last report.
    view: Option<Arc<SignerView>>,
    is_connected: bool,
    /// The ID of the list in flight, and its requests by group.
    in_flight: Option<(u64, ByGroup)>,
    /// The group that is asked first, so that a full list starves none.
    first: GroupId,
}

impl<R> Host<R> {
    /// Reports the remote signer's state: after each connection, whenever it changes, and `None` when the connection ends.
    pub fn on_signer(&mut self, now: Now, view: Option<SignerView>) {
        let view = view.map(Arc::new);
        self.signing.is_connected = view.is_some();
        match &view {
            Some(view) => self.signing.view = Some(Arc::clone(view)),
            None => self.signing.in_flight = None,
        }
        self.step_all(now, || Event::Signer(view.clone()));
    }

    /// Passes the signer's last report to a new replica, which needs its epochs even if it is unreachable now.
    pub(super) fn introduce_signer(&mut self, now: Now, id: GroupId) {
        let Some(view) = self.signing.view.clone() else { return };
        self.step(now, id, Event::Signer(Some(view)));
        if !self.signing.is_connected {
            self.step(now, id, Event::Signer(None));
        }
    }

    /// Handles the answers to an [`Action::Sign`], in its order: a verified signature, or `None` for a refusal.
    pub fn on_signed(&mut self, now: Now, id: u64, answers: Vec<Option<Signature>>) {
        let Some((_, asked)) = self.signing.in_flight.take_if(|(sent, _)| *sent == id) else { return };
        let mut answers = answers.into_iter();
        for (group, requests) in asked {
            self.step(now, group, Event::Signed(requests.into_iter().zip(answers.by_ref()).collect()));
        }
    }

    /// Sends the replicas' statements to the signer, if it is connected and idle.
    pub(super) fn ask_signer(&mut self) {
        if !self.signing.is_connected || self.signing.in_flight.is_some() {
            return;
        }
        let (mut asked, mut room, first) = (Vec::new(), MAX_REQUESTS, self.signing.first);
        for (id, group) in self.groups.range(first..).chain(self.groups.range(..first)) {
            if room == 0 {
                self.signing.first = *id;
                break;
            }
            let mut requests = group.unsigned();
            requests.truncate(room);
            room -= requests.len();
            asked.extend((!requests.is_empty()).then_some((*id, requests)));
        }
        if !asked.is_empty() {
            let (id, all) =
                (self.next_id(), asked.iter().flat_map(|(_, requests)| requests).cloned().collect());
            self.actions.push((GroupId::ROOT, Action::Sign(id, all)));
            self.signing.in_flight = Some((id, asked));
        }
    }
}

//! The way of what a client submits: to the threads that verify signatures, from there straight to the loop, and back with what became
//! of it. All that was verified together reaches each group in one step, and nobody is woken in between.

use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::{Notify, OwnedSemaphorePermit, oneshot};
use witan_replica::{Admission, Origin};
use witan_types::{GroupId, IdentifiedTransaction};

/// The reason that a transaction is refused before any replica sees it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Refused {
    WrongChain,
    BadSignature,
}

/// A transaction with the group that takes it in.
pub(crate) type Routed = (GroupId, IdentifiedTransaction);
/// What a transaction's group said, or why it got to none. [`Admission::Elsewhere`] if that group is not hosted here.
pub(crate) type Answer = Result<Admission, Refused>;

/// The transactions of one request.
#[derive(Debug)]
pub(crate) struct Submission {
    /// In the request's order; in the place of one that is refused, why.
    pub(crate) transactions: Vec<Result<Routed, Refused>>,
    origin: Origin,
    answers: oneshot::Sender<Vec<Answer>>,
    objection: Arc<Notify>,
    /// Held until it is answered, whether its client still waits or not.
    _room: Option<OwnedSemaphorePermit>,
}

/// The submitter's end.
#[derive(Debug)]
pub(crate) struct Submitted {
    answers: oneshot::Receiver<Vec<Answer>>,
    objection: Arc<Notify>,
}

impl Submission {
    pub(crate) fn new(
        transactions: Vec<Result<Routed, Refused>>,
        room: Option<OwnedSemaphorePermit>,
    ) -> (Submission, Submitted) {
        let ((sender, receiver), objection) = (oneshot::channel(), Arc::default());
        let submitted = Submitted { answers: receiver, objection: Arc::clone(&objection) };
        (
            Submission { transactions, origin: Origin::Local, answers: sender, objection, _room: room },
            submitted,
        )
    }

    /// The same, brought by this client or peer.
    pub(crate) fn with_origin(self, origin: Origin) -> Submission {
        Submission { origin, ..self }
    }

    fn answer(self, mut admission_by: impl FnMut(GroupId) -> Admission) {
        let answers =
            self.transactions.into_iter().map(|routed| routed.map(|(group, _)| admission_by(group)));
        let answers: Vec<Answer> = answers.collect();
        let are_pending = answers.iter().all(|answer| *answer == Ok(Admission::Pending));
        // Nobody waits any more if the client hung up.
        drop(self.answers.send(answers));
        if !are_pending {
            self.objection.notify_one();
        }
    }
}

impl Submitted {
    /// One for each transaction, in order; none if the node stops.
    pub(crate) async fn answers(self) -> Vec<Answer> {
        self.answers.await.unwrap_or_default()
    }

    /// Returns once an answer is anything but that the transaction waits for a block: whoever waits for that block need not wake
    /// up to hear so.
    pub(crate) async fn objection(&self) {
        self.objection.notified().await;
    }
}

/// Has each group take in its transactions of all these at once, and answers each submission. `take_in` gives an admission for each,
/// in order, or none for a group that is not here.
pub(crate) fn admit(
    submissions: Vec<Submission>,
    mut take_in: impl FnMut(GroupId, Vec<(Origin, IdentifiedTransaction)>) -> Vec<Admission>,
) {
    let mut lists: BTreeMap<GroupId, Vec<(Origin, IdentifiedTransaction)>> = BTreeMap::new();
    for submission in &submissions {
        for (group, known) in submission.transactions.iter().flatten() {
            lists.entry(*group).or_default().push((submission.origin, known.clone()));
        }
    }
    let mut admissions: BTreeMap<GroupId, _> =
        lists.into_iter().map(|(group, list)| (group, take_in(group, list).into_iter())).collect();
    for submission in submissions {
        submission.answer(|group| {
            admissions.get_mut(&group).and_then(Iterator::next).unwrap_or(Admission::Elsewhere)
        });
    }
}

#[cfg(test)]
mod tests;

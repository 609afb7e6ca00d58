//! The path of a client submission: through signature verification, directly to the event loop, and back as admission
//! results.
//!
//! A verified batch reaches each group in one step, and the client's task is not woken in between.

use super::admission::Pass;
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

/// A transaction with its coordinator group.
pub(crate) type Routed = (GroupId, IdentifiedTransaction);
/// A transaction's admission result, or the reason it reached no group. The result is [`Admission::Elsewhere`] if its
/// group is not hosted here.
pub(crate) type Answer = Result<Admission, Refused>;

/// The transactions of one request.
#[derive(Debug)]
pub(crate) struct Submission {
    /// The transactions in request order, with each refused one replaced by the reason.
    pub(crate) transactions: Vec<Result<Routed, Refused>>,
    pass: Pass,
    answers: oneshot::Sender<Vec<Answer>>,
    objection: Arc<Notify>,
    /// Held until the submission is answered, even if the client disconnects.
    _room: Option<OwnedSemaphorePermit>,
}

/// The submitter's handle for receiving the results.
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
            Submission { transactions, pass: Origin::Local.into(), answers: sender, objection, _room: room },
            submitted,
        )
    }

    /// Sets the client or peer that sent the submission, with its place in the admission window if it has one.
    pub(crate) fn with_origin(self, pass: impl Into<Pass>) -> Submission {
        Submission { pass: pass.into(), ..self }
    }

    fn answer(self, mut admission_by: impl FnMut(GroupId) -> Admission) {
        let answers =
            self.transactions.into_iter().map(|routed| routed.map(|(group, _)| admission_by(group)));
        let answers: Vec<Answer> = answers.collect();
        let are_pending = answers.iter().all(|answer| *answer == Ok(Admission::Pending));
        // `Elsewhere` is the answer for a remote group.
        self.pass
            .finish(answers.iter().any(|it| matches!(it, Ok(Admission::Pending | Admission::Elsewhere))));
        // The client may have disconnected.
        drop(self.answers.send(answers));
        if !are_pending {
            self.objection.notify_one();
        }
    }
}

impl Submitted {
    /// Returns one answer per transaction, in order; empty if the node stops.
    pub(crate) async fn answers(self) -> Vec<Answer> {
        self.answers.await.unwrap_or_default()
    }

    /// Resolves only if some answer is not [`Admission::Pending`], which spares a client that waits for the block a
    /// wake-up in the common case.
    pub(crate) async fn objection(&self) {
        self.objection.notified().await;
    }
}

/// Admits the submissions with one call per group, and answers each. `admit_list` returns one admission per transaction,
/// in order, or none for a group that is not hosted.
pub(crate) fn admit(
    submissions: Vec<Submission>,
    mut admit_list: impl FnMut(GroupId, Vec<(Origin, IdentifiedTransaction)>) -> Vec<Admission>,
) {
    let mut lists: BTreeMap<GroupId, Vec<(Origin, IdentifiedTransaction)>> = BTreeMap::new();
    for submission in &submissions {
        for (group, known) in submission.transactions.iter().flatten() {
            lists.entry(*group).or_default().push((submission.pass.origin, known.clone()));
        }
    }
    let mut admissions: BTreeMap<GroupId, _> =
        lists.into_iter().map(|(group, list)| (group, admit_list(group, list).into_iter())).collect();
    for submission in submissions {
        submission.answer(|group| {
            admissions.get_mut(&group).and_then(Iterator::next).unwrap_or(Admission::Elsewhere)
        });
    }
}

#[cfg(test)]
mod tests;

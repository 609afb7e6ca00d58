//! The outcome of a three-phase transaction whose coordinator cannot report it, from the root group or a participant.

use super::Tracker;
use futures::future::join_all;
use std::collections::BTreeSet;
use std::time::Duration;
use witan_ledger::absence::Subject;
use witan_ledger::records::Record;
use witan_ledger::records::reading::{self, Ending};
use witan_ledger::two_phase::{Attempt, AttemptRecord};
use witan_ledger::{AbortReason, Store as _, Value};
use witan_rpc::RpcError;
use witan_rpc::parameter::Wait;
use witan_rpc::view::{TransactionResult, TransactionState, TxStatusView, WitnessView};
use witan_types::action::THREE_PHASE_PROTOCOL;
use witan_types::{GroupId, IdentifiedTransaction, TxId, Wire as _};

/// The intervals at which a waiting submission looks for a witness: the first, which then doubles, and the longest.
const POLL_INTERVALS: [Duration; 2] = [Duration::from_millis(500), Duration::from_secs(2)];

type Testimony = (GroupId, Ending);

/// The shards that may take part in a transaction. No other's word on it counts.
struct Parties {
    shards: BTreeSet<GroupId>,
    /// Whether one that may coordinate it is down. Otherwise the receipt, which says more, is at most a moment away.
    lack_coordinator: bool,
}

impl Tracker {
    /// Like [`Tracker::traced`], with an outcome that the hosted ledgers know before the coordinator's does.
    pub(crate) fn traced_with_witness(&self, id: &TxId) -> Option<TxStatusView> {
        let status = self.traced(id)?;
        if status.status.is_final() || !self.has_witnesses() {
            return Some(status);
        }
        let testimony = self.testimony_here(id, &self.parties_by_status(Some(&status)));
        Some(testimony.into_iter().fold(status, witnessed))
    }

    /// Replaces the result of a lookup that found no outcome, if a witness knows one.
    pub(super) async fn or_witnessed(
        &self,
        id: TxId,
        found: Result<TxStatusView, RpcError>,
    ) -> Result<TxStatusView, RpcError> {
        if found.as_ref().is_ok_and(|status| status.status.is_final()) || !self.has_witnesses() {
            return found;
        }
        let is_vague = !found.as_ref().is_ok_and(|status| status.status == TransactionState::Pending);
        let found = match self.attempt_here(id).filter(|_| is_vague) {
            Some(attempt) => Ok(self.pending_at_participant(&attempt).await),
            None => found,
        };
        match self.testimony(id, &self.parties_by_status(found.as_ref().ok())).await {
            Some(testimony) => Ok(witnessed(found.unwrap_or_else(|_| pending(id)), testimony)),
            None => found,
        }
    }

    /// Resolves once a witness knows enough to end the wait.
    pub(crate) async fn await_witness(&self, tx: &IdentifiedTransaction, wait: Wait) -> TxStatusView {
        let [mut interval, longest] = POLL_INTERVALS;
        loop {
            tokio::time::sleep(interval).await;
            if let Some(testimony) = self.testimony(tx.id(), &self.parties_by_keys(tx)).await {
                let status = witnessed(pending(tx.id()), testimony);
                if !wait.is_over(status.status, status.sealed, status.applied) {
                    return std::future::pending().await;
                }
                return status;
            }
            interval = longest.min(interval * 2);
        }
    }

    /// The attempt for which a hosted shard holds locks.
    fn attempt_here(&self, id: TxId) -> Option<Attempt> {
        self.ledgers.stores.find_any(|_, store| match store.entry(&Record::Attempt(id).key())?.value {
            Value::Record(bytes) => Some(AttemptRecord::decode(&bytes).ok()?.attempt),
            _ => None,
        })
    }

    /// Only the coordinator knows the block in which the transaction started.
    async fn pending_at_participant(&self, attempt: &Attempt) -> TxStatusView {
        let Attempt { id, coordinator, participants, .. } = attempt;
        let parts = self.undecided_parts(*coordinator, *id, participants).await;
        let mut status = self.pending_since(id, *coordinator, 0, participants, &parts);
        status.phases.iter_mut().take(1).for_each(|phase| phase.height = None);
        status
    }

    fn has_witnesses(&self) -> bool {
        self.ledgers.directory().roster().protocol >= THREE_PHASE_PROTOCOL
    }

    fn parties_by_keys(&self, tx: &IdentifiedTransaction) -> Parties {
        let owners = |subject| self.searches_for(subject).into_keys();
        let shards = Subject::of_each_key(tx).into_iter().flat_map(owners).collect();
        Parties { shards, lack_coordinator: owners(tx.into()).any(|shard| self.is_down(shard)) }
    }

    /// Without the coordinator's list, any shard may take part, as any shard may hold the receipt. `None` stands for a
    /// lookup that did not reach a shard.
    fn parties_by_status(&self, status: Option<&TxStatusView>) -> Parties {
        if let Some(phases @ [coordinator, ..]) = status.map(|it| it.phases.as_slice()) {
            let shards = phases.iter().map(|phase| phase.group).collect();
            return Parties { shards, lack_coordinator: self.is_down(coordinator.group) };
        }
        let mut shards: BTreeSet<GroupId> = self.ledgers.directory().shards().collect();
        let lack_coordinator = status.is_none() || shards.iter().any(|shard| self.is_down(*shard));
        shards.retain(|_| lack_coordinator);
        Parties { shards, lack_coordinator }
    }

    async fn testimony(&self, id: TxId, parties: &Parties) -> Option<Testimony> {
        let known = self.testimony_here(&id, parties);
        if known.is_some() || !parties.lack_coordinator {
            return known;
        }
        let remote = &self.ledgers.remote;
        let ask = async |group| Some((group, remote.ending(group, id).await?));
        let running =
            remote.groups().filter(|group| parties.shards.contains(group) && remote.reaches_quorum(*group));
        join_all(running.map(ask)).await.into_iter().flatten().next()
    }

    fn testimony_here(&self, id: &TxId, parties: &Parties) -> Option<Testimony> {
        let asks = |group: &GroupId| parties.lack_coordinator && parties.shards.contains(group);
        self.verdict(id, parties).or_else(|| {
            let ending =
                |group| self.ledgers.stores.find(group, |it| Some((group, reading::ending(it, id)?)));
            self.ledgers.stores.hosted().into_iter().filter(asks).find_map(ending)
        })
    }

    fn verdict(&self, id: &TxId, parties: &Parties) -> Option<Testimony> {
        let verdict = self.ledgers.stores.find(GroupId::ROOT, |root| {
            reading::final_verdict(root, id, |appellant| parties.shards.contains(&appellant))
        })?;
        let ending =
            Ending { commits: verdict.commits, has_reads: verdict.attempt.has_reads, height: verdict.height };
        Some((GroupId::ROOT, ending))
    }

    fn is_down(&self, shard: GroupId) -> bool {
        match self.ledgers.shared.view(shard) {
            Some(view) => !view.status.has_quorum,
            None => !self.ledgers.remote.reaches_quorum(shard),
        }
    }
}

fn pending(id: TxId) -> TxStatusView {
    TxStatusView::outside_blocks(id, TransactionState::Pending)
}

/// A commit with reads stays `pending`, because `committed` promises its results.
fn witnessed(status: TxStatusView, (group, ending): Testimony) -> TxStatusView {
    let outcome = if ending.commits { TransactionState::Committed } else { TransactionState::Aborted };
    let witness = Some(WitnessView { outcome, group, height: ending.height });
    if ending.commits && ending.has_reads {
        return TxStatusView { status: TransactionState::Pending, witness, ..status };
    }
    // A participant is not told why its coordinator gave up.
    let reason = (!ending.commits && group == GroupId::ROOT).then(|| AbortReason::Deadline.name().to_owned());
    let result = Some(TransactionResult { reason, ..TransactionResult::default() });
    TxStatusView { status: outcome, result, group: None, witness, ..status }
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_types::Hash;

    #[test]
    fn a_witness_ends_only_the_waits_that_it_can_answer() {
        let ends = |commits, has_reads| {
            let status = witnessed(
                pending(TxId(Hash::ZERO)),
                (GroupId::ROOT, Ending { commits, has_reads, height: 7 }),
            );
            assert_eq!(status.result.is_some(), status.status.is_final());
            [Wait::Committed, Wait::Sealed, Wait::Applied]
                .map(|it| it.is_over(status.status, status.sealed, status.applied))
        };
        assert_eq!(ends(true, false), [true, false, false]);
        assert_eq!(ends(true, true), [false; 3]);
        assert_eq!(ends(false, true), [true; 3]);
    }
}

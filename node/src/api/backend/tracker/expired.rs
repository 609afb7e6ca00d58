//! Gathers the evidence on which a submission is answered with "expired". [`witan_ledger::absence`] judges it.

use super::Tracker;
use crate::api::backend::errors::{outcome_unknown, too_late};
use crate::remote::slot_moving;
use futures::future::join_all;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_ledger::absence::{Finding, Findings, Search, Subject, Verdict, decide, searches};
use witan_rpc::RpcError;
use witan_rpc::parameter::Wait;
use witan_rpc::view::{TransactionState, TxStatusView};
use witan_types::{GroupId, IdentifiedTransaction, TxId};

/// The interval between searches for a transaction that a client awaits past its expiry.
const SEARCH_INTERVAL: Duration = Duration::from_secs(1);

type Status = Result<TxStatusView, RpcError>;

impl Tracker {
    /// Replaces a group's refusal of a late transaction with what the evidence shows. Other results pass unchanged.
    pub(crate) async fn confirm_refusal(&self, tx: &IdentifiedTransaction, result: Status) -> Status {
        let is_late = || tx.transaction.expires_at_ms <= self.ledgers.shared.clock.wall_ms();
        match result {
            Err(error) if error == too_late() || (error == slot_moving() && is_late()) => {
                Box::pin(self.search_everywhere(tx.into())).await
            }
            other => other,
        }
    }

    /// Resolves once an expired transaction's outcome is known, or lost to pruning. No notification settles one that
    /// expires during a slot move, is lost from a mempool, or ends in a block that state sync skips.
    pub(crate) async fn outlast(&self, tx: &IdentifiedTransaction, wait: Wait) -> Status {
        let left_ms = tx.transaction.expires_at_ms.saturating_sub(self.ledgers.shared.clock.wall_ms());
        tokio::time::sleep(Duration::from_millis(left_ms)).await;
        loop {
            tokio::time::sleep(SEARCH_INTERVAL).await;
            match self.search_everywhere(tx.into()).await {
                Ok(status) if wait.is_over(status.status, status.sealed, status.applied) => {
                    return Ok(status);
                }
                Err(error) if error == too_late() => return Ok(self.record_expiry(tx.id())),
                Err(error @ RpcError::Pruned { .. }) => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
    }

    /// The status of a transaction that expired here during a slot move.
    pub(crate) async fn status_of_dropped(&self, tx: Subject) -> TxStatusView {
        match self.search_everywhere(tx).await {
            Ok(status) => status,
            Err(error) if error == too_late() => self.record_expiry(tx.id),
            Err(_) => TxStatusView::outside_blocks(tx.id, TransactionState::Unknown),
        }
    }

    fn record_expiry(&self, id: TxId) -> TxStatusView {
        self.ledgers.shared.remember_expired(id);
        TxStatusView::outside_blocks(id, TransactionState::Expired)
    }

    /// Returns a transaction's status, or `EXPIRED` if it is new here and never ran. Any other error leaves that open.
    async fn search_everywhere(&self, tx: Subject) -> Status {
        let search = |(group, search): (GroupId, Search)| async move {
            match self.ledgers.remote.has(group) {
                true => (group, self.ledgers.remote.search(group, search).await),
                false => (group, (self.own_findings(group, &search), None)),
            }
        };
        if let Some(status) = self.traced_everywhere(&tx.id).await {
            return Ok(status);
        }
        let mut groups = Vec::new();
        for (group, (mut findings, receipt)) in join_all(self.searches_for(tx).into_iter().map(search)).await
        {
            if let Some(proved) = receipt {
                return Ok(self.found_remote(group, proved).await.status);
            }
            // The hosts of a retired shard may be gone for good, and with them its history.
            if findings.list.is_empty() && self.ledgers.directory().is_retired(group) {
                findings = Findings { list: vec![Finding::Pruned(0)], needed: 1 };
            }
            groups.push(findings);
        }
        match decide(&groups) {
            Verdict::NeverRan if groups.iter().any(|it| it.agreed() == Finding::Expired) => {
                Ok(TxStatusView::outside_blocks(tx.id, TransactionState::Expired))
            }
            Verdict::NeverRan => Err(too_late()),
            Verdict::Pruned(oldest_height) => Err(RpcError::Pruned { oldest_height }),
            Verdict::Unknown => Err(outcome_unknown()),
        }
    }

    /// Whether this node's own ledgers show that a transaction never ran.
    pub(crate) fn never_ran(&self, tx: Subject) -> bool {
        let searches = self.searches_for(tx);
        let groups: Vec<_> =
            searches.iter().map(|(group, search)| self.own_findings(*group, search)).collect();
        decide(&groups) == Verdict::NeverRan
    }

    pub(super) fn searches_for(&self, tx: Subject) -> BTreeMap<GroupId, Search> {
        let (directory, parameters) = (self.ledgers.directory(), &self.ledgers.genesis.parameters);
        self.ledgers
            .read(GroupId::ROOT, |root| Ok(searches((&directory, &root.snapshot()), parameters, tx)))
            .unwrap_or_default()
    }

    fn own_findings(&self, group: GroupId, search: &Search) -> Findings {
        Findings { list: vec![self.search_here(group, search)], needed: 1 }
    }

    pub(crate) fn search_here(&self, group: GroupId, search: &Search) -> Finding {
        let lifetime_ms = self.ledgers.genesis.parameters.max_tx_lifetime_ms;
        match self.ledgers.read(group, |store| Ok(search.run(&store.snapshot(), lifetime_ms))) {
            Err(_) => Finding::Inconclusive,
            Ok(finding) if finding != Finding::Recorded && self.ledgers.shared.has_expired(&search.id) => {
                Finding::Expired
            }
            Ok(finding) => finding,
        }
    }
}

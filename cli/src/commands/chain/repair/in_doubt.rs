//! The transactions that are in doubt between two shards, and the effect of a repair on each.

use crate::context::Context;
use crate::error::CliError;
use crate::support::governance::{Options, Waiting};
use crate::support::nodes::Node;
use crate::support::remote::failed;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use witan_rpc::methods::ListInDoubt;
use witan_rpc::parameter::IdText;
use witan_rpc::{ClientError, HostedGroup, InDoubtPage, RpcError, TransactionState};
use witan_types::{GroupId, Height, TxId};

/// A shard, and the node that answers for it.
#[derive(Clone, Copy)]
pub(super) struct Side<'a> {
    pub(super) shard: GroupId,
    pub(super) node: &'a Node,
    /// All responding nodes, of which others may host the shard too.
    pub(super) all: &'a [Node],
}

/// Whether a copy of a shard follows its running group.
pub(super) fn is_current(copy: &HostedGroup) -> bool {
    copy.has_quorum && copy.is_current && !copy.abandoned
}

/// The effect of a repair on one shard's part of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Fate {
    /// It is prepared, and the repair applies it.
    Apply,
    /// It is prepared, and the repair releases it.
    Release,
    /// It was applied, and the other shard's part may be lost. Only the application can mend that.
    Reconcile,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct InDoubt {
    pub(super) tx_id: IdText<TxId>,
    group: GroupId,
    other: GroupId,
    pub(super) fate: Fate,
}

pub(super) struct List {
    /// By ascending ID, so that every operator approves the same action.
    pub(super) items: Vec<InDoubt>,
    warnings: Vec<String>,
}

impl List {
    /// The lines of the plan.
    pub(super) fn notes(&self) -> Vec<String> {
        let line = |InDoubt { tx_id: IdText(id), group, other, fate }: &InDoubt| match fate {
            Fate::Apply => {
                format!("  {id}  apply: prepared in shard {group}, which awaits the commit of shard {other}")
            }
            Fate::Release => {
                format!("  {id}  release: prepared in shard {group}, with no commit in shard {other}")
            }
            Fate::Reconcile => {
                format!("  {id}  reconcile: applied in shard {group}, but shard {other} may have lost it")
            }
        };
        let ids: BTreeSet<TxId> = self.items.iter().map(|it| it.tx_id.0).collect();
        let heading = format!("Transactions in doubt: {}", ids.len());
        [heading].into_iter().chain(self.items.iter().map(line)).chain(self.warnings.clone()).collect()
    }

    /// Whether any listed transaction is still prepared.
    pub(super) async fn holds_locks(&self, [one, other]: [Side<'_>; 2]) -> Result<bool, CliError> {
        let prepared = &one.prepared(other).await? | &other.prepared(one).await?;
        Ok(self.items.iter().any(|it| prepared.contains(&it.tx_id.0)))
    }
}

impl Side<'_> {
    async fn page(self, other: Side<'_>, from: Option<Height>) -> Result<InDoubtPage, CliError> {
        let request = ListInDoubt { group: self.shard, other: other.shard, from };
        patiently(async || self.node.client.call(&request).await).await
    }

    async fn prepared(self, coordinator: Side<'_>) -> Result<BTreeSet<TxId>, CliError> {
        Ok(self.page(coordinator, None).await?.prepared.into_iter().map(|it| it.0).collect())
    }

    /// The transactions that this shard has committed or precommitted because of dropped blocks of `other`.
    async fn applied(
        self,
        other: Side<'_>,
        warnings: &mut Vec<String>,
        context: &Context,
    ) -> Result<BTreeSet<TxId>, CliError> {
        let (name, shard) = (&self.node.name, self.shard);
        let (mut ids, mut from, mut waiting) = (BTreeSet::new(), None, Waiting::start());
        loop {
            let page = self.page(other, from).await?;
            ids.extend(page.applied.into_iter().map(|it| it.0));
            if page.pruned {
                warnings
                    .push(format!("The list may be incomplete: {name} has pruned blocks of shard {shard}."));
            }
            let Some(next) = page.next.filter(|next| from.is_none_or(|from| *next < from)) else {
                return Ok(ids);
            };
            from = Some(next);
            waiting.pause(&format!("searching shard {shard} at block {next}"), context).await;
        }
    }

    /// The commits that a coordinator has lost after a third shard had applied them. Adds the shards without a
    /// responding host to `unseen`.
    async fn applied_elsewhere(
        self,
        coordinator: Side<'_>,
        unseen: &mut BTreeSet<GroupId>,
        warnings: &mut Vec<String>,
        context: &Context,
    ) -> Result<BTreeSet<TxId>, CliError> {
        let (mut ids, groups) = (BTreeSet::new(), self.node.view.groups.iter().map(|it| it.group));
        for shard in groups.filter(|it| ![GroupId::ROOT, self.shard, coordinator.shard].contains(it)) {
            let Ok(node) = super::host(self.all, shard) else {
                unseen.insert(shard);
                continue;
            };
            let third = Side { shard, node, ..self };
            ids.extend(
                &third.applied(coordinator, warnings, context).await? - &third.prepared(coordinator).await?,
            );
        }
        Ok(ids)
    }

    /// Asks every host, because some may have pruned the receipt.
    async fn status(self, id: TxId) -> Result<TransactionState, CliError> {
        use TransactionState::{Aborted, Committed, Failed, Pending, Unknown};
        let mut answers = Vec::new();
        for node in self.all.iter().filter(|it| it.hosted(self.shard).is_some_and(is_current)) {
            answers.push(patiently(async || node.client.transaction(id).await).await?.status);
        }
        if answers.contains(&Committed) && (answers.contains(&Aborted) || answers.contains(&Failed)) {
            let shard = self.shard;
            return Err(CliError::failed(format!(
                "the hosts of shard {shard} disagree on transaction {id}: name only nodes that you trust"
            )));
        }
        Ok([Committed, Aborted, Failed, Pending]
            .into_iter()
            .find(|it| answers.contains(it))
            .unwrap_or(Unknown))
    }

    /// A transaction's status at this coordinator, once it is no longer pending.
    async fn outcome(
        self,
        id: TxId,
        timeout: Duration,
        context: &Context,
    ) -> Result<TransactionState, CliError> {
        let mut waiting = Waiting::start();
        loop {
            let status = self.status(id).await?;
            if status != TransactionState::Pending {
                return Ok(status);
            }
            let obstacle = format!("shard {} has not decided transaction {id}", self.shard);
            if waiting.exceeds(timeout) {
                return Err(CliError::failed(format!("{obstacle}: run `{}`", context.command("explain"))));
            }
            waiting.pause(&obstacle, context).await;
        }
    }
}

/// Repeats a call while the node limits its rate.
async fn patiently<T>(call: impl AsyncFn() -> Result<T, ClientError>) -> Result<T, CliError> {
    const MAX_RETRIES: usize = 50;
    for _ in 0..MAX_RETRIES {
        match call().await {
            Err(ClientError::Rpc(RpcError::RateLimited { retry_after_ms })) => {
                tokio::time::sleep(Duration::from_millis(retry_after_ms.clamp(1, 1_000))).await;
            }
            answer => return answer.map_err(failed),
        }
    }
    call().await.map_err(failed)
}

/// Lists both shards' transactions. `forced` are those that the operator wants applied without a known outcome.
pub(super) async fn list(
    [one, other]: [Side<'_>; 2],
    forced: &[TxId],
    options: &Options,
    context: &Context,
) -> Result<List, CliError> {
    let (mut items, mut warnings, mut unseen) = (BTreeMap::new(), Vec::new(), BTreeSet::new());
    for (own, peer) in [(one, other), (other, one)] {
        let mut add = |id: TxId, fate: Fate| {
            items.insert(
                (id, own.shard, fate),
                InDoubt { tx_id: IdText(id), group: own.shard, other: peer.shard, fate },
            );
        };
        for id in own.applied(peer, &mut warnings, context).await? {
            add(id, Fate::Reconcile);
        }
        let mut outcomes = BTreeMap::new();
        for id in own.prepared(peer).await? {
            outcomes.insert(id, peer.outcome(id, options.timeout, context).await?);
        }
        let elsewhere = match outcomes.values().all(|it| *it == TransactionState::Committed) {
            true => BTreeSet::new(),
            false => own.applied_elsewhere(peer, &mut unseen, &mut warnings, context).await?,
        };
        // A decision or verdict that was merely in flight has arrived by now.
        let prepared = own.prepared(peer).await?;
        outcomes.retain(|id, _| prepared.contains(id));
        for (id, status) in outcomes {
            fates(id, status, elsewhere.contains(&id), forced)?.iter().for_each(|fate| add(id, *fate));
        }
    }
    for shard in unseen.iter().filter(|_| items.values().any(|it| it.fate == Fate::Release)) {
        let risk = format!("shard {shard} may have applied a transaction that this repair releases");
        if !options.force {
            return Err(CliError::failed(format!(
                "{risk}: start its members and name one with --rpc, or pass --force"
            )));
        }
        warnings.push(format!("Warning: {risk}."));
    }
    if !forced.is_empty() {
        warnings.push("Pass --apply again in each repair that lists one of these transactions.".into());
    }
    if let Some(id) =
        forced.iter().find(|id| !items.values().any(|it| it.tx_id.0 == **id && it.fate == Fate::Apply))
    {
        let (one, other) = (one.shard, other.shard);
        return Err(CliError::failed(format!(
            "transaction {id} is not prepared between shards {one} and {other}"
        )));
    }
    Ok(List { items: items.into_values().collect(), warnings })
}

/// The fates of a prepared transaction, by its status at the coordinator.
fn fates(
    id: TxId,
    status: TransactionState,
    is_applied_elsewhere: bool,
    forced: &[TxId],
) -> Result<&'static [Fate], CliError> {
    const WITHOUT_COORDINATOR: &[Fate] = &[Fate::Apply, Fate::Reconcile];
    match status {
        TransactionState::Committed => Ok(&[Fate::Apply]),
        _ if is_applied_elsewhere => Ok(WITHOUT_COORDINATOR),
        _ if !forced.contains(&id) => Ok(&[Fate::Release]),
        TransactionState::Failed | TransactionState::Aborted => Err(CliError::failed(format!(
            "transaction {id} cannot be applied: its coordinator has aborted it"
        ))),
        _ => Ok(WITHOUT_COORDINATOR),
    }
}

//! A transaction's status: looking it up, and waiting for its next stage.

mod expired;
mod provisional;
mod remote_groups;
mod status;
mod witness;

pub(super) use provisional::confirm_unwritten;
pub(super) use remote_groups::Found;
pub(super) use status::{Executed, ended, phase_of_step};

use super::ledgers::Ledgers;
use super::views::accepted;
use crate::runtime::Command;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use tokio::sync::oneshot;
use tokio::time::Instant;
use witan_rpc::RpcError;
use witan_rpc::view::{TransactionState, TxStatusView};
use witan_types::{GroupId, TxId};

/// Finds transactions in hosted and remote groups.
#[derive(Debug)]
pub(crate) struct Tracker {
    pub(super) ledgers: Arc<Ledgers>,
    pub(super) commands: SyncSender<Command>,
}

impl Tracker {
    pub(crate) async fn wait_sealed(
        &self,
        status: TxStatusView,
        deadline: Instant,
    ) -> Result<TxStatusView, RpcError> {
        let Some((group, height)) = status.group.zip(status.height) else { return Ok(status) };
        if !self.ledgers.is_sealed_by(group, height, deadline).await? {
            return Err(RpcError::WaitTimeout { tx_id: status.tx_id, status: status.status });
        }
        Ok(TxStatusView { sealed: true, ..status })
    }

    /// Waits until every participant has applied the decision, according to local execution for hosted groups and to
    /// f + 1 members for remote ones.
    pub(crate) async fn wait_applied(
        &self,
        status: TxStatusView,
        deadline: Instant,
    ) -> Result<TxStatusView, RpcError> {
        let id = status.tx_id;
        // Subscribe before reading, so that no block is missed in between.
        let mut blocks = self.ledgers.shared.committed();
        let mut newest = self.executed(&id).unwrap_or(status);
        while !newest.applied && newest.status.is_executed() {
            match self.find(&id) {
                Some(executed) if self.is_partly_remote(&executed.receipt) => {
                    return self.wait_applied_remote(&executed, deadline).await;
                }
                None if !newest.group.is_some_and(|it| self.ledgers.stores.is_closed(it)) => {
                    return Ok(newest);
                }
                _ => {}
            }
            if !matches!(tokio::time::timeout_at(deadline, blocks.changed()).await, Ok(Ok(()))) {
                return Err(RpcError::WaitTimeout { tx_id: id, status: newest.status });
            }
            newest = self.executed(&id).unwrap_or(newest);
        }
        Ok(newest)
    }

    pub(crate) async fn read_transaction(&self, id: TxId) -> Result<TxStatusView, RpcError> {
        self.ledgers.require_served(GroupId::ROOT)?;
        let (stores, before) = (&self.ledgers.stores, self.ledgers.stores.verdicts());
        let were_current =
            stores.hosted().into_iter().try_for_each(|group| self.ledgers.require_current(group));
        let found = self.look_up(id).await;
        let mut status = Box::pin(self.or_witnessed(id, found)).await?;
        if status.status == TransactionState::Unknown {
            // Its receipt may be in a ledger that is withheld, or in a block that this node has yet to fetch.
            were_current?;
            for group in stores.hosted() {
                stores.require_open_since(&before, group)?;
                stores.require_current(&before, group)?;
            }
        }
        self.confirm_reads(&mut status).await;
        self.ledgers.if_kept(status)
    }

    async fn look_up(&self, id: TxId) -> Result<TxStatusView, RpcError> {
        if let Some(status) = self.traced_everywhere(&id).await {
            return Ok(status);
        }
        let pending = self.is_pending(id).await;
        // It may have been executed during the query.
        if let Some(status) = self.traced_everywhere(&id).await {
            return Ok(status);
        }
        match (pending, self.ledgers.shared.has_expired(&id)) {
            (true, _) => Ok(accepted(id)),
            (false, true) => Ok(TxStatusView::outside_blocks(id, TransactionState::Expired)),
            (false, false) => match self.ledgers.shared.dropped(&id) {
                Some(subject) => Ok(Box::pin(self.status_of_dropped(subject)).await),
                None => self.query_remote(id).await,
            },
        }
    }

    /// Whether the transaction is in a local mempool, or in an executed block that is not flushed yet.
    pub(crate) async fn is_pending(&self, id: TxId) -> bool {
        let (sender, receiver) = oneshot::channel();
        let asked = self.commands.try_send(Command::IsPending(id, sender)).is_ok();
        asked && receiver.await.unwrap_or(false)
    }
}

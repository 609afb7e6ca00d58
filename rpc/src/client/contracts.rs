//! The client's methods for contracts, and the estimates that complete a transaction's contract ops.

use super::{Answer, Client, Follow, Following, Subscriber, WriteError, Writer};
use crate::encoding::{Encoding, write_hex};
use crate::methods::{EstimateContracts, GetContract, QueryContract};
use crate::parameter::{At, IdText, Since};
use crate::subscriptions::SubscribeEvents;
use crate::transaction_json::unsigned_to_json;
use crate::view::{ContractView, EstimateView, EventNews, Generation, Position, QueryView, TxStatusView};
use std::time::Duration;
use tokio::time::timeout;
use witan_types::contract::{MAX_FUEL, address};
use witan_types::{Account, GroupId, Op, Transaction};

/// The wait for each further node's estimate. It counts against the transaction's lifetime.
const ESTIMATE_TIMEOUT: Duration = Duration::from_secs(2);

#[expect(clippy::missing_errors_doc, reason = "every call fails like `Client::call`")]
impl Client {
    /// `contract_get`.
    pub async fn contract(&self, contract: Account, at: At) -> Answer<ContractView> {
        self.call(&GetContract { contract: IdText(contract), at: Some(at) }).await
    }

    /// `contract_query`. The contract sees `signer`, which is not authenticated. A method that fails is no error: the
    /// result then has `failed_call`.
    pub async fn query_contract(
        &self,
        contract: Account,
        method: &str,
        input: &[u8],
        signer: Option<Account>,
        at: At,
    ) -> Answer<QueryView> {
        let request = QueryContract {
            contract: IdText(contract),
            method: method.to_owned(),
            input: Some(write_hex(input)),
            signer: signer.map(IdText),
            at: Some(at),
            encoding: None,
        };
        self.call(&request).await
    }

    /// `contract_estimate`. [`EstimateView::fill`] applies the result.
    pub async fn estimate_contracts(&self, transaction: &Transaction) -> Answer<EstimateView> {
        let unsigned = unsigned_to_json(transaction, Encoding::Hex);
        self.call(&EstimateContracts { unsigned, encoding: None }).await
    }
}

impl Follow for SubscribeEvents {
    fn chains(&mut self) -> Option<(Option<GroupId>, &mut Option<Since>)> {
        Some((self.group, &mut self.since))
    }

    fn position(news: &EventNews) -> Option<Position> {
        let EventNews::Event(event) = news;
        Some(event.next)
    }

    fn generation(news: &EventNews) -> Option<Generation> {
        let EventNews::Event(event) = news;
        event.generation
    }
}

impl Subscriber {
    /// Follows a contract's events. Those that different shards decided can arrive out of order; `sequence` orders them.
    ///
    /// # Errors
    /// As [`Subscriber::follow`].
    pub async fn events(
        &self,
        contract: Account,
        since: Option<Since>,
    ) -> Answer<Following<SubscribeEvents>> {
        self.follow(SubscribeEvents { contract: IdText(contract), group: None, since, encoding: None }).await
    }
}

impl EstimateView {
    /// Asks other nodes for the ops that lack a measurement, because a node runs only the contracts that it hosts. A node that
    /// fails, or takes more than two seconds, is skipped.
    pub async fn complete(&mut self, transaction: &Transaction, others: impl IntoIterator<Item = Client>) {
        let mut others = others.into_iter();
        while !self.is_complete()
            && let Some(node) = others.next()
        {
            if let Ok(Ok(other)) = timeout(ESTIMATE_TIMEOUT, node.estimate_contracts(transaction)).await {
                self.merge(other);
            }
        }
    }

    /// Whether every op is measured, up to the first that fails.
    fn is_complete(&self) -> bool {
        self.items.iter().find(|item| item.fuel_used.is_none()).is_none_or(|item| item.failed_call.is_some())
    }

    fn merge(&mut self, other: EstimateView) {
        for (item, other) in self.items.iter_mut().zip(other.items) {
            if item.fuel_used.is_none() && (other.fuel_used.is_some() || other.failed_call.is_some()) {
                *item = other;
            }
        }
    }

    /// Sets the fuel of the contract ops that declare 0, and the withdrawals of the calls whose indexes are in
    /// `open_withdrawals`. If declared fuel leaves too little of the transaction's limit, the margins shrink first.
    pub fn fill(&self, ops: &mut [Op], open_withdrawals: &[usize]) {
        let item_of = |index: usize| self.items.iter().find(|item| usize::from(item.op) == index);
        let mut left = ops.iter().filter_map(Op::fuel).fold(MAX_FUEL, u64::saturating_sub);
        let mut open = Vec::new();
        for (index, op) in ops.iter_mut().enumerate() {
            let Some(item) = item_of(index) else { continue };
            if let Op::Call { withdraw, .. } = op
                && open_withdrawals.contains(&index)
            {
                *withdraw = item.withdraw.unwrap_or(0);
            }
            if let Op::Deploy { fuel, .. } | Op::Upgrade { fuel, .. } | Op::Call { fuel, .. } = op
                && *fuel == 0
            {
                *fuel = item.fuel_used.unwrap_or(0).min(left);
                left -= *fuel;
                let margin = item.fuel.min(MAX_FUEL).saturating_sub(*fuel);
                open.push((fuel, margin));
            }
        }
        let wanted: u64 = open.iter().map(|(_, margin)| margin).sum();
        for (fuel, margin) in open {
            *fuel += if wanted > left { margin * left / wanted } else { margin };
        }
    }
}

impl Writer {
    /// Deploys a module with a random salt, runs its `_init` with `input`, and returns the contract's address. Without an
    /// `admin`, the code is final.
    ///
    /// # Errors
    /// As [`Writer::send`].
    pub async fn deploy(
        &self,
        code: &[u8],
        admin: Option<Account>,
        input: &[u8],
    ) -> Result<(Account, TxStatusView), WriteError> {
        let salt = rand::random();
        let op = Op::Deploy { salt, code: code.to_vec(), admin, input: input.to_vec(), fuel: 0 };
        Ok((address(&self.account(), salt), self.send(Vec::new(), vec![op]).await?))
    }

    /// Calls a method with a deposit, which may be 0, and collects what it pays. The output and the events are in the
    /// `calls` of the result.
    ///
    /// # Errors
    /// As [`Writer::send`].
    pub async fn call(
        &self,
        contract: Account,
        method: &str,
        input: &[u8],
        deposit: u128,
    ) -> Result<TxStatusView, WriteError> {
        let (method, input) = (method.to_owned(), input.to_vec());
        self.send(Vec::new(), vec![Op::Call { contract, method, input, fuel: 0, deposit, withdraw: 0 }]).await
    }

    /// Replaces a contract's code, and runs the new code's `_migrate` with `input`. This account must be the admin, and
    /// stays so. To change the admin, pass an [`Op::Upgrade`] to [`Writer::send`].
    ///
    /// # Errors
    /// As [`Writer::send`].
    pub async fn upgrade(
        &self,
        contract: Account,
        code: &[u8],
        input: &[u8],
    ) -> Result<TxStatusView, WriteError> {
        let (code, admin, input) = (code.to_vec(), Some(self.account()), input.to_vec());
        self.send(Vec::new(), vec![Op::Upgrade { contract, code, admin, input, fuel: 0 }]).await
    }

    /// Completes the contract ops whose fuel is 0. A predicted failure is no error, because the node's state may be stale.
    pub(super) async fn estimate(&self, transaction: &mut Transaction) -> Answer<()> {
        if transaction.ops.iter().any(|op| op.fuel() == Some(0)) {
            let unsigned = &*transaction;
            let mut estimate = self.client.estimate_contracts(unsigned).await?;
            estimate.complete(unsigned, self.client.nodes().into_iter().skip(1)).await;
            let open = open_withdrawals(&transaction.ops);
            estimate.fill(&mut transaction.ops, &open);
        }
        Ok(())
    }
}

fn open_withdrawals(ops: &[Op]) -> Vec<usize> {
    let is_open = |op: &Op| matches!(op, Op::Call { fuel: 0, withdraw: 0, .. });
    ops.iter().enumerate().filter(|(_, op)| is_open(op)).map(|(index, _)| index).collect()
}

#[cfg(test)]
mod tests;

//! The access rule of every method and subscription.
//!
//! The server cannot register one that lacks a rule. Rules list all parameters, so a new one needs a decision here too.

use super::grant::{Grant, Scope};
use crate::encoding::Encoding;
use crate::error::RpcError;
use crate::method::Method;
use crate::parameter::TransactionDetail;
use crate::server::Trial;
use crate::server::handlers::{read_key, read_prefix};
use crate::{methods, subscriptions};
use witan_types::Key;
use witan_types::contract::descriptor_key;

/// A request with an access rule.
pub(crate) trait Rule: Method {
    /// Fails unless `grant` allows the request. By default, only a token without any restriction passes.
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        grant.require_unlimited(Scope::Read, Self::NAME)?;
        grant.require_unlimited(Scope::Submit, Self::NAME)
    }
}

pub(crate) fn authorize(request: &impl Rule, grant: &Grant) -> Result<(), RpcError> {
    if grant.is_full() { Ok(()) } else { request.check(grant) }
}

macro_rules! any_token {
    ($($request:path { $($parameter:ident),* })*) => {$(
        impl Rule for $request {
            fn check(&self, _: &Grant) -> Result<(), RpcError> {
                let Self { $($parameter: _),* } = self;
                Ok(())
            }
        }
    )*};
}

macro_rules! reads_any_key {
    ($($request:ty),*) => {$(
        impl Rule for $request {
            fn check(&self, grant: &Grant) -> Result<(), RpcError> {
                grant.require_unlimited(Scope::Read, Self::NAME)
            }
        }
    )*};
}

// Metadata without keys or values. Clients need it to sign, to route and to resume subscriptions.
any_token! {
    methods::Discover {}
    methods::GetNodeStatus {}
    methods::GetHealth {}
    methods::GetVersion {}
    methods::GetGenesis {}
    methods::ListBlocks { group, from, order, limit, cursor }
    methods::GetSeal { group, height }
    methods::GetMembership {}
    methods::CheckPositions { positions }
    methods::PrepareTransaction { unsigned, encoding }
    methods::ListShards {}
    methods::GetShard { key, encoding }
    methods::ListMoves {}
    methods::ListHandoffs { group, from }
}

// Some name keys where it is not obvious: a diagnosis lists locks, the load has hot keys, and approvals have prefixes.
reads_any_key! {
    methods::Explain, methods::GetConfiguration, methods::GetLightBlock, methods::GetEpoch,
    methods::GetEpochLinks, methods::ListSigners, methods::ListWriteRules, methods::ListTransactions,
    methods::GetSlot, methods::GetLoad, methods::ListLocks, methods::GetMempool, methods::GetNetInfo,
    methods::GetPeers, methods::GetConsensus, methods::GetValidators, methods::ListEvidence,
    methods::ListInDoubt, methods::ListFaults, subscriptions::SubscribeConsensus
}

impl Rule for methods::Recover {}
impl Rule for methods::SetFault {}
impl Rule for methods::ClearFaults {}

fn require_key(grant: &Grant, name: &str, text: &str, encoding: Option<Encoding>) -> Result<(), RpcError> {
    grant.require_read(&read_key(name, text, encoding.unwrap_or_default())?.0)
}

/// A proof has the hashes of neighboring entries, against which guesses of their values can be tested.
fn require_proof(grant: &Grant, prove: Option<bool>) -> Result<(), RpcError> {
    if prove == Some(true) { grant.require_unlimited(Scope::Read, "a proof") } else { Ok(()) }
}

fn require_detail(grant: &Grant, txs: Option<TransactionDetail>) -> Result<(), RpcError> {
    if txs.unwrap_or_default() == TransactionDetail::None {
        return Ok(());
    }
    grant.require_unlimited(Scope::Read, "a block with its transactions")
}

impl Rule for methods::GetBlock {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { txs, group: _, at: _, encoding: _ } = self;
        require_detail(grant, *txs)
    }
}

/// The handler checks the transaction, once it has decoded it.
impl Rule for methods::SubmitTransaction {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { tx: _, wait: _, timeout_ms: _, encoding: _ } = self;
        grant.require_scope(Scope::Submit, Self::NAME)
    }
}

/// The handler checks each transaction, and refuses them singly.
impl Rule for methods::SubmitBatch {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { txs: _, encoding: _ } = self;
        grant.require_scope(Scope::Submit, Self::NAME)
    }
}

/// The handler checks the reads in the result.
impl Rule for methods::GetTransaction {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { prove, tx_id: _, encoding: _ } = self;
        require_proof(grant, *prove)
    }
}

impl Rule for methods::SimulateTransaction {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { tx: _, unsigned: _, encoding: _ } = self;
        // It returns the values that adds, appends and transfers would leave.
        grant.require_scope(Scope::Read, "a dry run")?;
        match self.trial()? {
            Trial::Signed(signed) => grant.require_dry_run(&signed.transaction),
            Trial::Unsigned(transaction) => grant.require_dry_run(&transaction),
        }
    }
}

impl Rule for methods::GetState {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { key, prove, encoding, at: _, strict: _ } = self;
        require_key(grant, "key", key, *encoding)?;
        require_proof(grant, *prove)
    }
}

impl Rule for methods::GetManyStates {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { keys, encoding, at: _, strict: _ } = self;
        // The handler refuses a longer list.
        let mut keys = keys.iter().enumerate().take(methods::MAX_KEYS);
        keys.try_for_each(|(index, key)| require_key(grant, &format!("keys[{index}]"), key, *encoding))
    }
}

/// The handler refuses a cursor outside the range.
impl Rule for methods::ScanEntries {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self {
            prefix: _,
            start: _,
            end: _,
            limit: _,
            cursor: _,
            at: _,
            encoding: _,
            reverse: _,
            consistent: _,
        } = self;
        grant.require_range(&self.range()?)
    }
}

impl Rule for methods::ListHistory {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { key, encoding, limit: _, cursor: _ } = self;
        require_key(grant, "key", key, *encoding)
    }
}

impl Rule for methods::GetAccount {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { account, at: _, strict: _ } = self;
        grant.require_read(&Key::balance_of(&account.0).0)
    }
}

impl Rule for methods::GetContract {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { contract, at: _ } = self;
        grant.require_read(&descriptor_key(&contract.0).0)
    }
}

impl Rule for methods::QueryContract {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { contract, method: _, input: _, signer: _, at: _, encoding: _ } = self;
        grant.require_read(&descriptor_key(&contract.0).0)
    }
}

/// It reveals only what a submission of the same transaction would.
impl Rule for methods::EstimateContracts {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { unsigned: _, encoding: _ } = self;
        grant.require_transaction(&self.transaction()?)
    }
}

impl Rule for subscriptions::SubscribeEvents {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { contract, group: _, since: _, encoding: _ } = self;
        grant.require_read(&descriptor_key(&contract.0).0)
    }
}

impl Rule for subscriptions::SubscribeBlocks {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { txs, group: _, since: _, encoding: _ } = self;
        require_detail(grant, *txs)
    }
}

/// A subscription by id checks the reads in each status.
impl Rule for subscriptions::SubscribeTransactions {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { account, tx_id: _, group: _, since: _, encoding: _ } = self;
        if account.is_some() { grant.require_unlimited(Scope::Read, "watching an account") } else { Ok(()) }
    }
}

impl Rule for subscriptions::SubscribeChanges {
    fn check(&self, grant: &Grant) -> Result<(), RpcError> {
        let Self { prefix, encoding, group: _, since: _, previous: _ } = self;
        grant.require_read(&read_prefix("prefix", prefix, encoding.unwrap_or_default())?)
    }
}

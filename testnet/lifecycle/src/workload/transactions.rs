//! Writes, reads, and late questions about earlier transactions.

use super::Worker;
use crate::Fallible;
use crate::cluster::{MAX_TX_LIFETIME, THROTTLED_ACCOUNT};
use crate::protocol::{Guard, Plan, Reply, Request, Signed};
use crate::run::pick;
use rand::RngExt as _;
use rand::rngs::StdRng;
use std::cell::RefCell;
use witan_checks::{millis, unix_ms};
use witan_localnet::local::Network;
use witan_rpc::Wait;
use witan_rpc::encoding::write_hex;
use witan_types::{Account, ChainId, Check, Hash, SecretKey, Transaction, Wire as _};

/// The signed transactions, which any application may submit at any time.
pub(super) struct Outbox {
    chain: ChainId,
    key: SecretKey,
    throttled: SecretKey,
    signed: RefCell<Vec<(Plan, Signed)>>,
}

impl Outbox {
    pub(super) fn new(network: &Network) -> Fallible<Outbox> {
        let key = |index: usize| -> Fallible<SecretKey> {
            let account = network.description().accounts.get(index).ok_or("too few accounts")?;
            Ok(SecretKey::from_seed(account.secret.parse::<Hash>()?.0))
        };
        let (throttled, key) = (key(THROTTLED_ACCOUNT)?, key(THROTTLED_ACCOUNT + 1)?);
        Ok(Outbox { chain: network.genesis()?.chain(), key, throttled, signed: RefCell::default() })
    }

    fn sign(&self, plan: &Plan, rng: &mut StdRng) -> Signed {
        let key = if rng.random_ratio(1, 6) { &self.throttled } else { &self.key };
        // The shortest lifetimes race with the commit, and the longest exceed the limit.
        let longest_ms = if rng.random_ratio(1, 8) { 200 } else { millis(MAX_TX_LIFETIME) + 1500 };
        let expires_at_ms = unix_ms() + rng.random_range(0..longest_ms);
        let (chain, signer) = (self.chain, Account(key.public()));
        let tx = Transaction {
            chain,
            signer,
            salt: plan.item,
            expires_at_ms,
            checks: plan
                .checks()
                .into_iter()
                .chain(rng.random_ratio(1, 2).then_some(Check::ThreePhase))
                .collect(),
            ops: plan.ops(),
        };
        let tx = tx.sign(key);
        let signed = Signed { tx_id: tx.id().to_string(), tx: write_hex(&tx.encode()), expires_at_ms };
        self.signed.borrow_mut().push((plan.clone(), signed.clone()));
        signed
    }

    /// Picks one of the latest `count` transactions.
    pub(super) fn recent(&self, count: usize, rng: &mut StdRng) -> Option<(Plan, Signed)> {
        pick(self.signed.borrow().iter().rev().take(count), rng).ok().cloned()
    }
}

pub(super) async fn write(mut worker: Worker<'_>) -> Fallible {
    while worker.pace().await {
        let lists = worker.some_lists();
        let mut plan = worker.plan(lists.clone());
        plan.appends.truncate(worker.rng.random_range(1..=3));
        if worker.rng.random_ratio(1, 4) {
            plan.guard = read_version(&mut worker, &plan).await?;
        }
        plan.gets = lists.into_iter().filter(|_| worker.rng.random_ratio(2, 3)).collect();
        if worker.rng.random_ratio(1, 4) {
            worker.call(Request::Write { plan }).await?;
            continue;
        }
        let signed = worker.shared.outbox.sign(&plan, &mut worker.rng);
        // Some are first submitted late, so that there are true expiries.
        if worker.rng.random_ratio(7, 8) {
            let wait = pick([Wait::Accepted, Wait::Committed, Wait::Sealed, Wait::Applied], &mut worker.rng)?;
            worker.call(Request::Submit { plan, signed, wait }).await?;
        }
    }
    Ok(())
}

/// Reads a list that the plan appends to, for a compare-and-set.
async fn read_version(worker: &mut Worker<'_>, plan: &Plan) -> Fallible<Option<Guard>> {
    let key = pick(&plan.appends, &mut worker.rng)?.clone();
    let reply = worker.call(Request::Read { keys: vec![key.clone()], strict: false }).await?;
    let Reply::Entries { entries } = reply else { return Ok(None) };
    Ok(entries.first().and_then(|entry| entry.version).map(|version| Guard { key, version }))
}

/// Asks about transactions of every age: pending, just expired, pruned, and older than their shard.
pub(super) async fn resubmit(mut worker: Worker<'_>) -> Fallible {
    while worker.pace().await {
        let count = pick([5, 25, 25, 100, 100, usize::MAX], &mut worker.rng)?;
        let Some((plan, signed)) = worker.shared.outbox.recent(count, &mut worker.rng) else { continue };
        let wait = pick([Wait::Committed, Wait::Applied], &mut worker.rng)?;
        match worker.rng.random_range(0..5) {
            0 => worker.call_one(Request::Status { plan, tx_id: signed.tx_id }).await?,
            1 | 2 => worker.call(Request::Submit { plan, signed, wait }).await?,
            _ => worker.call_one(Request::Submit { plan, signed, wait }).await?,
        };
    }
    Ok(())
}

pub(super) async fn read(mut worker: Worker<'_>) -> Fallible {
    while worker.pace().await {
        let request = Request::Read { keys: worker.some_lists(), strict: worker.rng.random_ratio(1, 3) };
        worker.call_one(request).await?;
    }
    Ok(())
}

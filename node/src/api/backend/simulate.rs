//! Transaction simulation on a snapshot of the latest flushed state of each group involved.

use super::errors::{not_started, refused, stopping};
use super::ledgers::Ledgers;
use super::tracker::{Tracker, ended};
use super::views::value_view;
use crate::ingress::signatures::Signatures;
use crate::os::clock::Clock;
use crate::remote::slot_moving;
use crate::runtime::submission::Refused;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::Semaphore;
use witan_ledger::execute::{
    PartOutcome, Simulated, TriedPart, groups_of, keys, put_together, try_part_under,
};
use witan_ledger::{Directory, Entry, Stopped, Store as _, slot_of};
use witan_replica::learn_together;
use witan_rpc::encoding::Blob;
use witan_rpc::server::Trial;
use witan_rpc::view::{
    LockedKeyView, ReadPoint, SimulatedState, SimulationView, TransactionResult, TransactionState, WriteView,
};
use witan_rpc::{Rejection, RpcError};
use witan_storage::LedgerStore;
use witan_types::{Genesis, GroupId, Key, Scheme, Signature, SignedTransaction, TxId};

/// The maximum number of concurrent simulations; further ones wait.
const MAX_SIMULATIONS: usize = 2;

/// Creates the semaphore that limits concurrent simulations.
pub(super) fn trials() -> Arc<Semaphore> {
    Arc::new(Semaphore::new(MAX_SIMULATIONS))
}

/// One group's simulation result, with the block it is based on.
type PartAt = (GroupId, ReadPoint, TriedPart);

/// Runs transactions without committing them.
#[derive(Debug)]
pub(crate) struct Simulator {
    pub(super) ledgers: Arc<Ledgers>,
    pub(super) tracker: Arc<Tracker>,
    pub(super) signatures: Arc<Signatures>,
    /// Limits concurrent simulations.
    pub(super) trials: Arc<Semaphore>,
}

impl Simulator {
    pub(crate) async fn simulate_trial(&self, trial: Trial) -> Result<SimulationView, RpcError> {
        let signed = Arc::new(self.check_trial(trial)?);
        self.ledgers.require_protocol(&signed.transaction)?;
        self.ledgers.require_forcible(&signed.transaction)?;
        let groups: BTreeSet<GroupId> =
            groups_of(&signed.transaction, |key| self.ledgers.group_of(key)).collect();
        let permit = Arc::clone(&self.trials).acquire_owned().await.map_err(|_| stopping())?;
        let (tried, ledgers) = (Arc::clone(&signed), Arc::clone(&self.ledgers));
        let directory = self.ledgers.directory();
        let parts = tokio::task::spawn_blocking(move || {
            // Hold the permit until the simulation ends, even if the client disconnects.
            let _permit = permit;
            let (rules, clock) = ((&ledgers.genesis, &*directory), &ledgers.shared.clock);
            let part =
                |group| ledgers.read_current(group, |store| try_in(group, store, rules, &tried, clock));
            groups.into_iter().map(part).collect()
        });
        let parts: Result<Vec<PartAt>, RpcError> = parts.await.map_err(|_| stopping())?;
        let parts = parts?;
        let is_held = |key: &Key| {
            parts.iter().any(|(group, point, _)| {
                *group == self.ledgers.group_of(key) && self.ledgers.holds(*point, slot_of(key))
            })
        };
        if !keys(&signed.transaction).all(|key| is_held(&key)) {
            return Err(slot_moving());
        }
        self.simulation(&signed, parts)
    }

    /// Applies the stateless checks of a submission: the chain id and, if present, the signature.
    fn check_trial(&self, trial: Trial) -> Result<SignedTransaction, RpcError> {
        match trial {
            Trial::Unsigned(transaction) if transaction.chain != self.ledgers.chain => {
                Err(refused(Refused::WrongChain))
            }
            // Execution ignores the signature, so a placeholder suffices.
            Trial::Unsigned(transaction) => {
                Ok(SignedTransaction { transaction, signature: Signature([0; 64]) })
            }
            Trial::Signed(signed) if signed.transaction.chain != self.ledgers.chain => {
                Err(refused(Refused::WrongChain))
            }
            Trial::Signed(signed) => {
                let is_signed =
                    learn_together(Scheme::Ed25519, self.signatures.as_ref(), &[&signed.clone().into()]);
                if is_signed { Ok(signed) } else { Err(refused(Refused::BadSignature)) }
            }
        }
    }

    fn simulation(&self, signed: &SignedTransaction, parts: Vec<PartAt>) -> Result<SimulationView, RpcError> {
        let (mut outcomes, mut writes, mut locked) = (BTreeMap::new(), Vec::new(), Vec::new());
        let mut at = Vec::with_capacity(parts.len());
        for (group, point, part) in parts {
            at.push(point);
            locked.extend(part.locked.iter().map(|lock| locked_view(group, lock)));
            if let PartOutcome::Applied { writes: changed, .. } = &part.outcome {
                writes.extend(changed.iter().map(|change| write_view(group, change)));
            }
            outcomes.insert(group, part.outcome);
        }
        // Its receipt stays with the shard that owned its first key then.
        let simulated =
            match self.ledgers.directory().has_moves() && self.tracker.traced(&signed.id()).is_some() {
                true => Simulated::Repeated,
                false => put_together(&signed.transaction, |key| self.ledgers.group_of(key), outcomes),
            };
        let (status, result) = outcome_view(simulated)?;
        if status != SimulatedState::Committed {
            writes.clear();
        }
        Ok(SimulationView { tx_id: signed.id(), status, result, writes, locked, at })
    }
}

/// Simulates one group's part of a transaction as if in a block proposed now.
fn try_in(
    group: GroupId,
    store: &LedgerStore,
    (genesis, directory): (&Genesis, &Directory),
    signed: &SignedTransaction,
    clock: &Clock,
) -> Result<PartAt, RpcError> {
    let snapshot = store.snapshot();
    let tip = snapshot.tip().ok_or_else(not_started)?;
    let tip = store.header(tip).ok_or_else(|| RpcError::internal("the latest block has no header"))?;
    let time_ms = clock.wall_ms().max(tip.time_ms.saturating_add(1));
    let part = try_part_under(&snapshot, (genesis, Some(directory)), &tip, time_ms, signed);
    let part = part.map_err(|error| RpcError::internal(error.to_string()))?;
    Ok((group, ReadPoint { group, height: tip.height, block_id: tip.id() }, part))
}

fn outcome_view(simulated: Simulated) -> Result<(SimulatedState, TransactionResult), RpcError> {
    let because =
        |reason: &str| TransactionResult { reason: Some(reason.into()), ..TransactionResult::default() };
    match simulated {
        Simulated::Ends(outcome) => Ok(match ended(outcome) {
            (TransactionState::Committed, result) => (SimulatedState::Committed, result),
            (TransactionState::Aborted, result) => (SimulatedState::Aborted, result),
            (_, result) => (SimulatedState::Failed, result),
        }),
        Simulated::Waits(_, Stopped::Key(_) | Stopped::Lock(_)) => {
            Ok((SimulatedState::Deferred, because("LOCKED")))
        }
        Simulated::Waits(_, Stopped::Moving) => Err(slot_moving()),
        Simulated::Waits(..) => Ok((SimulatedState::Deferred, because("NO_ROOM"))),
        Simulated::Repeated => Ok((SimulatedState::Repeated, TransactionResult::default())),
        Simulated::Expired => Err(RpcError::rejected(
            Rejection::Expired,
            "it expires before the next block; only tx_submit can tell whether it has already run",
        )),
        Simulated::ExpiryTooFar(latest) => Err(RpcError::rejected(
            Rejection::ExpiryTooFar,
            format!("expiresAtMs may be at most {latest} now (maxTxLifetimeMs of genesis)"),
        )),
    }
}

fn write_view(group: GroupId, (key, entry): &(Key, Option<Entry>)) -> WriteView {
    let value = entry.as_ref().map(|entry| value_view(&entry.value));
    WriteView {
        key: Blob::from(key.0.clone()),
        value,
        group,
        encoding: None,
        expires_at_ms: entry.as_ref().and_then(Entry::expires_at_ms),
    }
}

fn locked_view(group: GroupId, (key, id): &(Key, TxId)) -> LockedKeyView {
    LockedKeyView { key: Blob::from(key.0.clone()), tx_id: *id, group, encoding: None }
}

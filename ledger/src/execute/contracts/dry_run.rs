//! Contracts on a state that they cannot change: queries, and estimates of fuel and withdrawals. Both ignore locks.

use super::{Contracts, Data, demand, failure};
use crate::execute::fuel::Fuel;
use crate::execute::{Overlay, StateView};
use crate::model::faults::Planted;
use crate::model::value::Version;
use std::collections::BTreeMap;
use witan_types::contract::{CallCause, CallFailure, CallResult, MAX_FUEL, data_key, descriptor_key};
use witan_types::{Account, GroupId, Key, Op, Transaction};
use witan_wasm::{CodeCache, Completion, Entry, Invocation, Trap};

/// The fuel that an estimate adds to each op, besides a quarter of what it used, because the state may change.
const MARGIN_FUEL: u64 = 10_000;

/// A read-only call of a method.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Query {
    /// The contract.
    pub contract: Account,
    /// The method.
    pub method: String,
    /// Its input.
    pub input: Vec<u8>,
    /// The account that the contract sees as the signer. It is not authenticated.
    pub signer: Account,
    /// The time that the contract sees; Unix milliseconds.
    pub time_ms: u64,
}

/// Runs a query with the fuel of a whole transaction.
///
/// # Errors
/// If the method fails, or tries to write, pay or emit.
pub fn query(view: &dyn StateView, cache: &CodeCache, query: &Query) -> Result<CallResult, CallFailure> {
    let &Query { contract, ref method, ref input, signer, time_ms } = query;
    let ops = [Op::Call {
        contract,
        method: method.clone(),
        input: input.clone(),
        fuel: MAX_FUEL,
        deposit: 0,
        withdraw: 0,
    }];
    let (overlay, planted) = (&mut Overlay::new(view), Planted::default());
    let mut contracts = Contracts { overlay, cache, signer, ops: &ops, now_ms: time_ms, planted };
    let mut run = || -> Result<Completion, Trap> {
        let descriptor = contracts.descriptor(&contract).ok_or(CallCause::NoContract)?;
        let program = contracts.load(&contract, descriptor.code_hash, &mut true)?;
        let invocation =
            Invocation { input, ..contracts.invocation(contract, Entry::Query(method), 0, MAX_FUEL) };
        program
            .invoke(invocation, &mut Data { overlay: contracts.overlay, prefix: &data_key(&contract, b"") })
    };
    let Completion { fuel_used, output, .. } = run().map_err(|trap| failure(0, trap))?;
    Ok(CallResult { fuel_used, output, ..CallResult::default() })
}

/// The values to declare in a contract op.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Estimate {
    /// The op's index in the transaction.
    pub op: usize,
    /// The fuel to declare.
    pub fuel: u64,
    /// The fuel that the op used and the amount that it paid. `None` if it failed or did not run.
    pub measured: Option<(u64, u128)>,
    /// Its failure.
    pub failure: Option<CallFailure>,
}

/// Runs a transaction's contract ops whatever fuel and withdrawals they declare, and returns an estimate for each. It
/// skips the contracts that `view` lacks, for which `shard_of` returns `None`, and stops at the first failure. Ops without a
/// measurement share the fuel that the others leave.
pub fn estimate(
    view: &dyn StateView,
    shard_of: impl Fn(&Account) -> Option<GroupId>,
    cache: &CodeCache,
    transaction: &Transaction,
    time_ms: u64,
) -> Vec<Estimate> {
    let Transaction { signer, ops, .. } = transaction;
    let (overlay, planted) = (&mut Overlay::new(view), Planted::default());
    let excess = excess_code(overlay, &shard_of, transaction);
    let mut contracts = Contracts { overlay, cache, signer: *signer, ops, now_ms: time_ms, planted };
    let (mut estimates, mut left, mut has_failed) = (Vec::new(), MAX_FUEL, false);
    for (index, op) in ops.iter().enumerate() {
        let Some(contract) = op.contract(signer) else { continue };
        let mut estimate = Estimate { op: index, fuel: 0, measured: None, failure: None };
        if !has_failed && shard_of(&contract).is_some() {
            let excess = excess.filter(|it| usize::from(it.op) == index);
            match excess.map_or_else(|| contracts.run(index, op, left), Err) {
                Ok((effect, paid)) => {
                    contracts.overlay.write_bytes(&effect.writes, Version::default());
                    (estimate.fuel, estimate.measured) =
                        (effect.result.fuel_used, Some((effect.result.fuel_used, paid)));
                    left -= estimate.fuel;
                }
                Err(failure) => (estimate.failure, has_failed) = (Some(failure), true),
            }
        }
        estimates.push(estimate);
    }
    share_rest(&mut estimates, left);
    estimates
}

/// The failure of the first op that exceeds the code which a transaction may load in its shard.
fn excess_code(
    overlay: &mut Overlay<'_>,
    shard_of: impl Fn(&Account) -> Option<GroupId>,
    transaction: &Transaction,
) -> Option<CallFailure> {
    let mut parts = BTreeMap::<GroupId, Vec<Key>>::new();
    for contract in transaction.ops.iter().filter_map(|op| op.contract(&transaction.signer)) {
        if let Some(shard) = shard_of(&contract) {
            parts.entry(shard).or_default().push(descriptor_key(&contract));
        }
    }
    let excess =
        |keys: &Vec<Key>| demand(overlay, &Fuel::default(), transaction, |key| keys.contains(key)).err();
    parts.values().filter_map(excess).min_by_key(|failure| failure.op)
}

/// Gives each measured op its margin, within an even share of the fuel that is left, and the others all the rest.
fn share_rest(estimates: &mut [Estimate], mut left: u64) {
    let share = left / estimates.len().max(1) as u64;
    for estimate in estimates.iter_mut().filter(|it| it.measured.is_some()) {
        let margin = share.min(MARGIN_FUEL + estimate.fuel / 4);
        (estimate.fuel, left) = (estimate.fuel + margin, left - margin);
    }
    let unmeasured = estimates.iter().filter(|it| it.measured.is_none()).count() as u64;
    estimates.iter_mut().filter(|it| it.measured.is_none()).for_each(|it| it.fuel = left / unmeasured);
}

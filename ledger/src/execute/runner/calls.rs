//! The contract ops of a part: their share of the block's fuel, and their writes and results.

use super::{Part, Runner, Stop};
use crate::execute::contracts::{self, Contracts};
use crate::execute::fuel::Demand;
use crate::model::effects::Effects;
use crate::model::value::{Entry, FailureReason, Read, Value, Version};
use witan_types::contract::{CallFailure, descriptor_key, result_key};
use witan_types::{Key, Op, Transaction, Wire as _};

/// The source of the effects of a part's contract ops.
pub(in crate::execute) enum Calls<'a> {
    /// The contracts run, and their effects are collected here.
    Run(&'a mut Effects),
    /// They ran when the part was prepared, with these effects if it has contract ops.
    Replay(Option<&'a Effects>),
}

impl Runner<'_, '_> {
    fn demand(&mut self, transaction: &Transaction, part: Part<'_>) -> Result<Demand, CallFailure> {
        let is_here = |key: &Key| part.contains(self.ownership, key);
        contracts::demand(&mut self.block.overlay, &self.block.fuel, transaction, is_here)
    }

    /// Whether the block has the fuel for a part. One that fails before any contract runs needs none.
    pub(in crate::execute) fn has_fuel_for(&mut self, transaction: &Transaction, part: Part<'_>) -> bool {
        !transaction.has_contract_ops()
            || transaction.check_form().is_err()
            || self
                .demand(transaction, part)
                .map_or(true, |it| self.block.fuel.has_room(&transaction.signer, it.fuel))
    }

    pub(super) fn charge_fuel(&mut self, transaction: &Transaction, part: Part<'_>) -> Result<(), Stop> {
        if transaction.has_contract_ops() {
            let demand = self.demand(transaction, part).map_err(Stop::CallFailed)?;
            self.charge_load(transaction, demand.load);
            self.block.fuel.charge(transaction.signer, demand);
        }
        Ok(())
    }

    /// Makes a contract op's writes and returns its result, if `version_of` gives its keys a version.
    pub(super) fn apply_call(
        &mut self,
        transaction: &Transaction,
        (index, op): (usize, &Op),
        calls: &mut Calls<'_>,
        version_of: &impl Fn(&Key) -> Option<Version>,
    ) -> Result<Option<Read>, Stop> {
        let Transaction { signer, ops, .. } = transaction;
        let Some(contract) = op.contract(signer) else { return Ok(None) };
        let Some(version) = version_of(&descriptor_key(&contract)) else { return Ok(None) };
        let (overlay, cache, now_ms) = (&mut self.block.overlay, &self.block.code, self.block.now_ms);
        let effect = match calls {
            Calls::Run(effects) => {
                let mut contracts =
                    Contracts { overlay, cache, signer: *signer, ops, now_ms, planted: self.group.planted };
                effects.0.push(contracts.execute(index, op).map_err(Stop::CallFailed)?);
                effects.0.last()
            }
            Calls::Replay(effects) => {
                effects.and_then(|it| it.0.iter().find(|it| usize::from(it.op) == index))
            }
        };
        let effect = effect.ok_or(FailureReason::CallFailed)?;
        self.block.overlay.write_bytes(&effect.writes, version);
        let entry = Entry { value: Value::Bytes(effect.result.encode()), version: Version::default() };
        Ok(Some(Read { key: result_key(&contract), entry: Some(entry) }))
    }
}

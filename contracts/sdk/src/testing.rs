//! Runs contracts natively, for `cargo test`.
//!
//! The [`Host`] follows the ledger's rules for signers, time, balances, atomicity and sizes. It has no fuel and no limit on
//! memory or stack, and a `static` keeps its value between calls, so try a contract on a local network too.

mod failure;
mod state;
pub(crate) mod sys;

pub use failure::{Cause, Failure};

use crate::codec::{decode, encode};
use crate::{Account, Call, Op};
use borsh::{BorshDeserialize, BorshSerialize};
use state::{Contract, State};
use std::vec::Vec;
use sys::Frame;

const MAX_CALLS: usize = 8;
const MAX_INPUT_BYTES: usize = 64 * 1024;
const MAX_TRANSACTION_BYTES: usize = 128 * 1024;

/// A contract's methods by name. [`export!`](crate::export!) defines one, called `CONTRACT`.
#[derive(Clone, Copy, Debug)]
pub struct Code(pub &'static [(&'static str, fn())]);

/// The result of an op that succeeded.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Outcome {
    /// The encoded output.
    pub output: Vec<u8>,
    /// The encoded events, in order.
    pub events: Vec<Vec<u8>>,
    /// The sum of the contract's payments to the signer.
    pub paid: u128,
}

impl Outcome {
    /// Decodes the output.
    ///
    /// # Panics
    /// If it is not a `T`.
    #[track_caller]
    pub fn output<T: BorshDeserialize>(&self) -> T {
        decode(&self.output).expect("the output has another type")
    }

    /// Decodes the events.
    ///
    /// # Panics
    /// If one is not a `T`.
    #[track_caller]
    pub fn events<T: BorshDeserialize>(&self) -> Vec<T> {
        self.events
            .iter()
            .map(|event| decode(event))
            .collect::<Option<_>>()
            .expect("an event has another type")
    }
}

/// How a transaction's calls run.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Declared,
    /// Each call withdraws what it pays, as after a client's estimate.
    Estimated,
    Query,
}

/// A ledger in memory. Pass a method's arguments as one value: `&()` for none, and a tuple for several.
#[derive(Clone, Debug, Default)]
pub struct Host {
    state: State,
    time_ms: u64,
}

impl Host {
    /// An empty ledger at time 0.
    pub fn new() -> Host {
        Host::default()
    }

    /// Sets the block time, in Unix milliseconds.
    pub fn set_time_ms(&mut self, time_ms: u64) {
        self.time_ms = time_ms;
    }

    /// Sets a native balance.
    pub fn set_balance(&mut self, account: Account, balance: u128) {
        self.state.balances.insert(account, balance);
    }

    /// The native balance of a signer or a contract.
    pub fn balance(&self, account: Account) -> u128 {
        self.state.balance(account)
    }

    /// The encoded value of a key in a contract's storage.
    pub fn stored(&self, contract: Account, key: &[u8]) -> Option<&[u8]> {
        self.state.contracts.get(&contract)?.storage.get(key).map(Vec::as_slice)
    }

    /// Deploys a contract, runs its `_init`, and returns its address, which differs from the one on a network.
    ///
    /// # Errors
    /// If `_init` fails, or there are arguments but no `_init`.
    pub fn deploy(
        &mut self,
        signer: Account,
        code: Code,
        arguments: &impl BorshSerialize,
    ) -> Result<Account, Failure> {
        let mut address = Account([0xc0; 32]);
        address.0[..8].copy_from_slice(&(self.state.contracts.len() as u64).to_le_bytes());
        self.atomically(|host| {
            host.state.contracts.insert(address, Contract::new(code, signer));
            host.run_hook(signer, &Call::new(address, "_init", arguments)).map(|_| address)
        })
    }

    /// Replaces a contract's code, and runs the new `_migrate`. The admin is the account that deployed it.
    ///
    /// # Errors
    /// If the signer is not the admin, `_migrate` fails, or there are arguments but no `_migrate`.
    pub fn upgrade(
        &mut self,
        signer: Account,
        contract: Account,
        code: Code,
        arguments: &impl BorshSerialize,
    ) -> Result<Outcome, Failure> {
        self.atomically(|host| {
            let deployed = host.state.contract(contract)?;
            if deployed.admin != signer {
                return Err(Cause::NotAdmin.into());
            }
            deployed.code = code;
            host.run_hook(signer, &Call::new(contract, "_migrate", arguments))
        })
    }

    /// Calls a method in a transaction of its own, and withdraws whatever it pays.
    ///
    /// # Errors
    /// If the call fails. Nothing changes then.
    pub fn call(
        &mut self,
        signer: Account,
        contract: Account,
        method: &str,
        arguments: &impl BorshSerialize,
    ) -> Result<Outcome, Failure> {
        self.submit(signer, Call::new(contract, method, arguments))
    }

    /// Like [`call`](Host::call), for a call with a deposit: `Call { deposit: 5, ..Call::new(...) }`.
    ///
    /// # Errors
    /// If the call fails. Nothing changes then.
    pub fn submit(&mut self, signer: Account, call: Call) -> Result<Outcome, Failure> {
        let mut outcomes = self.atomically(|host| host.run_ops(signer, &[call.into()], Mode::Estimated))?;
        Ok(outcomes.remove(0))
    }

    /// Runs several ops as one transaction, and returns an outcome for each. A call must declare its `withdraw`.
    ///
    /// # Errors
    /// If any op fails. Nothing changes then.
    pub fn transact(&mut self, signer: Account, ops: &[Op]) -> Result<Vec<Outcome>, Failure> {
        self.atomically(|host| host.run_ops(signer, ops, Mode::Declared))
    }

    /// Runs a method without a transaction, and decodes its output. The signer is all zeros.
    ///
    /// # Errors
    /// If the method fails, or tries to write, pay or emit.
    ///
    /// # Panics
    /// If the output is not a `T`.
    #[track_caller]
    pub fn query<T: BorshDeserialize>(
        &self,
        contract: Account,
        method: &str,
        arguments: &impl BorshSerialize,
    ) -> Result<T, Failure> {
        let ops = [Call::new(contract, method, arguments).into()];
        Ok(self.clone().run_ops(Account([0; 32]), &ops, Mode::Query)?.remove(0).output())
    }

    fn atomically<T>(&mut self, change: impl FnOnce(&mut Host) -> Result<T, Failure>) -> Result<T, Failure> {
        let before = self.state.clone();
        change(self).inspect_err(|_| self.state = before)
    }

    fn run_ops(&mut self, signer: Account, ops: &[Op], mode: Mode) -> Result<Vec<Outcome>, Failure> {
        let encoded: Vec<Vec<u8>> = ops.iter().map(sys::encode_op).collect();
        let calls = ops.iter().filter(|op| matches!(op, Op::Call(_))).count();
        if calls > MAX_CALLS || encoded.iter().map(Vec::len).sum::<usize>() > MAX_TRANSACTION_BYTES {
            return Err(Cause::LimitExceeded.into());
        }
        let mut run = |index: u32, op: &Op| match op {
            Op::Call(call) => {
                let frame = self.frame(signer, call, index, encoded.clone())?;
                self.run_call(signer, call, frame, mode)
            }
            Op::Transfer { to, amount } => {
                self.state.transfer(signer, *to, *amount).map(|()| Outcome::default())
            }
            Op::Other => Ok(Outcome::default()),
        };
        (0..).zip(ops).map(|(index, op)| run(index, op).map_err(|cause| Failure::at(index, cause))).collect()
    }

    fn run_call(&mut self, signer: Account, call: &Call, frame: Frame, mode: Mode) -> Result<Outcome, Cause> {
        if call.method.starts_with(b"_") {
            return Err(Cause::NoMethod);
        }
        self.state.transfer(signer, call.contract, call.deposit)?;
        let frame = Frame { is_query: mode == Mode::Query, ..frame };
        let outcome = self.state.contract(call.contract)?.invoke(&call.method, frame)?;
        if mode == Mode::Declared && outcome.paid != call.withdraw {
            return Err(Cause::WrongWithdrawal);
        }
        self.state.transfer(call.contract, signer, outcome.paid)?;
        Ok(outcome)
    }

    fn run_hook(&mut self, signer: Account, call: &Call) -> Result<Outcome, Failure> {
        let frame = self.frame(signer, call, 0, [sys::encode_op(&Op::Other)].into())?;
        match self.state.contract(call.contract)?.invoke(&call.method, frame) {
            Err(Cause::NoMethod) if call.input.is_empty() => Ok(Outcome::default()),
            // A deploy or an upgrade cannot declare a withdrawal.
            Ok(outcome) if outcome.paid != 0 => Err(Cause::WrongWithdrawal.into()),
            result => Ok(result?),
        }
    }

    fn frame(&self, signer: Account, call: &Call, index: u32, ops: Vec<Vec<u8>>) -> Result<Frame, Cause> {
        if call.input.len() > MAX_INPUT_BYTES {
            return Err(Cause::LimitExceeded);
        }
        let context = encode(&(signer, call.contract, self.time_ms, call.deposit, index));
        Ok(Frame { context, input: call.input.clone(), ops, ..Frame::default() })
    }
}

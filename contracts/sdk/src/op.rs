//! The ops of a transaction, as a contract sees them.

use crate::Account;
use crate::codec::{decode, encode};
use alloc::vec::Vec;
use borsh::{BorshDeserialize, BorshSerialize};

pub(crate) const TRANSFER_TAG: u8 = 4;
pub(crate) const CALL_TAG: u8 = 12;

/// An op of a transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Op {
    /// A transfer of native balance from the signer.
    Transfer {
        /// The recipient.
        to: Account,
        /// The amount.
        amount: u128,
    },
    /// A call of a contract.
    Call(Call),
    /// Any other op.
    Other,
}

impl Op {
    /// Decodes an op in the ledger's encoding.
    pub fn decode(bytes: &[u8]) -> Option<Op> {
        match bytes.split_first()? {
            (&TRANSFER_TAG, fields) => decode(fields).map(|(to, amount)| Op::Transfer { to, amount }),
            (&CALL_TAG, fields) => {
                let (contract, method, input, _fuel, deposit, withdraw): (_, _, _, u64, _, _) =
                    decode(fields)?;
                Some(Op::Call(Call { contract, method, input, deposit, withdraw }))
            }
            _ => Some(Op::Other),
        }
    }

    /// The call, if it is one.
    pub fn into_call(self) -> Option<Call> {
        if let Op::Call(call) = self { Some(call) } else { None }
    }

    /// Whether it calls this method of this contract with exactly these arguments.
    pub fn is_call(&self, contract: Account, method: &str, arguments: &impl BorshSerialize) -> bool {
        matches!(self, Op::Call(call)
            if call.contract == contract && call.method == method.as_bytes() && call.input == encode(arguments))
    }
}

/// A call of a contract's method.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Call {
    /// The contract.
    pub contract: Account,
    /// The method's name. It is ASCII; a `String` would add a UTF-8 validator to the contract.
    pub method: Vec<u8>,
    /// The encoded arguments.
    pub input: Vec<u8>,
    /// The amount that moves from the signer to the contract.
    pub deposit: u128,
    /// The amount that moves from the contract to the signer.
    pub withdraw: u128,
}

impl Call {
    /// A call that moves no balance. Pass several arguments as a tuple.
    pub fn new(contract: Account, method: &str, arguments: &impl BorshSerialize) -> Call {
        Call { contract, method: method.into(), input: encode(arguments), deposit: 0, withdraw: 0 }
    }

    /// The arguments, if the whole input decodes as a `T`.
    pub fn arguments<T: BorshDeserialize>(&self) -> Option<T> {
        decode(&self.input)
    }
}

impl From<Call> for Op {
    fn from(call: Call) -> Op {
        Op::Call(call)
    }
}

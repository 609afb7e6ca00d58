//! Which keys a transaction locks, and in which mode.

use crate::model::transaction::{payments, returned_key};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use std::num::NonZeroU128;
use witan_types::contract::{descriptor_key, descriptor_key_of};
use witan_types::{Check, Key, Op, Transaction};

/// What an add does to a counter or balance. Each change has one form, so each lock table has one encoding.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Delta {
    /// Adds this much; 0 changes nothing.
    Up(u128),
    /// Takes this much away.
    Down(NonZeroU128),
}

impl Delta {
    /// Changes nothing.
    pub const ZERO: Delta = Delta::Up(0);

    /// Takes `amount` away.
    pub fn down(amount: u128) -> Delta {
        NonZeroU128::new(amount).map_or(Delta::ZERO, Delta::Down)
    }

    /// Both changes as one; `None` if its size is above `u128::MAX`.
    pub fn plus(self, other: Delta) -> Option<Delta> {
        match (self, other) {
            (Delta::Up(one), Delta::Up(two)) => one.checked_add(two).map(Delta::Up),
            (Delta::Down(one), Delta::Down(two)) => one.checked_add(two.get()).map(Delta::Down),
            (Delta::Up(up), Delta::Down(down)) | (Delta::Down(down), Delta::Up(up)) => {
                Some(up.checked_sub(down.get()).map_or_else(|| Delta::down(down.get() - up), Delta::Up))
            }
        }
    }
}

impl From<i128> for Delta {
    fn from(delta: i128) -> Delta {
        if delta < 0 { Delta::down(delta.unsigned_abs()) } else { Delta::Up(delta.unsigned_abs()) }
    }
}

/// How a transaction uses a key, and so what others may do with it until the decision.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Mode {
    /// Needs its value to stay unchanged.
    Read,
    /// Sets its value, or both reads and changes it.
    Write,
    /// Changes a counter or balance without looking at it, in one direction: with steps in both, the way to the sum could
    /// leave the range although the sum does not, so such a transaction writes.
    Add(Delta),
    /// A single add whose result must stay within bounds.
    BoundedAdd {
        /// The change.
        delta: Delta,
        /// The lowest permitted result.
        min: i128,
        /// The highest permitted result.
        max: i128,
    },
}

impl Mode {
    /// The change, if this is an add.
    pub fn delta(self) -> Option<Delta> {
        match self {
            Mode::Add(delta) | Mode::BoundedAdd { delta, .. } => Some(delta),
            Mode::Read | Mode::Write => None,
        }
    }

    /// Whether two transactions may hold these modes on one key. Two adds also need room for their reservations.
    pub fn is_compatible(self, other: Mode) -> bool {
        (self, other) == (Mode::Read, Mode::Read) || (self.delta().is_some() && other.delta().is_some())
    }
}

/// The deltas on a key overflow any counter or balance, whatever its value, so the transaction fails.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the transaction's deltas on key {key:?} overflow")]
pub struct DeltaOverflow {
    /// Which key.
    pub key: Key,
}

/// Everything that a transaction does with one key.
struct Uses {
    reads: bool,
    writes: bool,
    rises: bool,
    falls: bool,
    /// The sum of its adds; `None` once it overflowed.
    sum: Option<Delta>,
    /// The mode of its bounded add, which holds only if that is its sole use of the key.
    bounded: Option<Mode>,
}

impl Uses {
    fn add(&mut self, delta: Delta) {
        match delta {
            Delta::Up(_) => self.rises = true,
            Delta::Down(_) => self.falls = true,
        }
        // In order, as execution adds: a step that overflows here overflows there too, from any value.
        self.sum = self.sum.and_then(|sum| sum.plus(delta));
    }

    /// The strongest mode that it takes; `None` if the sum counts and overflowed.
    fn mode(&self) -> Option<Mode> {
        match (self.rises, self.falls) {
            _ if self.writes => Some(Mode::Write),
            (false, false) if !self.reads && self.bounded.is_some() => self.bounded,
            _ if self.bounded.is_some() => Some(Mode::Write),
            (false, false) => Some(Mode::Read),
            (true, true) => Some(Mode::Write),
            _ if self.reads => Some(Mode::Write),
            _ => self.sum.map(Mode::Add),
        }
    }
}

#[derive(Default)]
struct Collector(BTreeMap<Key, Uses>);

impl Collector {
    fn of(&mut self, key: Key) -> &mut Uses {
        let unused = || Uses {
            reads: false,
            writes: false,
            rises: false,
            falls: false,
            sum: Some(Delta::ZERO),
            bounded: None,
        };
        self.0.entry(key).or_insert_with(unused)
    }

    fn check(&mut self, check: &Check) {
        self.of(check.key().into_owned()).reads = true;
    }

    fn op(&mut self, transaction: &Transaction, op: &Op) {
        match op {
            Op::Get { key } => self.of(key.clone()).reads = true,
            Op::Put { key, .. }
            | Op::Delete { key }
            | Op::Append { key, .. }
            | Op::PutExpiring { key, .. }
            | Op::Renew { key, .. } => {
                self.of(key.clone()).writes = true;
            }
            Op::Add { key, delta } => self.of(key.clone()).add(Delta::from(*delta)),
            &Op::AddBounded { ref key, delta, min, max } => {
                let uses = self.of(key.clone());
                uses.writes |=
                    uses.bounded.replace(Mode::BoundedAdd { delta: delta.into(), min, max }).is_some();
            }
            Op::Transfer { to, amount } => {
                self.of(Key::balance_of(&transaction.signer)).add(Delta::down(*amount));
                self.of(Key::balance_of(to)).add(Delta::Up(*amount));
            }
            Op::Approve { .. } => {}
            Op::Force { key, .. } => {
                for key in descriptor_key_of(key).into_iter().chain([key.clone()]) {
                    self.of(key).writes = true;
                }
            }
            Op::ForceContract { contract, .. } => self.of(descriptor_key(contract)).writes = true,
            Op::Deploy { .. } | Op::Upgrade { .. } | Op::Call { .. } => {
                if let Some(descriptor) = returned_key(transaction, op) {
                    self.of(descriptor.into_owned()).writes = true;
                }
                for (from, to, amount) in payments(&transaction.signer, op) {
                    self.of(Key::balance_of(from)).add(Delta::down(amount));
                    self.of(Key::balance_of(to)).add(Delta::Up(amount));
                }
            }
        }
    }
}

/// Every key that a transaction uses, with the strongest mode it uses it in: write before all; read with add is write, and
/// so are adds in both directions.
///
/// # Errors
/// If the deltas on a key that the transaction only adds to overflow: it then fails on every value.
pub fn modes_of(transaction: &Transaction) -> Result<BTreeMap<Key, Mode>, DeltaOverflow> {
    let mut collector = Collector::default();
    transaction.conditions().for_each(|check| collector.check(check));
    transaction.ops.iter().for_each(|op| collector.op(transaction, op));
    let mode = |(key, uses): (Key, Uses)| match uses.mode() {
        Some(mode) => Ok((key, mode)),
        None => Err(DeltaOverflow { key }),
    };
    collector.0.into_iter().map(mode).collect()
}

//! The work that waits in a mempool, by source.

use super::Origin;
use crate::cost::{BYTE_WEIGHT, Cost};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::{Add, Sub};
use witan_types::IdentifiedTransaction;

/// An amount of work. Small transactions are limited by their number, and others by their size. Arithmetic saturates.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Load {
    /// The number of transactions.
    pub count: u64,
    /// Their size. Fuel and reads count as the bytes that would take the same share of a block.
    pub bytes: u64,
}

impl Load {
    /// The load of a transaction whose fuel and reads are not estimated.
    pub fn of(tx: &IdentifiedTransaction) -> Load {
        Cost::minimum(tx).into()
    }

    /// Whether both parts are below those of `limit`.
    pub fn is_below(self, limit: Load) -> bool {
        self.count < limit.count && self.bytes < limit.bytes
    }

    /// Multiplies both parts by a fraction. A denominator of 0 counts as 1.
    #[must_use]
    pub fn scaled(self, numerator: u128, denominator: u128) -> Load {
        let scale = |part: u64| {
            u64::try_from(numerator.saturating_mul(part.into()) / denominator.max(1)).unwrap_or(u64::MAX)
        };
        Load { count: scale(self.count), bytes: scale(self.bytes) }
    }

    /// The larger of each part.
    #[must_use]
    pub fn at_least(self, other: Load) -> Load {
        self + (other - self)
    }
}

impl From<Cost> for Load {
    fn from(cost: Cost) -> Load {
        Load { count: 1, bytes: (cost.weight() / BYTE_WEIGHT) as u64 }
    }
}

impl Add for Load {
    type Output = Load;

    fn add(self, other: Load) -> Load {
        Load { count: self.count.saturating_add(other.count), bytes: self.bytes.saturating_add(other.bytes) }
    }
}

impl Sub for Load {
    type Output = Load;

    fn sub(self, other: Load) -> Load {
        Load { count: self.count.saturating_sub(other.count), bytes: self.bytes.saturating_sub(other.bytes) }
    }
}

/// Loads by source. A client has an entry only while it has transactions.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Loads {
    by_client: BTreeMap<IpAddr, Load>,
    clients: Load,
    others: Load,
}

impl Loads {
    /// Adds to a source's load.
    pub fn add(&mut self, origin: Origin, load: Load) {
        self.update(origin, |held| held + load);
    }

    /// Reverses [`Loads::add`].
    pub fn remove(&mut self, origin: Origin, load: Load) {
        self.update(origin, |held| held - load);
    }

    fn update(&mut self, origin: Origin, change: impl Fn(Load) -> Load) {
        let Origin::Client(client) = origin else {
            self.others = change(self.others);
            return;
        };
        self.clients = change(self.clients);
        let held = self.by_client.entry(client).or_default();
        *held = change(*held);
        if held.count == 0 {
            self.by_client.remove(&client);
        }
    }

    /// The load of one client.
    pub fn of_client(&self, client: IpAddr) -> Load {
        self.by_client.get(&client).copied().unwrap_or_default()
    }

    /// Each client that has a load.
    pub fn by_client(&self) -> impl Iterator<Item = (IpAddr, Load)> {
        self.by_client.iter().map(|(client, load)| (*client, *load))
    }

    /// The number of clients with a load, other than this one.
    pub fn clients_beside(&self, client: IpAddr) -> usize {
        self.by_client.len() - usize::from(self.by_client.contains_key(&client))
    }

    /// The load of all this node's clients.
    pub fn clients(&self) -> Load {
        self.clients
    }

    /// The load of peers and of the node itself.
    pub fn others(&self) -> Load {
        self.others
    }
}

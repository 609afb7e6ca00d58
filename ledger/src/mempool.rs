//! The mempool: a bounded set of transactions that wait for a block, and share blocks fairly when they do not all fit.

mod load;
mod retry;
mod rotation;
mod selection;
mod shares;
#[cfg(test)]
mod tests;

pub use load::{Load, Loads};
pub use selection::Wanted;
pub use shares::Origin;

use crate::cost::Cost;
use shares::Shares;
use std::collections::{BTreeMap, BTreeSet};
use witan_types::batch::MAX_BATCH_TRANSACTIONS;
use witan_types::{Account, GroupId, Height, IdentifiedTransaction, Key, Lookup, TxId};

/// The most transactions that wait, unless configured otherwise.
pub const DEFAULT_MAX_TRANSACTIONS: usize = 50_000;
/// The most bytes of transactions that wait, unless configured otherwise.
pub const DEFAULT_MAX_BYTES: usize = 64 * 1024 * 1024;
/// The most transactions of one signer that wait, unless configured otherwise.
pub const DEFAULT_MAX_PER_SIGNER: usize = 20_000;

/// The bounds of a mempool.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The most transactions.
    pub max_transactions: usize,
    /// The most bytes of all transactions together.
    pub max_bytes: usize,
    /// The most transactions of one signer.
    pub max_per_signer: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Limits {
            max_transactions: DEFAULT_MAX_TRANSACTIONS,
            max_bytes: DEFAULT_MAX_BYTES,
            max_per_signer: DEFAULT_MAX_PER_SIGNER,
        }
    }
}

/// The obstacle on which a transaction is parked.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Parked {
    /// It would lock this key, which another transaction holds or claims.
    Lock(Key),
    /// Another transaction holds this key. This one is single-shard, and needs no lock.
    Key(Key),
    /// The channel to this group is full.
    Group(GroupId),
    /// Its own group has no room for it until others have ended.
    Room,
    /// Blocks had no room for it, or for an earlier one of its signer. It waits until this block time; Unix milliseconds.
    Backoff(u64),
    /// A move has paused one of its slots.
    Moving,
    /// It would meet the locks of a transaction that goes first.
    Withheld,
}

/// The reason for which a transaction is not admitted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Refusal {
    /// No room for it: too many transactions or bytes.
    #[error("the mempool is full")]
    Full,
    /// Its signer has too many here.
    #[error("the signer has too many transactions in the mempool")]
    SignerFull,
    /// It is here already.
    #[error("the transaction is already in the mempool")]
    Duplicate,
}

/// A transaction that waits.
#[derive(Clone, Debug)]
struct Waiting {
    known: IdentifiedTransaction,
    /// It is in a batch.
    is_batched: bool,
    /// The block that deferred it first.
    deferred_at: Option<Height>,
    origin: Origin,
    cost: Cost,
    /// How many blocks deferred it because they were full.
    full_blocks: u32,
    /// It met a full table or channel, where its position in a block decides whether it gets in.
    lacked_room: bool,
}

/// The order in which the transactions on one obstacle are unparked: by the block that first deferred them, and then by ID.
/// All members agree on it, so none waits for a transaction that the leader does not offer.
type Turn = (Height, TxId);

/// Transactions that wait for a block, in the order of their arrival.
#[derive(Clone, Debug)]
pub struct Mempool {
    limits: Limits,
    bytes: usize,
    next_arrival: u64,
    /// Boxed, because a B-tree shifts its values at every removal.
    by_arrival: BTreeMap<u64, Box<Waiting>>,
    /// How many of them are in a batch.
    batched: usize,
    arrivals: Lookup<TxId, u64>,
    /// When each expires, with the number of its arrival.
    by_expiry: BTreeSet<(u64, u64)>,
    shares: Shares,
    /// The load of those that are not parked.
    loads: Loads,
    /// The block time up to which backoffs have ended; Unix milliseconds.
    block_time_ms: u64,
    /// The obstacle of each parked transaction, by arrival number.
    parked: BTreeMap<u64, Parked>,
    /// The reverse index, for the obstacles that a block has removed.
    parked_by_obstacle: BTreeMap<Parked, BTreeSet<Turn>>,
    /// When each of these expires, with the number of its arrival.
    parked_by_expiry: BTreeSet<(u64, u64)>,
}

impl Mempool {
    /// An empty one.
    pub fn new(limits: Limits) -> Mempool {
        Mempool {
            limits,
            bytes: 0,
            next_arrival: 0,
            by_arrival: BTreeMap::new(),
            batched: 0,
            arrivals: Lookup::default(),
            by_expiry: BTreeSet::new(),
            shares: Shares::default(),
            loads: Loads::default(),
            block_time_ms: 0,
            parked: BTreeMap::new(),
            parked_by_obstacle: BTreeMap::new(),
            parked_by_expiry: BTreeSet::new(),
        }
    }

    /// Admits a transaction at the end of the queue.
    ///
    /// # Errors
    /// If it is a duplicate, or exceeds a limit.
    pub fn add(&mut self, known: IdentifiedTransaction) -> Result<(), Refusal> {
        self.check_bounds(&known)?;
        let cost = Cost::minimum(&known);
        self.insert(known, Origin::Local, cost);
        Ok(())
    }

    /// Takes in a transaction whose source and cost are known. Above [`Limits::unreserved`], only a source or signer that holds
    /// little is admitted, so a flood does not lock others out.
    ///
    /// # Errors
    /// If it is here already, a bound would not hold, or it may not use the reserve.
    pub fn admit(&mut self, known: IdentifiedTransaction, origin: Origin, cost: Cost) -> Result<(), Refusal> {
        self.check_bounds(&known)?;
        let with_it = (self.len() + 1, self.bytes + known.size());
        self.shares.check_reserve(
            self.limits,
            with_it,
            &known.transaction.signer,
            &(cost.class(), origin),
        )?;
        self.insert(known, origin, cost);
        Ok(())
    }

    fn check_bounds(&self, known: &IdentifiedTransaction) -> Result<(), Refusal> {
        let bytes = self.bytes.saturating_add(known.size());
        if self.contains(&known.id()) {
            return Err(Refusal::Duplicate);
        }
        if self.len() >= self.limits.max_transactions || bytes > self.limits.max_bytes {
            return Err(Refusal::Full);
        }
        if self.count_of(&known.transaction.signer) >= self.limits.max_per_signer {
            return Err(Refusal::SignerFull);
        }
        Ok(())
    }

    fn insert(&mut self, known: IdentifiedTransaction, origin: Origin, cost: Cost) {
        let (arrival, signer) = (self.next_arrival, known.transaction.signer);
        self.next_arrival += 1;
        self.bytes += known.size();
        self.loads.add(origin, cost.into());
        let backoff = self.shares.add(signer, origin, cost).backoff_until_ms;
        self.by_expiry.insert((known.transaction.expires_at_ms, arrival));
        self.arrivals.insert(known.id(), arrival);
        let (is_batched, lacked_room) = (false, false);
        let waiting =
            Waiting { known, is_batched, deferred_at: None, origin, cost, full_blocks: 0, lacked_room };
        self.by_arrival.insert(arrival, Box::new(waiting));
        if let Some(until_ms) = backoff.filter(|until_ms| *until_ms > self.block_time_ms) {
            self.hold(arrival, Parked::Backoff(until_ms));
        }
    }

    fn reprice(&mut self, arrival: u64, cost: Cost) {
        if let Some(waiting) = self.by_arrival.get_mut(&arrival).filter(|waiting| waiting.cost != cost) {
            self.shares.reprice(waiting.known.transaction.signer, waiting.origin, waiting.cost, cost);
            if !self.parked.contains_key(&arrival) {
                self.loads.remove(waiting.origin, waiting.cost.into());
                self.loads.add(waiting.origin, cost.into());
            }
            waiting.cost = cost;
        }
    }

    /// The load of the transactions that are not parked.
    pub fn loads(&self) -> &Loads {
        &self.loads
    }

    /// The configured bounds.
    pub fn limits(&self) -> Limits {
        self.limits
    }

    /// How many transactions of a signer wait.
    pub fn count_of(&self, signer: &Account) -> usize {
        self.shares.signer(signer).count
    }

    /// Whether an expensive transaction of a signer waits.
    pub fn has_expensive(&self, signer: &Account) -> bool {
        self.expensive_bytes() > 0 && self.shares.signer(signer).expensive > 0
    }

    /// The receipt bytes that all waiting expensive transactions are expected to write.
    pub fn expensive_bytes(&self) -> usize {
        self.shares.expensive_bytes()
    }

    /// The estimated cost of a transaction that is here.
    pub fn cost(&self, id: &TxId) -> Option<Cost> {
        Some(self.by_arrival.get(self.arrivals.get(id)?)?.cost)
    }

    /// Transactions for a block of this time, oldest first, as many as `max_bytes` and a batch hold; none that is
    /// expired then or that `exclude` names. They stay here until they are removed. Unlike [`Mempool::select`], it ignores
    /// execution cost and fairness.
    pub fn take(
        &self,
        max_bytes: usize,
        block_time_ms: u64,
        exclude: &dyn Fn(&TxId) -> bool,
    ) -> Vec<&IdentifiedTransaction> {
        let (mut taken, mut room) = (Vec::new(), max_bytes);
        for (arrival, waiting) in &self.by_arrival {
            let Waiting { known, is_batched, .. } = &**waiting;
            let unfit = known.size() > max_bytes || known.transaction.expires_at_ms < block_time_ms;
            if *is_batched || unfit || self.parked.contains_key(arrival) || exclude(&known.id()) {
                continue;
            }
            // No smaller one overtakes it, or a large one could starve.
            if known.size() > room || taken.len() >= MAX_BATCH_TRANSACTIONS {
                break;
            }
            room -= known.size();
            taken.push(known);
        }
        taken
    }

    /// Removes a transaction, and returns whether it was present.
    pub fn remove(&mut self, id: &TxId) -> bool {
        let Some(arrival) = self.arrivals.remove(id) else { return false };
        self.set_free(arrival);
        let Some(waiting) = self.by_arrival.remove(&arrival) else { return false };
        let Waiting { known, is_batched, origin, cost, .. } = *waiting;
        self.batched -= usize::from(is_batched);
        let signed = &known.transaction;
        self.bytes -= known.size();
        self.loads.remove(origin, cost.into());
        self.by_expiry.remove(&(signed.expires_at_ms, arrival));
        self.shares.remove(&signed.signer, origin, cost);
        true
    }

    /// Marks a transaction as batched, so that [`Mempool::take`] skips it, or clears that mark. A parked one cannot be
    /// batched. Returns whether it now has the requested state.
    pub fn set_batched(&mut self, id: &TxId, is_batched: bool) -> bool {
        let Some(arrival) = self.arrivals.get(id) else { return false };
        let is_refused = is_batched && self.parked.contains_key(arrival);
        let Some(waiting) = self.by_arrival.get_mut(arrival).filter(|_| !is_refused) else { return false };
        self.batched = self.batched + usize::from(is_batched) - usize::from(waiting.is_batched);
        waiting.is_batched = is_batched;
        true
    }

    /// Whether a transaction is here and in a batch.
    pub fn is_batched(&self, id: &TxId) -> bool {
        let waiting = self.arrivals.get(id).and_then(|arrival| self.by_arrival.get(arrival));
        waiting.is_some_and(|waiting| waiting.is_batched)
    }

    /// Parks a transaction that the block at `height` deferred. It is not offered again until it is unparked.
    pub fn park(&mut self, id: &TxId, until: Parked, height: Height) {
        self.set_batched(id, false);
        let Some(arrival) = self.arrivals.get(id).copied() else { return };
        self.set_free(arrival);
        if let Some(waiting) = self.by_arrival.get_mut(&arrival) {
            waiting.deferred_at.get_or_insert(height);
            waiting.lacked_room |= matches!(until, Parked::Room | Parked::Group(_));
        }
        self.hold(arrival, until);
    }

    /// Parks a transaction as [`Parked::Withheld`], or ends that. One that is batched or otherwise parked stays so.
    /// Returns whether anything has changed.
    pub fn set_withheld(&mut self, id: &TxId, is_withheld: bool) -> bool {
        let Some(arrival) = self.arrivals.get(id).copied().filter(|_| !self.is_batched(id)) else {
            return false;
        };
        match (self.parked.get(&arrival), is_withheld) {
            (None, true) => self.hold(arrival, Parked::Withheld),
            (Some(Parked::Withheld), false) => self.set_free(arrival),
            _ => return false,
        }
        true
    }

    /// The obstacle on which a transaction is parked.
    pub fn obstacle(&self, id: &TxId) -> Option<&Parked> {
        self.parked.get(self.arrivals.get(id)?)
    }

    /// Parks a transaction that is neither parked nor in a batch.
    fn hold(&mut self, arrival: u64, until: Parked) {
        if let Some(waiting) = self.by_arrival.get(&arrival) {
            let turn = (waiting.deferred_at.unwrap_or_default(), waiting.known.id());
            self.parked_by_expiry.insert((waiting.known.transaction.expires_at_ms, arrival));
            self.parked_by_obstacle.entry(until.clone()).or_default().insert(turn);
            self.parked.insert(arrival, until);
            self.loads.remove(waiting.origin, waiting.cost.into());
        }
    }

    /// Unparks the transaction with this arrival number, if it is parked.
    fn set_free(&mut self, arrival: u64) {
        let Some(obstacle) = self.parked.remove(&arrival) else { return };
        let Some(Waiting { known, deferred_at, origin, cost, .. }) =
            self.by_arrival.get(&arrival).map(Box::as_ref)
        else {
            return;
        };
        self.loads.add(*origin, (*cost).into());
        self.parked_by_expiry.remove(&(known.transaction.expires_at_ms, arrival));
        if let Some(turns) = self.parked_by_obstacle.get_mut(&obstacle) {
            turns.remove(&(deferred_at.unwrap_or_default(), known.id()));
            if turns.is_empty() {
                self.parked_by_obstacle.remove(&obstacle);
            }
        }
    }

    /// Unparks at most `most` transactions on an obstacle, the earliest deferred first, and returns their number.
    pub fn unpark(&mut self, obstacle: &Parked, most: usize) -> usize {
        let turns = self.parked_by_obstacle.get(obstacle).into_iter().flatten();
        let turns = turns.take(most).copied().collect();
        self.offer(turns)
    }

    /// Unparks the first `most` of these, and returns their number.
    pub fn unpark_these(
        &mut self,
        these: impl Iterator<Item = TxId>,
        obstacle: &Parked,
        most: usize,
    ) -> usize {
        let Some(parked) = self.parked_by_obstacle.get(obstacle) else { return 0 };
        let deferred_at = |id: &TxId| self.by_arrival.get(self.arrivals.get(id)?)?.deferred_at;
        let turns = these.filter_map(|id| Some((deferred_at(&id)?, id)));
        let turns = turns.filter(|turn| parked.contains(turn)).take(most).collect();
        self.offer(turns)
    }

    fn offer(&mut self, turns: Vec<Turn>) -> usize {
        for turn in &turns {
            if let Some(arrival) = self.arrivals.get(&turn.1).copied() {
                self.set_free(arrival);
            }
        }
        turns.len()
    }

    /// The transactions that are parked on an obstacle.
    pub fn parked_on(&self, obstacle: &Parked) -> impl Iterator<Item = &IdentifiedTransaction> + use<'_> {
        self.parked_by_obstacle.get(obstacle).into_iter().flatten().filter_map(|(_, id)| self.get(id))
    }

    /// Whether any transaction is parked on this obstacle.
    pub fn is_parked_on(&self, obstacle: &Parked) -> bool {
        self.parked_by_obstacle.contains_key(obstacle)
    }

    /// The groups on whose full channels transactions are parked.
    pub fn parked_for(&self) -> Vec<GroupId> {
        let from_groups_on = self.parked_by_obstacle.range(Parked::Group(GroupId::ROOT)..);
        let group = |(obstacle, _): (&Parked, &BTreeSet<Turn>)| match obstacle {
            Parked::Group(group) => Some(*group),
            _ => None,
        };
        from_groups_on.map_while(group).collect()
    }

    /// Whether any transaction is parked on this key, with or without a lock.
    pub fn is_parked_on_key(&self, key: &Key) -> bool {
        self.is_parked_on(&Parked::Lock(key.clone())) || self.is_parked_on(&Parked::Key(key.clone()))
    }

    /// Whether any waits to lock a key, which others may claim.
    pub fn is_parked_on_locks(&self) -> bool {
        matches!(self.parked_by_obstacle.first_key_value(), Some((Parked::Lock(_), _)))
    }

    /// The number of transactions that are neither parked nor batched.
    pub fn unparked(&self) -> usize {
        self.len() - self.parked.len() - self.batched
    }

    /// Whether any could execute now, as far as is known.
    pub fn has_unparked(&self) -> bool {
        self.unparked() > 0
    }

    /// The earliest expiry of a parked transaction; Unix milliseconds.
    pub fn parked_until_ms(&self) -> Option<u64> {
        self.parked_by_expiry.first().map(|(expires_at_ms, _)| *expires_at_ms)
    }

    /// Whether a transaction is here.
    pub fn contains(&self, id: &TxId) -> bool {
        self.arrivals.contains(id)
    }

    /// A transaction that is here.
    pub fn get(&self, id: &TxId) -> Option<&IdentifiedTransaction> {
        let waiting = self.arrivals.get(id).and_then(|arrival| self.by_arrival.get(arrival));
        waiting.map(|waiting| &waiting.known)
    }

    /// Removes and returns the transactions that have expired at this block time.
    pub fn expire(&mut self, block_time_ms: u64) -> Vec<TxId> {
        let mut expired = Vec::new();
        while let Some((expires_at_ms, arrival)) = self.by_expiry.first() {
            if *expires_at_ms >= block_time_ms {
                break;
            }
            let Some(id) = self.by_arrival.get(arrival).map(|waiting| waiting.known.id()) else { break };
            self.remove(&id);
            expired.push(id);
        }
        expired
    }

    /// The transactions that [`Mempool::expire`] would remove.
    pub fn expiring(&self, block_time_ms: u64) -> impl Iterator<Item = &IdentifiedTransaction> {
        let due = self.by_expiry.iter().take_while(move |(expires_at_ms, _)| *expires_at_ms < block_time_ms);
        due.filter_map(|(_, arrival)| self.by_arrival.get(arrival)).map(|waiting| &waiting.known)
    }

    /// The transactions that wait, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &IdentifiedTransaction> {
        self.by_arrival.values().map(|waiting| &waiting.known)
    }

    /// The transactions that could execute now and came as number `arrival` or later, oldest first, each with its number.
    pub fn since(&self, arrival: u64) -> impl Iterator<Item = (u64, &IdentifiedTransaction)> {
        let later = self.by_arrival.range(arrival..);
        later
            .filter(|(number, waiting)| !waiting.is_batched && !self.parked.contains_key(number))
            .map(|(number, waiting)| (*number, &waiting.known))
    }

    /// The next arrival number.
    pub fn next_arrival(&self) -> u64 {
        self.next_arrival
    }

    /// The number of transactions.
    pub fn len(&self) -> usize {
        self.by_arrival.len()
    }

    /// Whether it is empty.
    pub fn is_empty(&self) -> bool {
        self.by_arrival.is_empty()
    }

    /// The total size of the transactions.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

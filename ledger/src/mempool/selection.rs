//! Selection of a block's transactions: in arrival order while all fit, else by fair queueing over cost classes, sources and
//! signers. Classes come first because new signers are free: a flood of them delays only transactions of similar cost.

use super::rotation::{Queue, Rotation};
use super::{Mempool, Origin, Waiting};
use crate::cost::{Budget, Cost, Fit};
use crate::store::Store;
use std::collections::{BTreeMap, VecDeque};
use witan_types::batch::MAX_BATCH_TRANSACTIONS;
use witan_types::{Account, IdentifiedTransaction, Lookup};

/// Which waiting transactions a block may carry.
pub struct Wanted<'a> {
    /// Leaves a transaction out, without holding back its signer's later ones.
    pub exclude: &'a dyn Fn(&IdentifiedTransaction) -> bool,
    /// Whether expensive transactions may go. If not, their signers' later ones wait too.
    pub expensive: bool,
}

impl std::fmt::Debug for Wanted<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Wanted").field("expensive", &self.expensive).finish_non_exhaustive()
    }
}

/// A block that is being filled.
struct Filling<'a, 'b, S> {
    mempool: &'a Mempool,
    budget: &'a mut Budget<'b, S>,
    taken: Vec<IdentifiedTransaction>,
    last: Option<IdentifiedTransaction>,
    /// Signers whose remaining transactions must wait for a later block, to stay in order.
    closed: Lookup<Account, ()>,
    /// New estimates, by arrival number.
    revised: Vec<(u64, Cost)>,
}

impl<S: Store> Filling<'_, '_, S> {
    fn offer(&mut self, arrival: u64) -> Option<usize> {
        let Waiting { known, cost: stored, .. } = &**self.mempool.by_arrival.get(&arrival)?;
        let signer = known.transaction.signer;
        if self.taken.len() + 1 >= MAX_BATCH_TRANSACTIONS || self.closed.contains(&signer) {
            return None;
        }
        let mut cost = *stored;
        let fit = self.budget.charge(known, &mut cost);
        if cost != *stored {
            self.revised.push((arrival, cost));
        }
        if fit == Fit::Yes {
            self.taken.push(known.clone());
            return Some(cost.weight());
        }
        self.closed.insert(signer, ());
        (fit == Fit::Last).then(|| {
            self.last = Some(known.clone());
            cost.weight()
        })
    }
}

impl Mempool {
    /// Selects transactions for a block within its budget, each signer's in the order of arrival. They stay here until they are
    /// removed.
    pub fn select<S: Store>(
        &mut self,
        budget: &mut Budget<'_, S>,
        wanted: &Wanted<'_>,
    ) -> Vec<IdentifiedTransaction> {
        let candidates = self.candidates(wanted);
        let is_contended = candidates.iter().any(|(_, waiting)| waiting.lacked_room)
            || !budget.has_room_for(candidates.iter().map(|(_, waiting)| waiting.cost));
        let (taken, closed, revised) = (Vec::new(), Lookup::default(), Vec::new());
        let mut filling = Filling { mempool: self, budget, taken, last: None, closed, revised };
        if is_contended {
            let mut classes = self.rotation(&candidates);
            while classes.serve(&mut |arrival| filling.offer(arrival)).is_some() {}
        } else {
            for (arrival, _) in candidates {
                filling.offer(arrival);
            }
        }
        let Filling { mut taken, last, revised, .. } = filling;
        for (arrival, cost) in revised {
            self.reprice(arrival, cost);
        }
        taken.extend(last);
        taken
    }

    /// The candidates for the block, in the order of arrival.
    fn candidates(&self, wanted: &Wanted<'_>) -> Vec<(u64, &Waiting)> {
        let mut held: Lookup<Account, ()> = Lookup::default();
        let mut candidates = Vec::new();
        for (arrival, waiting) in &self.by_arrival {
            if waiting.is_batched || self.parked.contains_key(arrival) || (wanted.exclude)(&waiting.known) {
                continue;
            }
            let signer = &waiting.known.transaction.signer;
            if !wanted.expensive && waiting.cost.is_expensive() {
                held.insert(*signer, ());
            } else if !held.contains(signer) {
                candidates.push((*arrival, &**waiting));
            }
        }
        candidates
    }

    /// Classes of sources of signers. A signer's queue is in the lane of its oldest candidate.
    fn rotation(&self, candidates: &[(u64, &Waiting)]) -> Rotation<Rotation<Rotation<VecDeque<u64>>>> {
        let mut indexes: Lookup<Account, usize> = Lookup::default();
        let mut queues: Vec<(&Waiting, VecDeque<u64>)> = Vec::new();
        for (arrival, waiting) in candidates {
            let signer = waiting.known.transaction.signer;
            if let Some((_, queue)) = indexes.get(&signer).and_then(|index| queues.get_mut(*index)) {
                queue.push_back(*arrival);
            } else {
                indexes.insert(signer, queues.len());
                queues.push((waiting, VecDeque::from([*arrival])));
            }
        }
        let mut classes: BTreeMap<usize, BTreeMap<Origin, Vec<_>>> = BTreeMap::new();
        for (oldest, queue) in queues {
            let turn = self.shares.signer(&oldest.known.transaction.signer).turn;
            classes
                .entry(oldest.cost.class())
                .or_default()
                .entry(oldest.origin)
                .or_default()
                .push((turn, queue));
        }
        let sources = |class: usize, sources: BTreeMap<Origin, Vec<_>>| {
            let turns = sources.into_iter().map(|(origin, signers)| {
                (self.shares.lane_turn(&(class, origin)), Rotation::from_iter(signers))
            });
            turns.collect()
        };
        classes.into_iter().map(|(class, lanes)| (class as u64, sources(class, lanes))).collect()
    }
}

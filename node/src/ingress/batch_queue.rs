//! The batching queue for signature verification, whose cost per signature falls with batch size.
//!
//! While the CPU is busy, a reader waits a bounded time for its batch to fill. Once the CPU is idle, or while items
//! arrive one at a time, it takes the batch immediately.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};
use witan_replica::host::inbound::FairOrder;
use witan_types::NodeId;

/// The batch size worth waiting for. The cost per signature barely falls again until there are hundreds, and such
/// batches form on their own when the node is CPU-bound.
const FULL: usize = 32;
/// The size at which a batch stops growing. It is large because only a CPU-bound node has such a backlog, and there
/// every saving counts.
const MAX_WEIGHT: usize = 4_096;
/// The maximum time to wait for a batch to fill.
const MAX_WAIT: Duration = Duration::from_millis(50);
/// The sleep between polls for more items.
const SLEEP: Duration = Duration::from_micros(500);
/// A sleep that returns within this time is punctual, which indicates an idle CPU.
const PUNCTUAL: Duration = Duration::from_micros(750);
/// The number of punctual wake-ups that ends the wait; a single one may be chance.
const ENOUGH_PUNCTUAL: u32 = 2;

/// The source of an item.
///
/// Each lane, and each validator within its lane, has its own capacity, so no source can starve another. If both lanes
/// have items, each gets half of a batch. Validators share their half fairly by weight.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Lane {
    /// This node's clients.
    Clients,
    /// Other validators.
    Validators,
}

/// A two-lane queue that is read in batches.
#[derive(Debug)]
pub(crate) struct BatchQueue<T> {
    waiting: Mutex<Waiting<T>>,
    came: Condvar,
    /// Held while a reader assembles a batch, so that other readers wait. It holds the last batch's number of items.
    batcher: Mutex<usize>,
    /// Returns an item's weight in transactions.
    weigh: fn(&T) -> usize,
    /// Returns the validator that sent an item, if any.
    sender: fn(&T) -> Option<NodeId>,
    room: Capacity,
}

/// The queue's capacities, in items.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Capacity {
    /// The capacity of the client lane.
    pub(crate) clients: usize,
    /// The capacity for each validator.
    pub(crate) each_validator: usize,
}

#[derive(Debug)]
struct Waiting<T> {
    /// Items with their arrival times.
    clients: VecDeque<(Instant, T)>,
    /// Contains no empty queues.
    validators: BTreeMap<NodeId, VecDeque<(Instant, T)>>,
    /// The service order of the validators' queues.
    order: FairOrder,
    entrances: usize,
    readers: usize,
}

/// The state of a reader's wait for a full batch.
#[derive(Debug)]
struct BatchWait {
    since: Instant,
    on_time: u32,
}

/// A consumer handle. Its thread must have low priority, or its wake-ups would not reveal CPU contention. Dropping the
/// last one closes the queue and discards its items.
#[derive(Debug)]
pub(crate) struct Reader<T> {
    queue: Arc<BatchQueue<T>>,
}

/// A producer handle. After the last one is dropped, readers drain the queue and then get `None`.
#[derive(Debug)]
pub(crate) struct Producer<T> {
    queue: Arc<BatchQueue<T>>,
    lane: Lane,
}

/// A batch being assembled from both lanes.
struct Taken<T> {
    things: Vec<T>,
    /// The arrival time of its oldest item.
    since: Instant,
    of_clients: usize,
    of_validators: usize,
}

impl<T> BatchQueue<T> {
    pub(crate) fn new(
        room: Capacity,
        weigh: fn(&T) -> usize,
        sender: fn(&T) -> Option<NodeId>,
    ) -> Arc<BatchQueue<T>> {
        let waiting = Waiting {
            clients: VecDeque::new(),
            validators: BTreeMap::new(),
            order: FairOrder::default(),
            entrances: 0,
            readers: 0,
        };
        let (waiting, came, batcher) = (Mutex::new(waiting), Condvar::new(), Mutex::new(0));
        Arc::new(BatchQueue { waiting, came, batcher, weigh, sender, room })
    }

    /// Creates a producer for `lane`.
    pub(crate) fn producer(self: &Arc<BatchQueue<T>>, lane: Lane) -> Producer<T> {
        self.lock().entrances += 1;
        Producer { queue: Arc::clone(self), lane }
    }

    /// Creates a consumer for one thread.
    pub(crate) fn reader(self: &Arc<BatchQueue<T>>) -> Reader<T> {
        self.lock().readers += 1;
        Reader { queue: Arc::clone(self) }
    }

    fn next(&self) -> Option<(Vec<T>, Duration)> {
        let mut last_items = self.batcher.lock().unwrap_or_else(PoisonError::into_inner);
        let mut waiting = self.lock();
        let is_lightly_loaded = *last_items <= 1 && waiting.is_empty();
        while waiting.is_empty() {
            if waiting.entrances == 0 {
                return None;
            }
            waiting = self.came.wait(waiting).unwrap_or_else(PoisonError::into_inner);
        }
        let since = Instant::now();
        let mut patience = BatchWait { since, on_time: 0 };
        let mut taken = Taken { things: Vec::new(), since, of_clients: 0, of_validators: 0 };
        loop {
            while taken.weight() < MAX_WEIGHT && waiting.give(&mut taken, self) {}
            if is_lightly_loaded || waiting.entrances == 0 || patience.is_over(taken.weight(), Instant::now())
            {
                break;
            }
            drop(waiting);
            patience.sleep_once();
            waiting = self.lock();
        }
        *last_items = taken.things.len();
        Some((taken.things, taken.since.elapsed()))
    }

    fn lock(&self) -> MutexGuard<'_, Waiting<T>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> Reader<T> {
    /// Blocks for the next batch, and returns it with the queueing delay of its oldest item. Returns `None` once the
    /// queue is empty and has no producers. Only one reader assembles a batch at a time.
    pub(crate) fn next(&self) -> Option<(Vec<T>, Duration)> {
        self.queue.next()
    }
}

impl<T> Drop for Reader<T> {
    fn drop(&mut self) {
        let mut waiting = self.queue.lock();
        waiting.readers -= 1;
        if waiting.readers == 0 {
            waiting.clients.clear();
            waiting.validators.clear();
            waiting.order = FairOrder::default();
        }
    }
}

impl<T> Waiting<T> {
    fn is_empty(&self) -> bool {
        self.clients.is_empty() && self.validators.is_empty()
    }

    /// Moves one item into the batch, from the lane that has contributed less weight; false if both are empty.
    fn give(&mut self, taken: &mut Taken<T>, queue: &BatchQueue<T>) -> bool {
        let are_clients_next = taken.of_clients <= taken.of_validators;
        let of_clients = match (self.clients.is_empty(), self.validators.is_empty()) {
            (true, true) => return false,
            (is_none, is_alone) => !is_none && (is_alone || are_clients_next),
        };
        let next = if of_clients { self.clients.pop_front() } else { self.next_of_validators(queue.weigh) };
        let Some((since, thing)) = next else { return false };
        taken.since = taken.since.min(since);
        let weight = if of_clients { &mut taken.of_clients } else { &mut taken.of_validators };
        *weight = weight.saturating_add((queue.weigh)(&thing));
        taken.things.push(thing);
        true
    }

    /// Removes the oldest item of the validator that is next in the fair order.
    fn next_of_validators(&mut self, weigh: fn(&T) -> usize) -> Option<(Instant, T)> {
        let sender = self.order.pop()?;
        let queue = self.validators.get_mut(&sender)?;
        let (since, thing) = queue.pop_front()?;
        self.order.charge(sender, weigh(&thing));
        if queue.is_empty() {
            self.validators.remove(&sender);
        } else {
            self.order.push(sender);
        }
        Some((since, thing))
    }

    fn push_of_validator(&mut self, sender: NodeId, came: (Instant, T)) {
        if !self.validators.contains_key(&sender) {
            self.order.push(sender);
        }
        self.validators.entry(sender).or_default().push_back(came);
    }

    /// Whether the source has capacity for another item.
    fn fits(&self, lane: Lane, sender: Option<NodeId>, room: Capacity) -> bool {
        let of_sender = sender.and_then(|sender| self.validators.get(&sender)).map_or(0, VecDeque::len);
        match lane {
            Lane::Clients => self.clients.len() < room.clients,
            Lane::Validators => sender.is_some() && of_sender < room.each_validator,
        }
    }
}

impl<T> Taken<T> {
    fn weight(&self) -> usize {
        self.of_clients.saturating_add(self.of_validators)
    }
}

impl<T> Producer<T> {
    /// Enqueues an item; false if its source is at capacity or no readers remain.
    pub(crate) fn offer(&self, thing: T) -> bool {
        let mut waiting = self.queue.lock();
        let sender = (self.queue.sender)(&thing);
        let fits = waiting.readers > 0 && waiting.fits(self.lane, sender, self.queue.room);
        let came = (Instant::now(), thing);
        if fits {
            match sender.filter(|_| self.lane == Lane::Validators) {
                Some(sender) => waiting.push_of_validator(sender, came),
                None => waiting.clients.push_back(came),
            }
            self.queue.came.notify_one();
        }
        fits
    }
}

impl<T> Drop for Producer<T> {
    fn drop(&mut self) {
        self.queue.lock().entrances -= 1;
        self.queue.came.notify_all();
    }
}

impl BatchWait {
    /// Whether a batch of this weight should be released now.
    fn is_over(&self, weight: usize, now: Instant) -> bool {
        let waited = now.saturating_duration_since(self.since);
        weight >= FULL || waited >= MAX_WAIT || self.on_time >= ENOUGH_PUNCTUAL
    }

    /// Sleeps briefly and records whether the wake-up was punctual.
    fn sleep_once(&mut self) {
        let began = Instant::now();
        thread::sleep(SLEEP);
        self.on_time += u32::from(began.elapsed() < PUNCTUAL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_types::Hash;

    /// Creates a queue with equal capacity for the clients and for a single validator.
    fn queue<T>(room: usize, weigh: fn(&T) -> usize) -> Arc<BatchQueue<T>> {
        BatchQueue::new(Capacity { clients: room, each_validator: room }, weigh, |_| Some(validator(0)))
    }

    fn validator(place: u8) -> NodeId {
        NodeId(Hash([place; 32]))
    }

    #[test]
    fn queued_items_are_batched_up_to_a_size_limit() {
        let queue = queue(8, |weight: &usize| *weight);
        let (producer, queue) = (queue.producer(Lane::Validators), queue.reader());
        assert!([MAX_WEIGHT / 2; 5].into_iter().all(|weight| producer.offer(weight)));
        drop(producer);
        let lengths: Vec<usize> = std::iter::from_fn(|| queue.next()).map(|(taken, _)| taken.len()).collect();
        assert_eq!(lengths, [2, 2, 1]);
    }

    #[test]
    fn neither_lane_starves_the_other() {
        let queue = queue(6, |_: &(Lane, usize)| MAX_WEIGHT / 4);
        let both = [Lane::Clients, Lane::Validators].map(|lane| (lane, queue.producer(lane)));
        let queue = queue.reader();
        let offered = |count| {
            let offer = |(lane, producer): &(Lane, Producer<_>)| {
                (0..count).filter(|number| producer.offer((*lane, *number))).count()
            };
            both.iter().map(offer).collect::<Vec<usize>>()
        };
        assert_eq!(offered(7), [6, 6], "each lane has room of its own");
        for first in [0, 2, 4] {
            let (taken, _) = queue.next().unwrap();
            for lane in [Lane::Clients, Lane::Validators] {
                let numbers = taken.iter().filter(|(of, _)| *of == lane).map(|(_, number)| *number);
                assert_eq!(numbers.collect::<Vec<_>>(), [first, first + 1]);
            }
        }
        drop(both);
        assert_eq!(queue.next(), None);
    }

    #[test]
    fn a_validator_over_its_capacity_loses_only_its_own_items() {
        let room = Capacity { clients: 1, each_validator: 4 };
        let queue = BatchQueue::new(room, |_: &(u8, usize)| 1, |(from, _)| Some(validator(*from)));
        let (producer, queue) = (queue.producer(Lane::Validators), queue.reader());
        let offered = |from: u8, count| (0..count).filter(|number| producer.offer((from, *number))).count();
        assert_eq!([offered(1, 1_000), offered(2, 3), offered(3, 4)], [4, 3, 4]);
        let (taken, _) = queue.next().unwrap();
        let of = |from: u8| taken.iter().filter(|(sender, _)| *sender == from).count();
        assert_eq!([of(1), of(2), of(3)], [4, 3, 4]);
        assert_eq!([offered(1, 1_000), offered(2, 5)], [4, 4], "once it is taken there is room again");
    }

    #[test]
    fn the_backlog_of_one_validator_does_not_delay_another() {
        let room = Capacity { clients: 1, each_validator: 64 };
        let queue =
            BatchQueue::new(room, |(_, weight): &(u8, usize)| *weight, |(from, _)| Some(validator(*from)));
        let (producer, queue) = (queue.producer(Lane::Validators), queue.reader());
        let (heavy, light) = ((1, MAX_WEIGHT / 2), (2, 10));
        assert!([heavy; 64].into_iter().chain([light; 3]).all(|frame| producer.offer(frame)));
        assert_eq!(queue.next().unwrap().0, [heavy, light, light, light, heavy]);
    }

    #[test]
    fn a_batch_is_released_when_full_when_the_cpu_is_idle_or_after_a_timeout() {
        let since = Instant::now();
        let is_over = |weight, waited, on_time| BatchWait { since, on_time }.is_over(weight, since + waited);
        let (moment, long) = (MAX_WAIT - Duration::from_millis(1), MAX_WAIT);
        assert!(!is_over(FULL - 1, moment, ENOUGH_PUNCTUAL - 1));
        assert!(is_over(FULL, moment, 0) && is_over(1, moment, ENOUGH_PUNCTUAL) && is_over(1, long, 0));
    }

    #[test]
    fn the_wait_of_a_batch_is_that_of_its_oldest_item() {
        let queue = queue(8, |_: &u8| 1);
        let (producer, reader, long) =
            (queue.producer(Lane::Clients), queue.reader(), Duration::from_secs(9));
        let long_ago = Instant::now().checked_sub(long).unwrap();
        queue.lock().clients.push_back((long_ago, 1));
        assert!(producer.offer(2));
        drop(producer);
        let (taken, waited) = reader.next().unwrap();
        assert!(taken == [1, 2] && waited >= long, "{taken:?} waited for {waited:?}");
    }

    #[test]
    fn nothing_is_queued_after_the_readers_are_dropped() {
        let queue = queue(8, |_: &Arc<()>| 1);
        let (producer, readers, thing) =
            (queue.producer(Lane::Clients), [queue.reader(), queue.reader()], Arc::new(()));
        assert!(producer.offer(Arc::clone(&thing)));
        drop(readers);
        assert_eq!(Arc::strong_count(&thing), 1);
        assert!(!producer.offer(thing));
    }

    #[test]
    fn a_single_item_is_not_delayed_when_the_cpu_is_idle() {
        let queue = queue(8, |_: &u8| 1);
        let (producer, queue) = (queue.producer(Lane::Clients), queue.reader());
        assert!(producer.offer(1));
        assert_eq!(queue.next().unwrap().0, [1]);
        std::thread::scope(|scope| {
            scope.spawn(|| assert!(producer.offer(2)));
            assert_eq!(queue.next().unwrap().0, [2]);
        });
    }
}

//! The liveness checks. Each runs a [`Cluster`], which checks safety throughout.

use super::cluster::{Cluster, Weather};
use super::fixtures::{BASE_TIMEOUT, MAX_TIMEOUT, committee};
use crate::engine::{Engine, Outputs, Seq, Setup, To};
use std::rc::Rc;
use std::time::Duration;
use witan_types::{FaultModel, Height, Scheme};

/// Extracts the commitments in a message as (key, value) pairs, such as a term and the vote in it. A member must never
/// send two values for one key, even across restarts.
pub type Commitments<E> = fn(usize, To, &<E as Engine>::Message) -> Vec<(String, String)>;
type Open<E> = dyn Fn(Setup, Vec<(Seq, <E as Engine>::Record)>) -> (E, Outputs<E>);

/// An engine under test. Start from the default, and override what differs.
pub struct Subject<E: Engine> {
    /// Opens a member's engine. A test may substitute a mutant.
    pub open: Rc<Open<E>>,
    /// Extracts the statements in a message that its sender must never contradict, such as its vote in a term. The
    /// default extracts nothing.
    pub commitments: Commitments<E>,
    /// The signature scheme. The default is a cheap mock.
    pub scheme: Scheme,
    /// The cap on the view timeout.
    pub max_timeout: Duration,
}

impl<E: Engine + 'static> Default for Subject<E> {
    fn default() -> Subject<E> {
        Subject {
            open: Rc::new(E::open),
            commitments: |_, _, _| Vec::new(),
            scheme: Scheme::StandIn,
            max_timeout: MAX_TIMEOUT,
        }
    }
}

impl<E: Engine> Clone for Subject<E> {
    fn clone(&self) -> Subject<E> {
        Subject { open: Rc::clone(&self.open), ..*self }
    }
}

impl<E: Engine> std::fmt::Debug for Subject<E> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(std::any::type_name::<E>())
    }
}

impl<E: Engine> Subject<E> {
    /// Runs every safety and liveness check that applies to a group of `size` members.
    pub fn obeys_the_laws(&self, size: usize, seed: u64) {
        self.survives_faults(size, seed, 4_000);
        self.falls_silent_without_work(size, seed);
        self.progresses_without_the_faulty(size, seed);
    }

    /// Checks safety during `events` events with loss, delay and crashes, and that all members progress afterwards.
    pub fn survives_faults(&self, size: usize, seed: u64, events: usize) {
        let mut cluster = Cluster::new(self, size, seed, Weather::FOUL);
        cluster.run(events);
        cluster.heal();
        cluster.gains(10, 120_000);
    }

    /// With as many members down as the group tolerates, the others progress.
    pub fn progresses_without_the_faulty(&self, size: usize, seed: u64) {
        let mut cluster = Cluster::new(self, size, seed, Weather::FAIR);
        cluster.gains(5, 60_000);
        let first = usize::try_from(seed % size as u64).unwrap();
        (0..committee::<E>(size, self.scheme).max_faulty())
            .for_each(|place| cluster.stop((first + place) % size));
        cluster.gains(20, 200_000);
    }

    /// Once the work is done, all members decide the same height and send nothing more.
    pub fn falls_silent_without_work(&self, size: usize, seed: u64) {
        let mut cluster = Cluster::new(self, size, seed, Weather::FAIR);
        cluster.gains(5, 120_000);
        cluster.set_work(false);
        assert!(!cluster.run(20_000), "an idle group is quiet");
        assert_eq!(cluster.lowest(), cluster.highest(), "everyone has decided what anyone has");
        cluster.set_work(true);
        cluster.gains(5, 120_000);
    }

    /// Splits the group for an hour into halves that both lack a quorum. The group must stall, and then resume soon
    /// after the partition heals. This does not apply under [`FaultModel::Failover`], where one half continues.
    pub fn recovers_from_an_hour_apart(&self, size: usize, seed: u64) {
        assert_ne!(E::FAULTS, FaultModel::Failover, "one half would continue");
        let mut cluster = Cluster::new(self, size, seed, Weather::FAIR);
        cluster.gains(5, 60_000);
        cluster.cut_at(size / 2);
        let (before, hour) = (cluster.highest(), cluster.now_ms() + 3_600_000);
        while cluster.now_ms() < hour {
            assert!(cluster.run(1), "a group with work is never still");
        }
        assert!(
            cluster.highest() <= before + 8,
            "only blocks that were under way are decided without a quorum"
        );
        cluster.heal();
        cluster.gains(1, 4 * BASE_TIMEOUT.as_millis());
    }
}

impl<E: Engine> Cluster<E> {
    /// Runs until every running member has decided `blocks` blocks beyond the current highest height.
    pub fn gains(&mut self, blocks: Height, within_ms: u128) {
        let (goal, deadline) = (self.highest() + blocks, self.now_ms() + within_ms);
        while self.lowest() < goal {
            assert!(self.run(1), "a group with work is never still");
            assert!(self.now_ms() < deadline, "no progress: {} of {goal}", self.lowest());
        }
    }
}

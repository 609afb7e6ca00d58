//! Simulated operators, for runs with the root group.
//!
//! They approve parameter changes during the fault phase, and in runs with epochs mostly membership changes. After the heal, every group must adopt the latest parameters.

use crate::checkers::{Failure, Promise};
use crate::scenario::plan::Plan;
use crate::scenario::shape::Shape;
use crate::scenario::{Epochs, LIFETIME_MS, Scenario};
use crate::world::{ReplicaEvent, SimEvent, World};
use witan_checks::sign;
use witan_ledger::Store;
use witan_ledger::configuration::{Configuration, reading};
use witan_types::genesis::Parameters;
use witan_types::{Change, ChangeKind, Genesis, GroupId, Op, SecretKey, SignedTransaction};

/// Time of the first approval, and (`PAUSE`) the interval between approvals, in microseconds.
pub(crate) const FIRST: u64 = 1_200_000;
const PAUSE: std::ops::RangeInclusive<u64> = 50_000..=600_000;
/// Time of the first approval in a run with epochs, in microseconds. Half of the runs with random faults wait
/// until `FIRST`, so that the upgrade meets faults.
pub(crate) const UPGRADE: u64 = 500_000;

/// The operators that may change the configuration.
#[derive(Debug)]
pub(crate) struct SimOperators {
    keys: Vec<SecretKey>,
    genesis: Genesis,
    shape: Option<Shape>,
    /// While the network ages: the number of retired shards, and the time at which it last rose.
    pub(super) aged: (usize, u64),
    salt: u64,
    lifetime_ms: u64,
    /// The version that the run must reach: one above the version at the heal.
    target: Option<u64>,
    /// In a run with epochs: the change that all operators approve until it commits.
    pub(crate) planned: Option<Change>,
}

impl SimOperators {
    pub(crate) fn new(scenario: &Scenario, genesis: &Genesis) -> SimOperators {
        SimOperators {
            keys: scenario.operator_keys(),
            genesis: genesis.clone(),
            shape: scenario.shape().cloned(),
            aged: (0, 0),
            salt: 0,
            lifetime_ms: scenario.lifetime_ms(LIFETIME_MS),
            target: None,
            planned: None,
        }
    }

    /// Returns one of two competing changes for a version.
    fn change(&self, version: u64, choice: u64) -> Change {
        if let Some(shape) = &self.shape {
            let parameters = shape.parameters_of(version, self.target.is_some());
            return Change { version, kind: ChangeKind::Parameters(parameters) };
        }
        let parameters = Parameters {
            idle_interval_ms: 400 + 50 * (version % 3) + 25 * choice,
            prepare_timeout_ms: 1_100 + 100 * ((version + choice) % 4),
            max_block_bytes: 256 * 1024 + 1_024 * (version % 64),
            ..self.genesis.parameters.clone()
        };
        Change { version, kind: ChangeKind::Parameters(parameters) }
    }

    fn approval(&mut self, index: usize, change: Change, wall_ms: u64) -> Option<SignedTransaction> {
        let key = self.keys.get(index)?.clone();
        self.salt += 1;
        let ops = vec![Op::Approve { change }];
        Some(sign(self.genesis.chain(), &key, self.salt, wall_ms.saturating_add(self.lifetime_ms), ops))
    }
}

impl World {
    /// Returns the latest configuration on any honest disk.
    fn newest_configuration(&self) -> Option<Configuration> {
        let stores = self
            .honest()
            .filter(|at| !self.recoveries.stale.contains(at))
            .filter_map(|at| self.nodes.get(at)?.groups.get(&GroupId::ROOT));
        let configurations = stores.filter_map(|hosted| reading::configuration(&hosted.disk.store));
        configurations.max_by_key(|configuration| configuration.version)
    }

    /// Returns the number of committed configuration changes.
    pub(crate) fn changes(&self) -> u64 {
        self.newest_configuration().map_or(0, |configuration| configuration.version.saturating_sub(1))
    }

    /// Requires one more change after the heal.
    pub(crate) fn require_change(&mut self) {
        let version = self.newest_configuration().map(|configuration| configuration.version);
        // Approvals of the planned change may still be on their way.
        let version = version.max(self.load.operators.planned.as_ref().map(|change| change.version));
        self.load.operators.target = version.map(|version| version.saturating_add(1));
    }

    /// Draws the change that follows the planned one.
    pub(crate) fn plan_change(&mut self) {
        let version = self.load.operators.planned.as_ref().map_or(1, |change| change.version) + 1;
        self.load.operators.planned = Some(match self.draw_action() {
            Some(action) => Change { version, kind: ChangeKind::Action(action) },
            None => self.load.operators.change(version, 0),
        });
    }

    /// Forgets the planned change, whose version a recovery has taken or undone.
    pub(crate) fn drop_plan(&mut self) {
        self.load.operators.planned = Some(self.load.operators.change(self.changes() + 1, 0));
    }

    /// Submits every operator's approval of the planned change.
    pub(crate) fn approve_planned(&mut self) {
        if let Some(change) = self.load.operators.planned.clone() {
            self.submit_approvals(&change, 0..self.load.operators.keys.len());
        }
    }

    /// Approves the planned change until it has reached `version`, and then plans the next.
    fn pursue_plan(&mut self, version: u64) {
        let is_random = matches!(*self.scenario.inner_plan(), Plan::Drawn | Plan::Pruning(_));
        if is_random && self.queue.now_us() < FIRST && self.scenario.seed % 4 < 2 {
            return;
        }
        let planned = self.load.operators.planned.as_ref();
        if planned.is_some_and(|change| change.version <= version) {
            let awaits_move = self.scenario.is_crash_sweep() && !self.directory.has_moves();
            if !(is_random || awaits_move) || self.progress.is_settling() {
                return;
            }
            self.plan_change();
        } else if let Some(Change { kind: ChangeKind::Action(action), .. }) = planned
            && (self.directory.check_moves(action).is_err()
                || self.scenario.is_outdated(&self.directory, action))
        {
            // A move has advanced, so the root group would refuse the plan.
            self.load.operators.planned = Some(self.load.operators.change(version + 1, 0));
        }
        self.approve_planned();
    }

    fn submit_approvals(&mut self, change: &Change, operators: std::ops::Range<usize>) {
        let wall_ms = self.queue.wall_ms();
        for index in operators {
            let Some(approval) = self.load.operators.approval(index, change.clone(), wall_ms) else {
                continue;
            };
            let present = self.present();
            let Some(at) = self.random.pick(&present) else { return };
            self.schedule_replica(500, at, GroupId::ROOT, ReplicaEvent::Submit(approval.into()));
        }
    }

    /// Submits approvals. Before the heal, one random operator approves one of two competing changes. After it, all
    /// operators approve the same change until it commits.
    pub(crate) fn operator_tick(&mut self) {
        let newest = self.newest_configuration().map(|configuration| configuration.version);
        if newest.is_some() && self.load.operators.target.is_some_and(|target| newest >= Some(target)) {
            return;
        }
        self.follow_ageing();
        let pause = if !self.progress.has_begun() { *PAUSE.start() } else { self.random.within(PAUSE) };
        self.queue.schedule(pause, SimEvent::OperatorTick);
        let Some(version) = newest.filter(|_| !self.recoveries.is_recovering()) else { return };
        if self.scenario.has_epochs() && self.load.operators.target.is_none() {
            return self.pursue_plan(version);
        }
        let count = self.load.operators.keys.len();
        let (choice, places) = match self.load.operators.target {
            Some(_) => (0, 0..count),
            None => {
                let index = self.random.index(count);
                (self.random.below(2), index..index.saturating_add(1))
            }
        };
        let change = self.load.operators.change(version.saturating_add(1), choice);
        self.submit_approvals(&change, places);
    }

    /// Checks that the change required after the heal has committed, and that every group on every honest disk has the
    /// latest parameters.
    pub(crate) fn check_configuration(&self) -> Result<(), Failure> {
        let Some(target) = self.load.operators.target else {
            return if self.scenario.epochs() == Some(Epochs::Failover) {
                self.check_epochs_settled()
            } else {
                Ok(())
            };
        };
        let broken = |what: String| Err(Failure { promise: Promise::Configuration, what });
        let newest = match self.newest_configuration() {
            Some(newest) if newest.version >= target => newest,
            _ => return broken(format!("configuration version {target} did not commit after the heal")),
        };
        for at in self.honest() {
            let Some(node) = self.nodes.get(at) else { continue };
            for (group, hosted) in
                self.live_groups().iter().filter_map(|group| node.groups.get_key_value(group))
            {
                let store: &dyn Store = &hosted.disk.store;
                let held = match *group {
                    GroupId::ROOT => {
                        reading::configuration(store).map(|held| (held.version, held.parameters))
                    }
                    _ => reading::parameters(store).map(|held| (held.version, held.parameters)),
                };
                if held.as_ref() != Some(&(newest.version, newest.parameters.clone())) {
                    let held = held.map_or(1, |(version, _)| version);
                    let version = newest.version;
                    return broken(format!(
                        "group {group} on node {at} has configuration version {held}, but the latest is {version}"
                    ));
                }
            }
        }
        if self.scenario.has_epochs() { self.check_epochs_settled() } else { Ok(()) }
    }
}

//! The membership changes that the operators of a run with epochs approve.
//!
//! Every group keeps enough members for the fault tolerance that it had at genesis. Attackers never join a group or get
//! a new key, because a joiner that does not enrol blocks the change.
//!
//! In runs with recoveries, the planner's quorum guard decides instead.

use crate::scenario::genesis::KEYS_PER_NODE;
use crate::scenario::plan::Plan;
use crate::scenario::{Epochs, Scenario};
use crate::world::World;
use witan_ledger::Member;
use witan_types::genesis::GenesisValidator;
use witan_types::{Action, EngineKind, GroupId, Hash, NEWEST_PROTOCOL};

/// The number of draws before the operators change the parameters instead.
const ATTEMPTS: usize = 4;

impl Scenario {
    /// The newest protocol version that the nodes claim to support.
    pub(crate) fn upgradable(&self) -> u32 {
        NEWEST_PROTOCOL + u32::from(self.epochs() == Some(Epochs::Unsupported))
    }
}

impl World {
    /// Draws the operators' next action, or `None` for a parameter change.
    pub(crate) fn draw_action(&mut self) -> Option<Action> {
        if self.directory.roster().protocol < self.scenario.upgradable() {
            return Some(Action::Upgrade { protocol: self.scenario.upgradable() });
        }
        let resharding = match self.scenario.shape() {
            Some(_) if !self.progress.has_begun() => {
                return self.scenario.draw_ageing(&self.directory, &mut self.random);
            }
            Some(_) => (0..ATTEMPTS).find_map(|_| self.draw_reshaping()),
            None => self.scenario.reshards().then(|| self.draw_resharding()).flatten(),
        };
        if resharding.is_some() {
            return resharding;
        }
        if self.scenario.recovers() {
            return (0..ATTEMPTS).find_map(|_| self.draw_guarded_action());
        }
        if self.scenario.is_crash_sweep() || (self.scenario.has_moves() && self.random.chance(85)) {
            return (0..ATTEMPTS).find_map(|_| self.scenario.draw_move(&self.directory, &mut self.random));
        }
        if let Plan::CrashInPipeline(_) = *self.scenario.inner_plan() {
            let place = self.directory.roster().validators.last()?.place;
            let validator = self.scenario.validator(self.scenario.nodes, 0);
            return Some(Action::ReplaceValidator { place, validator });
        }
        (0..ATTEMPTS).find_map(|_| self.draw_any_action().filter(|action| self.is_acceptable(action)))
    }

    /// Draws an action that passes the planner's quorum guard. Operators tend to refill a network that has shrunk.
    fn draw_guarded_action(&mut self) -> Option<Action> {
        if self.scenario.shards > 1
            && self.scenario.shape().is_none()
            && self.directory.active_moves().next().is_none()
            && self.random.chance(30)
        {
            return self.scenario.draw_move(&self.directory, &mut self.random);
        }
        let action = if self.directory.roster().validators.len() < self.scenario.nodes
            && self.random.chance(40)
        {
            Action::AddValidator { validator: self.draw_spare()?, shards: self.directory.shards().collect() }
        } else {
            self.draw_any_action()?
        };
        self.passes_guard(&action).then_some(action)
    }

    fn draw_any_action(&mut self) -> Option<Action> {
        let roster = self.directory.roster().clone();
        let member = self.random.pick(&roster.validators)?;
        let shard = self.random.pick(&self.directory.shards().collect::<Vec<_>>())?;
        let place = member.place;
        Some(match self.random.below(7) {
            0 => {
                let shards = self.directory.shards().filter(|_| self.random.chance(60)).collect();
                Action::AddValidator { validator: self.draw_spare()?, shards }
            }
            1 => Action::RemoveValidator { place, evidence: Hash([0; 32]) },
            2 => Action::ReplaceValidator { place, validator: self.draw_spare()? },
            3 => {
                let at = self.honest_index(&member.validator.node)?;
                let validator = self.scenario.validator(at, self.random.index(KEYS_PER_NODE));
                Action::ReplaceValidator { place, validator }
            }
            4 => {
                let may_join = |it: &&Member| {
                    self.honest_index(&it.validator.node).is_some()
                        || roster.members(shard).any(|current| current == *it)
                };
                let mut places: Vec<_> =
                    roster.validators.iter().filter(may_join).map(|it| it.place).collect();
                places.retain(|_| self.random.chance(80));
                Action::SetMembers { group: shard, places }
            }
            _ => {
                let group = if self.random.chance(40) { GroupId::ROOT } else { shard };
                Action::SetEngine { group, engine: self.random.pick(&EngineKind::ALL)? }
            }
        })
    }

    /// Draws an honest node that is not a validator.
    fn draw_spare(&mut self) -> Option<GenesisValidator> {
        let validators = &self.directory.roster().validators;
        let is_spare =
            |at: &usize| validators.iter().all(|it| it.validator.node != self.scenario.node_id(*at));
        let spares: Vec<usize> = self.honest().filter(is_spare).collect();
        let at = self.random.pick(&spares)?;
        Some(self.scenario.validator(at, self.random.index(KEYS_PER_NODE)))
    }

    /// Whether an action changes the roster and keeps every group within its fault bound.
    pub(super) fn is_acceptable(&self, action: &Action) -> bool {
        let (roster, is_attacked) = (self.directory.roster(), self.honest().count() < self.nodes.len());
        // Suspicions may leave a view with only the removed validator and one that has lost its log.
        let could_empty_a_view = self.checks.epochs_with_views(&self.directory).any(|terms| {
            let has = |place| terms.record.members.iter().any(|it| it.place == place);
            matches!(action, Action::RemoveValidator { place, .. } if has(*place))
                && self.member_without_log(terms).is_some()
        });
        roster.after(action).is_ok_and(|next| {
            next != *roster
                && !could_empty_a_view
                && next.groups.iter().all(|plan| {
                    plan.places.len() > 3 * self.scenario.tolerance()
                        && !(is_attacked && plan.engine.faults().trusts_members())
                })
        })
    }
}

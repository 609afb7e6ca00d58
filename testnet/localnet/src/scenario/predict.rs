//! Predictions for each fault of a scenario, made before the run so that it can refute them.

use super::file::{Network, Scenario};
use super::verdict::Staged;
use std::time::Duration;
use witan_checks::faults::theory::{Members, Setting};
use witan_checks::faults::{Fault, Span, Theory, Who};
use witan_checks::timeline::Timed;
use witan_types::GroupId;

impl Network {
    /// Returns the network parameters for predictions, including the root group only if `root` is
    /// set.
    pub(super) fn setting(&self, root: bool) -> Setting {
        let parameters = self.parameters();
        let members =
            |group| Members { group, engine: self.engine_of(group), places: self.members_of(group) };
        let root = root.then_some(GroupId::ROOT);
        Setting {
            groups: root.into_iter().chain(self.groups()).map(members).collect(),
            nodes: self.nodes,
            max_timeout: Duration::from_millis(parameters.max_timeout_ms),
            max_drift: Duration::from_millis(parameters.max_drift_ms),
            prepare_timeout: Duration::from_millis(parameters.prepare_timeout_ms),
        }
    }
}

impl Scenario {
    /// Returns the scheduled faults, each with the prediction for all faults active at its start.
    pub fn staged(&self) -> Vec<Staged> {
        let setting = self.network.setting(self.uses_root());
        let staged = |timed: &Timed| Staged {
            fault: timed.fault.to_string(),
            at: Span(timed.at),
            until: Span(timed.until),
            theory: self.theory(&setting, timed),
        };
        self.faults.iter().map(staged).collect()
    }

    fn theory(&self, setting: &Setting, begins: &Timed) -> Vec<String> {
        let lasts = |timed: &&Timed| timed.at <= begins.at && begins.at < timed.until;
        let active: Vec<Fault> = self.faults.iter().filter(lasts).map(|timed| timed.fault.clone()).collect();
        // The leader is not known in advance, so any member stands in for it.
        let somebody = |group: GroupId| self.network.members_of(group).first().copied();
        let resolve =
            |fault: Fault| if fault.follows_leaders() { Ok(fault) } else { fault.resolve(&somebody) };
        let resolved = active.into_iter().map(resolve).collect::<Result<Vec<Fault>, GroupId>>();
        let Ok(resolved) = resolved else { return Vec::new() };
        let Theory { groups, .. } = Theory::of(setting, &resolved);
        groups.iter().map(ToString::to_string).collect()
    }

    /// Whether the scenario refers to the root group. The simulator runs that group and its
    /// operators only if so.
    pub(super) fn uses_root(&self) -> bool {
        let leader = Who::Leader(GroupId::ROOT);
        self.network.engines.contains_key(&GroupId::ROOT)
            || self.expectations.iter().any(|expected| expected.group == GroupId::ROOT)
            || self.faults.iter().any(|timed| timed.fault.named().contains(&leader))
    }
}

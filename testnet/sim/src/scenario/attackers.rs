//! The choice of Byzantine validators and their attacks.

use super::plan::Plan;
use super::{Attacks, GROUP, Scenario};
use crate::random::Random;
use std::collections::BTreeMap;
use witan_replica::attack::Attack;

/// Seed mask that gives attacker selection its own random stream.
const ATTACKERS: u64 = 0x6174_7461_636b;

impl Scenario {
    /// Returns the number of Byzantine members that every group of genesis is large enough to tolerate.
    pub(crate) fn tolerance(&self) -> usize {
        self.members.values().map(Vec::len).fold(self.nodes, usize::min).saturating_sub(1) / 3
    }

    pub(super) fn max_attackers(&self) -> usize {
        if self.has_epochs() {
            // Larger groups keep room for a lost disk.
            return self.tolerance().saturating_sub(1).max(self.tolerance().min(1));
        }
        self.genesis().committee(GROUP).map_or(0, |committee| committee.max_faulty())
    }

    /// The attackers and their attacks. Any twelve consecutive seeds cover every attack.
    pub fn attackers(&self) -> BTreeMap<usize, Attack> {
        if let Plan::Timetable(timetable) = self.inner_plan() {
            return timetable.attackers();
        }
        let mut random = Random::of(self.seed ^ ATTACKERS);
        let mut attackers = BTreeMap::new();
        let most = if self.attacks == Attacks::None { 0 } else { self.max_attackers() };
        let index = usize::try_from(self.seed % Attack::ALL.len() as u64).unwrap_or(0);
        let mut first = Attack::ALL.get(index).copied();
        while attackers.len() < most {
            let drawn = first.take().or_else(|| Attack::ALL.get(random.index(Attack::ALL.len())).copied());
            let played = match self.attacks {
                Attacks::All(attack) => attack,
                Attacks::None | Attacks::Drawn => drawn.unwrap_or(Attack::Mute),
            };
            attackers.entry(random.index(self.nodes)).or_insert(played);
        }
        attackers
    }
}

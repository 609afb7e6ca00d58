//! Chooses who receives a vote, and how often messages are retransmitted. Both depend on the group's size.
//!
//! In a small group every member broadcasts its votes. In a large group, broadcasts would take too many messages, so a
//! member sends its votes to a *collector*, which broadcasts the certificate. Retransmissions are always broadcast, so
//! a faulty collector causes only a delay. Members that run an older release collect nothing and get every vote.

use crate::engine::{Setup, To};
use std::time::Duration;
use witan_types::{Committee, SignerSet, ValidatorIndex};

/// The cap on the retransmission delay is one base timeout per `MEMBERS_PER_SLOWDOWN` members. The cap is at least one
/// base timeout, and at most `MAX_SLOWDOWN` base timeouts.
const MEMBERS_PER_SLOWDOWN: usize = 8;
const MAX_SLOWDOWN: usize = 8;
/// The number of peers that are asked for a missing certificate. A few suffice: usually all have it or none does.
const NEIGHBOURS: usize = 3;

/// The maximum factor by which a group of this size slows its retransmissions. It is 1 unless the group is large.
fn slowdown(members: usize) -> u32 {
    u32::try_from((members / MEMBERS_PER_SLOWDOWN).clamp(1, MAX_SLOWDOWN)).unwrap_or(1)
}

/// Whether this member should repeat its broadcast on this timer expiry. `timer` is the timer's sequence number. To
/// limit traffic, the members of a large group take turns, so each skips some expiries.
pub(crate) fn is_turn_to_repeat(setup: &Setup, timer: u64) -> bool {
    timer.wrapping_add(setup.me.0.into()).is_multiple_of(slowdown(setup.committee.size()).into())
}

/// Chooses the recipients of this member's votes and certificates.
#[derive(Clone, Debug)]
pub struct Fanout {
    me: ValidatorIndex,
    others: SignerSet,
    /// See [`Input::Collectors`](crate::engine::Input::Collectors).
    collectors: SignerSet,
}

impl Fanout {
    /// Creates a fanout that broadcasts every vote until `set_collectors` is called.
    pub fn new(committee: &Committee, me: ValidatorIndex) -> Fanout {
        let others = committee.validators().filter(|member| *member != me).collect();
        Fanout { me, others, collectors: SignerSet::default() }
    }

    /// Sets the peers that take part in vote collection, and returns those that were not in the previous set.
    pub fn set_collectors(&mut self, collectors: SignerSet) -> Vec<ValidatorIndex> {
        let before = std::mem::replace(&mut self.collectors, collectors);
        collectors.iter().filter(|member| !before.contains(*member)).collect()
    }

    /// Whether votes go to collectors, which is the case if any connected peer takes part in vote collection.
    pub fn collects(&self) -> bool {
        self.collectors != SignerSet::default()
    }

    /// Whether `member` can act as a vote collector: it is connected and takes part in vote collection.
    pub fn is_collector(&self, member: ValidatorIndex) -> bool {
        self.collectors.contains(member) || (member == self.me && self.collects())
    }

    /// The peers that this member asks for a certificate that it has missed: the next few collectors in committee
    /// order. The member must ask explicitly, because peers drop the first retransmission of a vote as redundant
    /// instead of answering it with the certificate.
    pub fn neighbours(&self) -> Vec<ValidatorIndex> {
        let (after, before): (Vec<_>, Vec<_>) = self.collectors.iter().partition(|member| *member > self.me);
        after.into_iter().chain(before).take(NEIGHBOURS).collect()
    }

    /// The recipients of a vote: `collector`, an optional `second` collector, and all members that do not take part in
    /// collection. If `collector` is unavailable, the vote is broadcast.
    pub fn of_vote(&self, collector: ValidatorIndex, second: Option<ValidatorIndex>) -> Vec<To> {
        if !self.is_collector(collector) {
            return vec![To::All];
        }
        let needs_it = |member: &ValidatorIndex| {
            *member == collector || Some(*member) == second || !self.collectors.contains(*member)
        };
        self.others.iter().filter(needs_it).map(To::One).collect()
    }

    /// The recipients of a certificate that this member has formed. Empty unless this member is the `collector`.
    pub fn of_certificate(&self, collector: ValidatorIndex) -> Vec<To> {
        match collector == self.me && self.collects() {
            true if self.collectors == self.others => vec![To::All],
            true => self.collectors().collect(),
            false => Vec::new(),
        }
    }

    /// The connected peers that take part in vote collection.
    pub(crate) fn collectors(&self) -> impl Iterator<Item = To> {
        self.collectors.iter().map(To::One)
    }
}

/// Exponential backoff for retransmissions in a large group. When all members retransmit, the load can delay the next
/// block enough to trigger another retransmission. To break this cycle, a new round or a decided block lowers the
/// backoff by only one step instead of resetting it.
#[derive(Clone, Debug, Default)]
pub struct Backoff {
    doublings: u32,
    has_fired: bool,
}

impl Backoff {
    /// The number of doublings from the shortest delay (half a base timeout) to the longest.
    const MAX_DOUBLINGS: u32 = MAX_SLOWDOWN.ilog2() + 1;

    /// Records a retransmission.
    pub fn on_retransmission(&mut self) {
        *self = Backoff { doublings: (self.doublings + 1).min(Backoff::MAX_DOUBLINGS), has_fired: true };
    }

    /// Records progress, such as a new round or a decided block. Lowers the backoff by one step, unless there has been
    /// a retransmission since the previous call.
    pub fn on_progress(&mut self) {
        if !std::mem::take(&mut self.has_fired) {
            self.doublings = self.doublings.saturating_sub(1);
        }
    }

    /// The delay before the next retransmission, in a group of `members` with this base timeout.
    pub fn delay(&self, members: usize, base: Duration) -> Duration {
        (base / 2).saturating_mul(1 << self.doublings).min(base.saturating_mul(slowdown(members)))
    }

    /// The time to wait before retransmitting. If the group sends its votes to collectors, this is [`Backoff::delay`]
    /// capped at `max_timeout / 2`, but never less than `shortest`. Otherwise it is `shortest`.
    pub(crate) fn at_least(&self, setup: &Setup, fanout: &Fanout, shortest: Duration) -> Duration {
        let delay = self.delay(setup.committee.size(), setup.base_timeout).min(setup.max_timeout / 2);
        if fanout.collects() { delay.max(shortest) } else { shortest }
    }

    /// If retransmissions are backed off and `leader` collects votes, raises a view timeout to at least twice the
    /// retransmission delay. Members then have time to bypass a faulty collector by broadcasting their votes. Otherwise
    /// a slow group would time out after every block, and view changes are its most expensive operation.
    pub(crate) fn extend(
        &self,
        setup: &Setup,
        fanout: &Fanout,
        leader: ValidatorIndex,
        timeout: Duration,
    ) -> Duration {
        match self.doublings > 0 && fanout.is_collector(leader) {
            true => timeout.max(2 * self.at_least(setup, fanout, Duration::ZERO)),
            false => timeout,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_types::{FaultModel, PublicKey};

    fn fanout(collectors: impl IntoIterator<Item = u16>) -> Fanout {
        let committee = Committee::new(vec![PublicKey([0; 32]); 16], FaultModel::Byzantine);
        let mut fanout = Fanout::new(&committee, ValidatorIndex(0));
        fanout.set_collectors(collectors.into_iter().map(ValidatorIndex).collect());
        fanout
    }

    fn to(members: impl IntoIterator<Item = u16>) -> Vec<To> {
        members.into_iter().map(ValidatorIndex).map(To::One).collect()
    }

    #[test]
    fn older_members_get_every_vote_and_no_certificate() {
        let [me, new, next, old] = [0, 3, 4, 15].map(ValidatorIndex);
        assert_eq!(fanout(1..16).of_vote(new, Some(next)), to([3, 4]));
        assert_eq!(fanout(1..14).of_vote(new, None), to([3, 14, 15]));
        assert_eq!(fanout(1..14).of_vote(me, None), to([14, 15]));
        assert_eq!(fanout(1..14).of_vote(old, Some(next)), [To::All]);
        assert_eq!(fanout([]).of_vote(me, None), [To::All]);
        assert_eq!(fanout(1..16).of_certificate(me), [To::All]);
        assert_eq!(fanout(1..14).of_certificate(me), to(1..14));
        assert_eq!([fanout(1..16).of_certificate(new), fanout([]).of_certificate(me)], [[], []]);
    }

    #[test]
    fn neighbours_are_the_next_collectors() {
        let fanout = Fanout { me: ValidatorIndex(12), ..fanout([1, 2, 3, 14]) };
        assert_eq!(fanout.neighbours(), [14, 1, 2].map(ValidatorIndex));
    }

    #[test]
    fn the_delay_doubles_while_every_round_needs_a_retransmission_and_then_falls() {
        let mut backoff = Backoff::default();
        let mut round = |retransmits| {
            if retransmits {
                backoff.on_retransmission();
            }
            backoff.on_progress();
            [16, 128].map(|members| backoff.delay(members, Duration::from_secs(1)).as_millis())
        };
        let rising = [[1_000, 1_000], [2_000, 2_000], [2_000, 4_000], [2_000, 8_000], [2_000, 8_000]];
        assert_eq!([true; 5].map(&mut round), rising);
        assert_eq!([false; 4].map(&mut round), [[2_000, 4_000], [2_000, 2_000], [1_000, 1_000], [500, 500]]);
    }
}

//! The wait for each new peer's protocol version, for which the network has no event.

use std::collections::BTreeMap;
use std::time::Duration;
use witan_types::{FIRST_PROTOCOL, NodeId};

/// The time after which a peer is taken for an old release, until it does identify itself.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The interval between lookups before that timeout, for each awaited peer, and (`LATE_INTERVAL`) after it.
const INTERVAL: Duration = Duration::from_millis(10);
const LATE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Releases {
    /// The unidentified peers, each with its deadline until that has passed.
    awaited: BTreeMap<NodeId, Option<Duration>>,
    polled: Duration,
}

impl Releases {
    pub(super) fn insert(&mut self, now: Duration, node: NodeId) {
        self.awaited.insert(node, Some(now + TIMEOUT));
    }

    pub(super) fn remove(&mut self, node: &NodeId) {
        self.awaited.remove(node);
    }

    pub(super) fn interval(&self) -> Duration {
        // Each lookup lists all peers, and many connect at once when a large network starts.
        match self.awaited.values().flatten().count() {
            0 => LATE_INTERVAL,
            count => INTERVAL.saturating_mul(u32::try_from(count).unwrap_or(u32::MAX)).min(LATE_INTERVAL / 4),
        }
    }

    pub(super) fn is_due(&self, now: Duration) -> bool {
        !self.awaited.is_empty() && now.saturating_sub(self.polled) >= self.interval()
    }

    /// Takes the versions that the connected peers have announced, and returns those to report.
    pub(super) fn poll(
        &mut self,
        now: Duration,
        peers: impl IntoIterator<Item = (NodeId, Option<u32>)>,
    ) -> Vec<(NodeId, u32)> {
        self.polled = now;
        let news = |(node, announced): (NodeId, Option<u32>)| match announced {
            Some(protocol) => self.awaited.remove(&node).map(|_| (node, protocol)),
            None => self.awaited.get_mut(&node)?.take_if(|end| *end <= now).map(|_| (node, FIRST_PROTOCOL)),
        };
        peers.into_iter().filter_map(news).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_that_arrives_after_the_timeout_replaces_the_assumed_one() {
        let (mut releases, node) = (Releases::default(), NodeId(witan_types::Hash::ZERO));
        releases.insert(Duration::ZERO, node);
        for (seconds, announced, reported) in
            [(9, None, None), (10, None, Some(FIRST_PROTOCOL)), (11, None, None), (300, Some(6), Some(6))]
        {
            let now = Duration::from_secs(seconds);
            assert!(releases.is_due(now));
            assert_eq!(releases.poll(now, [(node, announced)]).pop(), reported.map(|it| (node, it)));
        }
        assert!(!releases.is_due(Duration::MAX));
    }
}

//! Detection of a consensus log that has lost records.

use witan_consensus::engine::Seq;

/// The positions that a group's consensus log is known to have reached, stored outside the log. There are two copies,
/// because either may have been removed or restored from a backup.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct LogWitnesses {
    /// The position in the ledger, or 0. It is updated with each ledger fsync.
    pub ledger: Seq,
    /// The position in the signing marker beside the key. The marker exists, with at least 0, before the first
    /// signature leaves the node.
    pub marker: Option<Seq>,
}

impl LogWitnesses {
    /// Checks a log whose last record is `newest`. If records are lost, returns the position that it lacks. The
    /// validator must then not vote, and must keep that position in the marker so that the verdict outlives the ledger.
    pub fn lost(self, newest: Option<Seq>) -> Option<Seq> {
        let required = self.marker.max(Some(self.ledger).filter(|seq| *seq > 0));
        required.filter(|_| newest < required)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_must_reach_both_witnesses() {
        let lost = |ledger, marker, newest| LogWitnesses { ledger, marker }.lost(newest);
        assert_eq!([lost(0, None, None), lost(5, Some(7), Some(7))], [None, None]);
        assert_eq!(
            [lost(0, Some(0), None), lost(5, None, Some(4)), lost(5, Some(7), Some(6))],
            [0, 5, 7].map(Some)
        );
    }
}

//! Views of a primary-backup shard: the members that hold every block, and their primary.
//!
//! The root group's ledger decides view changes, and the engine follows them. Within an epoch, views only lose members,
//! so each current member belonged to all earlier views and holds every block decided in them.

use crate::committee::SignerSet;
use crate::ids::ValidatorIndex;
use borsh::{BorshDeserialize, BorshSerialize};

/// A view of a primary-backup shard: the current members and their primary. Each member is identified by its index in
/// the epoch's committee.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct View {
    /// The view's number. The first view of every epoch has number 1.
    pub number: u64,
    /// The member that proposes blocks.
    pub primary: ValidatorIndex,
    /// The primary and its backups.
    pub members: SignerSet,
}

impl View {
    /// The first view of an epoch with `size` members.
    pub fn first(size: usize) -> View {
        let members = (0..=u16::MAX).take(size).map(ValidatorIndex).collect();
        View { number: 1, primary: ValidatorIndex(0), members }
    }

    /// The next view, without the members that `reporter` suspects. The reporter becomes its primary.
    ///
    /// Returns `None` unless the reporter is a member, suspects only other members (at least one), and either is the
    /// primary or suspects the primary.
    pub fn after(&self, reporter: ValidatorIndex, suspects: &[ValidatorIndex]) -> Option<View> {
        let is_valid = self.members.contains(reporter)
            && !suspects.is_empty()
            && suspects.iter().all(|suspect| *suspect != reporter && self.members.contains(*suspect))
            && (reporter == self.primary || suspects.contains(&self.primary));
        let members = self.members.iter().filter(|member| !suspects.contains(member)).collect();
        is_valid.then_some(View { number: self.number.checked_add(1)?, primary: reporter, members })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(view: View, reporter: u16, suspects: &[u16]) -> Option<View> {
        view.after(
            ValidatorIndex(reporter),
            &suspects.iter().copied().map(ValidatorIndex).collect::<Vec<_>>(),
        )
    }

    #[test]
    fn the_reporter_leads_the_remaining_members() {
        let next = after(View::first(3), 2, &[0]).unwrap();
        let members: Vec<u16> = next.members.iter().map(|member| member.0).collect();
        assert_eq!((next.number, next.primary.0, members), (2, 2, vec![1, 2]));
        assert_eq!(after(next, 2, &[1]).unwrap().members.count(), 1);
    }

    #[test]
    fn invalid_reports_do_not_change_the_view() {
        let view = after(View::first(4), 0, &[3]).unwrap();
        for (reporter, suspects) in [(3, &[0][..]), (0, &[]), (0, &[0]), (0, &[3]), (0, &[500]), (1, &[2])] {
            assert_eq!(after(view, reporter, suspects), None, "{reporter} suspects {suspects:?}");
        }
    }
}

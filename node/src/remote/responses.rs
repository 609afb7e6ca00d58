//! Aggregation of admission results from members, of which up to f may be Byzantine.

use std::mem::discriminant;
use witan_replica::Admission;

/// The result of forwarding a transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Forwarded {
    /// `Expired` and `Elsewhere` only call for a search.
    pub(crate) admission: Admission,
    /// Whether a member may hold the transaction, even if it is rejected.
    pub(crate) may_commit: bool,
}

impl Forwarded {
    pub(crate) const PENDING: Forwarded = Forwarded { admission: Admission::Pending, may_commit: true };
}

/// The result from each member that was sent a transaction; `None` if it gave none.
#[derive(Debug, Default)]
pub(super) struct Responses(Vec<Option<Admission>>);

impl Responses {
    pub(super) fn add(&mut self, said: Option<Admission>) {
        self.0.push(said);
    }

    /// Returns one member's admission, or a refusal on which `enough` members agree.
    pub(super) fn settled(&self, enough: usize) -> Option<&Admission> {
        let kind = |said: &Admission| match said {
            Admission::SignerFull => discriminant(&Admission::MempoolFull),
            Admission::Elsewhere => discriminant(&Admission::Expired),
            other => discriminant(other),
        };
        let all = || self.0.iter().flatten();
        let is_agreed = |said: &&Admission| all().filter(|other| kind(other) == kind(said)).count() >= enough;
        all().find(|said| !is_refusal(said)).or_else(|| all().find(is_agreed))
    }

    /// Decides what to tell the client. `is_only_offer` is false if a retry or another request has sent it too.
    pub(super) fn conclude(&self, enough: usize, is_bft: bool, is_only_offer: bool) -> Forwarded {
        let Some(admission) = self.settled(enough).cloned() else { return Forwarded::PENDING };
        match admission {
            Admission::Pending
            | Admission::Started
            | Admission::Final(_)
            | Admission::Expired
            | Admission::Elsewhere => Forwarded { admission, may_commit: true },
            _ if !is_only_offer || self.0.contains(&None) => Forwarded::PENDING,
            // A Byzantine member can refuse a transaction and propose it later.
            Admission::MempoolFull | Admission::SignerFull if is_bft => Forwarded::PENDING,
            _ => Forwarded { admission, may_commit: is_bft },
        }
    }
}

/// Whether a member rejected the transaction.
pub(super) fn is_refusal(admission: &Admission) -> bool {
    !matches!(admission, Admission::Pending | Admission::Started | Admission::Final(_))
}

#[cfg(test)]
mod tests {
    use super::*;
    use Admission::*;

    #[test]
    fn one_member_suffices_to_accept_but_not_to_reject() {
        let conclude =
            |said: &[Admission]| Responses(said.iter().cloned().map(Some).collect()).conclude(2, false, true);
        assert_eq!(conclude(&[NotPermitted]), Forwarded::PENDING);
        assert_eq!(conclude(&[NotPermitted, QuotaExceeded]), Forwarded::PENDING);
        assert_eq!(conclude(&[NotPermitted, Final(3)]).admission, Final(3));
        assert_eq!(
            conclude(&[NotPermitted, NotPermitted]),
            Forwarded { admission: NotPermitted, may_commit: false }
        );
        assert_eq!(
            conclude(&[MempoolFull, SignerFull]),
            Forwarded { admission: MempoolFull, may_commit: false }
        );
    }

    #[test]
    fn a_rejection_is_final_only_if_no_member_can_hold_the_transaction() {
        let holding = [None, Some(Pending), Some(Started), Some(Final(3))];
        let refusals = [
            Expired,
            ExpiryTooFar(9),
            Elsewhere,
            MempoolFull,
            SignerFull,
            NotPermitted,
            QuotaExceeded,
            NeedsProtocol(9),
            LowSpace,
        ];
        let any: Vec<_> = holding.iter().cloned().chain(refusals.map(Some)).collect();
        for number in 0..any.len().pow(4) {
            let said = Responses(
                (0..4).map(|member| any[number / any.len().pow(member) % any.len()].clone()).collect(),
            );
            for (is_bft, is_only_offer) in [(false, false), (false, true), (true, false), (true, true)] {
                let Forwarded { admission, may_commit } = said.conclude(2, is_bft, is_only_offer);
                if !is_only_offer || said.0.iter().any(|it| holding.contains(it)) {
                    assert!(
                        may_commit && matches!(admission, Pending | Started | Final(_) | Expired | Elsewhere),
                        "{said:?}"
                    );
                } else if is_bft {
                    assert!(may_commit && !matches!(admission, MempoolFull | SignerFull), "{said:?}");
                }
            }
        }
    }
}

//! Aggregation of admission results from members, of which up to f may be Byzantine.

use witan_replica::Admission;

/// The members' admission results for one transaction.
#[derive(Debug, Default)]
pub(super) struct Responses(Vec<Admission>);

impl Responses {
    pub(super) fn add(&mut self, said: Option<Admission>) {
        self.0.extend(said);
    }

    /// Returns the combined result, if there is one yet. One admission suffices, and a permanent rejection needs
    /// `enough` members. Any other `enough` rejections count as a full mempool, which the client may retry.
    pub(super) fn settled(&self, enough: usize) -> Option<Admission> {
        let taken = self.0.iter().find(|said| !is_refusal(said));
        let void = self.0.iter().filter(|said| is_void(said));
        let last_void = || void.clone().next_back().filter(|_| void.clone().count() >= enough);
        let full = || (self.0.len() >= enough).then_some(&Admission::MempoolFull);
        taken.or_else(last_void).or_else(full).cloned()
    }
}

/// Whether a member rejected the transaction.
pub(super) fn is_refusal(admission: &Admission) -> bool {
    !matches!(admission, Admission::Pending | Admission::Started | Admission::Final(_))
}

/// Whether a rejection is permanent.
fn is_void(admission: &Admission) -> bool {
    is_refusal(admission) && !matches!(admission, Admission::MempoolFull | Admission::SignerFull)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settled<const COUNT: usize>(said: [&Admission; COUNT]) -> Option<Admission> {
        Responses(said.map(Clone::clone).to_vec()).settled(2)
    }

    #[test]
    fn one_member_suffices_to_accept_but_not_to_reject() {
        let (taken, full, void) = (Admission::Pending, Admission::MempoolFull, Admission::Expired);
        assert_eq!(settled([]), None);
        assert_eq!(settled([&void]), None);
        assert_eq!(settled([&void, &taken]), Some(taken));
        assert_eq!(settled([&void, &void]), Some(void.clone()));
        assert_eq!(settled([&full, &void]), Some(full), "one of them may lie, so it may come later");
    }
}

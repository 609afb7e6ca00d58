//! Queries whose answers cannot be proved, and so go to all members at once until f + 1 agree.

use super::RemoteGroups;
use super::message::{Answer, QueryKind, Stamp, TxStatus};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use witan_ledger::PortableReceipt;
use witan_ledger::absence::{Finding, Findings, Search};
use witan_ledger::records::reading::Ending;
use witan_types::{GroupId, Key, NodeId, TxId};

impl RemoteGroups {
    /// Whether a peer understands `Search`, `Stamps` and the messages about disk space. Older releases penalize them.
    pub(crate) fn serves_evidence(&self, node: NodeId) -> bool {
        self.network.peers().iter().any(|peer| peer.node == node && peer.outcomes)
    }

    /// Whether a member's [`TxStatus::Expired`] covers all groups. That of an older release can miss another owner.
    pub(super) fn can_witness_expiry(&self, node: NodeId) -> bool {
        !self.topology.directory.get().has_moves() || self.serves_evidence(node)
    }

    /// Returns the members' findings, and the verified receipt if one of them has it.
    pub(crate) async fn search(&self, group: GroupId, search: Search) -> (Findings, Option<PortableReceipt>) {
        let ask = |node| async move {
            let what = match self.serves_evidence(node) {
                true => QueryKind::Search(search),
                false => QueryKind::Transaction(search.id),
            };
            (node, self.ask(node, group, what).await)
        };
        let mut answers: FuturesUnordered<_> = self.in_turn(group).into_iter().map(ask).collect();
        let mut findings = Findings { list: Vec::new(), needed: self.enough(group) };
        while let Some((node, answer)) = answers.next().await {
            findings.list.push(match answer {
                Some(Answer::Stands(TxStatus::Ended(proved)))
                    if self.proves(node, group, &search.id, &proved) =>
                {
                    return (findings, Some(proved));
                }
                Some(Answer::Stands(TxStatus::Expired)) if self.can_witness_expiry(node) => Finding::Expired,
                Some(Answer::Finding(finding)) => finding,
                Some(_) | None => Finding::Inconclusive,
            });
            // After any other agreement, a slower member may still have the receipt.
            if matches!(findings.agreed(), Finding::Absent | Finding::Expired) {
                break;
            }
        }
        (findings, None)
    }

    /// Returns how a three-phase transaction ended at a participant, if f + 1 members agree. It gives up once as many know
    /// nothing, which is the usual answer.
    pub(crate) async fn ending(&self, group: GroupId, id: TxId) -> Option<Ending> {
        let members = self.in_turn(group).into_iter().filter(|node| self.serves_evidence(*node));
        let mut answers: FuturesUnordered<_> =
            members.map(|node| self.ask(node, group, QueryKind::Ending(id))).collect();
        let mut claims = Vec::new();
        while let Some(answer) = answers.next().await {
            let Some(Answer::Ending(claim)) = answer else { continue };
            claims.push(claim);
            if claims.iter().filter(|it| **it == claim).count() >= self.enough(group) {
                return claim;
            }
        }
        None
    }

    /// Returns the final stamp of each read on which f + 1 members agree.
    pub(crate) async fn stamps(
        &self,
        group: GroupId,
        id: TxId,
        reads: &[(Key, Stamp)],
    ) -> Vec<Option<Stamp>> {
        let mut answers = FuturesUnordered::new();
        for node in self.in_turn(group) {
            if self.serves_evidence(node) {
                answers.push(self.ask(node, group, QueryKind::Stamps(id, reads.to_vec())));
            }
        }
        let (mut agreed, mut claims) = (vec![None; reads.len()], vec![Vec::new(); reads.len()]);
        while agreed.contains(&None)
            && let Some(answer) = answers.next().await
        {
            let Some(Answer::Stamps(stamps)) = answer else { continue };
            for ((agreed, claims), stamp) in agreed.iter_mut().zip(&mut claims).zip(stamps) {
                claims.push(stamp);
                if stamp.is_some() && claims.iter().filter(|it| **it == stamp).count() >= self.enough(group) {
                    *agreed = stamp;
                }
            }
        }
        agreed
    }
}

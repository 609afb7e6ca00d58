//! The state of each group, according to all reports together.

use super::{Request, branches};
use crate::{GroupReport, Refusal, ReplicaReport, Report, Shape, SignerFault, Standing};
use witan_types::action::GENERATIONS_PROTOCOL;
use witan_types::{GroupId, NodeId};

#[derive(Clone, Copy)]
pub(super) struct Survey<'a> {
    pub(super) reports: &'a [Report],
    /// The report with the root group's newest sealed block, and the fewest blocks above it that a recovery would drop.
    pub(super) reference: &'a Report,
}

pub(super) struct Group<'a> {
    pub(super) id: GroupId,
    pub(super) survey: Survey<'a>,
    pub(super) latest: &'a GroupReport,
    /// Ordered by node ID, so that no plan depends on how an operator lists the nodes.
    pub(super) hosts: Vec<Host<'a>>,
}

#[derive(Clone, Copy)]
pub(super) struct Host<'a> {
    pub(super) report: &'a Report,
    pub(super) replica: &'a ReplicaReport,
}

/// Whether the reports are steady. They are not while nodes start, connect or change epochs, and then misjudge quorums.
/// Wait for this only a limited time: a node whose log is ahead of its ledger never starts.
pub fn is_settled(reports: &[Report]) -> bool {
    let is_steady = |group: Group<'_>| {
        let is_starting = group.count(|host| host.replica.standing == Standing::Starting) > 0;
        let may_change = is_starting || group.is_connecting() || group.missing_host().is_some();
        group.replicas_agree() && (group.quorum_witness().is_some() || !may_change)
    };
    Survey::new(reports).is_none_or(|survey| survey.groups().all(is_steady))
}

/// Whether the base of a recovery may still rise, or has yet to reach every survivor. For a few heartbeats after a quorum
/// is lost, retransmitted shares can complete a seal. Wait for this only once: some blocks are never sealed.
pub fn is_sealing(reports: &[Report]) -> bool {
    let groups = Survey::new(reports).into_iter().flat_map(Survey::groups);
    groups.filter(|group| group.quorum_witness().is_none()).any(|group| {
        let replicas = || group.hosts.iter().map(|host| host.replica);
        replicas().map(|it| it.sealed_height).min() < replicas().map(|it| it.height).max()
    })
}

/// The groups of which no node reaches a quorum, in ascending order.
pub fn stalled_groups(reports: &[Report]) -> Vec<GroupId> {
    let groups = Survey::new(reports).into_iter().flat_map(Survey::groups);
    groups.filter(|group| group.quorum_witness().is_none()).map(|group| group.id).collect()
}

impl<'a> Survey<'a> {
    pub(super) fn new(reports: &'a [Report]) -> Option<Survey<'a>> {
        let rank = |report: &&Report| {
            let root = report.replica(GroupId::ROOT);
            let progress = root.map(|it| (it.sealed_height, std::cmp::Reverse(it.height)));
            // A node that missed a recovery may have a longer chain.
            (
                !branches::is_abandoned(report, reports),
                report.group(GroupId::ROOT).map(|it| it.generation),
                progress,
                report.node,
            )
        };
        Some(Survey { reports, reference: reports.iter().max_by_key(rank)? })
    }

    /// Refuses to plan without a node that may hold a higher seal, or without a view of every group.
    pub(super) fn complete(reports: &'a [Report], request: &Request) -> Result<Survey<'a>, Refusal> {
        let survey = Survey::new(reports).ok_or(Refusal::NoHost(GroupId::ROOT))?;
        branches::require_one(survey)?;
        let gap = match request.silent.as_slice() {
            [] => {
                let unseen = survey.groups().find(|group| group.hosts.is_empty());
                unseen.map(|Group { id, .. }| match reports.iter().any(|it| it.replica(id).is_some()) {
                    true => format!(
                        "the responding hosts of group {id} may hold blocks that a recovery discarded"
                    ),
                    false => format!("no responding node hosts group {id} (one that restored it needs `node.follow = \"all\"`)"),
                })
            }
            names => Some(format!("no response from {}", names.join(", "))),
        };
        gap.filter(|_| !request.force).map_or(Ok(survey), |gap| Err(Refusal::Incomplete(gap)))
    }

    pub(super) fn groups(self) -> impl Iterator<Item = Group<'a>> {
        self.reference.groups.iter().filter_map(move |latest| self.group(latest.group).ok())
    }

    pub(super) fn group(self, id: GroupId) -> Result<Group<'a>, Refusal> {
        let latest =
            self.reference.group(id).ok_or_else(|| Refusal::Invalid(format!("there is no group {id}")))?;
        let mut hosts: Vec<Host<'a>> = self
            .reports
            .iter()
            .filter_map(|report| Some(Host { report, replica: report.replica(id)? }))
            .collect();
        let is_abandoned = |report: &Report| branches::is_abandoned(report, self.reports);
        hosts.retain(|host| !is_abandoned(host.report) || is_abandoned(self.reference));
        // Until a recovery has a block, another can replace it and keep what it would have discarded.
        let is_final = !latest.starting
            || latest.recovered_at.is_none()
            || hosts.iter().any(|host| host.replica.sealed_epoch == Some(latest.epoch));
        if id != GroupId::ROOT && is_final && !is_abandoned(self.reference) {
            hosts.retain(|host| !host.replica.abandoned);
        }
        hosts.sort_by_key(|host| host.report.node);
        // Two URLs may lead to one node.
        hosts.dedup_by_key(|host| (host.report.node, host.replica.log, host.replica.sealed_block_id));
        Ok(Group { id, survey: self, latest, hosts })
    }

    pub(super) fn require_generations(self) -> Result<(), Refusal> {
        let old = self.reports.iter().filter(|report| !report.supports_generations());
        match old.map(|report| report.name.as_str()).collect::<Vec<_>>().as_slice() {
            [] => Ok(()),
            names => Err(Refusal::Unsupported { protocol: GENERATIONS_PROTOCOL, nodes: names.join(", ") }),
        }
    }
}

impl Host<'_> {
    fn is_counted_by(&self, other: &Host<'_>) -> bool {
        other.report.is_named(self.report.node, &other.replica.voters)
    }

    fn votes(&self) -> bool {
        self.is_counted_by(self)
    }
}

impl<'a> Group<'a> {
    fn count(&self, is_meant: impl Fn(&Host<'a>) -> bool) -> usize {
        self.hosts.iter().filter(|host| is_meant(host)).count()
    }

    fn shape(&self) -> Shape {
        Shape::new(self.latest.engine, self.latest.members.clone())
    }

    /// A node that reaches a quorum of an epoch that has not ended.
    pub(super) fn quorum_witness(&self) -> Option<&Host<'a>> {
        let is_running = |host: &Host<'a>| self.latest.starting || host.replica.epoch >= self.latest.epoch;
        self.hosts.iter().find(|host| host.replica.has_quorum && is_running(host))
    }

    /// A replica of a primary-backup shard that can take over.
    pub(super) fn successor(&self) -> Option<&Host<'a>> {
        self.hosts.iter().find(|host| {
            host.replica.engine.has_views()
                && host.replica.height > 0
                && !host.replica.failover_frozen
                && host.votes()
        })
    }

    /// Whether every quorum has a member with an unbroken log, so that the group cannot have gone on unnoticed.
    /// A log that is ahead of the ledgers shows the opposite: later epochs may have had other members.
    pub(super) fn is_witnessed(&self) -> bool {
        let witnesses = self.count(|host| host.replica.standing == Standing::Voting);
        witnesses + self.shape().quorum > self.latest.members.len()
            && self.hosts.iter().all(|host| host.replica.highest_epoch <= self.latest.epoch)
    }

    /// Whether the root group has a new epoch or configuration that is not sealed. Either may start epochs of shards.
    pub(super) fn is_changing(&self) -> bool {
        let reference = self.survey.reference;
        // Just after a recovery, a node can execute blocks before heartbeats show it the quorum.
        let mut running = self
            .hosts
            .iter()
            .filter(|host| host.replica.has_quorum || host.replica.epoch == self.latest.epoch);
        self.latest.starting
            || self.latest.protocol < reference.roster.protocol
            || running
                .any(|host| host.replica.epoch > self.latest.epoch || host.report.version > reference.version)
    }

    /// Why the group is neither running nor ready to be recovered.
    pub(super) fn delay(&self, force: bool) -> Option<String> {
        let id = self.id;
        if self.is_recovering() {
            Some(format!("group {id} is starting its recovered epoch"))
        } else if self.quorum_witness().is_some() {
            let is_frozen = self.hosts.iter().all(|host| host.replica.failover_frozen);
            is_frozen.then(|| format!("group {id} has no block since the root group's recovery"))
        } else if let Some(host) = self.successor() {
            Some(format!("{} is taking over group {id}", host.report.name))
        } else if force {
            None
        } else if self.is_connecting() {
            Some(format!("enough members of group {id} vote, but they do not reach each other"))
        } else {
            self.missing_host().map(|report| format!("{} has not opened group {id}", report.name))
        }
    }

    /// Whether an approved recovery of a shard can still take effect.
    fn is_recovering(&self) -> bool {
        let Some(base) = self.latest.recovered_at.filter(|_| self.latest.starting) else { return false };
        let reference = self.survey.reference;
        let kept = self.hosts.iter().map(|host| host.replica).filter(|replica| !replica.abandoned);
        let tip = kept.max_by_key(|replica| replica.sealed_height);
        let follows_base = tip.is_some_and(|tip| tip.sealed_height == base || tip.epoch == self.latest.epoch);
        let ready = self.count(|host| {
            // A node publishes its directory before its replicas' status.
            let has_heard = host.report.group(self.id).is_some_and(|it| it.epoch >= self.latest.epoch)
                && host.replica.highest_generation >= self.latest.generation;
            reference.is_named(host.report.node, &self.latest.members)
                && !host.replica.abandoned
                && (host.replica.standing.has_log() || !has_heard)
        });
        follows_base && ready >= self.shape().quorum
    }

    /// Whether a quorum of the latest epoch runs its engines.
    fn is_connecting(&self) -> bool {
        let votes = |host: &Host<'a>| {
            // It has promised a view that the root group's recovery dropped.
            let is_stranded = host.replica.failover_frozen && !host.votes();
            host.replica.standing == Standing::Voting
                && host.replica.epoch >= self.latest.epoch
                && host.replica.signer_fault.is_none()
                && !is_stranded
        };
        self.count(votes) >= self.shape().founders()
    }

    /// A validator that votes in a shard with enough others, but has yet to pass the root group's latest recovery. Until
    /// then they do not count it, although the shard commits blocks.
    pub(super) fn uncounted_voter(&self) -> Option<&Host<'a>> {
        let reference = self.survey.reference;
        let passed = reference.root_recoveries.as_ref()?.len();
        let lags = |host: &&Host<'a>| {
            host.votes()
                && reference.roster.validators.iter().any(|it| it.validator.node == host.report.node)
                && host.report.root_recoveries.as_ref().is_some_and(|it| it.len() < passed)
        };
        self.hosts.iter().find(lags).filter(|_| self.id != GroupId::ROOT && self.is_connecting())
    }

    /// The names of these nodes whose signers are unavailable.
    pub(super) fn without_signer(&self, is_meant: impl Fn(NodeId) -> bool) -> Vec<&'a str> {
        let hosts =
            self.hosts.iter().filter(|host| host.replica.signer_fault == Some(SignerFault::Unavailable));
        hosts.filter(|host| is_meant(host.report.node)).map(|host| host.report.name.as_str()).collect()
    }

    /// A member in the roster that responds, but has yet to open the group.
    fn missing_host(&self) -> Option<&'a Report> {
        let roster = &self.survey.reference.roster;
        let mut others = self.survey.reports.iter().filter(|report| report.replica(self.id).is_none());
        others.find(|report| roster.members(self.id).any(|member| member.validator.node == report.node))
    }

    /// A peer counts as a voter from its connection until its first heartbeat. A node without a vote repeats the quorum that
    /// its peers last reported, so it keeps that error for another heartbeat.
    fn replicas_agree(&self) -> bool {
        let voter_has_quorum = self.hosts.iter().any(|host| host.votes() && host.replica.has_quorum);
        self.hosts.iter().filter(|host| !host.votes()).all(|host| {
            (voter_has_quorum || !host.replica.has_quorum)
                && !self.hosts.iter().any(|other| host.is_counted_by(other))
        })
    }
}

//! Queries for the validators, the epochs and the allowed signers, and the intake of a root recovery.

use super::Diagnosis;
use crate::api::backend::errors::not_started;
use witan_ledger::configuration::{Authority, reading};
use witan_ledger::directory::Validator;
use witan_ledger::{Directory, Store as _};
use witan_planner::{Channel, GroupReport, Local, ReplicaReport, Report, ValidatorReport};
use witan_replica::GroupStatus;
use witan_rpc::RpcError;
use witan_rpc::parameter::IdText;
use witan_rpc::view::{
    ChannelView, GroupMembership, HexBytes, HostedGroup, MembershipView, RootRecovery, SignerFault, Standing,
    ValidatorEntry, ValidatorState,
};
use witan_storage::LedgerStore;
use witan_types::genesis::GenesisValidator;
use witan_types::{Epoch, GroupId, Hash, Operators, Wire as _};

/// This node's part in a group, as clients see it.
pub(crate) fn standing_of(status: &GroupStatus) -> Standing {
    standing(witan_planner::Standing::of(status))
}

fn standing(standing: witan_planner::Standing) -> Standing {
    match standing {
        witan_planner::Standing::Follower => Standing::Follower,
        witan_planner::Standing::Joining => Standing::Joining,
        witan_planner::Standing::Starting => Standing::Starting,
        witan_planner::Standing::Voting => Standing::Voting,
        witan_planner::Standing::Lost => Standing::Lost,
        witan_planner::Standing::Rejoining => Standing::Rejoining,
    }
}

fn validator_entry(report: &Report, entry: &ValidatorReport) -> ValidatorEntry {
    let ValidatorReport { validator, groups, connected, votes, supported_protocol } = entry.clone();
    let mut wanted = report.roster.groups.iter().filter(|plan| plan.places.contains(&validator.place));
    // A view may have taken its seat.
    let is_seated = wanted.all(|plan| {
        groups.contains(&plan.group) || (plan.engine.has_views() && groups.contains(&GroupId::ROOT))
    });
    let state = match (report.is_planned(&validator), is_seated) {
        (false, _) => ValidatorState::Leaving,
        (true, true) => ValidatorState::Active,
        (true, false) => ValidatorState::Joining,
    };
    let Validator { place, name, key, node } = validator;
    let validator = GenesisValidator { name, key, node };
    ValidatorEntry { place, validator, state, groups, connected, votes, supported_protocol }
}

fn group_membership(
    directory: &Directory,
    latest: GroupReport,
    status: Option<&GroupStatus>,
) -> Option<GroupMembership> {
    let group = latest.group;
    let (record, roster) = (directory.record(group)?, directory.roster());
    let is_as_planned = roster.members(group).eq(&directory.seated(&record.terms).record.members)
        && roster.plan(group).is_some_and(|plan| plan.engine == latest.engine)
        && roster.protocol == latest.protocol;
    let epochs = || std::iter::once(Epoch(0)).chain(directory.epochs(group).map(|it| it.epoch));
    let gaps = epochs().zip(epochs().skip(1)).filter(|(before, after)| before.0.saturating_add(1) < after.0);
    Some(GroupMembership {
        group,
        epoch: latest.epoch,
        engine: latest.engine,
        protocol: latest.protocol,
        starting: latest.starting,
        generation: latest.generation,
        min_generation: latest.min_generation,
        recovered_at: latest.recovered_at,
        members: latest.members,
        awaited: latest.awaited,
        settled: record.is_open && is_as_planned && record.enrolments.is_empty(),
        epoch_gaps: gaps.map(|(before, after)| vec![before, after]).collect(),
        spares: directory.spares(group).map(|spares| spares.map(|it| Validator::from(it).name).collect()),
        hosted: latest.replica.map(|replica| hosted_group(replica, status)),
    })
}

fn hosted_group(replica: ReplicaReport, status: Option<&GroupStatus>) -> HostedGroup {
    let channel = |Channel { group, sent, consumed, sealed_consumed, acknowledged, pending }| ChannelView {
        group,
        sent,
        consumed,
        sealed_consumed,
        acknowledged,
        pending,
    };
    HostedGroup {
        epoch: replica.epoch,
        log: replica.log,
        has_quorum: replica.has_quorum,
        is_current: replica.is_current,
        height: replica.height,
        sealed_height: replica.sealed_height,
        sealed_block_id: replica.sealed_block_id,
        sealed_epoch: replica.sealed_epoch,
        unsealed_transactions: replica.unsealed_transactions,
        highest_generation: replica.highest_generation,
        abandoned: replica.abandoned,
        failover_frozen: replica.failover_frozen,
        signer_fault: replica.signer_fault.map(|fault| match fault {
            witan_planner::SignerFault::Unavailable => SignerFault::Unavailable,
            witan_planner::SignerFault::Refusing => SignerFault::Refusing,
        }),
        voters: replica.voters,
        engine: Some(replica.engine),
        highest_epoch: Some(replica.highest_epoch),
        standing: standing(replica.standing),
        channels: replica.channels.into_iter().map(channel).collect(),
        broken_channels: status.map(|it| it.broken_channels.clone()).unwrap_or_default(),
        unverified_channels: status.map(|it| it.unverified_channels.clone()).unwrap_or_default(),
    }
}

impl Diagnosis {
    pub(crate) fn read_membership(&self) -> Result<MembershipView, RpcError> {
        let view = self.unguarded.inspect(GroupId::ROOT, |root| self.membership_in(root));
        self.ledgers.require_complete()?;
        view.ok_or_else(not_started)?
    }

    fn membership_in(&self, root: &LedgerStore) -> Result<MembershipView, RpcError> {
        let at = self.own_tip(GroupId::ROOT)?;
        // The directory is never older than the store, so it includes the change that made this version.
        let configuration = reading::configuration(root).ok_or_else(not_started)?;
        let (directory, root_view) = (self.ledgers.directory(), self.ledgers.view(GroupId::ROOT)?);
        let authority = Authority::of(&configuration.operators, &root_view.status.epoch.record);
        let peers: Vec<_> = self.network.peers().iter().map(|peer| (peer.node, peer.protocol)).collect();
        let replicas = directory
            .groups()
            .filter_map(|(group, _)| Some((group, self.replica_report(&directory, group)?)));
        let report = Report::new(Local {
            name: self.name.clone(),
            node: self.ledgers.node,
            now_ms: self.ledgers.shared.clock.wall_ms(),
            version: configuration.version,
            directory: &directory,
            root: &root_view.status,
            peers: &peers,
            replicas: replicas.collect(),
        });
        let membership = |latest: GroupReport| {
            let view = self.ledgers.shared.view(latest.group);
            group_membership(&directory, latest, view.as_ref().map(|it| &it.status))
        };
        Ok(MembershipView {
            version: report.version,
            protocol: report.roster.protocol,
            authority: Operators {
                accounts: authority.accounts,
                threshold: u16::try_from(authority.threshold).unwrap_or(u16::MAX),
            },
            validators: report.validators.iter().map(|entry| validator_entry(&report, entry)).collect(),
            followers: report.roster.followers.iter().copied().map(IdText).collect(),
            groups: report.groups.into_iter().filter_map(membership).collect(),
            restricted_signers: reading::is_restricted(root),
            roster: HexBytes(report.roster.encode()),
            node_id: report.node,
            keys: report.keys.map(|keys| keys.iter().map(|key| IdText(Hash(key.0))).collect()),
            now_ms: report.now_ms,
            root_recoveries: report
                .root_recoveries
                .map(|list| list.into_iter().map(|(height, hash)| RootRecovery { height, hash }).collect()),
            at,
        })
    }

    fn replica_report(&self, directory: &Directory, group: GroupId) -> Option<ReplicaReport> {
        let view = self.ledgers.shared.view(group)?;
        self.unguarded.inspect(group, |store| {
            let store = store.snapshot();
            let sealed = store.sealed_tip();
            let records = store.records_at(sealed);
            ReplicaReport::new(&view.status, directory, &store, (sealed, &records))
        })?
    }
}

//! Queries for the validators, the epochs and the allowed signers, and the intake of a root recovery.

use super::{NodeBackend, not_started, stopping};
use crate::runtime::Command;
use tokio::sync::oneshot;
use witan_ledger::configuration::{Authority, Certificate, reading};
use witan_ledger::directory::Validator;
use witan_ledger::snapshot::channel_counts;
use witan_ledger::{Directory, Member, Store as _};
use witan_replica::GroupStatus;
use witan_rpc::RpcError;
use witan_rpc::parameter::{At, IdText};
use witan_rpc::view::{
    ChannelView, GroupMembership, HexBytes, HostedGroup, MembershipView, RecoveryAccepted, SignerPage,
    SignerView, Standing, TextAccount, ValidatorEntry, ValidatorState, WriteRuleList, WriteRuleView,
};
use witan_types::genesis::GenesisValidator;
use witan_types::{Account, GroupId, NEWEST_PROTOCOL, Operators, PublicKey, Wire as _};

/// This node's part in a group, as clients see it.
pub(crate) fn standing_of(status: &GroupStatus) -> Standing {
    match status.standing {
        witan_replica::Standing::Follower => Standing::Follower,
        witan_replica::Standing::Joining => Standing::Joining,
        witan_replica::Standing::Voter if status.consensus.is_some() => Standing::Voting,
        witan_replica::Standing::Voter => Standing::Starting,
        witan_replica::Standing::Lost => Standing::Lost,
        witan_replica::Standing::Rejoining => Standing::Rejoining,
    }
}

/// The names of a group's joiners that have not enrolled.
pub(super) fn awaited(directory: &Directory, group: GroupId) -> Vec<String> {
    let is_awaited = |member: &&Member| directory.next_log(group, member).is_none();
    directory.roster().members(group).filter(is_awaited).map(|member| Validator::from(member).name).collect()
}

fn voters(status: &GroupStatus) -> impl Iterator<Item = &Validator> {
    status.connected_validators.iter().filter_map(|index| status.epoch.members.get(index.at()))
}

impl NodeBackend {
    pub(super) fn read_membership(&self) -> Result<MembershipView, RpcError> {
        let (root, at) = (self.store(GroupId::ROOT)?, self.point(GroupId::ROOT, At::Latest)?);
        // The directory is never older than the store, so it includes the change that made this version.
        let configuration = reading::configuration(root).ok_or_else(not_started)?;
        let (directory, root_view) = (self.directory(), self.view(GroupId::ROOT)?);
        let authority = Authority::of(&configuration.operators, &root_view.status.epoch.record);
        let (roster, peers) = (directory.roster(), self.network.peers());
        let entry = |it: &Validator| {
            let peer = peers.iter().find(|peer| peer.node == it.node);
            let groups: Vec<GroupId> = directory
                .groups()
                .filter(|(id, entry)| {
                    entry.members.contains(it) && directory.serving_nodes(*id).contains(&it.node)
                })
                .map(|(id, _)| id)
                .collect();
            let mut wanted = roster.groups.iter().filter(|plan| plan.places.contains(&it.place));
            let state = match roster.validators.iter().any(|member| Validator::from(member) == *it) {
                false => ValidatorState::Leaving,
                // A view may have taken its seat.
                true if wanted.all(|plan| {
                    groups.contains(&plan.group)
                        || (plan.engine.has_views() && groups.contains(&GroupId::ROOT))
                }) =>
                {
                    ValidatorState::Active
                }
                true => ValidatorState::Joining,
            };
            ValidatorEntry {
                place: it.place,
                validator: GenesisValidator { name: it.name.clone(), key: it.key, node: it.node },
                state,
                groups,
                connected: peer.is_some() || it.node == self.node,
                votes: voters(&root_view.status).any(|voter| voter == it),
                supported_protocol: peer
                    .and_then(|peer| peer.protocol)
                    .or((it.node == self.node).then_some(NEWEST_PROTOCOL)),
            }
        };
        Ok(MembershipView {
            version: configuration.version,
            protocol: roster.protocol,
            authority: Operators {
                accounts: authority.accounts,
                threshold: u16::try_from(authority.threshold).unwrap_or(u16::MAX),
            },
            validators: directory.validators().iter().map(entry).collect(),
            followers: roster.followers.iter().copied().map(IdText).collect(),
            groups: directory
                .groups()
                .filter_map(|(group, _)| self.group_membership(&directory, group))
                .collect(),
            restricted_signers: reading::is_restricted(root),
            roster: HexBytes(roster.encode()),
            node_id: self.node,
            at,
        })
    }

    fn group_membership(&self, directory: &Directory, group: GroupId) -> Option<GroupMembership> {
        let (record, roster) = (directory.record(group)?, directory.roster());
        let latest = &directory.seated(&record.terms).record;
        let is_as_planned = roster.members(group).eq(&latest.members)
            && roster.plan(group).is_some_and(|plan| plan.engine == latest.engine)
            && roster.protocol == record.terms.protocol;
        Some(GroupMembership {
            group,
            epoch: latest.epoch,
            engine: latest.engine,
            protocol: record.terms.protocol,
            members: latest.members.iter().map(|member| Validator::from(member).name).collect(),
            starting: !record.is_open,
            settled: record.is_open && is_as_planned && record.enrolments.is_empty(),
            awaited: awaited(directory, group),
            hosted: self.hosted_group(directory, group),
        })
    }

    fn hosted_group(&self, directory: &Directory, group: GroupId) -> Option<HostedGroup> {
        let (view, store) = (self.shared.view(group)?, self.stores.get(&group)?.snapshot());
        let (status, sealed_height, height) = (&view.status, store.sealed_tip(), store.tip()?);
        let sealed_records = store.records_at(sealed_height);
        let channel = |(other, _)| {
            let (sent, sealed_consumed) = channel_counts(&sealed_records, other);
            let consumed = channel_counts(|key| store.entry(key), other).1;
            let acknowledged = witan_ledger::records::reading::acknowledged(&store, other);
            let view = ChannelView { group: other, sent, consumed, sealed_consumed, acknowledged };
            (sent > 0 || consumed > 0).then_some(view)
        };
        Some(HostedGroup {
            epoch: status.epoch.epoch,
            standing: standing_of(status),
            log: status.log,
            voters: voters(status).map(|voter| voter.name.clone()).collect(),
            has_quorum: status.has_quorum,
            is_current: status.sealed >= status.sealed_elsewhere,
            height,
            sealed_height,
            sealed_block_id: store.outcome(sealed_height)?.block_id,
            unsealed_transactions: (sealed_height.saturating_add(1)..=height)
                .map(|it| store.expiries(it).len())
                .sum(),
            channels: directory.groups().filter_map(channel).collect(),
        })
    }

    pub(super) fn read_signers(&self, from: Option<Account>, limit: usize) -> Result<SignerPage, RpcError> {
        let (root, first) = (self.store(GroupId::ROOT)?, from.unwrap_or(Account(PublicKey([0; 32]))));
        let mut found = reading::signers(root, first, limit.saturating_add(1));
        let next_cursor = found.get(limit).map(|(account, _)| account.to_string());
        found.truncate(limit);
        let items = found.into_iter().map(|(account, record)| SignerView {
            account,
            allowed: record.allowed,
            per_minute: Some(record.per_minute).filter(|limit| *limit > 0),
        });
        Ok(SignerPage { restricted: reading::is_restricted(root), items: items.collect(), next_cursor })
    }

    pub(super) fn read_write_rules(&self) -> Result<WriteRuleList, RpcError> {
        let items =
            reading::write_rules(self.store(GroupId::ROOT)?).0.into_iter().map(|rule| WriteRuleView {
                prefix: rule.prefix.into(),
                writers: rule.writers.into_iter().map(TextAccount).collect(),
                encoding: None,
            });
        Ok(WriteRuleList { items: items.collect() })
    }

    pub(super) async fn submit_recovery(&self, bytes: &[u8]) -> Result<RecoveryAccepted, RpcError> {
        let refused =
            |why: String| RpcError::parameter_got("certificate", "a valid recovery certificate", why);
        let certificate = Certificate::decode(bytes).map_err(|error| refused(error.to_string()))?;
        let (epoch, (answer, verdict)) = (certificate.recovery.epoch, oneshot::channel());
        let queued = self.commands.try_send(Command::Recover(Box::new(certificate), answer));
        queued.map_err(|_| RpcError::internal("the node is too busy: try again"))?;
        verdict.await.map_err(|_| stopping())?.map_err(refused)?;
        Ok(RecoveryAccepted { epoch })
    }
}

//! The planner's input, read back from a node's membership view.

use crate::error::CliError;
use crate::support::nodes::Node;
use witan_ledger::configuration::Roster;
use witan_ledger::directory::Validator;
use witan_planner::{Channel, GroupReport, ReplicaReport, Report, SignerFault, Standing, ValidatorReport};
use witan_rpc::{ChannelView, GroupMembership, HostedGroup, ValidatorEntry};
use witan_types::genesis::GenesisValidator;
use witan_types::{EngineKind, PublicKey, Wire as _};

impl Node {
    /// Returns the node's report.
    ///
    /// # Errors
    /// If its roster is malformed.
    pub(crate) fn report(&self) -> Result<Report, CliError> {
        let (name, view) = (&self.name, &self.view);
        let roster = Roster::decode(&view.roster.0)
            .map_err(|error| CliError::failed(format!("cannot decode the roster of {name}: {error}")))?;
        Ok(Report {
            name: name.clone(),
            node: view.node_id,
            keys: view.keys.as_ref().map(|keys| keys.iter().map(|key| PublicKey(key.0.0)).collect()),
            now_ms: view.now_ms,
            root_recoveries: view
                .root_recoveries
                .as_ref()
                .map(|list| list.iter().map(|it| (it.height, it.hash)).collect()),
            version: view.version,
            roster,
            validators: view.validators.iter().cloned().map(validator).collect(),
            groups: view.groups.iter().cloned().map(group).collect(),
        })
    }
}

fn validator(entry: ValidatorEntry) -> ValidatorReport {
    let ValidatorEntry { place, validator, groups, connected, votes, supported_protocol, .. } = entry;
    let GenesisValidator { name, key, node } = validator;
    ValidatorReport {
        validator: Validator { place, name, key, node },
        groups,
        connected,
        votes,
        supported_protocol,
    }
}

fn group(latest: GroupMembership) -> GroupReport {
    GroupReport {
        group: latest.group,
        epoch: latest.epoch,
        engine: latest.engine,
        protocol: latest.protocol,
        starting: latest.starting,
        generation: latest.generation,
        min_generation: latest.min_generation,
        recovered_at: latest.recovered_at,
        members: latest.members,
        awaited: latest.awaited,
        replica: latest.hosted.map(|hosted| replica(hosted, latest.engine)),
    }
}

fn replica(hosted: HostedGroup, latest_engine: EngineKind) -> ReplicaReport {
    let channel = |ChannelView { group, sent, consumed, sealed_consumed, acknowledged, pending }| Channel {
        group,
        sent,
        consumed,
        sealed_consumed,
        acknowledged,
        pending,
    };
    ReplicaReport {
        epoch: hosted.epoch,
        log: hosted.log,
        has_quorum: hosted.has_quorum,
        is_current: hosted.is_current,
        height: hosted.height,
        sealed_height: hosted.sealed_height,
        sealed_block_id: hosted.sealed_block_id,
        sealed_epoch: hosted.sealed_epoch,
        unsealed_transactions: hosted.unsealed_transactions,
        highest_generation: hosted.highest_generation,
        abandoned: hosted.abandoned,
        failover_frozen: hosted.failover_frozen,
        signer_fault: hosted.signer_fault.map(|fault| match fault {
            witan_rpc::SignerFault::Unavailable => SignerFault::Unavailable,
            witan_rpc::SignerFault::Refusing => SignerFault::Refusing,
        }),
        voters: hosted.voters,
        engine: hosted.engine.unwrap_or(latest_engine),
        highest_epoch: hosted.highest_epoch.unwrap_or(hosted.epoch),
        standing: match hosted.standing {
            witan_rpc::Standing::Follower => Standing::Follower,
            witan_rpc::Standing::Joining => Standing::Joining,
            witan_rpc::Standing::Starting => Standing::Starting,
            witan_rpc::Standing::Voting => Standing::Voting,
            witan_rpc::Standing::Lost => Standing::Lost,
            witan_rpc::Standing::Rejoining => Standing::Rejoining,
        },
        channels: hosted.channels.into_iter().map(channel).collect(),
    }
}

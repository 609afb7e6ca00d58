//! The commands of `witan chain` that operators approve.

use super::{access, acl, recover, repair, spares};
use crate::context::Context;
use crate::error::CliError;
use crate::support::governance::{self, Options};
use crate::support::validators;
use std::collections::BTreeSet;
use witan_rpc::MembershipView;
use witan_types::action::LEASES_PROTOCOL;
use witan_types::{Action, EngineKind, GroupId, NEWEST_PROTOCOL};

#[derive(clap::Subcommand, Debug)]
pub(super) enum What {
    /// Raise the protocol version to the newest that the validators support
    #[command(after_help = "Example:\n  witan chain upgrade --from operator.key\n\n\
        If the network has no operators, every validator approves with --from HOME/keys/validator.key.")]
    Upgrade {
        /// Stop at this version, for nodes or clients of an earlier release
        #[arg(long, value_name = "VERSION")]
        #[arg(value_parser = clap::value_parser!(u32).range(1..=i64::from(NEWEST_PROTOCOL)))]
        to: Option<u32>,
        #[command(flatten)]
        options: Options,
    },
    /// Change a group's consensus engine, keeping its data
    #[command(after_help = "Example:\n  witan chain set-engine --group 1 pbft --from operator.key")]
    SetEngine {
        /// New engine: hotstuff, pbft, or on a permissioned network raft, paxos or primary-backup
        engine: EngineKind,
        #[command(flatten)]
        options: Options,
    },
    /// Change which validators run a shard
    #[command(after_help = "Example:\n  witan chain set-members --group 2 v0,v1,v2,v5 --from operator.key")]
    SetMembers {
        /// Names of all new members
        #[arg(required = true, value_name = "NAME", value_delimiter = ',')]
        members: Vec<String>,
        #[command(flatten)]
        options: Options,
    },
    /// Show or limit the validators that a primary-backup shard may recruit
    #[command(after_help = spares::EXAMPLE)]
    Spares(spares::Args),
    /// Restart one or all groups that have lost their quorum for good; may lose unsealed blocks
    #[command(after_help = recover::EXAMPLE)]
    Recover(recover::Args),
    /// Reconnect two shards after a forced recovery, and list the transactions in doubt
    #[command(after_help = repair::EXAMPLE)]
    Repair(repair::Args),
    /// List and change the accounts that may sign, and their quotas
    #[command(
        subcommand,
        after_help = "Example:\n  witan chain signers allow 0 1\n  witan chain signers restrict"
    )]
    Signers(access::Signers),
    /// List and change the followers of a permissioned network
    #[command(subcommand, after_help = "Example:\n  witan chain followers list")]
    Followers(access::Followers),
    /// List and change write permissions by key prefix
    #[command(subcommand, after_help = acl::EXAMPLE)]
    Acl(acl::What),
}

pub(super) async fn run(what: What, group: GroupId, context: &Context) -> Result<(), CliError> {
    match what {
        What::Upgrade { to, options } => {
            governance::run(&options, context, |view| Ok(upgrade(to, view, context))).await
        }
        What::SetEngine { engine, options } => {
            governance::run(&options, context, |_| Ok(Action::SetEngine { group, engine })).await
        }
        What::SetMembers { members, options } => {
            let action = |view: &MembershipView| {
                let places = members.iter().map(|name| Ok(validators::find(view, name)?.place));
                let places = places.collect::<Result<BTreeSet<_>, CliError>>()?;
                Ok(Action::SetMembers { group, places: places.into_iter().collect() })
            };
            governance::run(&options, context, action).await
        }
        What::Spares(args) => spares::run(args, group, context).await,
        What::Recover(args) => recover::run(args, group, context).await,
        What::Repair(args) => repair::run(args, context).await,
        What::Acl(what) => acl::run(what, context).await,
        What::Signers(what) => access::signers(what, context).await,
        What::Followers(what) => access::followers(what, context).await,
    }
}

fn upgrade(to: Option<u32>, view: &MembershipView, context: &Context) -> Action {
    let connected = view.validators.iter().filter(|it| it.connected);
    let protocol =
        to.unwrap_or_else(|| default_protocol(view.protocol, connected.map(|it| it.supported_protocol)));
    if to.is_none() && protocol < NEWEST_PROTOCOL {
        context.output.note(&format!(
            "Some validators lack protocol version {NEWEST_PROTOCOL}: install this release there, and run this command again."
        ));
    }
    Action::Upgrade { protocol }
}

/// The newest version that the validators announce, and at least that of release 0.1.1, the first with this command. The
/// guard refuses it if a validator is older or announces none.
fn default_protocol(current: u32, announced: impl Iterator<Item = Option<u32>>) -> u32 {
    announced.flatten().fold(NEWEST_PROTOCOL, u32::min).max(LEASES_PROTOCOL).max(current)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plain_upgrade_stops_at_the_version_of_the_oldest_validator() {
        let beside =
            |current, other| default_protocol(current, [Some(NEWEST_PROTOCOL + 1), other].into_iter());
        assert_eq!([1, 5, 6].map(|current| beside(current, Some(5))), [5, 5, 6]);
        assert_eq!(beside(1, Some(NEWEST_PROTOCOL + 1)), NEWEST_PROTOCOL);
        assert_eq!((beside(1, Some(1)), beside(5, None)), (5, NEWEST_PROTOCOL), "for the guard to refuse");
    }
}

//! `witan shard auto`: an account that rebalances alone, within limits that the root group enforces.

use super::rebalance::{self, Measure};
use crate::context::Context;
use crate::error::CliError;
use crate::support::clock::unix_ms;
use crate::support::governance::{self, Options, approvals};
use crate::support::nodes::Nodes;
use crate::support::remote::failed;
use crate::support::text::plural;
use crate::support::{signing, text};
use serde_json::json;
use std::time::Duration;
use witan_ledger::moves::planner::heaviest;
use witan_rpc::RebalancerView;
use witan_types::{Account, Action, Change, ChangeKind, PublicKey, SecretKey, SlotAssignment};

pub(super) const EXAMPLE: &str = "\
Example:
  witan shard auto allow dev1 --max-slots 128 --every 10m
  witan shard auto run --from dev1 --by load";

/// The pause between two measurements.
const POLL_INTERVAL: Duration = Duration::from_secs(10);

#[derive(clap::Subcommand, Debug)]
pub(super) enum What {
    /// Let an account move slots without further approvals
    #[command(after_help = EXAMPLE)]
    Allow {
        /// The account: its public key, a key file or a development account
        account: String,
        /// Maximum number of slots in one plan
        #[arg(long, default_value_t = 128, value_parser = clap::value_parser!(u16).range(1..=4096))]
        max_slots: u16,
        /// Minimum time between two plans
        #[arg(long, default_value = "10m", value_parser = text::duration, value_name = "TIME")]
        every: Duration,
        #[command(flatten)]
        options: Options,
    },
    /// End that permission
    #[command(after_help = "Example:\n  witan shard auto revoke")]
    Revoke(Options),
    /// Measure the shards and move slots as needed, until interrupted
    #[command(after_help = EXAMPLE)]
    Run {
        /// Key file or development account that has the permission
        #[arg(long, value_name = "KEY")]
        from: String,
        #[command(flatten)]
        password: signing::PasswordFile,
        /// What to balance
        #[arg(long, value_enum, default_value_t = Measure::Load)]
        by: Measure,
        /// Measure once, start the moves and exit
        #[arg(long)]
        once: bool,
    },
}

pub(super) async fn run(what: What, context: &Context) -> Result<(), CliError> {
    let (account, max_slots, every, options) = match what {
        What::Allow { account, max_slots, every, options } => {
            (signing::find_public(&account, "ACCOUNT", context)?, max_slots, every, options)
        }
        What::Revoke(options) => (PublicKey([0; 32]), 0, Duration::ZERO, options),
        What::Run { from, password, by, once } => {
            return serve(&signing::find(&from, &password, context)?, by, once, context).await;
        }
    };
    let interval_seconds = u32::try_from(every.as_secs()).unwrap_or(u32::MAX);
    let action = Action::SetRebalancer { account: Account(account), max_slots, interval_seconds };
    governance::run(&options, context, |_| Ok(action)).await
}

/// A round that fails is reported and repeated, except the first, whose error is most likely in the command line.
async fn serve(key: &SecretKey, by: Measure, once: bool, context: &Context) -> Result<(), CliError> {
    let mut ranges = round(key, by, context).await?;
    loop {
        let count: usize = ranges.iter().map(|range| (range.first..=range.last).len()).sum();
        if count > 0 || once {
            context.output.result(&json!({ "ranges": ranges }), || {
                format!("Started to move {}.", plural(count, "slot"))
            });
        }
        if once {
            return Ok(());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        ranges = round(key, by, context).await.unwrap_or_else(|error| {
            context.output.note(&format!("warning: {error}"));
            Vec::new()
        });
    }
}

/// Starts the moves that are due and permitted, and returns their slots.
async fn round(key: &SecretKey, by: Measure, context: &Context) -> Result<Vec<SlotAssignment>, CliError> {
    let (nodes, account) = (Nodes::find(context)?, Account(key.public()));
    let node = nodes.best(context).await?;
    let moves = node.client.moves().await.map_err(failed)?;
    let Some(RebalancerView { max_slots, next_at_ms, .. }) =
        moves.rebalancer.filter(|it| it.account == account)
    else {
        let allow = context.command("shard auto allow ACCOUNT");
        return Err(CliError::failed(format!(
            "{account} may not move slots: operators must approve `{allow}`"
        )));
    };
    if next_at_ms > unix_ms() || moves.items.iter().any(|item| !item.stage.is_final()) {
        return Ok(Vec::new());
    }
    let planned = rebalance::plan(&nodes, &node, by, None).await?;
    let ranges = heaviest(&planned.plan.ranges, &planned.weights, max_slots.into());
    if !ranges.is_empty() {
        let action = Action::Rebalance { map_version: moves.map_version, ranges: ranges.clone() };
        approvals::send(&node.client, &Change { version: 0, kind: ChangeKind::Action(action) }, key, context)
            .await?;
    }
    Ok(ranges)
}

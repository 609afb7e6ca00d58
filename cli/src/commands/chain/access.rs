//! `witan chain signers` and `witan chain followers`: who may use a network.

use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use crate::support::governance::{self, Options};
use crate::support::nodes::Nodes;
use crate::support::remote::failed;
use crate::support::signing::find_account;
use witan_rpc::SignerPage;
use witan_types::action::MAX_ACTION_ACCOUNTS;
use witan_types::{Account, Action, Hash, NodeId};

#[derive(clap::Subcommand, Debug)]
pub(super) enum Signers {
    /// List the allowed accounts, the quotas and the budget
    #[command(after_help = "Example:\n  witan chain signers list")]
    List,
    /// Admit transactions only from allowed accounts
    #[command(after_help = "Example:\n  witan chain signers restrict --from operator.key")]
    Restrict(Options),
    /// Admit transactions from any account; the list and the quotas are kept
    #[command(after_help = "Example:\n  witan chain signers open --from operator.key")]
    Open(Options),
    /// Add accounts to the allowed signers
    #[command(after_help = "Example:\n  witan chain signers allow witan1... --from operator.key")]
    Allow(Accounts),
    /// Remove accounts from the allowed signers
    #[command(after_help = "Example:\n  witan chain signers revoke witan1... --from operator.key")]
    Revoke(Accounts),
    /// Limit an account's transactions per shard and minute
    #[command(after_help = "Example:\n  witan chain signers quota witan1... 600 --from operator.key")]
    Quota {
        /// Address, key file or index of a development account
        account: String,
        /// Transactions per shard and minute; 0 removes the limit
        per_minute: u32,
        #[command(flatten)]
        options: Options,
    },
    /// Limit the bytes that all unlisted signers together add per shard and minute
    #[command(after_help = "Example:\n  witan chain signers budget 10MiB --from operator.key")]
    Budget {
        /// Bytes, or a whole number of kB, MB, GB, KiB, MiB or GiB; 0 removes the limit
        #[arg(value_parser = parse_size)]
        size: u64,
        #[command(flatten)]
        options: Options,
    },
}

fn parse_size(text: &str) -> Result<u64, String> {
    let units = [
        ("KiB", 1 << 10),
        ("MiB", 1 << 20),
        ("GiB", 1 << 30),
        ("kB", 1_000),
        ("MB", 1_000_000),
        ("GB", 1_000_000_000),
        ("B", 1),
    ];
    let split = units.into_iter().find_map(|(unit, bytes)| Some((text.strip_suffix(unit)?, bytes)));
    let (number, unit) = split.unwrap_or((text, 1));
    let bytes = number.trim_end().parse::<u64>().ok().and_then(|number| number.checked_mul(unit));
    bytes.ok_or_else(|| "expected a size such as 65536, 500kB or 10MiB".into())
}

#[derive(clap::Args, Debug)]
pub(super) struct Accounts {
    /// Addresses, key files or indices of development accounts
    #[arg(required = true, value_name = "ACCOUNT", num_args = 1..=MAX_ACTION_ACCOUNTS)]
    accounts: Vec<String>,
    #[command(flatten)]
    options: Options,
}

impl Accounts {
    fn action(self, allowed: bool, context: &Context) -> Result<(Action, Options), CliError> {
        let accounts = self.accounts.iter().map(|text| find_account(text, "account ", context));
        let mut accounts = accounts.collect::<Result<Vec<Account>, _>>()?;
        // Operators who list the same accounts must approve the same bytes.
        accounts.sort_unstable();
        accounts.dedup();
        Ok((Action::AllowSigners { accounts, allowed }, self.options))
    }
}

#[derive(clap::Subcommand, Debug)]
pub(super) enum Followers {
    /// List the followers that a permissioned network admits
    #[command(after_help = "Example:\n  witan chain followers list")]
    List,
    /// Admit a follower
    #[command(after_help = "Example:\n  witan chain followers allow 0x... --from operator.key")]
    Allow(Follower),
    /// Disconnect a follower and stop admitting it
    #[command(after_help = "Example:\n  witan chain followers revoke 0x... --from operator.key")]
    Revoke(Follower),
}

#[derive(clap::Args, Debug)]
pub(super) struct Follower {
    /// Public node key (the node ID), from `witan keys list`
    node: Hash,
    #[command(flatten)]
    options: Options,
}

pub(super) async fn signers(what: Signers, context: &Context) -> Result<(), CliError> {
    let (action, options) = match what {
        Signers::List => return list_signers(context).await,
        Signers::Restrict(options) => (Action::RestrictSigners { restricted: true }, options),
        Signers::Open(options) => (Action::RestrictSigners { restricted: false }, options),
        Signers::Allow(accounts) => accounts.action(true, context)?,
        Signers::Revoke(accounts) => accounts.action(false, context)?,
        Signers::Budget { size, options } => (Action::SetOpenBudget { bytes_per_minute: size }, options),
        Signers::Quota { account, per_minute, options } => {
            (Action::SetQuota { account: find_account(&account, "account ", context)?, per_minute }, options)
        }
    };
    governance::run(&options, context, |_| Ok(action)).await
}

async fn list_signers(context: &Context) -> Result<(), CliError> {
    let client = Nodes::find(context)?.best(context).await?.client;
    let mut all = client.signers(None).await.map_err(failed)?;
    while let Some(cursor) = all.next_cursor.take() {
        let page = client.signers(Some(cursor)).await.map_err(failed)?;
        all.items.extend(page.items);
        all.next_cursor = page.next_cursor;
    }
    context.output.result(&all, || describe_signers(&all));
    Ok(())
}

fn describe_signers(page: &SignerPage) -> String {
    let rule = if page.restricted { "Only allowed accounts may sign." } else { "Any account may sign." };
    let rule = match page.open_budget {
        Some(bytes) => format!("{rule} Unlisted signers share {bytes} bytes per shard and minute."),
        None => rule.into(),
    };
    if page.items.is_empty() {
        return format!("{rule} No account is listed.");
    }
    let mut table = Table::new(["ACCOUNT", "ALLOWED", "PER SHARD AND MINUTE"]);
    for item in &page.items {
        let quota = item.per_minute.map_or("no limit".into(), |limit| limit.to_string());
        table.row([item.account.to_string(), if item.allowed { "yes" } else { "no" }.into(), quota]);
    }
    format!("{rule}\n{table}")
}

pub(super) async fn followers(what: Followers, context: &Context) -> Result<(), CliError> {
    let (Follower { node, options }, allowed) = match what {
        Followers::Allow(follower) => (follower, true),
        Followers::Revoke(follower) => (follower, false),
        Followers::List => {
            let followers = Nodes::find(context)?.best(context).await?.view.followers;
            context.output.result(&followers, || match followers.as_slice() {
                [] => "No follower is listed. A network that is not permissioned admits any.".into(),
                listed => listed.iter().map(|node| format!("{}\n", node.0)).collect(),
            });
            return Ok(());
        }
    };
    governance::run(&options, context, |_| Ok(Action::AllowFollower { node: NodeId(node), allowed })).await
}

#[cfg(test)]
mod tests {
    use super::parse_size;

    #[test]
    fn a_size_is_a_whole_number_with_an_unambiguous_unit() {
        assert_eq!(["0", "7B", "2 kB", "10MiB"].map(parse_size), [0, 7, 2_000, 10 << 20].map(Ok));
        for text in ["", "MiB", "-1", "0.1B", "10M", "10Mb", "99999999999GiB"] {
            assert!(parse_size(text).is_err(), "{text}");
        }
    }
}

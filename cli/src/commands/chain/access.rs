//! `witan chain signers` and `witan chain followers`: who may use a network.

use crate::commands::governance::{self, Nodes, Options};
use crate::commands::remote::failed;
use crate::commands::state::find_account;
use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use witan_rpc::SignerPage;
use witan_types::action::MAX_ACTION_ACCOUNTS;
use witan_types::{Account, Action, Hash, NodeId};

#[derive(clap::Subcommand, Debug)]
pub(super) enum Signers {
    /// List the allowed accounts and the quotas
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

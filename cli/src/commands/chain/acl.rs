//! `witan chain acl`: write permissions by key prefix.

use crate::commands::governance::{self, Nodes, Options};
use crate::commands::remote::{failed, with_encoding, write_readable};
use crate::commands::state::find_account;
use crate::commands::tx::text;
use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use witan_ledger::configuration::{WriteRule, WriteRules};
use witan_rpc::{WriteRuleList, WriteRuleView};
use witan_types::Action;

pub(super) const EXAMPLE: &str = "\
Example:
  witan chain acl grant locks/ witan1... --from operator.key
  witan chain acl list

A key under a protected prefix is writable only with a grant on one of its prefixes. Reads stay public.";

#[derive(clap::Subcommand, Debug)]
pub(super) enum What {
    /// List the protected prefixes and their writers
    #[command(after_help = "Example:\n  witan chain acl list")]
    List,
    /// Let an account write under a prefix; the first grant locks out all other accounts
    #[command(after_help = "Example:\n  witan chain acl grant locks/ witan1... --from operator.key")]
    Grant(Grant),
    /// Withdraw a grant; the prefix stays protected
    #[command(after_help = "Example:\n  witan chain acl revoke locks/ witan1... --from operator.key")]
    Revoke(Grant),
    /// Remove the protection of a prefix, with all its grants
    #[command(after_help = "Example:\n  witan chain acl open locks/ --from operator.key")]
    Open(Target),
}

#[derive(clap::Args, Debug)]
pub(super) struct Target {
    /// Key prefix; an empty one covers all keys
    prefix: String,
    /// Read the prefix as hex
    #[arg(long)]
    hex: bool,
    #[command(flatten)]
    options: Options,
}

#[derive(clap::Args, Debug)]
pub(super) struct Grant {
    #[command(flatten)]
    target: Target,
    /// Address, key file or index of a development account
    account: String,
}

pub(super) async fn run(what: What, context: &Context) -> Result<(), CliError> {
    let allowed = matches!(what, What::Grant(_));
    let listed = Nodes::find(context)?.best(context).await?.client.write_rules().await.map_err(failed)?;
    let (target, account) = match what {
        What::List => return show(listed, context),
        What::Grant(grant) | What::Revoke(grant) => (grant.target, Some(grant.account)),
        What::Open(target) => (target, None),
    };
    let prefix = text::bytes(&target.prefix, target.hex).map_err(CliError::Usage)?;
    let action = match account {
        Some(account) => {
            Action::AllowWriter { prefix, account: find_account(&account, "account ", context)?, allowed }
        }
        None => Action::OpenPrefix { prefix },
    };
    let rule = |view: &WriteRuleView| WriteRule {
        prefix: view.prefix.to_vec(),
        writers: view.writers.iter().map(|writer| writer.0).collect(),
    };
    let before = WriteRules(listed.items.iter().map(rule).collect());
    // A mistyped revocation must not look like a success.
    if before.after(&action).map_err(CliError::failed)? == before && !allowed {
        let list = context.command("chain acl list");
        return Err(CliError::failed(format!(
            "there is nothing to remove for the prefix {:?}: see `{list}`",
            target.prefix
        )));
    }
    governance::run(&target.options, context, |_| Ok(action)).await
}

fn show(mut rules: WriteRuleList, context: &Context) -> Result<(), CliError> {
    let mut table = Table::new(["PREFIX", "WRITER"]);
    for rule in &rules.items {
        let prefix =
            if rule.prefix.is_empty() { "(all keys)".into() } else { text::show(&rule.prefix, false) };
        let writers = rule.writers.iter().map(|writer| writer.0.to_string());
        for writer in writers.chain(rule.writers.is_empty().then(|| "(nobody)".into())) {
            table.row([prefix.clone(), writer]);
        }
    }
    let text = if rules.items.is_empty() { "No prefix is protected.".into() } else { table.to_string() };
    let encoding = write_readable(&mut rules, false);
    context.output.result(&with_encoding(&rules, encoding)?, || text);
    Ok(())
}

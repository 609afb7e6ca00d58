//! `witan chain acl`: write permissions by key prefix.

use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use crate::support::governance::{self, Options};
use crate::support::nodes::Nodes;
use crate::support::remote::{failed, with_encoding, write_readable};
use crate::support::signing::find_account;
use crate::support::text;
use crate::support::views::rules_of;
use witan_ledger::configuration::{WriteRule, WriteRules};
use witan_rpc::WriteRuleList;
use witan_types::Action;

pub(super) const EXAMPLE: &str = "\
Example:
  witan chain acl grant locks/ witan1... --from operator.key
  witan chain acl list

A key under a protected prefix is writable only with a grant on one of its prefixes. A grant on a wider prefix
also covers every narrower one: a writer of app/ may write under app/locks/. Grants do not limit reads.";

#[derive(clap::Subcommand, Debug)]
pub(super) enum What {
    /// List the protected prefixes and their writers
    #[command(after_help = "Example:\n  witan chain acl list")]
    List,
    /// Let an account write under a prefix and all narrower ones; the first grant protects it, except from writers of a wider prefix
    #[command(after_help = "Example:\n  witan chain acl grant locks/ witan1... --from operator.key")]
    Grant(Grant),
    /// Withdraw a grant; the prefix stays protected, and the account's grants on wider and narrower prefixes still apply
    #[command(after_help = "Example:\n  witan chain acl revoke locks/ witan1... --from operator.key")]
    Revoke(Grant),
    /// Remove the protection of a prefix, with its grants; wider and narrower prefixes stay protected
    #[command(after_help = "Example:\n  witan chain acl open locks/ --from operator.key")]
    Open(Target),
}

#[derive(clap::Args, Debug)]
pub(super) struct Target {
    /// Key prefix; an empty one covers all keys
    #[arg(required = true, conflicts_with = "prefix_flag")]
    prefix: Option<String>,
    #[command(flatten)]
    flags: Flags,
}

#[derive(clap::Args, Debug)]
pub(super) struct Grant {
    /// Key prefix; an empty one covers all keys
    prefix: String,
    /// Address, key file or index of a development account
    #[arg(required = true, conflicts_with = "prefix_flag")]
    account: Option<String>,
    #[command(flatten)]
    flags: Flags,
}

#[derive(clap::Args, Debug)]
struct Flags {
    /// The prefix as a flag, instead of the first argument
    #[arg(long = "prefix", value_name = "PREFIX")]
    prefix_flag: Option<String>,
    /// Read the prefix as hex
    #[arg(long)]
    hex: bool,
    #[command(flatten)]
    options: Options,
}

pub(super) async fn run(what: What, context: &Context) -> Result<(), CliError> {
    let allowed = matches!(what, What::Grant(_));
    let listed = Nodes::find(context)?.best(context).await?.client.write_rules().await.map_err(failed)?;
    let (arguments, Flags { prefix_flag, hex, options }) = match what {
        What::List => return show(listed, context),
        What::Grant(it) | What::Revoke(it) => ([Some(it.prefix), it.account], it.flags),
        What::Open(it) => ([it.prefix, None], it.flags),
    };
    // With --prefix, the first argument is the account.
    let mut words = prefix_flag.into_iter().chain(arguments.into_iter().flatten());
    let (typed, account) = (words.next().unwrap_or_default(), words.next());
    let prefix = text::bytes(&typed, hex).map_err(CliError::Usage)?;
    let action = match account {
        Some(account) => {
            Action::AllowWriter { prefix, account: find_account(&account, "account ", context)?, allowed }
        }
        None => Action::OpenPrefix { prefix },
    };
    let before = rules_of(&listed);
    let after = before.after(&action).map_err(CliError::failed)?;
    context.output.warn_all(&overlaps(&after, &action));
    // A mistyped revocation must not look like a success.
    if after == before && !allowed {
        let list = context.command("chain acl list");
        return Err(CliError::failed(format!(
            "there is nothing to remove for the prefix {typed:?}: see `{list}`"
        )));
    }
    governance::run(&options, context, |_| Ok(action)).await
}

fn is_wider(wide: &[u8], narrow: &[u8]) -> bool {
    wide.len() < narrow.len() && narrow.starts_with(wide)
}

/// Returns a warning for each other rule that makes an action do more or less than it appears to.
fn overlaps(rules: &WriteRules, action: &Action) -> Vec<String> {
    let (Action::AllowWriter { prefix, .. } | Action::OpenPrefix { prefix }) = action else {
        return Vec::new();
    };
    let warning = |rule: &WriteRule| {
        let [own, other] = [prefix, &rule.prefix].map(|it| format!("\"{}\"", it.escape_ascii()));
        let (wider, narrower) = (is_wider(&rule.prefix, prefix), is_wider(prefix, &rule.prefix));
        match action {
            Action::AllowWriter { allowed: true, account, .. }
                if wider && rule.writers.iter().any(|it| it != account) =>
            {
                Some(format!("the writers of {other} can also write under {own}"))
            }
            Action::AllowWriter { allowed: true, account, .. }
                if narrower && !rule.writers.contains(account) =>
            {
                Some(format!("this grant also covers the protected prefix {other}"))
            }
            Action::AllowWriter { allowed: false, account, .. }
                if (wider || narrower) && rule.writers.contains(account) =>
            {
                Some(format!("the account keeps its grant on {other}, which overlaps {own}"))
            }
            Action::OpenPrefix { .. } if wider => Some(format!("{own} stays protected by {other}")),
            _ => None,
        }
    };
    rules.0.iter().filter_map(warning).collect()
}

fn show(mut rules: WriteRuleList, context: &Context) -> Result<(), CliError> {
    let mut table = Table::new(["PREFIX", "WRITER"]);
    for rule in &rules.items {
        let prefix =
            if rule.prefix.is_empty() { "(all keys)".into() } else { text::show(&rule.prefix, false) };
        let mut writers: Vec<String> = rule.writers.iter().map(|writer| writer.0.to_string()).collect();
        let wider =
            rules.items.iter().filter(|it| is_wider(&it.prefix, &rule.prefix) && !it.writers.is_empty());
        writers.extend(wider.map(|it| format!("(the writers of \"{}\")", it.prefix.escape_ascii())));
        if writers.is_empty() {
            writers.push("(nobody)".into());
        }
        for writer in writers {
            table.row([prefix.clone(), writer]);
        }
    }
    let text = if rules.items.is_empty() { "No prefix is protected.".into() } else { table.to_string() };
    let encoding = write_readable(&mut rules, false);
    context.output.result(&with_encoding(&rules, encoding)?, || text);
    Ok(())
}

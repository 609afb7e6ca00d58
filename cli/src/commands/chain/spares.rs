//! `witan chain spares`: the validators that a primary-backup shard may recruit.

use crate::context::Context;
use crate::error::CliError;
use crate::output::lines;
use crate::support::governance::{self, Options};
use crate::support::nodes::Nodes;
use crate::support::validators;
use serde_json::json;
use std::collections::BTreeSet;
use witan_rpc::MembershipView;
use witan_types::{Action, GroupId};

pub(super) const EXAMPLE: &str = "\
Example:
  witan chain spares --group 2
  witan chain spares --group 2 --only v2,v3 --from operator.key

A spare that already stands in keeps its seat until a member returns or `witan chain set-members` replaces it.";

#[derive(clap::Args, Debug)]
pub(super) struct Args {
    /// Recruit only these validators
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', group = "limit")]
    only: Vec<String>,
    /// Recruit no validator
    #[arg(long, group = "limit")]
    none: bool,
    /// Recruit any validator, as a new shard does
    #[arg(long, group = "limit")]
    any: bool,
    #[command(flatten)]
    options: Options,
}

pub(super) async fn run(args: Args, group: GroupId, context: &Context) -> Result<(), CliError> {
    if args.only.is_empty() && !args.none && !args.any {
        return show(group, context).await;
    }
    let action = |view: &MembershipView| {
        let places = args.only.iter().map(|name| Ok(validators::find(view, name)?.place));
        let places = places.collect::<Result<BTreeSet<_>, CliError>>()?;
        Ok(Action::SetSpares { group, limited: !args.any, places: places.into_iter().collect() })
    };
    governance::run(&args.options, context, action).await
}

async fn show(group: GroupId, context: &Context) -> Result<(), CliError> {
    let view = Nodes::find(context)?.best(context).await?.view;
    let shard = view.groups.iter().find(|it| it.group == group && group != GroupId::ROOT);
    let spares = &shard.ok_or_else(|| CliError::failed(format!("there is no shard {group}")))?.spares;
    let allowed = match spares.as_deref() {
        None => "any validator".to_owned(),
        Some([]) => "no validator".to_owned(),
        Some(names) => format!("only {}", names.join(", ")),
    };
    let text = format!("Under primary-backup, shard {group} recruits {allowed} in place of a failed member.");
    context.output.result(&json!({ "group": group, "spares": spares }), || lines([text]));
    Ok(())
}

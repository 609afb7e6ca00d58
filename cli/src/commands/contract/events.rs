//! `witan contract events`: follows a contract's events.

use super::values::{self, Type};
use crate::context::Context;
use crate::error::CliError;
use crate::support::contact::Contact;
use crate::support::{contracts, follow, text};
use std::num::NonZeroU64;
use witan_rpc::parameter::IdText;
use witan_rpc::subscriptions::SubscribeEvents;
use witan_rpc::{At, EventNews, Position, Since};
use witan_types::{Account, GroupId, Height};

#[derive(clap::Args, Debug)]
pub(super) struct Args {
    /// Address of the contract
    address: Account,
    /// Start at the first block instead of the next one; the node must still have all blocks
    #[arg(long)]
    all: bool,
    /// Follow only the transactions that this group decides [default: all groups]
    #[arg(long)]
    group: Option<u32>,
    /// Start at this block of --group
    #[arg(long, value_name = "HEIGHT", requires = "group", conflicts_with = "all")]
    from: Option<Height>,
    /// Exit after this many events
    #[arg(long)]
    limit: Option<NonZeroU64>,
    /// Decode events as these comma-separated types; others are printed as they are
    #[arg(long, value_delimiter = ',', value_name = "TYPES")]
    fields: Vec<Type>,
    /// Print events as hex, even if they are text
    #[arg(long)]
    hex: bool,
}

pub(super) async fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    let contact = Contact::find(context)?;
    // A wrong address would otherwise wait forever.
    contracts::find(&contact, args.address, At::Latest).await?;
    let (mut first_blocks, mut advice) = (Vec::new(), None);
    if args.all {
        let status = contact.ask(async |node| node.status().await).await?;
        advice = advise_on_pruning(status.groups.iter().map(|it| (it.group, it.oldest_height)));
        let groups = 0..contact.ask(async |node| node.moves().await).await?.next_group.0;
        first_blocks.extend(groups.map(|group| Position { group: GroupId(group), height: 1, index: 0 }));
    }
    let start = |group: Option<GroupId>| match group {
        Some(_) => args.from.or(args.all.then_some(1)).map(Since::Height),
        None => args.all.then(|| Since::Positions(first_blocks.clone())),
    };
    let request = |group, since: Option<Since>| SubscribeEvents {
        contract: IdText(args.address),
        group,
        since: since.or_else(|| start(group)),
        encoding: None,
    };
    let group = args.group.map(GroupId);
    match (follow::up_to(args.limit, group, &request, context, async |news| line(&news, args)).await, advice)
    {
        (Err(CliError::Failed(error)), Some(advice)) => Err(CliError::Failed(format!("{error}\n{advice}"))),
        (result, _) => result,
    }
}

/// The flags that reach the kept events, given each group's oldest height. `None` if the node has all blocks.
fn advise_on_pruning(oldest: impl Iterator<Item = (GroupId, Height)>) -> Option<String> {
    let oldest: Vec<_> = oldest.filter(|(group, _)| *group != GroupId::ROOT).collect();
    let flags =
        |(group, height): &(GroupId, Height)| format!("\n  --group {group} --from {}", height.max(&1));
    let flags: String = oldest.iter().map(flags).collect();
    let advice = format!(
        "The node lacks older blocks. Instead of --all, follow each shard from its oldest, or from the next if the node was \
         restored at that height:{flags}"
    );
    oldest.iter().any(|(_, height)| *height > 0).then_some(advice)
}

fn line(news: &EventNews, args: &Args) -> Result<follow::Line, CliError> {
    let EventNews::Event(event) = news;
    let mut document = serde_json::to_value(news).map_err(CliError::failed)?;
    let value = values::decode(&args.fields, &event.data).ok().filter(|_| !args.fields.is_empty());
    let data = value.as_ref().map_or_else(|| text::show_line(&event.data, args.hex), values::show);
    if let (Some(object), Some(value)) = (document.as_object_mut(), value) {
        object.insert("value".into(), value);
    }
    let (sequence, height, group) = (event.sequence, event.at.height, event.at.group);
    Ok((format!("event {sequence}: {data}  (block {height} of group {group})"), document))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_pruned_node_gets_advice_and_it_covers_every_shard() {
        let advise =
            |heights: [Height; 2]| advise_on_pruning([GroupId(0), GroupId(1)].into_iter().zip(heights));
        assert_eq!(advise([90, 0]), None);
        assert!(advise([0, 251]).unwrap().ends_with("height:\n  --group 1 --from 251"));
    }
}

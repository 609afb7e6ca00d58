//! `witan state scan`: lists the keys with a prefix, page by page.

use super::table_of;
use crate::context::Context;
use crate::error::CliError;
use crate::support::contact::Contact;
use crate::support::remote::{with_encoding, write_readable};
use crate::support::text::{self, plural};
use crate::support::views::{place, warn_if_out_of_touch};
use witan_rpc::server::ScanRange;
use witan_rpc::{At, Order, ReadPoint, ScanPage};

/// The maximum number of keys in a page.
const PAGE: u32 = 500;

#[derive(clap::Args, Debug)]
pub(super) struct Args {
    /// List only keys with this prefix
    #[arg(value_name = "PREFIX", conflicts_with = "prefix")]
    prefix_argument: Option<String>,
    /// The same, as a flag
    #[arg(long, default_value = "", hide_default_value = true)]
    prefix: String,
    /// Maximum number of keys to list
    #[arg(long, default_value_t = 100)]
    limit: usize,
    /// List the keys in descending order
    #[arg(long)]
    reverse: bool,
    /// Read one fresh, atomic view of all shards, sorted across them
    #[arg(long, conflicts_with = "at")]
    consistent: bool,
}

/// The pages of a scan as one, with the block of each group that they name.
struct Found {
    page: ScanPage,
    at: Vec<ReadPoint>,
}

pub(super) async fn show(
    contact: &Contact,
    args: &Args,
    at: Option<At>,
    hex: bool,
    context: &Context,
) -> Result<(), CliError> {
    // clap misses the conflict if --at precedes the subcommand.
    if args.consistent && at.is_some() {
        return Err(CliError::Usage("a consistent scan chooses its own blocks: omit --at".into()));
    }
    let prefix =
        text::bytes(args.prefix_argument.as_ref().unwrap_or(&args.prefix), hex).map_err(CliError::Usage)?;
    let range = ScanRange { end: after_prefix(&prefix), start: prefix };
    let found = read(contact, &range, args, at.unwrap_or_default()).await?;
    warn_if_out_of_touch(found.page.out_of_touch, context);
    print(found, hex, context)
}

async fn read(contact: &Contact, range: &ScanRange, args: &Args, at: At) -> Result<Found, CliError> {
    let query = (range, if args.reverse { Order::Desc } else { Order::Asc });
    let next_page = async |found: usize, cursor: Option<String>| {
        let limit = u32::try_from(args.limit - found).unwrap_or(PAGE).clamp(1, PAGE);
        let page = contact.ask(async |node| {
            if args.consistent {
                node.scan_consistently(query, limit, cursor.clone()).await
            } else {
                node.scan_in_order(query, limit, cursor.clone(), at).await
            }
        });
        page.await
    };
    let page = next_page(0, None).await?;
    let mut found = Found { at: vec![page.at], page };
    while found.page.items.len() < args.limit
        && let Some(cursor) = found.page.next_cursor.take()
    {
        let more = next_page(found.page.items.len(), Some(cursor)).await?;
        found.page.items.extend(more.items);
        found.page.out_of_touch |= more.out_of_touch;
        found.page.next_cursor = more.next_cursor;
        if found.at.last() != Some(&more.at) {
            found.at.push(more.at);
        }
    }
    found.page.items.truncate(args.limit);
    Ok(found)
}

/// The first key beyond all with this prefix, if there is one.
fn after_prefix(prefix: &[u8]) -> Option<Vec<u8>> {
    let mut end = prefix.to_vec();
    while let Some(last) = end.pop() {
        if let Some(next) = last.checked_add(1) {
            end.push(next);
            return Some(end);
        }
    }
    None
}

fn print(Found { mut page, at }: Found, hex: bool, context: &Context) -> Result<(), CliError> {
    let table = table_of(&page.items, hex);
    let encoding = write_readable(&mut page, hex);
    if !context.output.is_json() {
        let more = if page.next_cursor.is_some() { "; raise --limit to see more" } else { "" };
        let view = match page.positions.iter().filter(|it| it.height > 0).count() {
            0 | 1 => at.iter().map(place).collect::<Vec<_>>().join(", "),
            shards => format!("in one view of {shards} shards"),
        };
        context.output.note(&format!("{} {view}{more}", plural(page.items.len(), "key")));
    }
    let mut document = with_encoding(&page, encoding)?;
    if let Some(object) = document.as_object_mut().filter(|_| at.len() > 1) {
        // Each group was read at a block of its own.
        ["group", "height", "blockId"].iter().for_each(|name| drop(object.remove(*name)));
        object.insert("at".into(), serde_json::to_value(&at).map_err(CliError::failed)?);
    }
    context.output.result(&document, || table.to_string());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_prefix_range_holds_exactly_the_keys_with_the_prefix(
            prefix in proptest::collection::vec(prop_oneof![Just(255_u8), any::<u8>()], 0..4),
            key in proptest::collection::vec(prop_oneof![Just(255_u8), any::<u8>()], 0..6),
        ) {
            let end = after_prefix(&prefix);
            let inside = key >= prefix && end.is_none_or(|end| key < end);
            prop_assert_eq!(inside, key.starts_with(&prefix));
        }
    }
}

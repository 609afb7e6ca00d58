//! `witan state history`: what a key has held.

use super::shorten;
use crate::context::Context;
use crate::error::CliError;
use crate::output::{Output, Table};
use crate::support::clock::date;
use crate::support::contact::Contact;
use crate::support::remote::{with_encoding, write_readable};
use crate::support::text::{self, plural};
use crate::support::views::{place, warn_if_out_of_touch};
use witan_rpc::HistoryPage;
use witan_rpc::{ClientError, RpcError};

/// Versions on a page.
const PAGE: usize = 500;

/// Asks and prints.
///
/// # Errors
/// If the node has no answer.
pub(super) async fn show(
    contact: &Contact,
    key: &[u8],
    limit: usize,
    hex: bool,
    context: &Context,
) -> Result<(), CliError> {
    let mut page = fetch(contact, key, limit, context.output).await?;
    warn_if_out_of_touch(page.out_of_touch, context);
    let mut table = Table::new(["BLOCK", "TIME", "VALUE"]);
    for item in &page.items {
        let value = item.value.as_ref().map_or("(deleted)".to_owned(), |value| text::whole_value(value, hex));
        table.row([item.height.to_string(), date(item.time_ms), shorten(&value)]);
    }
    if !context.output.is_json() {
        let more = if page.next_cursor.is_some() { "; raise --limit to see more" } else { "" };
        context.output.note(&format!("{} {}{more}", plural(page.items.len(), "version"), place(&page.at)));
    }
    let shown = if page.items.is_empty() { String::new() } else { table.to_string() };
    let encoding = write_readable(&mut page, hex);
    context.output.result(&with_encoding(&page, encoding)?, || shown);
    Ok(())
}

/// The newest versions, page by page.
async fn fetch(contact: &Contact, key: &[u8], limit: usize, output: Output) -> Result<HistoryPage, CliError> {
    let next = |left: usize| u32::try_from(left.clamp(1, PAGE)).unwrap_or(1);
    let mut found = contact.ask(async |node| node.history(key, next(limit), None).await).await?;
    while found.items.len() < limit
        && let Some(cursor) = found.next_cursor.take()
    {
        let left = next(limit - found.items.len());
        let page = contact.ask(async |node| match node.history(key, left, Some(cursor.clone())).await {
            Err(ClientError::Rpc(RpcError::Pruned { oldest_height })) => Ok(Err(oldest_height)),
            other => other.map(Ok),
        });
        let page = match page.await? {
            Ok(page) => page,
            Err(oldest_height) => {
                output.note(&format!("the node has pruned this key's versions below height {oldest_height}"));
                break;
            }
        };
        found.items.extend(page.items);
        found.out_of_touch |= page.out_of_touch;
        found.next_cursor = page.next_cursor;
    }
    // A page has one version at least.
    found.items.truncate(limit);
    Ok(found)
}

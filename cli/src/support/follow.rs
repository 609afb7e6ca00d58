//! What follows the network until Ctrl-C: one line for each of its news.

mod feed;
mod hosts;
mod order;
mod positions;
mod revert;

use crate::context::Context;
use crate::error::CliError;
use crate::support::clock::date;
use crate::support::contact::Contact;
use crate::support::names::Names;
use crate::support::outcome::describe_failed_call;
use crate::support::remote::{first_block, with_encoding, write_readable};
use crate::support::runtime::exit_if_stalled;
use crate::support::text;
use feed::Feed;
use futures::stream::{TryStreamExt as _, try_unfold};
use hosts::Hosts;
use positions::{Positions, Watch};
use revert::Revert;
use serde::Serialize;
use serde_json::Value;
use signal_hook::consts::{SIGINT, SIGTERM};
use std::cell::RefCell;
use std::num::NonZeroU64;
use std::path::Path;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use witan_rpc::client::Follow;
use witan_rpc::parameter::IdText;
use witan_rpc::subscriptions::{SubscribeBlocks, SubscribeChanges, SubscribeTransactions};
use witan_rpc::view::FollowedBlock;
use witan_rpc::{
    AccountTransaction, BlockNews, Bookmark, ClientError, Encoded, RpcError, Since, StateChange, StateNews,
    TransactionNews, TransactionState, TxStatusView,
};
use witan_types::{Account, GroupId, Height, TxId};

/// How long to wait before a node that is away is tried again.
const PAUSE: Duration = Duration::from_millis(500);
/// How often changed positions are written to their file.
const SAVE_INTERVAL: Duration = Duration::from_millis(200);
const METHOD_NOT_FOUND: i32 = -32601;
const REVERTED: &str = "a revert or reset abandoned the chain on which the transaction was watched";

/// A line for people, and the same as JSON.
pub(crate) type Line = (String, Value);

/// The blocks of a group, from a height or the next one on.
///
/// # Errors
/// If the node refuses, or is not there at the start.
pub(crate) async fn blocks(group: GroupId, from: Option<Height>, context: &Context) -> Result<(), CliError> {
    let blocks = |group, since: Option<Since>| SubscribeBlocks {
        group,
        since: since.or(from.map(Since::Height)),
        txs: None,
        encoding: None,
    };
    let contact = Contact::find(context)?;
    let mut names = Names::new(&contact, group, context);
    up_to(None, Some(group), &blocks, context, async |news| {
        let BlockNews::Block(FollowedBlock { block, .. }) = &news;
        let proposer = names.of(block.epoch, &[block.proposer]).await;
        let (count, time) = (text::plural(block.tx_count, "transaction"), date(block.time_ms));
        let text = format!(
            "block {} of group {}  {}  {count}  by {proposer}  {time}",
            block.height, block.group, block.block_id
        );
        Ok((text, serde_json::to_value(&news).map_err(CliError::failed)?))
    })
    .await
}

/// A transaction, until it is over, sealed and applied.
///
/// # Errors
/// If it did not commit, or the node refuses, or is not there at the start, or its local network is reverted.
pub(crate) async fn transaction(id: TxId, hex: bool, context: &Context) -> Result<(), CliError> {
    let (tx_id, account, encoding) = (Some(IdText(id)), None, None);
    let steps = |group, since| SubscribeTransactions { tx_id, account, group, since, encoding };
    let mut newest = TransactionState::Unknown;
    let hosts = Hosts { contact: Contact::find(context)?, request: &steps, order: None, positions: None };
    // Before the first line is printed, so that the incarnation is the one that the user saw.
    let revert = Revert::from_now(&hosts.contact).await?;
    let printing = print_until(None, None, &hosts, context, async |news| {
        if let TransactionNews::Status(status) = &news {
            newest = status.status;
        }
        transaction_line(news, hex)
    });
    tokio::select! {
        printed = printing => printed?,
        () = revert.happens() => return Err(CliError::failed(REVERTED)),
    }
    // The subscription may have resumed and ended between two polls.
    if newest.is_final() && revert.has_happened().await {
        return Err(CliError::failed(REVERTED));
    }
    // One that is not over yet was left by the user.
    match newest.is_final() && newest != TransactionState::Committed {
        true => Err(CliError::Exit(1)),
        false => Ok(()),
    }
}

/// The transactions of an account, from now on.
///
/// # Errors
/// If the node refuses, or is not there at the start.
pub(crate) async fn account(account: Account, hex: bool, context: &Context) -> Result<(), CliError> {
    let (tx_id, account, encoding) = (None, Some(IdText(account)), None);
    let transactions = |group, since| SubscribeTransactions { tx_id, account, group, since, encoding };
    up_to(None, None, &transactions, context, async |news| transaction_line(news, hex)).await
}

fn transaction_line(mut news: TransactionNews, hex: bool) -> Result<Line, CliError> {
    let text = match &news {
        TransactionNews::Status(status) => describe_status(status),
        TransactionNews::Tx(AccountTransaction { tx_id, status, reason, signer, group, height, .. }) => {
            let because = reason.as_ref().map_or(String::new(), |reason| format!(": {reason}"));
            format!(
                "{tx_id}  {}{because} in block {height} of group {group}, signed by {signer}",
                status.name()
            )
        }
    };
    Ok((text, written(&mut news, hex)?))
}

fn describe_status(status: &TxStatusView) -> String {
    let mut text = status.status.name().to_owned();
    if let Some(reason) = status.result.as_ref().and_then(|result| result.reason.as_ref()) {
        text += &format!(": {reason}");
    }
    if let Some(failed) = status.result.as_ref().and_then(|result| result.failed_call.as_ref()) {
        text += &format!(" (op {}: {})", failed.op, describe_failed_call(failed));
    }
    if let (Some(group), Some(height)) = (status.group, status.height) {
        text += &format!(" in block {height} of group {group}");
    }
    text += &crate::support::outcome::describe_witness(status);
    if status.sealed {
        text += ", sealed";
    }
    if status.applied {
        text += ", applied";
    }
    for phase in &status.phases {
        text += &format!("; group {} {}", phase.group, phase.phase.name());
    }
    text
}

/// The keys with a prefix, from now on or from the positions in a file.
///
/// # Errors
/// If the node refuses, or is not there at the start.
pub(crate) async fn state(
    prefix: &[u8],
    (positions, limit): (Option<&Path>, Option<NonZeroU64>),
    previous: bool,
    hex: bool,
    context: &Context,
) -> Result<(), CliError> {
    let prefix = format!("0x{}", hex::encode(prefix));
    let contact = Contact::find(context)?;
    let positions = match positions {
        Some(path) => {
            let first_block = contact.ask(first_block).await?.to_string();
            Some(Positions::open(path, Watch { first_block, prefix: prefix.clone() })?)
        }
        None => None,
    };
    let start = positions.as_ref().and_then(Positions::saved).map(Since::Bookmarks);
    let changes = |group, since: Option<Since>| SubscribeChanges {
        prefix: prefix.clone(),
        previous: previous.then_some(true),
        group,
        since: since.or_else(|| start.clone()),
        encoding: None,
    };
    let hosts = Hosts { contact, request: &changes, order: Some(RefCell::default()), positions };
    let printing = print_until(limit, None, &hosts, context, async |mut news| {
        let StateNews::Change(StateChange { key, value, at, expired, previous, .. }) = &news;
        let show = |value: &Option<_>, none: &str| {
            value.as_ref().map_or(none.to_owned(), |value| text::show_value(value, hex))
        };
        let mut value = show(value, if *expired == Some(true) { "(expired)" } else { "(deleted)" });
        value
            .extend(previous.as_ref().map(|previous| format!(", was {}", show(&previous.value, "(absent)"))));
        let text = format!("{} = {value}  (block {} of group {})", text::show(key, hex), at.height, at.group);
        Ok((text, written(&mut news, hex)?))
    });
    match &hosts.positions {
        Some(positions) => keep_saving(positions, printing).await,
        None => printing.await,
    }
}

/// Saves the positions while `printing` runs, and when it ends or SIGTERM arrives.
async fn keep_saving(
    positions: &Positions,
    printing: impl Future<Output = Result<(), CliError>>,
) -> Result<(), CliError> {
    let mut terminated = signal(SignalKind::terminate()).map_err(CliError::failed)?;
    let saving = async {
        loop {
            tokio::time::sleep(SAVE_INTERVAL).await;
            positions.save()?;
        }
    };
    let result = tokio::select! {
        _ = terminated.recv() => Ok(()),
        failed = saving => return failed,
        printed = printing => printed,
    };
    result.and(positions.save())
}

fn written<T: Encoded + Serialize>(news: &mut T, hex: bool) -> Result<Value, CliError> {
    let encoding = write_readable(news, hex);
    with_encoding(news, encoding)
}

/// Prints news until they end, `limit` lines are printed, the user has seen enough, or nobody reads what is printed. A node
/// that goes away is tried until it is back.
pub(crate) async fn up_to<S: Follow>(
    limit: Option<NonZeroU64>,
    group: Option<GroupId>,
    request: &dyn Fn(Option<GroupId>, Option<Since>) -> S,
    context: &Context,
    line: impl AsyncFnMut(S::News) -> Result<Line, CliError>,
) -> Result<(), CliError> {
    let hosts = Hosts { contact: Contact::find(context)?, request, order: None, positions: None };
    print_until(limit, group, &hosts, context, line).await
}

async fn print_until<S: Follow>(
    limit: Option<NonZeroU64>,
    group: Option<GroupId>,
    hosts: &Hosts<'_, S>,
    context: &Context,
    mut line: impl AsyncFnMut(S::News) -> Result<Line, CliError>,
) -> Result<(), CliError> {
    // Before the first line is printed, so that whoever has read one may interrupt.
    let interrupted = signal(SignalKind::interrupt());
    let mut interrupted = interrupted
        .map_err(|error| CliError::failed(format!("can't install the Ctrl-C handler: {error}")))?;
    let positions = hosts.positions.clone();
    // Without positions, SIGTERM has no handler.
    let handled: &[i32] = if positions.is_some() { &[SIGINT, SIGTERM] } else { &[SIGINT] };
    // A failure leaves earlier positions in the file, and stderr may be stalled too.
    exit_if_stalled(handled, move || drop(positions.map(|positions| positions.save())))?;
    let mut printed = 0;
    let print = async |news: S::News| {
        let after = S::position(&news).map(|position| Bookmark::new(position, S::generation(&news)));
        let (text, json) = line(news).await?;
        if !context.output.has_reader(&json, || text) {
            return Ok(false);
        }
        hosts.positions.iter().for_each(|positions| positions.advance(Vec::from_iter(after)));
        printed += 1;
        Ok(limit.is_none_or(|limit| printed < limit.get()))
    };
    tokio::select! {
        _ = interrupted.recv() => Ok(()),
        result = print_all(hosts, group, context, print) => result,
    }
}

/// Uses one subscription while a node hosts all that it needs, and then one for each group. `print` returns whether to go on.
async fn print_all<S: Follow>(
    hosts: &Hosts<'_, S>,
    group: Option<GroupId>,
    context: &Context,
    mut print: impl AsyncFnMut(S::News) -> Result<bool, CliError>,
) -> Result<(), CliError> {
    let (output, failed) = (context.output, |error| hosts.failed(error));
    let (error, from, former) = match Feed::open(hosts, group, None, None).await {
        Ok(mut feed) => loop {
            let goes_on = match feed.next(output).await {
                Ok(Some(news)) => print(news).await?,
                Ok(None) => false,
                Err(error) => break (error, Some(feed.bookmarks()), Some(feed.node().clone())),
            };
            if !goes_on {
                return Ok(());
            }
        },
        Err(error) => (error, hosts.requested_start(), None),
    };
    if group.is_some() || !hosts.is_elsewhere(&error) {
        return Err(failed(error));
    }
    let feeds = Box::pin(hosts.split(from, former, output).await.map_err(failed)?).map_ok(|feed| {
        Box::pin(try_unfold(feed, move |mut feed| async move {
            feed.next(output).await.map(|news| news.map(|news| (news, feed)))
        }))
    });
    let mut all = feeds.try_flatten_unordered(None);
    while let Some(news) = all.try_next().await.map_err(failed)?
        && print(news).await?
    {}
    Ok(())
}

/// Whether the node may be back later: it is down, or starts.
fn is_away(error: &ClientError) -> bool {
    matches!(error, ClientError::Transport { .. }) || error.rpc().is_some_and(RpcError::retryable)
}

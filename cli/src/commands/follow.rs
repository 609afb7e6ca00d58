//! What follows the network until Ctrl-C: one line for each of its news.

use crate::commands::contact::Contact;
use crate::commands::remote::{failed, with_encoding, write_readable};
use crate::commands::tx::text;
use crate::context::Context;
use crate::error::CliError;
use crate::output::Output;
use futures::stream::{self, Stream, StreamExt as _, TryStreamExt as _, try_unfold};
use serde::Serialize;
use serde_json::Value;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use witan_rpc::client::{Follow, Following};
use witan_rpc::parameter::IdText;
use witan_rpc::subscriptions::{SubscribeBlocks, SubscribeChanges, SubscribeTransactions};
use witan_rpc::view::FollowedBlock;
use witan_rpc::{
    AccountTransaction, BlockNews, Client, ClientError, Encoded, RpcError, ShardState, Since, StateChange,
    StateNews, TransactionNews, TransactionState, TxStatusView,
};
use witan_types::{Account, GroupId, Height, TxId};

/// How long to wait before a node that is away is tried again.
const PAUSE: Duration = Duration::from_millis(500);
const METHOD_NOT_FOUND: i32 = -32601;

/// A line for people, and the same as JSON.
type Line = (String, Value);

/// Subscribes at the node that the command line means. If no node hosts all groups, there is one subscription for each,
/// and another for every shard that is added later. `request` takes the group and the start.
async fn open<S: Follow>(
    group: Option<GroupId>,
    request: impl Fn(Option<GroupId>, Option<Since>) -> S + Copy,
    context: &Context,
) -> Result<impl Stream<Item = Result<Following<S>, CliError>>, CliError> {
    let contact = Contact::find(context)?;
    match subscribe(&contact, || request(group, None)).await {
        Err(ClientError::Rpc(RpcError::NotHosted { .. })) if group.is_none() && contact.has_others() => {}
        opened => return Ok(stream::iter([opened.map_err(|error| contact.failed(error))]).left_stream()),
    }
    // In this order, a shard that is added between the two calls is not missed.
    let first_new = next_group(contact.node()).await.map_err(failed)?;
    let shards = contact.node().shards().await.map_err(failed)?;
    let mut opened = Vec::new();
    for group in shards.iter().map(|it| it.group).filter(|it| *it < first_new).chain([GroupId::ROOT]) {
        let following = subscribe(&contact, || request(Some(group), None)).await;
        opened.push(following.map_err(|error| contact.failed(error))?);
    }
    let added = try_unfold((contact, first_new), move |(contact, group)| async move {
        let following = once_added(&contact, group, || request(Some(group), Some(Since::Height(1)))).await;
        following.map(|following| Some((following, (contact, GroupId(group.0.saturating_add(1))))))
    });
    Ok(stream::iter(opened).map(Ok).chain(added).right_stream())
}

async fn subscribe<S: Follow>(
    contact: &Contact,
    request: impl Fn() -> S,
) -> Result<Following<S>, ClientError> {
    contact.answer(async |node| node.subscriber().await?.follow(request()).await).await
}

/// The ID of the next shard to be added.
async fn next_group(node: &Client) -> Result<GroupId, ClientError> {
    match node.moves().await {
        // The first release cannot add shards.
        Err(ClientError::Other(error)) if error.code == METHOD_NOT_FOUND => {
            Ok(GroupId(node.shards().await?.last().map_or(0, |it| it.group.0).saturating_add(1)))
        }
        moves => Ok(moves?.next_group),
    }
}

/// Waits until a shard exists, and subscribes to it.
async fn once_added<S: Follow>(
    contact: &Contact,
    group: GroupId,
    request: impl Fn() -> S,
) -> Result<Following<S>, CliError> {
    loop {
        tokio::time::sleep(PAUSE).await;
        let Some(moves) = contact.node().moves().await.ok().filter(|it| group < it.next_group) else {
            continue;
        };
        let is_retired = moves.shards.iter().any(|it| it.group == group && it.stage == ShardState::Retired);
        match subscribe(contact, &request).await {
            // Its hosts are down, or have not heard of it yet.
            Err(ClientError::Rpc(RpcError::NotHosted { .. } | RpcError::NotFound { .. })) if !is_retired => {}
            Err(error) if is_away(&error) => {}
            opened => return opened.map_err(|error| contact.failed(error)),
        }
    }
}

/// The blocks of a group, from a height or the next one on.
///
/// # Errors
/// If the node refuses, or is not there at the start.
pub(crate) async fn blocks(group: GroupId, from: Option<Height>, context: &Context) -> Result<(), CliError> {
    let since = from.map(Since::Height);
    let blocks = |group, _| SubscribeBlocks { group, since: since.clone(), txs: None, encoding: None };
    follow(open(Some(group), blocks, context).await?, context, |news| {
        let BlockNews::Block(FollowedBlock { block, .. }) = &news;
        let text = format!(
            "block {} of group {}  {}  {} transactions  by validator {}  {} ms",
            block.height, block.group, block.block_id, block.tx_count, block.proposer, block.time_ms
        );
        Ok((text, serde_json::to_value(&news).map_err(CliError::failed)?))
    })
    .await
}

/// A transaction, until it is over, sealed and applied.
///
/// # Errors
/// If it did not commit, or the node refuses, or is not there at the start.
pub(crate) async fn transaction(id: TxId, hex: bool, context: &Context) -> Result<(), CliError> {
    let (tx_id, account, encoding) = (Some(IdText(id)), None, None);
    let steps = |group, since| SubscribeTransactions { tx_id, account, group, since, encoding };
    let following = open(None, steps, context).await?;
    let mut newest = TransactionState::Unknown;
    follow(following, context, |news| {
        if let TransactionNews::Status(status) = &news {
            newest = status.status;
        }
        transaction_line(news, hex)
    })
    .await?;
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
    follow(open(None, transactions, context).await?, context, |news| transaction_line(news, hex)).await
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
    if let (Some(group), Some(height)) = (status.group, status.height) {
        text += &format!(" in block {height} of group {group}");
    }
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

/// The keys with a prefix, from now on.
///
/// # Errors
/// If the node refuses, or is not there at the start.
pub(crate) async fn state(
    prefix: &[u8],
    previous: bool,
    hex: bool,
    context: &Context,
) -> Result<(), CliError> {
    let prefix = format!("0x{}", hex::encode(prefix));
    let changes = |group, since| SubscribeChanges {
        prefix: prefix.clone(),
        previous: previous.then_some(true),
        group,
        since,
        encoding: None,
    };
    follow(open(None, changes, context).await?, context, |mut news| {
        let StateNews::Change(StateChange { key, value, at, expired, previous, .. }) = &news;
        let show = |value: &Option<_>, none: &str| {
            value.as_ref().map_or(none.to_owned(), |value| text::show_value(value, hex))
        };
        let mut value = show(value, if *expired == Some(true) { "(expired)" } else { "(deleted)" });
        value
            .extend(previous.as_ref().map(|previous| format!(", was {}", show(&previous.value, "(absent)"))));
        let text = format!("{} = {value}  (block {} of group {})", text::show(key, hex), at.height, at.group);
        Ok((text, written(&mut news, hex)?))
    })
    .await
}

fn written<T: Encoded + Serialize>(news: &mut T, hex: bool) -> Result<Value, CliError> {
    let encoding = write_readable(news, hex);
    with_encoding(news, encoding)
}

/// Prints news until they end, the user has seen enough, or nobody reads what is printed. A node that goes away is tried
/// until it is back.
async fn follow<S: Follow>(
    followings: impl Stream<Item = Result<Following<S>, CliError>>,
    context: &Context,
    mut line: impl FnMut(S::News) -> Result<Line, CliError>,
) -> Result<(), CliError> {
    // Before the first line is printed, so that whoever has read one may interrupt.
    let interrupted = signal(SignalKind::interrupt());
    let mut interrupted = interrupted
        .map_err(|error| CliError::failed(format!("can't install the Ctrl-C handler: {error}")))?;
    let streams = Box::pin(followings).map_ok(|following| Box::pin(news(following, context.output)));
    let mut all = streams.try_flatten_unordered(None);
    loop {
        let next = tokio::select! {
            _ = interrupted.recv() => return Ok(()),
            next = all.next() => next,
        };
        let Some(news) = next else { return Ok(()) };
        let (text, json) = line(news?)?;
        if !context.output.has_reader(&json, || text) {
            return Ok(());
        }
    }
}

/// Whether the node may be back later: it is down, or starts.
fn is_away(error: &ClientError) -> bool {
    matches!(error, ClientError::Transport { .. }) || error.rpc().is_some_and(RpcError::retryable)
}

/// The news of one subscription to its end, over every absence of its node.
fn news<S: Follow>(following: Following<S>, output: Output) -> impl Stream<Item = Result<S::News, CliError>> {
    try_unfold(following, move |mut following| async move {
        let mut is_lost = false;
        loop {
            match following.next().await {
                Ok(news) => return Ok(news.map(|news| (news, following))),
                Err(error) if is_away(&error) => {
                    if !std::mem::replace(&mut is_lost, true) {
                        output.note(&format!(
                            "{error}; retrying until the node is back, then resuming from the last event"
                        ));
                    }
                    tokio::time::sleep(PAUSE).await;
                }
                Err(error) => return Err(failed(error)),
            }
        }
    })
}

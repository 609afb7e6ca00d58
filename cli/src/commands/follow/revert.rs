//! Detects a local network's revert or reset for a subscription that has no position to abandon.

use super::{PAUSE, is_away};
use std::future::pending;
use witan_rpc::client::Following;
use witan_rpc::subscriptions::SubscribeBlocks;
use witan_rpc::view::Incarnation;
use witan_rpc::{Client, ClientError};
use witan_types::GroupId;

/// Reads the node's incarnation, and returns a future that ends when it changes. Without one, the future never ends.
pub(super) async fn watch(node: &Client) -> impl Future<Output = ()> {
    let (mut first, mut answer) = (None, subscribe(node).await);
    async move {
        loop {
            match answer {
                Ok(Some((incarnation, _))) if *first.get_or_insert(incarnation) != incarnation => return,
                // A revert restarts the node, which ends the subscription.
                Ok(Some((_, mut blocks))) => while let Ok(Some(_)) = blocks.next().await {},
                Err(error) if is_away(&error) => {}
                Ok(None) | Err(_) => return pending().await,
            }
            tokio::time::sleep(PAUSE).await;
            answer = subscribe(node).await;
        }
    }
}

/// Subscribes to the root group's blocks, if their positions have an incarnation.
async fn subscribe(node: &Client) -> Result<Option<(Incarnation, Following<SubscribeBlocks>)>, ClientError> {
    let request = SubscribeBlocks { group: Some(GroupId::ROOT), since: None, txs: None, encoding: None };
    let blocks = node.subscriber().await?.follow(request).await?;
    let incarnation = blocks.bookmarks().pop().and_then(|it| it.generation?.incarnation());
    Ok(incarnation.map(|incarnation| (incarnation, blocks)))
}

//! Detects a local network's revert or reset for a subscription that has no position to abandon.

use super::PAUSE;
use crate::commands::contact::Contact;
use crate::error::CliError;
use std::future::pending;
use witan_rpc::view::Incarnation;
use witan_rpc::{Client, ClientError};

/// Reads the network's incarnation, and returns a future that ends when it changes. Without one, the future never ends.
///
/// # Errors
/// If no node answers.
pub(super) async fn watch(contact: &Contact) -> Result<impl Future<Output = ()>, CliError> {
    let first = incarnation(contact).await.map_err(|error| contact.failed(error))?;
    Ok(async move {
        let Some(first) = first else { return pending().await };
        loop {
            tokio::time::sleep(PAUSE).await;
            if matches!(incarnation(contact).await, Ok(Some(current)) if current != first) {
                return;
            }
        }
    })
}

async fn incarnation(contact: &Contact) -> Result<Option<Incarnation>, ClientError> {
    contact.answer_of_any(async |node: &Client| Ok(node.status().await?.incarnation)).await
}

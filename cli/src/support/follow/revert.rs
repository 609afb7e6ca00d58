//! Detects a local network's revert or reset for a subscription that has no position to abandon.

use super::PAUSE;
use crate::error::CliError;
use crate::support::contact::{Contact, Search};
use std::future::pending;
use witan_rpc::view::Incarnation;
use witan_rpc::{Client, ClientError};

pub(super) struct Revert<'a> {
    contact: &'a Contact,
    /// None outside a local network.
    first: Option<Incarnation>,
}

impl Revert<'_> {
    /// Reads the incarnation with which later ones are compared.
    ///
    /// # Errors
    /// If no node answers.
    pub(super) async fn from_now(contact: &Contact) -> Result<Revert<'_>, CliError> {
        let first = incarnation(contact).await.map_err(|error| contact.failed(error))?;
        Ok(Revert { contact, first })
    }

    pub(super) async fn has_happened(&self) -> bool {
        let Some(first) = self.first else { return false };
        matches!(incarnation(self.contact).await, Ok(Some(current)) if current != first)
    }

    pub(super) async fn happens(&self) {
        if self.first.is_none() {
            return pending().await;
        }
        loop {
            tokio::time::sleep(PAUSE).await;
            if self.has_happened().await {
                return;
            }
        }
    }
}

async fn incarnation(contact: &Contact) -> Result<Option<Incarnation>, ClientError> {
    contact.answer_of_any(Search::default(), async |node: &Client| Ok(node.status().await?.incarnation)).await
}

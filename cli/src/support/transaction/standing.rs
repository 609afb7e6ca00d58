//! How a change of the configuration stands after an approval.

use crate::error::CliError;
use crate::support::remote::failed;
use crate::support::text::plural;
use serde::Serialize;
use witan_rpc::{Client, ConfigurationView};
use witan_types::{Change, ChangeKind};

/// What became of a change once one more operator has approved it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Standing {
    /// The version that the change makes.
    version: u64,
    /// Whether it has happened.
    happened: bool,
    /// How many operators approve it, while it has not.
    #[serde(skip_serializing_if = "Option::is_none")]
    approved_by: Option<usize>,
    /// How many have to.
    #[serde(skip_serializing_if = "Option::is_none")]
    needed: Option<u16>,
}

impl Standing {
    /// How a change stands that was approved just now.
    pub(crate) async fn of(change: &Change, client: &Client) -> Result<Standing, CliError> {
        Ok(Standing::read(change, &client.configuration().await.map_err(failed)?))
    }

    fn read(change: &Change, now: &ConfigurationView) -> Standing {
        let hash = change.hash();
        let approved = now.approvals.iter().find(|approval| approval.hash == hash);
        let holds = match &change.kind {
            ChangeKind::Parameters(parameters) => *parameters == now.parameters,
            ChangeKind::Operators(operators) => *operators == now.operators,
            ChangeKind::Action(_) => false,
        };
        Standing {
            version: change.version,
            happened: now.version >= change.version && holds,
            approved_by: approved.map(|approval| approval.operators.len()),
            needed: approved.map(|_| now.operators.threshold),
        }
    }

    /// For people.
    pub(crate) fn describe(&self) -> String {
        let Standing { version, happened, approved_by, needed } = self;
        match approved_by.zip(*needed) {
            _ if *happened => format!("the change took effect: version {version}"),
            Some((approved_by, needed)) => {
                format!("{approved_by} of {}", plural(needed, "required approval"))
            }
            None => {
                format!(
                    "a different change became version {version}, or the operator has since approved a different change"
                )
            }
        }
    }
}

#[cfg(test)]
mod tests;

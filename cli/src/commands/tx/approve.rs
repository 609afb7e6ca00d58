//! `witan tx approve`: an operator approves a change of the configuration.

use crate::commands::remote::failed;
use crate::commands::signer::find_account;
use crate::context::Context;
use crate::error::CliError;
use serde::Serialize;
use serde_json::{Map, Value};
use witan_rpc::{Client, ConfigurationView};
use witan_types::genesis::Parameters;
use witan_types::{Change, ChangeKind, Operators};

/// What is to be changed: parameters or operators.
#[derive(clap::Args, Debug)]
#[group(required = true, multiple = true)]
pub(super) struct Wanted {
    /// New value of a parameter, such as idleIntervalMs=2000; repeatable
    #[arg(long, value_name = "NAME=VALUE", num_args = 1.., conflicts_with = "operators")]
    set: Vec<String>,
    /// New set of operators, replacing the current one: addresses, development account indexes or key files
    #[arg(long, value_name = "ACCOUNT,...", value_delimiter = ',', requires = "threshold")]
    operators: Vec<String>,
    /// Number of the new operators that must approve later changes
    #[arg(long, value_name = "N", requires = "operators")]
    threshold: Option<u16>,
}

/// What became of a change once one more operator has approved it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Standing {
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

impl Wanted {
    /// The change of the configuration as it is now.
    pub(super) async fn change(&self, client: &Client, context: &Context) -> Result<Change, CliError> {
        let now = client.configuration().await.map_err(failed)?;
        let kind = self.kind(&now.parameters, context)?;
        let change = Change { version: now.version.saturating_add(1), kind };
        change.check(&now.parameters).map_err(CliError::failed)?;
        if let ChangeKind::Parameters(parameters) = &change.kind {
            context.output.warn_all(&witan_planner::unworkable(parameters));
        }
        Ok(change)
    }

    fn kind(&self, now: &Parameters, context: &Context) -> Result<ChangeKind, CliError> {
        match self.threshold {
            Some(threshold) => {
                let accounts = self.operators.iter().map(|text| find_account(text, "--operators ", context));
                Ok(ChangeKind::Operators(Operators {
                    accounts: accounts.collect::<Result<_, _>>()?,
                    threshold,
                }))
            }
            None => with(now, &self.set).map(ChangeKind::Parameters).map_err(CliError::Usage),
        }
    }
}

/// Parameters with some values set, such as `idleIntervalMs=2000`.
pub(in crate::commands) fn with(now: &Parameters, set: &[String]) -> Result<Parameters, String> {
    let Ok(Value::Object(mut values)) = serde_json::to_value(now) else {
        return Err("can't encode the node's parameters as JSON".into());
    };
    for assignment in set {
        let (name, value) = assignment
            .split_once('=')
            .ok_or_else(|| format!("--set {assignment}: expected NAME=VALUE, such as idleIntervalMs=2000"))?;
        let value: u64 =
            value.parse().map_err(|_| format!("--set {assignment}: {value:?} is not a whole number"))?;
        let names = names(&values);
        let held = values.get_mut(name).ok_or_else(|| {
            format!("--set {assignment}: unknown parameter {name:?}; expected one of {names}")
        })?;
        *held = value.into();
    }
    serde_json::from_value(Value::Object(values)).map_err(|error| error.to_string())
}

fn names(values: &Map<String, Value>) -> String {
    values.keys().map(String::as_str).collect::<Vec<_>>().join(", ")
}

impl Standing {
    /// How a change stands that was approved just now.
    pub(super) async fn of(change: &Change, client: &Client) -> Result<Standing, CliError> {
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
    pub(super) fn describe(&self) -> String {
        let Standing { version, happened, approved_by, needed } = self;
        match approved_by.zip(*needed) {
            _ if *happened => format!("the change took effect: version {version}"),
            Some((approved_by, needed)) => format!("{approved_by} of {needed} required approvals"),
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

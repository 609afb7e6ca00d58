//! `witan tx approve`: an operator approves a change of the configuration.

use crate::context::Context;
use crate::error::CliError;
use crate::support::arguments::parameters_with;
use crate::support::remote::failed;
use crate::support::signing::find_account;
use witan_rpc::Client;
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
            None => parameters_with(now, &self.set).map(ChangeKind::Parameters).map_err(CliError::Usage),
        }
    }
}

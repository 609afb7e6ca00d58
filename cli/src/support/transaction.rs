//! The flags and the report of every command that submits a transaction.

pub(crate) mod check;
pub(crate) mod draft;
mod dry_run;
mod estimate;
mod standing;

use crate::context::Context;
use crate::error::CliError;
use crate::support::epoch_proofs::EpochProofs;
use crate::support::outcome::describe;
use crate::support::remote::{with_encoding, write_readable};
use crate::support::signing::PasswordFile;
use crate::support::text;
use serde_json::{Map, Value};
use standing::Standing;
use std::time::Duration;
use witan_rpc::{TransactionResult, TransactionState, TxStatusView, Wait};
use witan_types::Check;
use witan_types::genesis::Parameters;

/// Who signs if nobody is named.
const FIRST_ACCOUNT: &str = "0";

/// The default of `--expires`.
const DEFAULT_EXPIRY: Duration = Duration::from_secs(60);

/// Derives further JSON fields and lines of text from a transaction's result, if it has one yet.
pub(crate) type Summary<'a> = &'a dyn Fn(Option<&TransactionResult>) -> (Map<String, Value>, String);

pub(crate) const NO_SUMMARY: Summary<'_> = &|_| Default::default();

#[derive(clap::Args, Debug)]
pub(crate) struct Options {
    /// Signer: a development account index or a key file [default: 0]
    #[arg(long, global = true, value_name = "KEY")]
    pub(crate) from: Option<String>,
    #[command(flatten)]
    pub(crate) password: PasswordFile,
    /// Precondition, such as key=absent; repeatable. `witan tx --help` lists the forms
    #[arg(long, global = true, value_name = "CHECK")]
    check: Vec<String>,
    /// Protocol for a transaction that spans shards [default: two-phase, or that of --file]
    #[arg(long, global = true, value_name = "PROTOCOL")]
    pub(crate) commit: Option<Commit>,
    /// Time until the transaction expires; the default adapts to the network's timeouts and limit
    #[arg(long, global = true, default_value = "60s", value_parser = text::duration, value_name = "TIME")]
    expires: Duration,
    /// Stage to wait for
    #[arg(long, global = true, default_value = "committed")]
    wait: WaitFor,
    /// Simulate on the latest state without submitting; exits 1 if it would not commit
    #[arg(long, global = true)]
    pub(crate) dry_run: bool,
    /// Read and print keys and values as hex
    #[arg(long, global = true)]
    pub(crate) hex: bool,
}

impl Options {
    pub(crate) fn signer(&self) -> &str {
        self.from.as_deref().unwrap_or(FIRST_ACCOUNT)
    }

    pub(crate) fn checks(&self, context: &Context) -> Result<Vec<Check>, CliError> {
        let parse = |argument: &String| {
            check::parse(&check::with_address(argument, context)?, self.hex).map_err(CliError::Usage)
        };
        let protocol = (self.commit == Some(Commit::ThreePhase)).then_some(Ok(Check::ThreePhase));
        self.check.iter().map(parse).chain(protocol).collect()
    }
}

/// The protocols for a transaction that spans shards.
#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum)]
pub(crate) enum Commit {
    /// Keys stay locked while the coordinator's shard is down
    TwoPhase,
    /// Slower, but the other shards then release their locks
    ThreePhase,
}

/// The steps of the wait ladder.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum WaitFor {
    /// In a node's mempool; not yet durable
    Accepted,
    /// Ordered by consensus and executed
    Committed,
    /// Covered by a seal, so the result can be proved
    Sealed,
    /// Visible in every group involved
    Applied,
}

impl From<WaitFor> for Wait {
    fn from(wait: WaitFor) -> Wait {
        match wait {
            WaitFor::Accepted => Wait::Accepted,
            WaitFor::Committed => Wait::Committed,
            WaitFor::Sealed => Wait::Sealed,
            WaitFor::Applied => Wait::Applied,
        }
    }
}

/// The lifetime of a new transaction. The default grows on a slow network.
fn expiry(expires: Duration, is_typed: bool, parameters: &Parameters) -> Result<Duration, CliError> {
    let allowed = expiry_within(expires, Duration::from_millis(parameters.max_tx_lifetime_ms))?;
    Ok(if is_typed { allowed } else { allowed.max(parameters.lifetime(expires)) })
}

fn expiry_within(expires: Duration, lifetime: Duration) -> Result<Duration, CliError> {
    if expires <= lifetime {
        Ok(expires)
    } else if expires == DEFAULT_EXPIRY {
        // Half leaves room for a clock that is ahead of the network's.
        Ok(lifetime / 2)
    } else {
        Err(CliError::Usage(format!(
            "--expires {expires:?} is too long: this network allows {lifetime:?} at most"
        )))
    }
}

pub(crate) fn report(
    (mut status, checks): (TxStatusView, &[Check]),
    (standing, summary): (Option<Standing>, Summary<'_>),
    epochs: &EpochProofs,
    options: &Options,
    context: &Context,
) -> Result<(), CliError> {
    let mut text = describe(&status, options.hex);
    text.extend(
        status.result.as_ref().and_then(|result| check::describe_failure(result, checks, options.hex)),
    );
    let (fields, lines) = summary(status.result.as_ref());
    text += &lines;
    let encoding = write_readable(&mut status, options.hex);
    let mut document = epochs.attach(with_encoding(&status, encoding)?);
    if let Some(object) = document.as_object_mut() {
        object.extend(fields);
    }
    if let Some(standing) = standing {
        text += &format!("\n{}", standing.describe());
        if let Some(object) = document.as_object_mut() {
            object.insert("approval".into(), serde_json::to_value(&standing).map_err(CliError::failed)?);
        }
    }
    context.output.result(&document, || text);
    match (status.witness.map_or(status.status, |witness| witness.outcome), options.wait) {
        (TransactionState::Committed, _) => Ok(()),
        // The user did not want to know more.
        (TransactionState::Accepted | TransactionState::Pending, WaitFor::Accepted) => Ok(()),
        _ => Err(CliError::Exit(1)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_default_expiry_grows_on_a_slow_network() {
        for (base_timeout_ms, max_tx_lifetime_ms, expected) in [
            (1_000, 90_000, [60, 60]),
            (1_000, 10_000, [5, 5]),
            (20_000, 320_000, [160, 60]),
            (2_000, 600_000, [120, 60]),
        ] {
            let parameters = Parameters { base_timeout_ms, max_tx_lifetime_ms, ..Parameters::default() };
            let seconds = |is_typed| expiry(DEFAULT_EXPIRY, is_typed, &parameters).unwrap().as_secs();
            assert_eq!([false, true].map(seconds), expected);
        }
    }
}

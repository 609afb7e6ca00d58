//! `witan lock`: runs a command while it holds a lease.

mod job;

use crate::commands::governance;
use crate::commands::testnet::interrupted;
use crate::commands::tx::{signer, text};
use crate::context::Context;
use crate::error::CliError;
use job::Job;
use std::ffi::OsString;
use std::pin::pin;
use std::time::Duration;
use tokio::time::timeout;
use witan_rpc::client::Lease;
use witan_types::action::LEASES_PROTOCOL;

const EXAMPLE: &str = "\
Example:
  witan lock locks/backup -- ./backup.sh
  witan lock locks/report --ttl 30s --timeout 5m -- \\
      sh -c 'witan tx put report done --check \"$WITAN_LOCK_KEY=version:$WITAN_LOCK_TOKEN\"'

The command gets the lock's key in WITAN_LOCK_KEY, and in WITAN_LOCK_TOKEN a fencing token that is higher for each
later holder. A paused holder can lose the lock unnoticed, so guard writes with the token.

Exits with the command's code. If the lock is lost, the command gets SIGTERM, then SIGKILL after a tenth of the TTL,
and the exit code is 1.";

const MIN_TTL: Duration = Duration::from_secs(1);

/// Run a command while holding a lock.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    /// Key of the lock
    #[arg(value_name = "NAME")]
    key: String,
    /// Time until the lock of a dead holder is free; at least 1s
    #[arg(long, default_value = "10s", value_parser = parse_ttl, value_name = "TIME")]
    ttl: Duration,
    /// Give up if the lock is not acquired within this time [default: wait for ever]
    #[arg(long, value_parser = text::duration, value_name = "TIME")]
    timeout: Option<Duration>,
    /// Value that identifies this holder to readers of the key [default: the process ID]
    #[arg(long)]
    value: Option<String>,
    /// Signer: a development account index or a key file
    #[arg(long, default_value = "0", value_name = "KEY")]
    from: String,
    /// Program to run, with its arguments
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

fn parse_ttl(argument: &str) -> Result<Duration, String> {
    Some(text::duration(argument)?).filter(|ttl| *ttl >= MIN_TTL).ok_or_else(|| "expected at least 1s".into())
}

/// Takes the lock, runs the command, and releases the lock.
///
/// # Errors
/// If the lock is not acquired or is lost, or the command fails.
pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let key = &args.key;
    governance::upgrade_local(LEASES_PROTOCOL, context).await?;
    let acquired = timeout(args.timeout.unwrap_or(Duration::MAX), acquire(&args, context)).await;
    let mut lease =
        acquired.map_err(|_| CliError::failed(format!("timed out waiting for the lock {key:?}")))??;
    let (token, ended) = (lease.token(), supervise(&args, &mut lease, context).await);
    let is_lost = match timeout(args.ttl, lease.release()).await {
        Ok(Ok(was_held)) => !was_held,
        _ => {
            context.output.note(&format!("The lock {key:?} could not be released. It expires by itself."));
            false
        }
    };
    let lost = || CliError::failed(format!("lost the lock {key:?} while the command ran"));
    let code = ended?.filter(|_| !is_lost).ok_or_else(lost)?;
    if context.output.is_json() {
        let document = serde_json::json!({ "key": key, "token": token.to_string(), "exitCode": code });
        context.output.result(&document, String::new);
    }
    if code == 0 { Ok(()) } else { Err(CliError::Exit(code)) }
}

async fn acquire(args: &Args, context: &Context) -> Result<Lease, CliError> {
    let writer = signer::writer(&args.from, context).await?;
    let value = args.value.clone().unwrap_or_else(|| format!("pid {}", std::process::id()));
    let mut lock = pin!(writer.lock(args.key.as_bytes(), value.as_bytes(), args.ttl));
    if let Ok(result) = timeout(Duration::from_secs(1), &mut lock).await {
        return result.map_err(CliError::failed);
    }
    context.output.note(&format!("Waiting for the lock {:?}.", args.key));
    lock.await.map_err(CliError::failed)
}

/// Returns the command's exit code, or `None` if it was stopped because the lease was lost.
async fn supervise(args: &Args, lease: &mut Lease, context: &Context) -> Result<Option<u8>, CliError> {
    let variables = [("WITAN_LOCK_KEY", args.key.clone()), ("WITAN_LOCK_TOKEN", lease.token().to_string())];
    let (mut lost, mut signal) = (pin!(lease.keep_alive()), pin!(interrupted()?));
    let mut job = Job::start(&args.command, variables, context.output.is_json())?;
    loop {
        tokio::select! {
            code = job.wait() => return code.map(Some),
            () = &mut lost => return job.stop(args.ttl / 10).await.map(|()| None),
            // The lock is kept while the command shuts down.
            () = &mut signal => {
                job.terminate();
                signal.set(interrupted()?);
            }
        }
    }
}

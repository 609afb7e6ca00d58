//! `witan lock`: runs a command while it holds a lease.

mod job;
mod processes;
mod relay;
mod signals;
mod supervisor;
pub(crate) mod watchdog;

use crate::context::Context;
use crate::error::CliError;
use crate::support::{governance, signing, text};
use signals::Signals;
use std::ffi::OsString;
use std::pin::pin;
use std::process::Command;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use witan_rpc::{Lease, Writer};
use witan_types::action::LEASES_PROTOCOL;

const EXAMPLE: &str = "\
Example:
  witan lock locks/backup -- ./backup.sh
  witan lock locks/report --ttl 30s --timeout 5m -- \\
      sh -c 'witan tx put report done --check \"$WITAN_LOCK_KEY=version:$WITAN_LOCK_TOKEN\"'

The command gets the lock's key in WITAN_LOCK_KEY, and in WITAN_LOCK_TOKEN a fencing token that is higher for each
later holder. It has up to 128 bits; WITAN_LOCK_TOKEN_TEXT pads it to 39 digits, which sort as text. A paused holder
can lose the lock unnoticed, so guard writes with the token.

Signals are forwarded. Processes that the command leaves behind are stopped before the lock is released.

Exits with the command's code. If the lock is lost, the command and its descendants get SIGTERM, then SIGKILL after a
tenth of the TTL, and the exit code is 1.";

const MIN_TTL: Duration = Duration::from_secs(1);
/// The time to connect under a shorter `--timeout`. It suffices to pass over one silent node.
const MIN_CONNECT_TIME: Duration = Duration::from_secs(6);
/// The time that a release still gets after a signal.
const RELEASE_TIME: Duration = Duration::from_secs(3);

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
    /// Give up if the lock is not acquired within this time; 0s tries once [default: wait for ever]
    #[arg(long, value_parser = text::duration, value_name = "TIME")]
    timeout: Option<Duration>,
    /// Value that identifies this holder to readers of the key [default: the process ID]
    #[arg(long)]
    value: Option<String>,
    /// Signer: a development account index or a key file
    #[arg(long, default_value = "0", value_name = "KEY")]
    from: String,
    #[command(flatten)]
    password: signing::PasswordFile,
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
    if let Some(code) = relay::run_if_needed().await.map_err(supervisor::failed)? {
        return exit_with(code);
    }
    let key = &args.key;
    let (program, arguments) =
        args.command.split_first().ok_or_else(|| CliError::Usage("no command was given".into()))?;
    governance::upgrade_local(LEASES_PROTOCOL, context).await?;
    let timed_out = || CliError::failed(format!("timed out waiting for the lock {key:?}"));
    let limit = args.timeout.unwrap_or(Duration::MAX);
    let deadline = sleep(limit);
    let writer =
        timeout(limit.max(MIN_CONNECT_TIME), signing::writer(&args.from, &args.password, context)).await;
    let writer = writer.map_err(|_| timed_out())??;
    let mut signals = Signals::listen().map_err(CliError::failed)?;
    let mut lease = acquire(&args, &writer, deadline, &mut signals, context).await?.ok_or_else(timed_out)?;
    let (token, token_text) = (lease.token().to_string(), lease.token_text());
    let mut command = Command::new(program);
    command.args(arguments).env_remove(relay::VARIABLE).env("WITAN_LOCK_KEY", key);
    command.env("WITAN_LOCK_TOKEN", &token).env("WITAN_LOCK_TOKEN_TEXT", &token_text);
    if context.output.is_json() {
        command.stdout(std::io::stderr());
    }
    let ended = supervisor::run(command, &mut lease, args.ttl, &mut signals, context.output).await;
    let was_held = release(lease, args.ttl, &mut signals).await;
    if was_held.is_none() {
        context.output.note(&format!("The lock {key:?} could not be released. It expires by itself."));
    }
    let lost = || CliError::failed(format!("lost the lock {key:?} while the command ran"));
    let code = ended?.filter(|_| was_held != Some(false)).ok_or_else(lost)?;
    if context.output.is_json() {
        let document =
            serde_json::json!({ "key": key, "token": token, "tokenText": token_text, "exitCode": code });
        context.output.result(&document, String::new);
    }
    exit_with(code)
}

fn exit_with(code: u8) -> Result<(), CliError> {
    if code == 0 { Ok(()) } else { Err(CliError::Exit(code)) }
}

/// Waits for the lock until `deadline`. A signal ends the process, once the attempt in progress is undone.
async fn acquire(
    args: &Args,
    writer: &Writer,
    deadline: impl Future<Output = ()>,
    signals: &mut Signals,
    context: &Context,
) -> Result<Option<Lease>, CliError> {
    let value = args.value.clone().unwrap_or_else(|| format!("pid {}", std::process::id()));
    let lock = async {
        let mut lock = pin!(writer.lock_until(args.key.as_bytes(), value.as_bytes(), args.ttl, deadline));
        if let Ok(result) = timeout(Duration::from_secs(1), &mut lock).await {
            return result;
        }
        context.output.note(&format!("Waiting for the lock {:?}.", args.key));
        lock.await
    };
    let signal = tokio::select! {
        biased;
        received = signals.next() => received.signal,
        result = lock => return result.map_err(CliError::failed),
    };
    tokio::select! {
        _ = timeout(RELEASE_TIME, writer.locks_settled()) => {}
        _ = signals.next() => {}
    }
    signal_hook::low_level::emulate_default_handler(signal as i32).map_err(CliError::failed)?;
    Err(CliError::failed("interrupted"))
}

/// Returns whether the lease still held the lock, or `None` if that is unknown.
async fn release(lease: Lease, limit: Duration, signals: &mut Signals) -> Option<bool> {
    let mut release = pin!(timeout(limit, lease.release()));
    let result = tokio::select! {
        result = &mut release => result,
        _ = signals.next() => timeout(RELEASE_TIME, release).await.ok()?,
    };
    result.ok()?.ok()
}

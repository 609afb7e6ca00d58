//! `witan testnet fault`: breaks the local network on purpose, tells first what theory expects, and then what happened.

mod absent;
mod ask;
#[cfg(test)]
mod tests;

use super::access::{self, Need};
use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use crate::support::clock::unix_ms;
use crate::support::runtime::interrupted;
use ask::Ask;
use std::time::Duration;
use witan_testnet::faults::rehearse::{self, Outcome, Verdict};
use witan_testnet::faults::stage::{Stage, StageError, Staged};
use witan_testnet::faults::{Fault, Span, Theory, Who};
use witan_testnet::local::{Network, command};

const EXAMPLE: &str = "\
Example:
  witan testnet fault kill n3 --for 20s
  witan testnet fault partition n0,n1 n2,n3 --for 20s
  witan testnet fault link --from n0 --delay 40ms --jitter 5ms --loss 1%
  witan testnet fault list
  witan testnet fault heal

Each fault first prints its expected outcome, derived from the engines and quorum sizes. Stopped nodes count as killed.

With --for, the command waits, heals the fault and reports a verdict. It exits 0 if the outcome is as expected,
1 if the fault was too short for a verdict, 3 if a group unexpectedly halted, kept committing or failed to recover,
and 4 on a fork that the fault model rules out.";

/// Inject a fault and compare the outcome with the expected one.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(super) struct Args {
    #[command(subcommand)]
    what: What,
    /// Heal after this time, such as 20s, and report a verdict [default: last until `heal`]
    #[arg(long = "for", global = true, value_name = "TIME")]
    lasts: Option<Span>,
    /// Print the expected outcome without injecting the fault
    #[arg(long, global = true)]
    dry_run: bool,
}

#[derive(clap::Subcommand, Debug)]
enum What {
    #[command(flatten)]
    Ask(Ask),
    /// Resume paused nodes
    #[command(after_help = "Example:\n  witan testnet fault resume n3")]
    Resume {
        /// Nodes to resume, exactly as given to `pause`
        #[arg(required = true, value_name = "NODE")]
        nodes: Vec<Who>,
    },
    /// End one fault, or end all faults and wait for the network to recover
    #[command(after_help = "Example:\n  witan testnet fault heal\n  witan testnet fault heal 2")]
    Heal {
        /// Fault ID, as shown by `list` [default: all faults]
        id: Option<u64>,
    },
    /// List the active faults
    #[command(after_help = "Example:\n  witan testnet fault list")]
    List,
}

/// Runs a command of `witan testnet fault`.
///
/// # Errors
/// What it could not do, or a verdict that is not what theory expects.
pub(super) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let need = if matches!(args.what, What::List) { Need::Read } else { Need::ReadAndSubmit };
    let mut stage = Stage::open(access::network(need, context).await?).map_err(failed)?;
    match args.what {
        What::Ask(ask) => {
            let fault = ask.fault(&stage.network().node_names()).map_err(CliError::Usage)?;
            break_it(&mut stage, &fault, args.lasts.map(|span| span.0), args.dry_run, context).await
        }
        What::Resume { nodes } => {
            let paused =
                |staged: &&Staged| matches!(&staged.now, Fault::Pause { nodes: paused } if *paused == nodes);
            match stage.staged().iter().find(paused).map(|staged| staged.id) {
                Some(id) => end(&mut stage, id, context).await,
                None => Err(CliError::failed(format!(
                    "no active pause matches exactly these nodes: see `{}`",
                    command(stage.network().folder(), "testnet fault list")
                ))),
            }
        }
        What::Heal { id: Some(id) } => end(&mut stage, id, context).await,
        What::Heal { id: None } => {
            absent::settle(&mut stage, None, context.output).await?;
            let verdict = rehearse::heal(&mut stage, &mut teller(context)).await.map_err(failed)?;
            finish(&verdict, context).await
        }
        What::List => {
            context.output.result(&stage.staged(), || list(stage.staged()));
            let others = stage.staged_by_others().await;
            if !others.is_empty() {
                let heal = command(stage.network().folder(), "testnet fault heal");
                let nodes = others.join(", ");
                context.output.note(&format!(
                    "{nodes}: faults were injected over JSON-RPC, for example from the explorer; `{heal}` ends them"
                ));
            }
            Ok(())
        }
    }
}

async fn break_it(
    stage: &mut Stage,
    fault: &Fault,
    lasts: Option<Duration>,
    dry_run: bool,
    context: &Context,
) -> Result<(), CliError> {
    let theory = absent::expects(stage, fault).await.map_err(failed)?;
    if dry_run {
        context.output.result(&theory, || expectation(fault, &theory));
        return Ok(());
    }
    absent::settle(stage, Some(fault), context.output).await?;
    context.output.note_lines(&expectation(fault, &theory));
    if let Some(lasts) = lasts {
        let before: Vec<u64> = stage.staged().iter().map(|staged| staged.id).collect();
        let interrupted = interrupted()?;
        let rehearsed = {
            let mut tell = teller(context);
            tokio::select! {
                rehearsed = rehearse::rehearse(stage, fault, lasts, &mut tell) => Some(rehearsed),
                () = interrupted => None,
            }
        };
        if let Some(verdict) = rehearsed {
            return finish(&verdict.map_err(failed)?, context).await;
        }
        // Beside it stands what other commands staged meanwhile.
        let is_own = |staged: &&Staged| staged.fault == *fault && !before.contains(&staged.id);
        if let Some(id) = stage.staged().iter().find(is_own).map(|staged| staged.id) {
            stage.end(id).await.map_err(failed)?;
        }
        return Err(CliError::failed("interrupted: the fault was healed without a verdict"));
    }
    let id = stage.begin(fault, None).await.map_err(failed)?;
    let staged = stage.staged().iter().find(|staged| staged.id == id);
    let document = serde_json::json!({ "staged": staged, "theory": theory });
    context.output.result(&document, || {
        let heal = command(stage.network().folder(), &format!("testnet fault heal {id}"));
        let watch = command(stage.network().folder(), "testnet status --watch");
        format!("injected as fault {id}; end it with `{heal}`, and watch its effect with `{watch}`")
    });
    Ok(())
}

/// Has nodes that were started take their part in what is staged again, but for kills, which are over for them. Says so: a node may
/// stand still or end by it at once.
///
/// # Errors
/// If one of them does not take it in, or what is staged can't be changed.
pub(super) async fn rejoin(network: &Network, names: &[String], context: &Context) -> Result<(), CliError> {
    let mut stage = Stage::open(network.clone()).map_err(failed)?;
    stage.forget_returned().map_err(failed)?;
    for Staged { id, now, .. } in stage.stage_again(names).await.map_err(failed)? {
        let heal = command(network.folder(), &format!("testnet fault heal {id}"));
        context.output.note(&format!("fault {id} is still active: {now}; `{heal}` ends it"));
    }
    Ok(())
}

/// What is broken, and what theory expects of it.
fn expectation(fault: &Fault, theory: &Theory) -> String {
    format!("{fault}\nexpected outcome:\n{theory}")
}

async fn end(stage: &mut Stage, id: u64, context: &Context) -> Result<(), CliError> {
    let ended = stage.end(id).await.map_err(failed)?;
    context.output.result(&ended, || format!("ended: {}", ended.fault));
    Ok(())
}

/// Tells on stderr how it goes; on a terminal the heights are written over.
fn teller(context: &Context) -> impl FnMut(&str) + Send + use<> {
    let output = context.output;
    let mut last = String::new();
    move |line: &str| {
        let is_height = line.contains("group ") && line.contains(" of ");
        // Heights that did not change are told once where lines stay.
        let told = line.find("group ").map_or(line, |at| line.get(at..).unwrap_or(line)).to_owned();
        if output.stderr_is_terminal() && is_height {
            output.note_over(line);
        } else if told != last {
            output.note(line);
        }
        last = told;
    }
}

async fn finish(verdict: &Verdict, context: &Context) -> Result<(), CliError> {
    if context.output.stderr_is_terminal() {
        context.output.note("");
    }
    // A token that was revoked meanwhile has hidden the nodes' progress. A fork that was seen still counts.
    if !matches!(verdict.outcome, Outcome::Safety) {
        access::network(Need::Read, context).await?;
    }
    context.output.result(verdict, || verdict.to_string());
    match verdict.outcome {
        Outcome::AsExpected => Ok(()),
        Outcome::TooShort => Err(CliError::Exit(1)),
        Outcome::Liveness => Err(CliError::Exit(3)),
        Outcome::Safety => Err(CliError::Exit(4)),
    }
}

fn list(staged: &[Staged]) -> String {
    if staged.is_empty() {
        return "No faults injected from the command line are active.".into();
    }
    let now_ms = unix_ms();
    let mut table = Table::new(["ID", "FAULT", "SINCE", "DURATION"]);
    for fault in staged {
        let since = Duration::from_millis(now_ms.saturating_sub(fault.begun_ms));
        let lasts = fault.lasts.map_or_else(|| "until healed".into(), |span| span.to_string());
        table.row([fault.id.to_string(), fault.now.to_string(), format!("{} s", since.as_secs()), lasts]);
    }
    table.to_string()
}

fn failed(error: StageError) -> CliError {
    match error {
        StageError::Local(error) => CliError::Local(error),
        StageError::Senseless(why) => CliError::Usage(why),
        error => CliError::failed(error),
    }
}

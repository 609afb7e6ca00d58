//! `witan testnet check`: the simulator's promises, asked of a live network through public RPC.

mod exits;

use super::access::{self, Need};
use super::nodes::{self, Whole};
use crate::context::Context;
use crate::error::CliError;
use crate::output::{Output, Shade, indented, lines};
use crate::support::text;
use std::path::PathBuf;
use std::time::Duration;
use witan_testnet::check::{self, CheckReport, Finding, Node, Options, Outcome, Subject, Verdict};
use witan_testnet::sim::Promise;
use witan_types::Height;

const EXAMPLE: &str = "\
Example:
  witan testnet check
  witan testnet check --no-write --json
  witan testnet check --rpc http://10.0.0.1:27001 --rpc http://10.0.0.2:27001 --genesis genesis.json

The checks cover agreement, seals, durability, conservation of funds, strict serializability, locks and liveness.
No node is trusted: seals are verified against genesis, and the nodes' responses are compared. Skipped checks are
reported. Without --no-write, the command leaves test keys under check/ and list/.

Exits 0 if every check that ran passed, 1 if none could run, 3 on a liveness violation, and 4 on a safety violation.";

/// Check the safety and liveness invariants of a running network.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(super) struct Args {
    /// Duration of the list-append workload that tests strict serializability
    #[arg(long = "for", default_value = "5s", value_parser = text::duration, value_name = "TIME")]
    window: Duration,
    /// Submit no transactions; skips the liveness and strict serializability checks
    #[arg(long)]
    no_write: bool,
    /// First height to compare [default: all blocks, or the most recent of a long chain]
    #[arg(long, value_name = "HEIGHT")]
    from: Option<Height>,
    /// Genesis file to verify against [default: the local network's]
    #[arg(long, value_name = "FILE")]
    genesis: Option<PathBuf>,
    /// Acknowledged transactions recorded by `testnet load` [default: the local network's]
    #[arg(long, value_name = "FILE")]
    acknowledged: Option<PathBuf>,
}

/// Checks the network.
///
/// # Errors
/// If nothing can be judged; a promise that does not hold is only an exit code.
pub(super) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let Whole { genesis, nodes: named, stopped, acknowledged } =
        nodes::find(context, args.genesis.as_deref())?;
    // Only a local network has a journal.
    let local = acknowledged.as_ref().and_then(|_| context.network().ok());
    access::require(&named, if args.no_write { Need::Read } else { Need::ReadAndSubmit }, context).await?;
    let client = context.client_options()?;
    let node = |node: &nodes::NamedNode| Node::with_options(&node.name, &node.rpc, &client);
    let nodes: Vec<Node> = named.iter().map(node).collect::<Result<_, _>>().map_err(CliError::failed)?;
    let absent = stopped.into_iter().map(|name| (name, "it is not running".to_owned())).collect();
    let options = Options {
        from: args.from,
        window: args.window,
        write: !args.no_write,
        acknowledged: args.acknowledged.or(acknowledged),
        ..Options::default()
    };
    let output = context.output;
    let mut findings = Vec::new();
    let mut tell = |finding: &Finding| {
        let mut finding = finding.clone();
        if let Some(network) = local.as_ref().filter(|_| finding.promise == Promise::Agreement) {
            exits::add_to(&mut finding, network);
        }
        if !output.is_json() {
            output.text(&shown(&finding, output));
        }
        findings.push(finding);
    };
    let subject = Subject { genesis, nodes, absent };
    let report = check::run(&subject, &options, &mut tell).await;
    if matches!(report, Err(check::CheckError::NobodyAnswers { .. })) {
        access::require_all(&named, Need::Read, context).await?;
    }
    let mut report = CheckReport { findings, ..report.map_err(CliError::failed)? };
    if report.finding(Promise::Agreement).is_some_and(|it| it.verdict == Verdict::Broken) {
        report.outcome = Outcome::Safety;
    }
    output.result(&report, || summary(&report, output));
    match report.outcome {
        Outcome::Kept => Ok(()),
        broken @ (Outcome::Liveness | Outcome::Safety) => Err(CliError::Exit(broken.exit_code())),
    }
}

fn shown(finding: &Finding, output: Output) -> String {
    let text = indented(&finding.to_string());
    let shade = match finding.verdict {
        Verdict::Kept => Shade::Green,
        Verdict::Broken => Shade::Red,
        Verdict::NotJudged => Shade::Dim,
    };
    let (sign, rest) = text.split_at(text.chars().next().map_or(0, char::len_utf8));
    format!("{}{rest}", output.shade(shade, sign))
}

/// Who was not asked, and what all of it comes to.
fn summary(report: &CheckReport, output: Output) -> String {
    let silent = report.nodes.iter().filter_map(|node| Some((&node.name, node.not_asked.as_ref()?)));
    let mut text: String =
        silent.map(|(name, why)| lines([format!("{name} was not queried: {why}")]) + "\n").collect();
    let shade = if report.outcome == Outcome::Kept { Shade::Green } else { Shade::Red };
    text.push_str(&output.shade(shade, report.outcome));
    text
}

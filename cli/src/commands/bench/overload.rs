//! `witan bench --overload`: what a network commits and refuses at multiples of its peak throughput.

use super::{Args, LOAD_LIFETIME, Loaded, on_a_network, spec, start};
use crate::context::Context;
use crate::error::CliError;
use crate::support::text::plural;
use witan_testnet::bench;
use witan_testnet::local::{Network, Spec};

/// Measures each engine and number of shards on a network of its own.
pub(super) async fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    let mut reports = Vec::new();
    for loaded @ Loaded { engine, shards } in args.loaded() {
        let args = args.sized_for(engine);
        context.output.note(&format!("{loaded}: starting {}", plural(args.nodes, "validator")));
        let measured = async |network: &mut Network| {
            let plan = args.plan(start(network, args.nodes, &args, context).await?, args.closed());
            bench::run_overload(&plan, &args.overload, &mut |what| context.output.note(what))
                .await
                .map_err(CliError::failed)
        };
        let spec = Spec { shards, max_tx_lifetime: Some(LOAD_LIFETIME), ..spec(&args, engine, "-overload") };
        reports.push(on_a_network(&args, spec, context, measured).await?);
    }
    context
        .output
        .result(&reports, || reports.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"));
    Ok(())
}

//! `witan verify`: checks what nodes say offline, by a genesis file or a checkpoint alone.

use crate::context::Context;
use crate::error::CliError;
use crate::support::document::file::{read, refuse};
use crate::support::maintenance::{describe_export, with_progress};
use crate::support::{document, genesis};
use serde_json::json;
use std::path::{Path, PathBuf};
use witan_export::Coverage;
use witan_input::text::escape;
use witan_light::Verifier;
use witan_types::{EngineKind, Genesis, GroupId};

const EXAMPLE: &str = "\
Example:
  witan state get greeting --prove --json > proof.json
  witan verify proof.json --genesis .witan/local/genesis.json
  witan tx status 0x... --prove --json | witan verify -
  witan chain epoch --group 0 --json > checkpoint.json    Fetch a checkpoint once, from a trusted node
  witan chain epoch --group 1 --prove --json > epoch.json
  witan verify proof.json --checkpoint checkpoint.json --epoch epoch.json
  witan verify ledger --complete                          An export, which must have all blocks

FILE is the output of `state get`, `state slot`, `tx status`, `chain block` or `chain epoch` with --prove --json,
or of `chain light`, `chain seal` or `chain evidence` with --json. Every field in it is compared with the proof; no node
is contacted. FILE may also be the folder that `witan export` wrote, whose every row is compared with the sealed data.

Verification from genesis assumes that no epoch has ever had a quorum of its keys compromised. Verification from a
checkpoint assumes that the checkpoint is authentic, and the same about every epoch that it does not exclude. It excludes
the root group's earlier epochs, and the shards' epochs in its retiredEpochs. Output with --prove lacks that list.";

/// Verify a proof, block, seal, epoch, evidence or export offline.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    /// JSON document, or the folder of an export; - for stdin
    file: PathBuf,
    /// Genesis file to trust [default: the local network's]
    #[arg(long, value_name = "FILE")]
    genesis: Option<PathBuf>,
    /// Trust a root group epoch instead of genesis: output of `chain epoch --group 0 --json`
    #[arg(long, value_name = "FILE", conflicts_with = "genesis")]
    checkpoint: Option<PathBuf>,
    /// Epoch proof to load first: output of `chain epoch --prove --json`; repeatable
    #[arg(long = "epoch", value_name = "FILE")]
    epochs: Vec<PathBuf>,
    /// Fail unless the export has every block of every group, including retired shards
    #[arg(long)]
    complete: bool,
}

/// Checks and says what was proved.
///
/// # Errors
/// If the document proves nothing, with the reason.
pub(crate) fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    if let Some(folder) = export_folder(&args.file) {
        return verify_export(folder, args, context);
    } else if args.complete {
        return Err(CliError::Usage(format!(
            "--complete needs the folder of an export, and {} is not one",
            args.file.display()
        )));
    }
    let mut verifier = start(args, context)?;
    for path in &args.epochs {
        let text = read(path)?;
        document::learn(text.text(), &mut verifier).map_err(|error| refuse(path, &error))?;
    }
    let text = read(&args.file)?;
    let proved = document::verify(text.text(), &mut verifier).map_err(|error| refuse(&args.file, &error))?;
    let chain = verifier.chain().to_string();
    let engine = verifier.engine(proved.group, proved.epoch);
    let rests_on = std::iter::once((proved.group, proved.epoch)).chain(proved.others.iter().copied());
    let caveats = rests_on.filter_map(|(group, epoch)| caveat(group, verifier.engine(group, epoch)?));
    let caveat: String = caveats.collect();
    let mut document = json!({
        "verified": true,
        "kind": proved.kind,
        "chain": chain,
        "from": if args.checkpoint.is_some() { "checkpoint" } else { "genesis" },
        "lacksRetiredList": verifier.lacks_retired_list(),
        "group": proved.group,
        "epoch": proved.epoch,
        "engine": engine,
        "faults": engine.map(EngineKind::faults),
        "height": proved.height,
        "statement": format!("{}{caveat}", proved.statement),
    });
    if let (Some(object), Some(transaction)) = (document.as_object_mut(), proved.transaction) {
        object.insert("transaction".into(), transaction);
    }
    context.output.result(&document, || {
        format!("verified: {}{caveat} Chain {chain}.{}", escape(&proved.statement), proved.details)
    });
    Ok(())
}

/// The export that a path names, as its folder or its manifest.
fn export_folder(path: &Path) -> Option<&Path> {
    let is_manifest =
        path.ends_with(witan_export::manifest::MANIFEST) && path.with_file_name("proof").is_dir();
    if is_manifest { path.parent() } else { path.is_dir().then_some(path) }
}

fn verify_export(folder: &Path, args: &Args, context: &Context) -> Result<(), CliError> {
    if args.checkpoint.is_some() || !args.epochs.is_empty() {
        return Err(CliError::Usage(
            "an export is verified from genesis: remove --checkpoint and --epoch".into(),
        ));
    }
    let genesis = trusted_genesis(args, context)?;
    let verified =
        with_progress(context.output, |report| witan_export::verify_with_coverage(folder, &genesis, report));
    let (manifest, coverage) =
        verified.map_err(|error| CliError::failed(format!("not verified: {error}")))?;
    let gaps = gaps(&coverage);
    let history = match &gaps {
        None => "every block of every group".to_owned(),
        Some(gaps) if args.complete => {
            return Err(CliError::failed(format!(
                "not verified: the export is incomplete: {gaps}. Export to a new folder with `--blocks ..`, from a node that has all blocks"
            )));
        }
        Some(gaps) => format!("an incomplete history: {gaps}"),
    };
    let caveats: String = manifest.groups.iter().filter_map(|it| caveat(it.group, it.engine)).collect();
    let statement = format!(
        "The export's {} match their seals. It has the whole state and {history}.{caveats}",
        describe_export(&manifest)
    );
    let document = json!({
        "verified": true,
        "kind": "export",
        "chain": manifest.chain,
        "from": "genesis",
        "complete": gaps.is_none(),
        "coverage": coverage,
        "statement": statement,
    });
    context.output.result(&document, || format!("verified: {statement} Chain {}.", manifest.chain));
    Ok(())
}

/// Describes the groups that lack blocks, if there are any.
fn gaps(coverage: &[Coverage]) -> Option<String> {
    let gaps: Vec<String> = coverage.iter().filter(|it| !it.complete).map(Coverage::to_string).collect();
    let has_blocks = coverage.iter().any(|it| it.first.is_some());
    (!gaps.is_empty()).then(|| if has_blocks { gaps.join("; ") } else { "no group has blocks".into() })
}

fn trusted_genesis(args: &Args, context: &Context) -> Result<Genesis, CliError> {
    let path = args.genesis.clone().map_or_else(|| genesis::local(context), Ok)?;
    Ok(genesis::read(&path, context.output)?.genesis)
}

/// A verifier that knows what the user trusts.
fn start(args: &Args, context: &Context) -> Result<Verifier, CliError> {
    if let Some(path) = &args.checkpoint {
        let text = read(path)?;
        return document::checkpoint(text.text()).map_err(|error| refuse(path, &error));
    }
    Verifier::new(&trusted_genesis(args, context)?).map_err(|error| refuse(&args.file, &error))
}

/// What a proof rests on beside signatures, where that is more than their quorum.
fn caveat(group: GroupId, engine: EngineKind) -> Option<String> {
    let signer = if engine.has_views() { " One member's signature seals its blocks." } else { "" };
    engine.faults().trusts_members().then(|| {
        format!(
            " Group {group} runs {}, so this holds only if none of its members is Byzantine.{signer}",
            engine.label()
        )
    })
}

#[cfg(test)]
mod tests;

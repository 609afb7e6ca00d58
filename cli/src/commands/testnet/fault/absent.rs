//! Theory follows from what is staged, so what is staged has to say who runs: a node that does not run counts as killed,
//! whoever ended it, and one that was killed and runs again does not.

use super::failed;
use crate::error::CliError;
use crate::output::Output;
use witan_testnet::faults::stage::{Stage, StageError};
use witan_testnet::faults::{DiskTrouble, Fault, Theory, Who};
use witan_testnet::local::command;

/// What theory expects of the network as it is now, once this fault is staged too. Changes nothing.
pub(super) async fn expects(stage: &Stage, fault: &Fault) -> Result<Theory, StageError> {
    let resolved = stage.resolve(fault).await?;
    let staged = stage.staged().iter().filter_map(|staged| match &staged.now {
        Fault::Kill { nodes } => kill(gone(stage, nodes)),
        other => Some(other.clone()),
    });
    let all: Vec<Fault> = staged.chain(kill(stopped(stage, Some(&resolved)))).chain([resolved]).collect();
    Ok(Theory::of(&stage.setting(), &all))
}

/// Has what is staged say who runs, before `fault` is staged too, or before all of it is healed.
///
/// # Errors
/// If no node runs and no fault is why, or what is staged can't be changed.
pub(super) async fn settle(stage: &mut Stage, fault: Option<&Fault>, output: Output) -> Result<(), CliError> {
    stage.forget_returned().map_err(failed)?;
    let stopped = stopped(stage, fault);
    let folder = stage.network().folder().to_owned();
    if stopped.len() == stage.network().description().nodes.len() {
        let (name, up) = (&stage.network().description().name, command(&folder, "testnet up"));
        return Err(CliError::failed(format!(
            "no node of the network {name:?} is running: start it with `{up}`"
        )));
    }
    let names: Vec<String> = stopped.iter().map(Who::to_string).collect();
    if let Some(killed) = kill(stopped) {
        stage.begin(&killed, None).await.map_err(failed)?;
        let start = command(&folder, &format!("testnet start {}", names.join(" ")));
        output.note(&format!(
            "these nodes are not running and count as killed: {}. Restart them with `{start}` or `{}`",
            names.join(", "),
            command(&folder, "testnet fault heal")
        ));
    }
    Ok(())
}

fn kill(nodes: Vec<Who>) -> Option<Fault> {
    (!nodes.is_empty()).then_some(Fault::Kill { nodes })
}

/// Those of these nodes that don't run.
fn gone(stage: &Stage, nodes: &[Who]) -> Vec<Who> {
    let runs = |who: &Who| stage.name_of(*who).is_some_and(|name| stage.network().is_running(name));
    nodes.iter().copied().filter(|who| !runs(who)).collect()
}

/// The nodes that don't run, and that neither what is staged nor this fault ends.
fn stopped(stage: &Stage, fault: Option<&Fault>) -> Vec<Who> {
    let faults = stage.staged().iter().map(|staged| &staged.now).chain(fault);
    let ended: Vec<Who> = faults.filter(|fault| ends_nodes(fault)).flat_map(Fault::named).collect();
    let all: Vec<Who> = (0..stage.setting().nodes).map(Who::Node).collect();
    gone(stage, &all).into_iter().filter(|who| !ended.contains(who)).collect()
}

fn ends_nodes(fault: &Fault) -> bool {
    matches!(
        fault,
        Fault::Kill { .. } | Fault::Disk { trouble: DiskTrouble::Full | DiskTrouble::FailSync, .. }
    )
}

//! Support for the commands that work on the home of a running or a stopped node.

pub(crate) mod fetch;

use crate::error::CliError;
use crate::output::Output;
use crate::support::text::plural;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::cell::Cell;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use witan_export::Manifest;
use witan_node::NodeError;
use witan_node::home::Home;
use witan_node::maintenance::Report;

/// The interval between progress lines on a terminal, and (`LOG_INTERVAL`) in a log.
const TERMINAL_INTERVAL: Duration = Duration::from_millis(200);
const LOG_INTERVAL: Duration = Duration::from_secs(10);

#[derive(clap::Args, Debug)]
pub(crate) struct HomeArg {
    /// Home directory of the node
    #[arg(long, default_value = "witan-home", env = "WITAN_HOME", hide_env_values = true)]
    home: PathBuf,
}

impl HomeArg {
    pub(crate) fn home(&self) -> Home {
        Home::new(&self.home)
    }
}

/// Runs `work` and shows its progress on stderr.
pub(crate) fn with_progress<T>(output: Output, work: impl FnOnce(Report<'_>) -> T) -> T {
    let (is_terminal, last) = (output.stderr_is_terminal(), Cell::new(Instant::now()));
    let result = work(&|line| {
        if last.get().elapsed() >= if is_terminal { TERMINAL_INTERVAL } else { LOG_INTERVAL } {
            last.set(Instant::now());
            if is_terminal { output.note_over(line) } else { output.note(line) }
        }
    });
    if is_terminal {
        output.note_over("");
    }
    result
}

/// Runs `work` on a stopped node's home. If the node is running, calls the equivalent method on its admin socket.
pub(crate) async fn on_node<T: DeserializeOwned>(
    home: &Home,
    output: Output,
    work: impl FnOnce(Report<'_>) -> Result<T, NodeError>,
    (method, params): (&str, Value),
) -> Result<T, CliError> {
    let result = with_progress(output, work);
    if !matches!(result, Err(NodeError::Locked { .. })) {
        return Ok(result?);
    }
    let result =
        wait_for_node(home, output, witan_rpc::call_admin(&home.admin_socket(), method, params)).await?;
    serde_json::from_value(result)
        .map_err(|error| CliError::failed(format!("cannot read the node's response: {error}")))
}

/// Awaits a long request to the admin socket, with notes on stderr.
async fn wait_for_node<T>(
    home: &Home,
    output: Output,
    call: impl Future<Output = std::io::Result<T>>,
) -> Result<T, CliError> {
    let (socket, started) = (home.admin_socket(), Instant::now());
    let mut call = std::pin::pin!(call);
    let result = loop {
        match tokio::time::timeout(LOG_INTERVAL, &mut call).await {
            Ok(result) => break result,
            Err(_) => output.note(&format!(
                "The running node has worked on this for {} s. Its log shows the progress.",
                started.elapsed().as_secs()
            )),
        }
    };
    result.map_err(|error| match error.kind() {
        // The admin socket reports refusals, such as that of a pruned block, as internal errors.
        std::io::ErrorKind::Other => {
            CliError::failed(error.to_string().trim_start_matches("internal error: "))
        }
        std::io::ErrorKind::ConnectionAborted => CliError::failed(format!(
            "the node of {} stopped before it had finished: {error}",
            home.root().display()
        )),
        _ => CliError::failed(format!(
            "another process is using {}, and no node answers at {}: {error}",
            home.root().display(),
            socket.display()
        )),
    })
}

/// Formats a size in decimal units.
pub(crate) fn size(bytes: u64) -> String {
    let units = [(1_000_000_000, "GB"), (1_000_000, "MB"), (1_000, "kB")];
    match units.into_iter().find(|(unit, _)| bytes >= *unit) {
        Some((unit, name)) => format!("{}.{} {name}", bytes / unit, bytes / (unit / 10) % 10),
        None => format!("{bytes} B"),
    }
}

/// The numbers of rows, and the size of the tables.
pub(crate) fn describe_export(manifest: &Manifest) -> String {
    let [keys, blocks, transactions] = ["state", "blocks", "transactions"].map(|table| manifest.rows(table));
    let bytes = size(manifest.files.iter().map(|file| file.bytes).sum());
    let (keys, transactions) = (plural(keys, "key"), plural(transactions, "transaction"));
    match blocks {
        0 => format!("{keys} ({bytes})"),
        _ => format!("{keys}, {} and {transactions} ({bytes})", plural(blocks, "block")),
    }
}

//! `witan testnet logs`: what the nodes wrote, each line under its node's name.

use crate::context::Context;
use crate::error::CliError;
use std::fmt;
use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::PathBuf;
use std::time::Duration;

/// How often a followed log is looked at.
const POLL: Duration = Duration::from_millis(200);
/// The most bytes read from a log at a time.
const CHUNK: u64 = 1024 * 1024;

/// Show the nodes' logs.
#[derive(clap::Args, Debug)]
#[command(after_help = "Example:\n  witan testnet logs n0 -f")]
pub(super) struct Args {
    /// Nodes whose logs to show [default: all]
    #[arg(value_name = "NODE")]
    names: Vec<String>,
    /// Keep printing new lines; with --json, one document per line
    #[arg(long, short)]
    follow: bool,
    /// Number of recent lines to show per node
    #[arg(long, short = 'n', default_value_t = 50)]
    lines: usize,
}

/// What a node wrote.
#[derive(serde::Serialize)]
struct Line {
    node: String,
    line: String,
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:<4} {}", self.node, self.line)
    }
}

/// A log being read.
struct Log {
    name: String,
    path: PathBuf,
    position: u64,
    /// The start of a line whose end is not written yet.
    rest: Vec<u8>,
}

impl Log {
    /// The whole lines written since the last look.
    fn read(&mut self) -> std::io::Result<Vec<String>> {
        let mut file = match File::open(&self.path) {
            Ok(file) => file,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(error),
        };
        let length = file.metadata()?.len();
        if length < self.position {
            (self.position, self.rest) = (0, Vec::new());
        }
        file.seek(SeekFrom::Start(self.position))?;
        let read = file.take(CHUNK).read_to_end(&mut self.rest)?;
        self.position += read as u64;
        let Some(end) = self.rest.iter().rposition(|byte| *byte == b'\n') else { return Ok(Vec::new()) };
        let whole: Vec<u8> = self.rest.drain(..=end).collect();
        Ok(String::from_utf8_lossy(&whole).lines().map(str::to_owned).collect())
    }
}

/// Prints the logs.
///
/// # Errors
/// If there is no such network or node, or a log can't be read.
pub(super) async fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    let network = context.network()?;
    let names = if args.names.is_empty() { network.node_names() } else { args.names.clone() };
    let mut logs = Vec::new();
    for name in names {
        let path = network.log_path(&name)?;
        // Far enough back for the lines asked for; lines are rarely longer.
        let length = std::fs::metadata(&path).map_or(0, |metadata| metadata.len());
        let wanted = (args.lines as u64).saturating_mul(512).min(CHUNK);
        logs.push(Log { name, path, position: length.saturating_sub(wanted), rest: Vec::new() });
    }
    let newest = read_all(&mut logs, args.lines)?;
    if !args.follow {
        context.output.result(&newest, || newest.iter().map(|line| format!("{line}\n")).collect());
        return Ok(());
    }
    let mut lines = newest;
    while show(&lines, context) {
        tokio::time::sleep(POLL).await;
        lines = read_all(&mut logs, usize::MAX)?;
    }
    Ok(())
}

/// The last whole lines that each node wrote since the last look, this many at most.
fn read_all(logs: &mut [Log], most: usize) -> Result<Vec<Line>, CliError> {
    let mut all = Vec::new();
    for log in logs {
        let lines =
            log.read().map_err(|error| CliError::failed(format!("{}: {error}", log.path.display())))?;
        let skipped = lines.len().saturating_sub(most);
        all.extend(lines.into_iter().skip(skipped).map(|line| Line { node: log.name.clone(), line }));
    }
    Ok(all)
}

/// Prints each line by itself, as JSON too, because more will follow. Returns false once nobody reads them.
fn show(lines: &[Line], context: &Context) -> bool {
    lines.iter().all(|line| context.output.has_reader(&serde_json::json!(line), || line.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_lines_of_each_log_come_once_and_whole() {
        let folder = tempfile::tempdir().unwrap();
        let log = |name: &str| Log {
            name: name.into(),
            path: folder.path().join(name),
            position: 0,
            rest: Vec::new(),
        };
        let mut logs = [log("n0"), log("n1"), log("n2")];
        std::fs::write(&logs[0].path, "a\nb\nc\nhal").unwrap();
        std::fs::write(&logs[1].path, "d\n").unwrap();
        let text = |lines: Vec<Line>| lines.iter().map(ToString::to_string).collect::<Vec<_>>();
        assert_eq!(text(read_all(&mut logs, 2).unwrap()), ["n0   b", "n0   c", "n1   d"]);
        std::fs::write(&logs[0].path, "a\nb\nc\nhalf\n").unwrap();
        assert_eq!(text(read_all(&mut logs, 2).unwrap()), ["n0   half"]);
    }
}

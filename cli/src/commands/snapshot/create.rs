//! `witan snapshot create`: stores a node's snapshot in a file, a pipe or stdout.

use crate::error::CliError;
use crate::output::Output;
use crate::support::maintenance::{fetch, size};
use serde_json::json;
use std::fs::{File, Metadata};
use std::io::{self, IsTerminal as _};
use std::os::fd::AsFd;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::Path;
use witan_node::NodeError;
use witan_node::home::Home;
use witan_node::maintenance::{SnapshotReport, begin_snapshot_file, require_room_beside};

const STDOUT: &str = "/dev/stdout";
const STDOUT_NAMES: [&str; 4] = ["-", STDOUT, "/dev/fd/1", "/proc/self/fd/1"];
/// Links to open files, which must be written to and not replaced.
const DESCRIPTORS: [&str; 4] = ["/dev/fd", "/proc", "/dev/stdin", "/dev/stderr"];

/// Writes to `out`, or else to stdout.
pub(super) fn run(home: &Home, out: Option<&Path>, output: Output) -> Result<(), CliError> {
    let Some(out) = out.filter(|out| !STDOUT_NAMES.iter().any(|name| *out == Path::new(name))) else {
        return to_stdout(home, output);
    };
    let path = std::path::absolute(out).map_err(|error| unwritable(out, &error))?;
    let is_pipe = out.metadata().is_ok_and(|it| it.file_type().is_fifo());
    let is_descriptor = out.is_symlink() && DESCRIPTORS.iter().any(|it| path.starts_with(it));
    if (is_pipe || is_descriptor) && out.metadata().is_ok_and(|it| leads_to(io::stdout(), &it)) {
        return to_stdout(home, output);
    }
    let report = if is_pipe || is_descriptor {
        to_stream(home, File::options().append(true).open(out), &path, output)?
    } else {
        to_file(home, &path, output)?
    };
    output.result(&report, || describe(&report, out));
    Ok(())
}

/// Results and errors go to stderr, even as JSON, because they would corrupt the snapshot.
fn to_stdout(home: &Home, output: Output) -> Result<(), CliError> {
    let stdout = io::stdout().as_fd().try_clone_to_owned().map(File::from);
    match to_stream(home, stdout, Path::new(STDOUT), output) {
        Ok(report) if output.is_json() => output.note_json(&json!(report)),
        Ok(report) => output.note_lines(&describe(&report, Path::new(STDOUT))),
        Err(error) if output.is_json() => {
            output.note_json(&json!({ "error": error.to_string() }));
            return Err(CliError::Exit(error.exit_code()));
        }
        Err(error) => return Err(error),
    }
    Ok(())
}

fn to_stream(
    home: &Home,
    stream: io::Result<File>,
    path: &Path,
    output: Output,
) -> Result<SnapshotReport, CliError> {
    let stream = stream.map_err(|error| unwritable(path, &error))?;
    if stream.is_terminal() {
        return Err(CliError::Usage(
            "a snapshot is binary: redirect it to a file or a pipe, or pass --out FILE".into(),
        ));
    }
    let target = stream.metadata().map_err(|error| unwritable(path, &error))?;
    let is_null = File::open("/dev/null").is_ok_and(|null| leads_to(null, &target));
    if !is_null && leads_to(io::stderr(), &target) {
        return Err(CliError::Usage(
            "stderr goes to the same place as the snapshot and would corrupt it: redirect it elsewhere"
                .into(),
        ));
    }
    if target.is_file() && target.len() > 0 {
        return Err(CliError::Usage(
            "a snapshot cannot be appended to other data: redirect it with >, or pass --out FILE".into(),
        ));
    }
    // The default temporary folder is not offered, since it is often in memory.
    let scratch = std::env::var_os("TMPDIR").and_then(|folder| std::path::absolute(folder).ok());
    let fetched = fetch::snapshot(home, scratch.as_deref(), output)?;
    if target.is_file() {
        require_room_beside(home, path, fetched.bytes)?;
    }
    let report = fetched.store(&stream, path, output)?;
    if is_null {
        output.warn("the snapshot went to /dev/null, so there is no backup");
    } else {
        fetch::record_snapshot(home, output);
    }
    Ok(finish(report, path, output))
}

fn leads_to(stream: impl AsFd, target: &Metadata) -> bool {
    let found = stream.as_fd().try_clone_to_owned().and_then(|it| File::from(it).metadata());
    found.is_ok_and(|it| (it.dev(), it.ino()) == (target.dev(), target.ino()))
}

fn to_file(home: &Home, path: &Path, output: Output) -> Result<SnapshotReport, CliError> {
    let (pending, folder) = (begin_snapshot_file(home, path)?, path.parent().unwrap_or(path));
    let fetched = fetch::snapshot(home, Some(folder), output)?;
    require_room_beside(home, folder, fetched.bytes)?;
    let report = fetched.store(pending.file(), path, output)?;
    pending.commit().map_err(NodeError::from)?;
    fetch::record_snapshot(home, output);
    Ok(finish(report, path, output))
}

fn finish(report: SnapshotReport, path: &Path, output: Output) -> SnapshotReport {
    if report.consistent == Some(false) {
        output.warn(
            "one group depends on blocks of another that this node does not have yet, or that a forced recovery \
             has dropped. The snapshot can restore a node, but not the whole network, and sums across groups may be off.",
        );
    }
    // JSON holds only Unicode.
    SnapshotReport { path: path.display().to_string().into(), ..report }
}

fn describe(report: &SnapshotReport, out: &Path) -> String {
    format!("{}\nWrote {} ({}).", super::table(report), out.display(), size(report.bytes))
}

fn unwritable(path: &Path, error: &io::Error) -> CliError {
    CliError::failed(format!("cannot write {}: {error}", path.display()))
}

//! Obtains snapshots and block files from a running or a stopped node, for this process to store.

use super::{size, wait_for_node, with_progress};
use crate::error::CliError;
use crate::output::Output;
use crate::owner;
use crate::support::runtime::block_on;
use crate::support::runtime::runtime;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::fs::File;
use std::io::{self, Cursor, Read, Write as _};
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::SystemTime;
use tokio::runtime::Runtime;
use witan_node::home::Home;
use witan_node::maintenance::{BlocksReport, SnapshotReport, read_blocks, spool_snapshot};
use witan_rpc::{AdminDownload, Download, call_admin};
use witan_types::{GroupId, Height};

const CHUNK_BYTES: u64 = 1024 * 1024;
/// The largest integer that JSON holds exactly.
const MAX_JSON_INTEGER: u64 = (1 << 53) - 1;

/// A complete file that is ready to be read. It holds no lock on the home.
pub(crate) struct Fetched<T> {
    pub(crate) report: T,
    pub(crate) bytes: u64,
    contents: Box<dyn Read + Send>,
}

/// Takes a snapshot. `scratch` is an absolute folder that may have more room than the node's disk.
pub(crate) fn snapshot(
    home: &Home,
    scratch: Option<&Path>,
    output: Output,
) -> Result<Fetched<SnapshotReport>, CliError> {
    let fetched = take_snapshot(home, scratch, output)?;
    let SnapshotReport { groups, stale_groups, .. } = &fetched.report;
    for stale in groups.iter().filter(|it| stale_groups.contains(&it.group)) {
        output.warn(format!(
            "group {} is taken at block {}, without its recent writes: they depend on blocks of another group that this \
             node lacks. Either the node is behind, or a forced recovery has dropped those blocks.",
            stale.group, stale.height
        ));
    }
    Ok(fetched)
}

fn take_snapshot(
    home: &Home,
    scratch: Option<&Path>,
    output: Output,
) -> Result<Fetched<SnapshotReport>, CliError> {
    if home.require_stopped().is_ok() {
        let spool = || Ok(with_progress(output, |report| spool_snapshot(home, scratch, report))?);
        let (report, file) = owner::within(home, output, spool)?;
        return Ok(Fetched { bytes: report.bytes, report, contents: Box::new(file) });
    }
    let request = Download::Snapshot { scratch: scratch.and_then(Path::to_str).map(str::to_owned) };
    let older = || from_older_node(home, scratch, "admin_snapshotTo", &|path| json!([path]), output);
    download(home, &request, output)?.map_or_else(older, Ok)
}

/// Reads the first blocks of a range.
pub(crate) fn blocks(
    home: &Home,
    group: GroupId,
    heights: RangeInclusive<Height>,
    scratch: Option<&Path>,
    output: Output,
) -> Result<Fetched<BlocksReport>, CliError> {
    if home.require_stopped().is_ok() {
        let (report, file) = owner::within(home, output, || Ok(read_blocks(home, group, heights)?))?;
        return Ok(Fetched { report, bytes: file.len() as u64, contents: Box::new(Cursor::new(file)) });
    }
    let (first, last) = (*heights.start(), MAX_JSON_INTEGER.min(*heights.end()));
    let older = || {
        from_older_node(home, scratch, "admin_blocksTo", &|path| json!([group, first, last, path]), output)
    };
    download(home, &Download::Blocks { group, first, last }, output)?.map_or_else(older, Ok)
}

/// Records for `witan doctor` that a snapshot has reached its destination.
pub(crate) fn record_snapshot(home: &Home, output: Output) {
    let touch = || {
        // Truncating it would destroy a snapshot that was given this name.
        let marker = File::options().append(true).create(true).open(home.snapshot_marker_path());
        marker.and_then(|file| file.set_modified(SystemTime::now())).map_err(CliError::failed)
    };
    if let Err(error) = owner::within(home, output, touch) {
        output.warn(format!("cannot record the time of the snapshot for `witan doctor`: {error}"));
    }
}

impl<T> Fetched<T> {
    /// Writes the whole file to `out`, durably if that is a regular file, and returns its description.
    pub(crate) fn store(mut self, mut out: &File, name: &Path, output: Output) -> Result<T, CliError> {
        let unwritten =
            |error: io::Error| CliError::failed(format!("cannot write {}: {error}", name.display()));
        let (mut done, total, mut chunk) = (0, self.bytes, Vec::new());
        with_progress(output, |report| {
            while done < total {
                chunk.resize(usize::try_from(CHUNK_BYTES.min(total - done)).map_err(CliError::failed)?, 0);
                self.contents.read_exact(&mut chunk).map_err(|error| {
                    CliError::failed(format!("the transfer ended after {done} of {total} bytes: {error}"))
                })?;
                out.write_all(&chunk).map_err(unwritten)?;
                done += chunk.len() as u64;
                report(&format!("stored {} of {}", size(done), size(total)));
            }
            Ok::<(), CliError>(())
        })?;
        if out.metadata().map_err(unwritten)?.is_file() {
            out.sync_all().map_err(unwritten)?;
        }
        Ok(self.report)
    }
}

/// Returns `None` if the node's release has no downloads.
fn download<T: DeserializeOwned>(
    home: &Home,
    request: &Download,
    output: Output,
) -> Result<Option<Fetched<T>>, CliError> {
    let (runtime, socket) = (runtime()?, home.admin_socket());
    let started = runtime.block_on(wait_for_node(home, output, AdminDownload::start(&socket, request)))?;
    let Some(download) = started else { return Ok(None) };
    let (report, bytes) = (T::deserialize(download.report()).map_err(CliError::failed)?, download.bytes());
    Ok(Some(Fetched { report, bytes, contents: Box::new(Blocking { download, runtime }) }))
}

struct Blocking {
    download: AdminDownload,
    runtime: Runtime,
}

impl Read for Blocking {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.runtime.block_on(self.download.read(buffer))
    }
}

/// Release 0.1.1 can only write to a path, which may mean another place to it. It is given one in a new folder, so it
/// fails unless both processes see the same file.
fn from_older_node<T: DeserializeOwned + Send>(
    home: &Home,
    scratch: Option<&Path>,
    method: &str,
    params: &(dyn Fn(&str) -> Value + Sync),
    output: Output,
) -> Result<Fetched<T>, CliError> {
    let through = |parent: &Path| -> Result<Fetched<T>, CliError> {
        let failed = |error: io::Error| CliError::failed(format!("cannot use {}: {error}", parent.display()));
        let mut private = tempfile::Builder::new();
        private.prefix("witan-transfer-").permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
        let folder = parent.canonicalize().and_then(|it| private.tempdir_in(it)).map_err(failed)?;
        let (path, socket) = (folder.path().join("file"), home.admin_socket());
        let report = block_on(wait_for_node(
            home,
            output,
            call_admin(&socket, method, params(&path.to_string_lossy())),
        ))?;
        // The node writes no file for a range without blocks.
        let is_empty = report.get("last") == Some(&Value::Null);
        let file = if is_empty { File::create(&path) } else { File::open(&path) }.map_err(failed)?;
        let (report, bytes) =
            (T::deserialize(report).map_err(CliError::failed)?, file.metadata().map_err(failed)?.len());
        Ok(Fetched { report, bytes, contents: Box::new(file) })
    };
    owner::within(home, output, || {
        scratch.and_then(|folder| through(folder).ok()).map_or_else(|| through(&home.data_path()), Ok)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead as _, BufReader};
    use std::os::unix::net::UnixListener;

    /// Fetches a snapshot from a node of release 0.1.1 that always reports success, but shares at most its home.
    fn from_confined_node(shares_home: bool) -> Result<String, CliError> {
        let [dir, backups] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let (home, visible) = (Home::new(dir.path()), dir.path().canonicalize().unwrap());
        let _lock = home.lock().unwrap();
        let listener = UnixListener::bind(home.admin_socket()).unwrap();
        let node = std::thread::spawn(move || {
            for mut socket in listener.incoming().take(3).map(|it| BufReader::new(it.unwrap())) {
                let head: Vec<_> =
                    (&mut socket).lines().map(Result::unwrap).take_while(|it| !it.is_empty()).collect();
                if head[0].starts_with("GET") {
                    socket.get_mut().write_all(b"HTTP/1.1 405 No\r\n\r\n").unwrap();
                    continue;
                }
                let call: Value =
                    serde_json::Deserializer::from_reader(&mut socket).into_iter().next().unwrap().unwrap();
                let path = Path::new(call["params"][0].as_str().unwrap());
                if shares_home && path.starts_with(&visible) {
                    std::fs::write(path, "state").unwrap();
                }
                let body = json!({"result": {"path": path, "bytes": 5, "chain": "", "groups": []}});
                write!(socket.get_mut(), "HTTP/1.1 200 OK\r\n\r\n{body}").unwrap();
            }
        });
        let fetched = snapshot(&home, Some(backups.path()), Output::new(false));
        let entries = [backups.path(), &home.data_path()].map(|it| it.read_dir().unwrap().count());
        assert_eq!(entries, [0, 2], "only the lock and the socket remain");
        let contents = io::read_to_string(fetched?.contents).unwrap();
        node.join().unwrap();
        Ok(contents)
    }

    #[test]
    fn an_older_node_is_believed_only_if_its_file_is_here() {
        assert_eq!(from_confined_node(true).unwrap(), "state");
        assert!(from_confined_node(false).unwrap_err().to_string().contains("No such file"));
    }

    #[test]
    fn a_transfer_that_ends_early_fails() {
        let fetched = Fetched { report: (), bytes: 6, contents: Box::new(Cursor::new("state")) };
        let error = fetched.store(&tempfile::tempfile().unwrap(), Path::new("out"), Output::new(false));
        assert!(error.unwrap_err().to_string().contains("the transfer ended"));
    }
}

//! The journal beside an import file: which records were sent in which transaction, and what became of them. It is
//! written ahead of each submission, so that an interrupted import goes on with the same transactions: what had
//! been committed is not written twice, and what is still under way is not overtaken by a copy of itself.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead as _, BufReader, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use witan_input::json::{MAX_TOKENS, check_tokens};
use witan_rpc::{Bookmark, ShardView};
use witan_types::{GroupId, sha256};

/// What a journal is bound to. With any other chain, file or signer it says nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Binding {
    /// The chain's id and that of its first block: a network made anew from the same seed has the same genesis.
    pub(crate) chain: String,
    /// SHA-256 of the file, and how it was read.
    pub(crate) file: String,
    /// Who signs.
    pub(crate) signer: String,
}

/// Consecutive records of one part of the network, by the ids of the first and the last. Between them in the file may stand
/// records of other parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Span {
    pub(crate) home: GroupId,
    pub(crate) first: u64,
    pub(crate) last: u64,
}

/// What makes a group's transaction the same again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Sent {
    #[serde(flatten)]
    pub(crate) span: Span,
    pub(crate) salt: u64,
    pub(crate) expires_at_ms: u64,
}

/// One line of the journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Note {
    /// The first line.
    Import(Binding),
    /// About to be submitted.
    Sent(Sent),
    /// Committed.
    Done(Span),
    /// A record whose own transaction failed or was rejected.
    Refused { line: u64, reason: String },
}

/// The state of the network that the notes rely on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Basis {
    /// In each group, the position after the latest outcome.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) positions: Vec<Bookmark>,
    /// The slot map that divides the records into spans.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) shards: Vec<ShardView>,
}

/// A change of the basis. Earlier releases drop a journal from its first unknown note, so this is written as a
/// [`Note::Done`] of [`NO_RECORDS`], whose other fields they ignore.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum BasisNote {
    Done {
        #[serde(flatten)]
        span: Span,
        basis: Basis,
    },
}

const NO_RECORDS: Span = Span { home: GroupId::ROOT, first: 0, last: 0 };

/// What a journal says.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Progress {
    /// The last line of each span, by its part of the network and its first line.
    done: BTreeMap<(GroupId, u64), u64>,
    sent: BTreeMap<u64, Sent>,
    refused: BTreeMap<u64, String>,
    pub(crate) basis: Basis,
}

impl Progress {
    /// Whether the record at `line`, which belongs to the part `home`, is committed.
    pub(crate) fn is_done(&self, home: GroupId, line: u64) -> bool {
        self.done.range((home, 0)..=(home, line)).next_back().is_some_and(|(_, last)| line <= *last)
    }

    /// Why the record at `line` was refused when it was executed, if it was.
    pub(crate) fn refusal(&self, line: u64) -> Option<&str> {
        self.refused.get(&line).map(String::as_str)
    }

    /// The transaction that was sent last for exactly this span, the first time it is asked for: once that has
    /// expired, another one takes its place.
    pub(crate) fn take_sent(&mut self, span: Span) -> Option<Sent> {
        self.sent.remove(&span.first).filter(|sent| sent.span == span)
    }

    /// Adopts a change of the basis. Each group keeps its highest position, which is abandoned whenever a lower one is.
    fn extend_basis(&mut self, Basis { positions, shards }: Basis) {
        let all = &mut self.basis.positions;
        all.extend(positions);
        all.sort_by_key(|it| (it.group, std::cmp::Reverse(it.height)));
        all.dedup_by_key(|it| it.group);
        if !shards.is_empty() {
            self.basis.shards = shards;
        }
    }

    fn learn(&mut self, note: Note) {
        match note {
            Note::Import(_) => {}
            Note::Sent(sent) => {
                self.sent.insert(sent.span.first, sent);
            }
            Note::Done(span) => {
                self.done.insert((span.home, span.first), span.last);
            }
            Note::Refused { line, reason } => {
                self.refused.insert(line, reason);
            }
        }
    }
}

/// An open journal: this process alone writes it.
#[derive(Debug)]
pub(crate) struct Journal {
    file: File,
    path: PathBuf,
}

/// What came of opening a journal.
#[derive(Debug)]
pub(crate) struct Opened {
    pub(crate) journal: Journal,
    /// What earlier runs did.
    pub(crate) progress: Progress,
    /// Whether there was a journal of another chain, file or signer, now overwritten.
    pub(crate) replaced: bool,
}

impl Journal {
    /// Where the journal of a file is.
    pub(crate) fn path_for(file: &Path) -> PathBuf {
        let mut path = file.as_os_str().to_owned();
        path.push(".witan-import");
        PathBuf::from(path)
    }

    /// Returns the journal's path for a file whose own folder is read-only: in the user's state folder, if there is one.
    pub(crate) fn fallback_path_for(file: &Path) -> Option<PathBuf> {
        let folder = |name: &str| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
        let state = folder("XDG_STATE_HOME").or_else(|| Some(folder("HOME")?.join(".local/state")))?;
        let name = hex::encode(sha256(&[file.canonicalize().ok()?.as_os_str().as_encoded_bytes()]).0);
        Some(state.join("witan/imports").join(name))
    }

    /// Opens the file at `path`, and creates it and its folder if necessary.
    pub(crate) fn open_file(path: &Path) -> io::Result<File> {
        path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
        OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)
    }

    #[cfg(test)]
    pub(crate) fn open(path: PathBuf, binding: &Binding, afresh: bool) -> io::Result<Opened> {
        Journal::take(Journal::open_file(&path)?, path, binding, afresh)
    }

    /// Reads the journal in `file`, which errors call `path`. One with another binding is started anew, and so is any if `afresh`.
    ///
    /// # Errors
    /// If it can't be read or written, or another process has it open.
    pub(crate) fn take(mut file: File, path: PathBuf, binding: &Binding, afresh: bool) -> io::Result<Opened> {
        file.try_lock().map_err(|error| io::Error::other(format!("another import has it open: {error}")))?;
        let (found, progress, length) = read(&mut file)?;
        if found.as_ref() == Some(binding) && !afresh {
            // A line that a crash cut short is dropped.
            file.set_len(length)?;
            file.seek(SeekFrom::End(0))?;
            return Ok(Opened { journal: Journal { file, path }, progress, replaced: false });
        }
        file.set_len(0)?;
        file.seek(SeekFrom::Start(0))?;
        let mut journal = Journal { file, path };
        journal.write(&[Note::Import(binding.clone())])?;
        let replaced = found.is_some_and(|found| found != *binding);
        Ok(Opened { journal, progress: Progress::default(), replaced })
    }

    /// Appends notes in one write. They outlive this process; a crash of the machine may lose the newest, which costs
    /// no more than writing the same values again.
    ///
    /// # Errors
    /// If the file can't be written.
    pub(crate) fn write(&mut self, notes: &[Note]) -> io::Result<()> {
        self.append(notes)
    }

    /// Records a change of the basis, and applies it to `progress`. It must precede the notes that rely on it.
    pub(crate) fn write_basis(&mut self, basis: Basis, progress: &mut Progress) -> io::Result<()> {
        progress.extend_basis(basis.clone());
        self.append(&[BasisNote::Done { span: NO_RECORDS, basis }])
    }

    fn append(&mut self, notes: &[impl Serialize]) -> io::Result<()> {
        let mut lines = Vec::new();
        for note in notes {
            serde_json::to_writer(&mut lines, note)?;
            lines.push(b'\n');
        }
        self.file
            .write_all(&lines)
            .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", self.path.display())))
    }
}

/// Reads as far as the lines are whole: the binding, the progress and the length in bytes.
fn read(file: &mut File) -> io::Result<(Option<Binding>, Progress, u64)> {
    let mut reader = BufReader::new(file);
    let (mut binding, mut progress, mut length) = (None, Progress::default(), 0);
    let mut line = Vec::new();
    loop {
        line.clear();
        let taken = reader.read_until(b'\n', &mut line)?;
        let whole = line.last() == Some(&b'\n');
        let text =
            std::str::from_utf8(&line).ok().filter(|text| whole && check_tokens(text, MAX_TOKENS).is_ok());
        let Some(note) = text.and_then(|text| serde_json::from_str::<Note>(text).ok()) else {
            return Ok((binding, progress, length));
        };
        length += taken as u64;
        match note {
            Note::Import(found) => binding = Some(found),
            Note::Done(NO_RECORDS) => match serde_json::from_slice(&line) {
                Ok(BasisNote::Done { basis, .. }) => progress.extend_basis(basis),
                Err(error) => {
                    return Err(io::Error::other(format!("{error}: delete the journal to start over")));
                }
            },
            other => progress.learn(other),
        }
    }
}

#[cfg(test)]
mod tests;

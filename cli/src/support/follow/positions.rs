//! The file in which `witan state watch --positions` records how far it has printed.

use crate::error::CliError;
use crate::files;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use witan_input::Document;
use witan_rpc::Bookmark;
use witan_types::GroupId;

/// Far more than the positions of all groups that a network can ever have.
const MAX_FILE_BYTES: u64 = 1024 * 1024;

/// The watch that positions belong to.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Watch {
    /// The ID of the root group's first block, which differs even between networks with one genesis.
    pub(super) first_block: String,
    /// As `0x` hex.
    pub(super) prefix: String,
}

impl Watch {
    /// Why the positions of an earlier watch do not suit this one.
    fn mismatch(&self, earlier: &Watch) -> Option<&'static str> {
        if self.first_block != earlier.first_block {
            Some("the positions are those of another network")
        } else {
            (self.prefix != earlier.prefix).then_some("the positions are those of another prefix")
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Contents {
    #[serde(flatten)]
    watch: Watch,
    positions: Vec<Bookmark>,
}

/// The positions after the printed changes, and their file. Clones share them, so that another thread can save them.
#[derive(Clone)]
pub(super) struct Positions {
    path: PathBuf,
    watch: Watch,
    progress: Arc<Mutex<Progress>>,
}

struct Progress {
    by_group: BTreeMap<GroupId, Bookmark>,
    /// Whether they cover every group. A resumed watch would skip the changes of a missing one.
    is_complete: bool,
    saved: Vec<Bookmark>,
}

impl Positions {
    /// Reads the file, unless it is absent or empty.
    ///
    /// # Errors
    /// If it is invalid, or belongs to another chain or prefix.
    pub(super) fn open(path: &Path, watch: Watch) -> Result<Positions, CliError> {
        let invalid =
            |why: &str| CliError::failed(format!("{} is no file of positions: {why}", path.display()));
        let mut saved = Vec::new();
        if path.metadata().is_ok_and(|metadata| !metadata.is_file()) {
            return Err(invalid("it is not a regular file"));
        } else if path.metadata().is_ok_and(|metadata| metadata.len() > 0) {
            let contents =
                Document::read(path, MAX_FILE_BYTES).and_then(|document| document.json::<Contents>());
            let contents = contents.map_err(|error| invalid(&error.redacted().details()))?;
            if let Some(why) = watch.mismatch(&contents.watch) {
                return Err(CliError::failed(format!("{why}\n{}", advice(path))));
            } else if contents.positions.is_empty() {
                return Err(invalid("it lists none"));
            }
            saved = contents.positions;
        }
        files::require_replaceable(path)?;
        let by_group = saved.iter().map(|it| (it.group, *it)).collect();
        let progress = Arc::new(Mutex::new(Progress { by_group, is_complete: false, saved }));
        Ok(Positions { path: path.to_owned(), watch, progress })
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The positions in the file, if it has any.
    pub(super) fn saved(&self) -> Option<Vec<Bookmark>> {
        Some(self.progress().saved.clone()).filter(|saved| !saved.is_empty())
    }

    /// Notes the start of a feed, or the end of a retired shard.
    pub(super) fn begin(&self, bookmarks: Vec<Bookmark>) {
        self.progress().by_group.extend(bookmarks.into_iter().map(|it| (it.group, it)));
    }

    /// Notes that a feed has printed everything before its bookmarks. All first feeds have begun by then.
    pub(super) fn advance(&self, bookmarks: Vec<Bookmark>) {
        self.begin(bookmarks);
        self.progress().is_complete = true;
    }

    /// Replaces the file if the positions have changed.
    ///
    /// # Errors
    /// If it cannot be written.
    pub(super) fn save(&self) -> Result<(), CliError> {
        let mut progress = self.progress();
        let positions: Vec<Bookmark> = progress.by_group.values().copied().collect();
        if !progress.is_complete || positions == progress.saved {
            return Ok(());
        }
        let contents = Contents { watch: self.watch.clone(), positions };
        files::replace(&self.path, &(serde_json::to_string(&contents).map_err(CliError::failed)? + "\n"))?;
        progress.saved = contents.positions;
        Ok(())
    }

    /// The remedy for positions that the node cannot serve.
    pub(super) fn advice(&self) -> String {
        advice(&self.path)
    }
}

fn advice(path: &Path) -> String {
    format!("To watch from now on, delete {} or name another file.", path.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complete_positions_are_saved_and_they_resume_only_the_same_watch() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("positions.json");
        let open = |first_block: &str, prefix: &str| {
            Positions::open(&path, Watch { first_block: first_block.into(), prefix: prefix.into() })
        };
        let [one, two] =
            [1, 2].map(|id| Bookmark { group: GroupId(id), height: 7, index: id, generation: None });
        let positions = open("c", "0x61").unwrap();
        positions.begin(vec![one]);
        positions.save().unwrap();
        assert!(!path.exists() && positions.saved().is_none());
        positions.advance(vec![two]);
        positions.save().unwrap();
        assert_eq!(open("c", "0x61").unwrap().saved(), Some(vec![one, two]));
        assert!(open("d", "0x61").err().unwrap().to_string().contains("another network"));
        assert!(open("c", "0x62").err().unwrap().to_string().contains("another prefix"));
        assert!(Positions::open(&folder.path().join("missing/file"), positions.watch.clone()).is_err());
        std::fs::write(&path, "{").unwrap();
        assert!(open("c", "0x61").err().unwrap().to_string().contains("no file of positions"));
    }
}

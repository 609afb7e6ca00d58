//! Path checks that confine a network to its folder, which may have been copied, moved or edited
//! since `testnet.json` was written.

use super::description::{Description, NodeEntry, explorer};
use super::error::LocalError;
use super::process::Process;
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// The maximum length of a network or node name, which is also used as a directory name.
pub(super) const MAX_NAME: usize = 64;
/// The paths in a home that a node writes to.
const WRITTEN_BY_NODE: [&str; 3] = ["node.log", "data", "signed"];
/// The depth below those paths at which a node writes: `data/ledger/FILE`.
const WRITTEN_DEPTH: usize = 2;

/// The marker files that stop a validator and its signer from starting in a copied home.
pub(super) fn copy_markers(folder: &Path, name: &str) -> [PathBuf; 2] {
    let home = folder.join(name);
    [home.join("data/consensus/ORIGINAL"), super::signers::home_beside(&home).join("data/state/ORIGINAL")]
}

/// Whether a name is a single, ordinary path component.
pub(super) fn is_plain_name(name: &str) -> bool {
    let plain = |letter: char| letter.is_ascii_alphanumeric() || letter == '-' || letter == '_';
    (1..=MAX_NAME).contains(&name.len()) && name.chars().all(plain)
}

/// Returns the JSON path and error message for each node name that is invalid or duplicated.
pub(super) fn invalid_names(description: &Description) -> Vec<(String, String)> {
    let (mut seen, mut invalid) = (BTreeSet::new(), Vec::new());
    for (list, nodes) in [("nodes", &description.nodes), ("twins", &description.twins)] {
        for (index, node) in nodes.iter().enumerate() {
            if !is_plain_name(&node.name) || !seen.insert(&node.name) {
                let rule = format!("a node needs a unique name of 1 to {MAX_NAME} letters, digits, - and _");
                invalid.push((format!("{list}[{index}].name"), rule));
            }
        }
    }
    invalid
}

/// Adjusts a description to `folder`: derives the name and homes from it, and drops processes that
/// run elsewhere.
pub(super) fn localize(mut description: Description, folder: &Path) -> Description {
    if let Some(name) = folder.file_name() {
        description.name = name.to_string_lossy().into_owned();
    }
    // Files written by released versions may lack this field.
    description.explorer = explorer(&description.nodes);
    for node in description.nodes.iter_mut().chain(&mut description.twins) {
        node.home = folder.join(&node.name);
        if !Process::recorded(node).is_some_and(|process| process.runs_in(folder)) {
            (node.pid, node.start_time) = (None, None);
        }
    }
    description
}

/// Removes the copy markers so that the validators of a copied network can start. A marker prevents
/// one validator from rejoining its peers with stale safety state, whereas a copy of all validators
/// is a separate network, with its own incarnation.
pub(super) fn adopt_copied_homes(stored: &Description, folder: &Path) -> Result<(), LocalError> {
    for node in &stored.nodes {
        let home = folder.join(&node.name);
        for marker in copy_markers(folder, &node.name) {
            if !is_same_file(&node.home, &home) && marker.exists() && require_inside(folder, &marker).is_ok()
            {
                std::fs::remove_file(&marker).map_err(LocalError::file("remove", &marker))?;
            }
        }
    }
    if stored
        .nodes
        .iter()
        .all(|node| !is_same_file(&node.home, &folder.join(&node.name)) && !node.home.starts_with(folder))
    {
        super::incarnation::renew(folder, stored)?;
    }
    Ok(())
}

/// Whether both paths exist and lead to the same file or directory.
pub(super) fn is_same_file(one: &Path, other: &Path) -> bool {
    let identity = |path: &Path| path.metadata().ok().map(|metadata| (metadata.dev(), metadata.ino()));
    identity(one).is_some_and(|one| Some(one) == identity(other))
}

/// Rejects a path under `folder` that escapes it through a symbolic link. The path need not exist.
pub(super) fn require_inside(folder: &Path, path: &Path) -> Result<(), LocalError> {
    let root = folder.canonicalize().map_err(LocalError::file("find", folder))?;
    let leads_out =
        |path: &&Path| path.is_symlink() && !path.canonicalize().is_ok_and(|to| to.starts_with(&root));
    match path.ancestors().take_while(|ancestor| *ancestor != folder).find(leads_out) {
        None => Ok(()),
        Some(link) => Err(LocalError::Unable(format!(
            "{} is a symbolic link that leads out of the network's folder: replace it with a copy of its target",
            link.display()
        ))),
    }
}

/// Refuses a home in which the node would write outside `folder`.
pub(super) fn require_home_inside(folder: &Path, node: &NodeEntry) -> Result<(), LocalError> {
    WRITTEN_BY_NODE
        .iter()
        .try_for_each(|name| require_tree_inside(folder, &node.home.join(name), WRITTEN_DEPTH))
}

fn require_tree_inside(folder: &Path, path: &Path, depth: usize) -> Result<(), LocalError> {
    require_inside(folder, path)?;
    if depth == 0 || !path.is_dir() {
        return Ok(());
    }
    for entry in path.read_dir().map_err(LocalError::file("read", path))? {
        require_tree_inside(folder, &entry.map_err(LocalError::file("read", path))?.path(), depth - 1)?;
    }
    Ok(())
}

/// Removes a file if it exists, so that a new one does not write through a symbolic or hard link.
pub(super) fn unlink(path: &Path) -> std::io::Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

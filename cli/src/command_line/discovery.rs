//! Finds `.witan` from a subdirectory, as git finds `.git`.

use crate::context::Global;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use witan_testnet::local::{DEFAULT_DIR, Network, shell_quoted};

/// The commands that create a network. They stay in the working directory, or else a script's `--reset` would delete the
/// network of the project around it.
const CREATING: [&str; 4] = ["dev", "testnet up", "testnet run", "bench"];
/// The `testnet` commands that change no network.
const INSPECTING: [&str; 6] =
    ["testnet check", "testnet env", "testnet keys", "testnet list", "testnet logs", "testnet status"];

/// Replaces the default `--dir` with the nearest `.witan` above. Returns a warning if the command may change a network
/// there, or creates a namesake of one instead.
pub(super) fn apply(command: &str, global: &mut Global) -> Option<String> {
    let found = above(&std::env::current_dir().ok()?, rustix::process::geteuid().as_raw())?;
    if !CREATING.contains(&command) {
        let warning = format!("using the network in {}", shell_quoted(&found.to_string_lossy()));
        global.dir = found;
        return (command.starts_with("testnet ") && !INSPECTING.contains(&command)).then_some(warning);
    }
    let is_lasting =
        matches!(command, "dev" | "testnet up") && !global.typed.iter().any(|it| it == "temporary");
    (is_lasting && Network::exists(&found, &global.name)).then(|| {
        format!(
            "creating a second network {:?} in this directory; to use the existing one, pass --dir {}",
            global.name,
            shell_quoted(&found.to_string_lossy())
        )
    })
}

/// The nearest `.witan` that holds a network, if that is above `start` and belongs to `user`. Another user's network, as in
/// `/tmp`, would choose the nodes that get this user's transactions and tokens.
fn above(start: &Path, user: u32) -> Option<PathBuf> {
    // A benchmark leaves an empty directory behind.
    let is_in_use = |dir: &PathBuf| Network::names(dir).map_or(true, |names| !names.is_empty());
    let dir = start.ancestors().map(|folder| folder.join(DEFAULT_DIR)).find(is_in_use)?;
    let is_own = [dir.symlink_metadata(), dir.metadata()]
        .iter()
        .all(|it| it.as_ref().is_ok_and(|it| it.uid() == user));
    (is_own && dir.parent() != Some(start)).then_some(dir)
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_testnet::local::Spec;

    #[test]
    fn only_the_nearest_directory_with_a_network_is_adopted_and_only_by_its_owner() {
        let root = tempfile::tempdir().unwrap();
        let (user, deep) = (root.path().metadata().unwrap().uid(), root.path().join("a/b"));
        std::fs::create_dir_all(deep.join(DEFAULT_DIR)).unwrap();
        let create = |folder: &Path| {
            let dir = folder.join(DEFAULT_DIR);
            Network::create(&Spec { dir: dir.clone(), port_base: 0, validators: 1, ..Spec::default() })
                .unwrap();
            Some(dir)
        };
        let outer = create(root.path());
        assert_eq!(above(&deep, user), outer);
        assert_eq!(above(&deep, user + 1), None);
        let inner = create(&root.path().join("a"));
        assert_eq!(above(&deep, user), inner);
        create(&deep);
        assert_eq!(above(&deep, user), None, "the working directory has its own");
    }
}

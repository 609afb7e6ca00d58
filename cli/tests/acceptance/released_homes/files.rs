//! Checks that need no network: the fixtures' checksums, and the chain ids of their genesis files.

use super::ADVICE;
use crate::harness::command::{run, text};
use crate::harness::network::runtime;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The releases whose fixtures must always be there.
const RELEASES: [&str; 3] = ["e8f7685", "c0e00f1", "26b18b2"];

fn data() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().join("compat/data")
}

fn entries(folder: &Path) -> BTreeSet<PathBuf> {
    fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect()
}

/// The folder of every release.
fn releases() -> Vec<PathBuf> {
    let releases: Vec<_> = entries(&data()).into_iter().filter(|path| path.is_dir()).collect();
    for commit in RELEASES {
        assert!(releases.contains(&data().join(commit)), "compat/data/{commit} is gone. {ADVICE}");
    }
    releases
}

/// The folder of this network in every release that has it.
pub(super) fn networks(name: &str) -> Vec<PathBuf> {
    let folders = releases().into_iter().map(|release| release.join(name));
    let folders: Vec<_> = folders.filter(|folder| folder.exists()).collect();
    assert!(!folders.is_empty(), "compat/data has no {name} network. {ADVICE}");
    folders
}

/// A path of a fixture as failure messages name it.
pub(super) fn label(path: &Path) -> String {
    format!("compat/data/{}", path.strip_prefix(data()).unwrap().display())
}

pub(super) fn read_json<T: DeserializeOwned>(path: &Path) -> T {
    serde_json::from_slice(&fs::read(path).unwrap())
        .unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

#[test]
fn fixtures_match_their_checksums() {
    let folders = releases().into_iter().flat_map(|release| entries(&release));
    let mut unlisted: BTreeSet<_> = folders.flat_map(|folder| entries(&folder)).collect();
    let mut problems = Vec::new();
    for line in fs::read_to_string(data().join("SHA256SUMS")).unwrap().lines() {
        let (listed, name) = line.split_once("  ").unwrap();
        let path = data().join(name);
        unlisted.remove(&path);
        match fs::read(&path).map(|bytes| hex::encode(witan_types::sha256(&[&bytes]).0)) {
            Ok(found) if found == listed => {}
            Ok(_) => problems.push(format!("{} was changed", label(&path))),
            Err(error) => problems.push(format!("{}: {error}", label(&path))),
        }
    }
    problems.extend(unlisted.iter().map(|path| format!("{} is not in SHA256SUMS", label(path))));
    assert!(problems.is_empty(), "{}\n{ADVICE}", problems.join("\n"));
}

#[test]
fn genesis_files_that_rely_on_defaults_keep_their_chain_ids() {
    for folder in releases().into_iter().map(|release| release.join("genesis")) {
        let chains: BTreeMap<String, String> = read_json(&folder.join("expected.json"));
        assert!(!chains.is_empty(), "{} records no chain id. {ADVICE}", label(&folder));
        for (name, released) in chains {
            let (file, scratch) = (folder.join(name), tempfile::tempdir().unwrap());
            let home = scratch.path().join("home");
            let init =
                ["init", "--follower", "--plain", "--json", "--home", text(&home), "--chain", text(&file)];
            let said = runtime().block_on(run(&init));
            assert!(said.code == Some(0), "{} is refused: {said:?}. {ADVICE}", label(&file));
            let chain = &said.json()["chain"];
            assert!(
                *chain == released,
                "the chain id of {} changed from {released} to {chain}: a default value or the encoding of genesis \
                 differs from the release. {ADVICE}",
                label(&file)
            );
        }
    }
}

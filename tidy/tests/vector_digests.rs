//! Known-answer vectors are append-only, also against edits by hand: `compat/vector-digests.txt` lists the SHA-256 of every case.
//!
//! A vector file is any file but Rust source that is named `vectors.txt` or lies in a folder `vectors`.

use crate::workspace;
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::fs;

/// One line per case: its digest, the path of its file and, if the file holds several, its name.
const LIST: &str = "compat/vector-digests.txt";
/// For each release: its commit, how many lines the list had, and their digest. Regenerating the list cannot hide a change.
const RELEASES: [(&str, usize, &str); 4] = [
    ("e8f7685", 229, "a6affe6f57092b9a155497e801c487810c43089c47fcc0283f7c31d25a65fa0b"),
    ("c0e00f1", 338, "abdb37a0a4b75b7c7512500f6316aec78a90aa05b69971aa8a82cece723d6b0f"),
    ("26b18b2", 488, "c7054db411f6db984a6d7e71246e7a9d787f8ec5b8d840603042afa4bc75d656"),
    ("3cc33c7", 510, "6a782a839e5899c39317a8ce22c366f7c66cd05b78d1fbc41374dbdeecbcf1b9"),
];
const ADVICE: &str = "Vectors are append-only: see \"Changing a format\" in CONTRIBUTING.md.";

fn digest<'a>(lines: impl IntoIterator<Item = &'a str>) -> String {
    let text: String = lines.into_iter().flat_map(|line| [line, "\n"]).collect();
    Sha256::digest(text).iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Paths of all vector files, from the workspace's root.
fn vector_files() -> BTreeSet<String> {
    let (root, mut files, mut folders) = (workspace(), BTreeSet::new(), vec![workspace()]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.starts_with('.') || name == "target" || name == "node_modules" {
                continue;
            }
            let path = format!("/{}", entry.path().strip_prefix(&root).unwrap().display());
            if entry.file_type().unwrap().is_dir() {
                folders.push(entry.path());
            } else if (path.contains("/vectors/") || name == "vectors.txt") && !name.ends_with(".rs") {
                files.insert(path.trim_start_matches('/').to_owned());
            }
        }
    }
    files
}

/// The list's lines for one file. Comments are left out, so they may change.
fn entries(path: &str, text: &str) -> Vec<String> {
    const FRAME: [&str; 4] = ["{", "\"cases\": [", "]", "}"];
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    if !path.ends_with(".txt") && !text.lines().any(|line| line == "\"cases\": [") {
        return vec![format!("{} {path}", digest(lines))];
    }
    let name = |case: &str| match serde_json::from_str::<Value>(case) {
        Ok(object) => object.get("name").and_then(Value::as_str).unwrap().to_owned(),
        Err(_) => case.split(' ').next().unwrap().trim_matches(['"', ':']).to_owned(),
    };
    let cases = lines.map(|line| line.trim_end_matches(',')).filter(|line| !FRAME.contains(line));
    cases.map(|case| format!("{} {path} {}", digest([case]), name(case))).collect()
}

#[test]
fn no_vector_was_changed_or_dropped_and_every_vector_is_listed() {
    let list = fs::read_to_string(workspace().join(LIST)).unwrap();
    let listed: Vec<&str> = list.lines().collect();
    for (commit, count, pinned) in RELEASES {
        let released = digest(listed.iter().copied().take(count));
        assert!(
            released == pinned,
            "the first {count} lines of {LIST}, released in {commit}, changed. {ADVICE}"
        );
    }
    let read = |path: &String| entries(path, &fs::read_to_string(workspace().join(path)).unwrap());
    let found: Vec<String> = vector_files().iter().flat_map(read).collect();
    let lost = listed.iter().filter(|line| !found.iter().any(|entry| entry == *line));
    let lost: Vec<&str> = lost.map(|line| line.split_once(' ').map_or(*line, |(_, case)| case)).collect();
    assert!(lost.is_empty(), "changed or dropped:\n{}\n{ADVICE}", lost.join("\n"));
    let new: Vec<&str> = found.iter().map(String::as_str).filter(|entry| !listed.contains(entry)).collect();
    assert!(new.is_empty(), "append these lines to {LIST}:\n{}\n{ADVICE}", new.join("\n"));
}

#[test]
fn appending_a_case_or_editing_a_comment_keeps_the_other_digests() {
    let json =
        |cases: &str| entries("a.json", &format!("{{\n\"genesis\": 1,\n\"cases\": [\n{cases}\n]\n}}\n"));
    let (one, two) = (json("{\"name\":\"x\"}"), json("{\"name\":\"x\"},\n{\"name\":\"y\"}"));
    assert!(one.len() == 2 && two.len() == 3 && two.starts_with(&one), "{one:?} {two:?}");
    assert_ne!(one, json("{\"name\":\"x\",\"refused\":null}"));
    assert!(entries("a.txt", "x 00\ny 01\n").starts_with(&entries("a.txt", "x 00\n")));
    assert_eq!(entries("a.hex", "# one\n00\n"), entries("a.hex", "# two\n00\n"));
    assert_ne!(entries("a.hex", "00\n"), entries("a.hex", "00\n01\n"));
}

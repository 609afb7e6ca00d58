//! The project that `witan contract new` writes.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// Found at run time, because checkouts that share a build folder also share this program.
fn repository() -> PathBuf {
    Path::new(&std::env::var("CARGO_MANIFEST_DIR").unwrap()).ancestors().nth(2).unwrap().into()
}

fn files_in(folder: PathBuf) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_in(path) } else { vec![path] }).collect()
}

#[test]
fn the_list_of_files_has_the_template_and_the_whole_sdk() {
    let list = repository().join("contracts/template/FILES");
    let text = fs::read_to_string(&list).unwrap();
    let sources = text.lines().map(|line| repository().join(line.split_once(' ').unwrap().0));
    let present = ["contracts/template", "contracts/sdk/src"].map(|it| files_in(repository().join(it)));
    assert_eq!(BTreeSet::from_iter(sources.chain([list])), BTreeSet::from_iter(present.concat()));
}

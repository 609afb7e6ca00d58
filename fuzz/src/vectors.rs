//! Reads the repository's vectors and fixtures.

use std::path::{Path, PathBuf};

fn path(relative: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(relative)
}

pub(crate) fn file(relative: &str) -> Vec<u8> {
    std::fs::read(path(relative)).unwrap_or_else(|error| panic!("{relative}: {error}"))
}

/// The contents of a folder's files with this extension, in the order of their names.
pub(crate) fn files(folder: &str, extension: &str) -> Vec<Vec<u8>> {
    let mut paths: Vec<_> = path(folder).read_dir().unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|it| it == extension));
    paths.sort();
    paths.iter().map(|path| std::fs::read(path).unwrap()).collect()
}

fn lines(text: &[u8]) -> impl Iterator<Item = &str> {
    str::from_utf8(text).unwrap().lines().filter(|line| !line.starts_with('#'))
}

/// The vectors of a folder that has one in each `.hex` file.
pub(crate) fn of_folder(folder: &str) -> Vec<Vec<u8>> {
    files(folder, "hex").iter().map(|text| hex::decode(lines(text).collect::<String>()).unwrap()).collect()
}

/// The vectors of a file that has a name and a value on each line.
pub(crate) fn of_list(relative: &str) -> Vec<Vec<u8>> {
    lines(&file(relative)).filter_map(|line| hex::decode(line.rsplit_once(' ')?.1).ok()).collect()
}

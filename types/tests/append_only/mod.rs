//! Compares generated test vectors with the vectors saved in a file. Every crate that has vectors includes this module
//! by path.
//!
//! With `WITAN_WRITE_VECTORS=1`, new files and test cases are saved. Existing cases are never changed or removed.

use std::io::ErrorKind;
use std::path::Path;

/// How a file of test vectors is divided into cases. Lines that start with `#` are comments, and are not compared.
#[derive(Clone, Copy)]
#[allow(dead_code, reason = "each crate uses one layout")]
pub(crate) enum Layout {
    /// The whole file is one case.
    OneCase,
    /// Each line is a case. A trailing comma is a separator.
    CasePerLine,
}

fn cases(text: &str, layout: Layout) -> Vec<String> {
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    match layout {
        Layout::OneCase => vec![lines.collect()],
        Layout::CasePerLine => lines.map(|line| line.trim_end_matches(',').to_owned()).collect(),
    }
}

/// Asserts that the file at `path` contains the same test vectors as the text `generated`.
pub(crate) fn check(path: &Path, generated: &str, layout: Layout) {
    let may_add = std::env::var_os("WITAN_WRITE_VECTORS").is_some_and(|value| value == "1");
    if let Err(problem) = compare(path, generated, layout, may_add) {
        panic!("{}: {problem}\nSee \"Changing a format\" in CONTRIBUTING.md.", path.display());
    }
}

/// Like [`check`], but returns an error instead of panicking.
#[allow(clippy::disallowed_methods, reason = "a test writes new vectors on request")]
pub(crate) fn compare(path: &Path, generated: &str, layout: Layout, may_add: bool) -> Result<(), String> {
    let known = match std::fs::read_to_string(path) {
        Ok(text) => cases(&text, layout),
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        Err(error) => return Err(error.to_string()),
    };
    let now = cases(generated, layout);
    if let Some(lost) = known.iter().find(|case| !now.contains(case)) {
        let new = now.iter().find(|case| !known.contains(case)).map_or("nothing", String::as_str);
        return Err(format!(
            "a known answer changed or was dropped, but vectors are append-only\n    known: {lost}\ngenerated: {new}"
        ));
    }
    if known == now {
        Ok(())
    } else if may_add {
        std::fs::write(path, generated).map_err(|error| error.to_string())
    } else {
        Err("new cases are not in the file; WITAN_WRITE_VECTORS=1 adds them".to_owned())
    }
}

//! A surface as a set of facts about named subjects, and its comparison with the releases in `compat/surface`.
//!
//! A fact that starts with `requires` is a demand on the user: it may disappear, but must not be added to a released
//! subject. Every other fact is a guarantee: it may be added, but must not disappear.

use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::path::{Path, PathBuf};

/// Names the folder into which the tests record a surface instead of checking it.
const RECORD: &str = "WITAN_SURFACE_RECORD";
/// The most breaks that one failure lists.
const MAX_LISTED: usize = 40;

/// Facts by subject.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(crate) struct Facts(pub(crate) BTreeMap<String, BTreeSet<String>>);

impl Facts {
    pub(crate) fn add(&mut self, subject: &str, fact: impl Into<String>) {
        self.0.entry(subject.to_owned()).or_default().insert(fact.into());
    }

    pub(crate) fn read(file: &Path) -> Facts {
        Facts(serde_json::from_value(read_json(file)).unwrap())
    }

    /// Lists what a user of `self` would find broken in `current`.
    pub(crate) fn breaks(&self, current: &Facts) -> Vec<String> {
        let mut breaks = Vec::new();
        for (subject, released) in &self.0 {
            let Some(now) = current.0.get(subject) else {
                breaks.push(format!("{subject}: removed"));
                continue;
            };
            let lost = released.difference(now).filter(|fact| !is_demand(fact));
            breaks.extend(lost.map(|fact| format!("{subject}: lost `{fact}`")));
            let added = now.difference(released).filter(|fact| self.restricts(released, fact));
            breaks.extend(added.map(|fact| format!("{subject}: now {fact}")));
        }
        breaks
    }

    /// Whether a new fact can reject something that the release accepted.
    fn restricts(&self, released: &BTreeSet<String>, fact: &str) -> bool {
        if let Some(other) = fact.strip_prefix("requires the absence of ") {
            return self.0.contains_key(other);
        }
        for (prefix, sign) in [("requires at most ", 1), ("requires at least ", -1)] {
            let bound = |fact: &str| Some(sign * fact.strip_prefix(prefix)?.parse::<i128>().ok()?);
            if let (Some(new), Some(old)) = (bound(fact), released.iter().find_map(|fact| bound(fact))) {
                return new < old;
            }
        }
        is_demand(fact)
    }

    /// Checks these facts against `file` of every release, or records them as `file`.
    pub(crate) fn check_or_record(&self, file: &str) {
        if !is_recording() {
            return check(file, self, Facts::read);
        }
        let line = |(subject, facts): (&String, _)| {
            format!("{}: {}", Value::from(subject.as_str()), serde_json::to_string(facts).unwrap())
        };
        record(file, &format!("{{\n{}\n}}\n", self.0.iter().map(line).collect::<Vec<_>>().join(",\n")));
    }
}

fn is_demand(fact: &str) -> bool {
    fact.starts_with("requires ")
}

pub(crate) fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

/// The folder of every release.
pub(crate) fn releases() -> Vec<PathBuf> {
    let entries = std::fs::read_dir(workspace().join("compat/surface")).unwrap();
    let mut folders: Vec<PathBuf> =
        entries.map(|entry| entry.unwrap().path()).filter(|path| path.is_dir()).collect();
    folders.sort();
    assert!(is_recording() || !folders.is_empty(), "compat/surface holds no release");
    folders
}

pub(crate) fn read_json(file: &Path) -> Value {
    let text = std::fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    serde_json::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

/// Fails if `current` breaks what `read` finds in `file` of any release.
pub(crate) fn check(file: &str, current: &Facts, read: impl Fn(&Path) -> Facts) {
    for release in releases() {
        let (name, released) = (release.file_name().unwrap().display(), read(&release.join(file)));
        assert!(!released.0.is_empty(), "compat/surface/{name}/{file} is empty");
        let breaks = released.breaks(current);
        assert!(
            breaks.is_empty(),
            "{} break(s) of the released surface in compat/surface/{name}/{file}:\n  {}\n\
             Keep what was released and add beside it: see \"The released surface\" in CONTRIBUTING.md.",
            breaks.len(),
            breaks[..breaks.len().min(MAX_LISTED)].join("\n  "),
        );
    }
}

pub(crate) fn is_recording() -> bool {
    std::env::var_os(RECORD).is_some()
}

/// Writes a new file of the release that is being recorded. Fails if the file exists.
pub(crate) fn record(file: &str, text: &str) {
    let path = Path::new(&std::env::var_os(RECORD).unwrap()).join(file);
    let written = std::fs::File::create_new(&path).and_then(|mut file| file.write_all(text.as_bytes()));
    written.unwrap_or_else(|error| panic!("can't record {}: {error}", path.display()));
}

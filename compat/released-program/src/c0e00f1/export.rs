//! `witan-export`.

use std::ops::RangeInclusive;
use std::path::Path;
use witan_export::manifest::{BlockRange, FileEntry, GroupState};
use witan_export::{ExportError, Manifest, Source, export, verify};
use witan_types::{Genesis, GroupId};

read!(Manifest { chain: String, groups: Vec<GroupState>, blocks: Vec<BlockRange>, files: Vec<FileEntry> });
read!(FileEntry { path: String, rows: u64, bytes: u64, sha256: String });

type Exported = Result<Manifest, ExportError>;

signatures! {
    export => fn(&Path, &Genesis, &mut dyn Source, Option<RangeInclusive<u64>>, &dyn Fn(&str)) -> Exported;
    verify => fn(&Path, &Genesis, &dyn Fn(&str)) -> Exported;
    Manifest::rows => fn(&Manifest, &str) -> u64;
}

struct OwnSource;

impl Source for OwnSource {
    fn id(&self) -> String {
        String::new()
    }
    fn snapshot(&mut self, _: &Path) -> Result<(), String> {
        Ok(())
    }
    fn blocks(&mut self, _: GroupId, _: RangeInclusive<u64>, _: &Path) -> Result<Option<u64>, String> {
        Ok(None)
    }
}

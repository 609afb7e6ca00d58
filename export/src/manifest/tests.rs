use super::*;

#[test]
fn a_manifest_is_written_only_within_the_limit_of_its_reader() {
    let blocks: Vec<_> = (1..=1_000).map(|n| BlockRange { group: GroupId(1), first: n, last: n }).collect();
    let files = blocks.iter().flat_map(BlockRange::tables).map(|name| FileEntry::of(&name, 1, &[])).collect();
    let (chain, groups, retired, completed_transactions) = Default::default();
    let manifest =
        Manifest { format: FORMAT.into(), chain, groups, retired, completed_transactions, blocks, files };
    let length = manifest.to_file(MAX_MANIFEST_BYTES / 500).unwrap().len() as u64;
    let text = String::from_utf8(manifest.to_file(length).unwrap()).unwrap();
    check_tokens(&text, text.len() / 6).unwrap();
    assert!(manifest.to_file(length - 1).unwrap_err().contains("new folder"));
}

#[test]
fn a_hostile_manifest_gets_a_short_error() {
    let folder = tempfile::tempdir().unwrap();
    let long = "x".repeat(100_000);
    for (text, cause) in [
        (format!(r#"{{"files":[{}0]}}"#, r#"{"a":0},"#.repeat(20_000)), "too many values"),
        (format!(r#"{{"format":"{long}"}}"#), "this version reads witan-export-1"),
        (format!(r#"{{"\n{long}":0}}"#), "unknown field"),
        (format!(r#"{{"files":"{}"}}"#, "\x7f".repeat(100_000)), "printable ASCII"),
    ] {
        std::fs::write(folder.path().join(MANIFEST), text).unwrap();
        let error = Manifest::read(folder.path()).unwrap_err().to_string();
        assert!(error.contains(cause) && error.len() < 1_000 && !error.contains('\n'), "{error:.1000}");
    }
}

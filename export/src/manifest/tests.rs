use super::*;

#[test]
fn a_manifest_is_written_only_within_the_limit_of_its_reader() {
    let blocks: Vec<_> = (1..=1_000).map(|n| BlockRange { group: GroupId(1), first: n, last: n }).collect();
    let files = blocks.iter().flat_map(BlockRange::tables).map(|name| FileEntry::of(&name, 1, &[])).collect();
    let (chain, groups, retired, completed_transactions) = Default::default();
    let manifest =
        Manifest { format: FORMAT.into(), chain, groups, retired, completed_transactions, blocks, files };
    let length = manifest.to_file(MAX_MANIFEST_BYTES / 500).unwrap().len() as u64;
    manifest.to_file(length).unwrap();
    assert!(manifest.to_file(length - 1).unwrap_err().contains("new folder"));
}

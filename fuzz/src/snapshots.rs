//! Snapshot files: their frames, and the verification of their parts.

use crate::{KIB, MIB, Target, canonical, vectors};
use std::io::{Seek as _, Write as _};
use std::sync::LazyLock;
use witan_ledger::Directory;
use witan_ledger::snapshot::{Head, Part, Rules, SnapshotVerifier};
use witan_replica::host::state_sync::SyncResponse;
use witan_storage::snapshot_file::SnapshotReader;
use witan_types::genesis::{GenesisGroup, GenesisValidator, Operators, Parameters};
use witan_types::{EngineKind, Genesis, GroupId, Hash, NodeId, Scheme, SecretKey, Wire as _};

pub(crate) const TARGET: Target =
    Target { name: "snapshots", seeds, max_input: 128 * KIB, max_heap: 16 * MIB, parse };

const TAG_BYTES: usize = "witan-snapshot-1\n".len();

/// The rules of the root group and of the fixture's shard. The genesis is that of `storage/tests/snapshots.rs`.
static RULES: LazyLock<[Rules; 2]> = LazyLock::new(|| {
    let (key, lifetime_ms) = (SecretKey::from_seed([1; 32]).public(), 5_000);
    let genesis = Genesis {
        name: "snapshots".into(),
        time_ms: 1,
        devnet: true,
        permissioned: false,
        validators: vec![GenesisValidator { name: "n0".into(), key, node: NodeId(Hash([1; 32])) }],
        followers: Vec::new(),
        operators: Operators::default(),
        groups: (0..3).map(|id| GenesisGroup::of_all(GroupId(id), EngineKind::HotStuff)).collect(),
        balances: Vec::new(),
        parameters: Parameters { max_tx_lifetime_ms: lifetime_ms, ..Parameters::default() },
    };
    let directory = Directory::first(&genesis);
    [GroupId::ROOT, GroupId(1)]
        .map(|group| Rules::new(&directory, group, lifetime_ms, Scheme::Ed25519).unwrap())
});

/// A file, and the parts in the vectors of state sync.
fn seeds() -> Vec<Vec<u8>> {
    let part = |bytes: Vec<u8>| match SyncResponse::decode(&bytes) {
        Ok(SyncResponse::Part(part)) => Some(part.encode()),
        _ => None,
    };
    let parts = vectors::of_list("replica/vectors.txt").into_iter().filter_map(part);
    parts.chain([vectors::file("storage/tests/fixtures/1.snapshot")]).collect()
}

fn start(head: &Head) -> Option<SnapshotVerifier> {
    RULES.iter().find_map(|rules| SnapshotVerifier::new(rules.clone(), head).ok())
}

fn parse(input: &[u8]) -> bool {
    if let Some(Part::Head(head)) = canonical(input) {
        start(&head);
    }
    read(input);
    read(&with_valid_checksums(input))
}

/// A forger computes checksums, and a fuzzer cannot.
fn with_valid_checksums(input: &[u8]) -> Vec<u8> {
    let mut repaired = input.to_vec();
    let mut rest = repaired.get_mut(TAG_BYTES..).unwrap_or_default();
    while let Some(([a, b, c, d, checksum @ ..], after)) = rest.split_first_chunk_mut::<8>() {
        let length = u32::from_le_bytes([*a, *b, *c, *d]) as usize;
        let Some((payload, next)) = after.split_at_mut_checked(length) else { break };
        canonical::<Part>(payload);
        *checksum = crc32fast::hash(payload).to_le_bytes();
        rest = next;
    }
    repaired
}

/// Returns whether the file is a complete snapshot.
fn read(bytes: &[u8]) -> bool {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(bytes).and_then(|()| file.rewind()).unwrap();
    let Ok((mut reader, _)) = SnapshotReader::new(file) else { return false };
    let mut verifier = None;
    while let Ok(part) = reader.part() {
        match (part, &mut verifier) {
            (Part::Head(head), _) => verifier = start(&head),
            (part, Some(verifier)) => drop(verifier.accept(part)),
            (Part::State(chunk), None) => drop(chunk.root()),
            (Part::History(_), None) => {}
        }
    }
    verifier.is_some_and(|verifier| verifier.is_complete())
}

//! Test vectors for the encoding of each engine's messages and records: `consensus/vectors/<engine>-<name>.hex`.
//!
//! The files are append-only. To add new ones:
//!
//! ```sh
//! WITAN_WRITE_VECTORS=1 cargo test -p witan-consensus --test all vectors
//! ```

#[path = "../../../types/tests/append_only/mod.rs"]
mod append_only;

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use witan_consensus::engine::Instance;
use witan_types::{
    Block, BlockId, ChainId, Epoch, GroupId, Hash, Header, Payload, QuorumSignatures, SecretKey,
    ValidatorIndex, Wire,
};

/// The chain, group and epoch to which the vectors' signatures are bound.
pub const INSTANCE: Instance = Instance { chain: ChainId(Hash([7; 32])), group: GroupId(1), epoch: Epoch(1) };
/// The engines that have vectors.
const ENGINES: [&str; 5] = ["hotstuff", "pbft", "raft", "paxos", "backup"];

/// The key of a member.
pub fn key(member: u8) -> SecretKey {
    SecretKey::from_seed([member + 1; 32])
}

/// The signatures of the first three members.
pub fn signed(bytes: &[u8]) -> QuorumSignatures {
    let sign = |member: u8| (ValidatorIndex(member.into()), key(member).sign_bytes(bytes));
    QuorumSignatures::collect((0..3).map(sign))
}

/// An empty block.
pub fn block(tag: u64) -> Arc<Block> {
    let payload = Payload::default();
    let header = Header {
        chain: INSTANCE.chain,
        group: INSTANCE.group,
        epoch: INSTANCE.epoch,
        height: 5,
        tag,
        parent: BlockId(Hash([3; 32])),
        proposer: ValidatorIndex(1),
        time_ms: 1_700_000_000_000,
        payload_root: payload.root(),
    };
    Arc::new(Block { header, payload })
}

/// Encodes `value`, and asserts that the bytes decode to the same value.
pub fn wire<T: Wire + PartialEq + Debug>(value: &T) -> Vec<u8> {
    let bytes = value.encode();
    assert_eq!(T::decode(&bytes).as_ref(), Ok(value));
    bytes
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("vectors")
}

/// Compares an engine's vectors with its files, by name. Also fails if a file has no corresponding vector.
pub fn check(engine: &str, vectors: &[(&str, Vec<u8>)]) {
    let file = |name: &str| format!("{engine}-{name}.hex");
    for (name, bytes) in vectors {
        let path = folder().join(file(name));
        let digits: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        append_only::check(&path, &format!("{digits}\n"), append_only::Layout::OneCase);
    }
    let known: BTreeSet<String> = vectors.iter().map(|(name, _)| file(name)).collect();
    for found in std::fs::read_dir(folder()).unwrap() {
        let found = found.unwrap().file_name().into_string().unwrap();
        let (owner, _) = found.split_once('-').expect("files are named <engine>-<name>");
        assert!(ENGINES.contains(&owner), "{found} belongs to no engine");
        assert!(owner != engine || known.contains(&found), "nobody reads {found}");
    }
}

//! Portable proofs and checkpoints, as a light client decodes and verifies them.

use crate::{KIB, MIB, Target, canonical, vectors};
use serde_json::Value;
use std::sync::LazyLock;
use witan_ledger::{
    EpochLink, EpochRecord, PortableEpoch, PortableOutcome, PortableReceipt, PortableSlotProof,
    PortableStateProof,
};
use witan_light::{Checkpoint, Retired, Verifier};
use witan_types::{ChainId, Genesis, GroupId, Hash, SealedBlock, SealedHeader, Wire};

pub(crate) const TARGET: Target =
    Target { name: "proofs", seeds, max_input: 16 * KIB, max_heap: 4 * MIB, parse };

static GENESIS: LazyLock<Genesis> = LazyLock::new(|| {
    serde_json::from_value(documents().first().and_then(|it| it.get("genesis")).cloned().unwrap()).unwrap()
});
static VERIFIER: LazyLock<Verifier> = LazyLock::new(|| Verifier::new(&GENESIS).unwrap());

fn documents() -> Vec<Value> {
    vectors::files("light/vectors", "json").iter().map(|text| serde_json::from_slice(text).unwrap()).collect()
}

fn hex_strings(value: &Value) -> Vec<Vec<u8>> {
    match value {
        Value::String(text) => {
            text.strip_prefix("0x").and_then(|it| hex::decode(it).ok()).into_iter().collect()
        }
        Value::Array(items) => items.iter().flat_map(hex_strings).collect(),
        Value::Object(fields) => fields.values().flat_map(hex_strings).collect(),
        _ => Vec::new(),
    }
}

fn seeds() -> Vec<Vec<u8>> {
    let mut seeds: Vec<_> = documents().iter().flat_map(hex_strings).collect();
    seeds.extend(vectors::of_folder("types/vectors"));
    seeds.extend(EpochRecord::first(&GENESIS, GroupId::ROOT).map(|record| record.encode()));
    seeds
}

fn parse(input: &[u8]) -> bool {
    canonical::<Checkpoint>(input);
    let accepted = [
        is_valid::<SealedHeader, _, _>(input, |verifier, it| verifier.verify_header(it)),
        is_valid::<SealedBlock, _, _>(input, |verifier, it| verifier.verify_block(it)),
        is_valid::<PortableReceipt, _, _>(input, |verifier, it| verifier.verify_receipt(it)),
        is_valid::<PortableStateProof, _, _>(input, |verifier, it| verifier.verify_state(it)),
        is_valid::<PortableStateProof, _, _>(input, |verifier, it| verifier.verify_epoch(it)),
        is_valid::<PortableSlotProof, _, _>(input, |verifier, it| verifier.verify_slot(it)),
        is_valid::<PortableOutcome, _, _>(input, |verifier, it| verifier.verify_outcome(it)),
        is_valid::<EpochLink, _, _>(input, Verifier::learn_root_epoch),
        is_valid::<PortableEpoch, _, _>(input, Verifier::learn_epoch),
        canonical::<EpochRecord>(input).is_some_and(|record| starts_a_verifier(&record)),
    ];
    accepted.contains(&true)
}

/// The checkpoint names the record, because a fuzzer cannot compute its hash.
fn starts_a_verifier(record: &EpochRecord) -> bool {
    let checkpoint = Checkpoint { chain: ChainId(Hash::ZERO), epoch: record.epoch, hash: record.hash() };
    Verifier::from_checkpoint_with(&checkpoint, record, Retired::Listed(Vec::new())).is_ok()
}

fn is_valid<T: Wire, V, E>(input: &[u8], verify: fn(&mut Verifier, &T) -> Result<V, E>) -> bool {
    canonical::<T>(input).is_some_and(|proof| verify(&mut VERIFIER.clone(), &proof).is_ok())
}

//! Seals of shards' epochs that ended before a checkpoint. Each case adds `fields` to the file's checkpoint, and learns the
//! epoch proofs that `learn` names. The checkpoint's epoch has the root group's blocks 21 to 30.

use super::*;
use crate::epochs::{block, record, written_at};
use witan_ledger::{EpochRecord, PortableEpoch};
use witan_light::{Checkpoint, Retired};

const RETIRED: Option<&str> = Some("RETIRED_EPOCH");

/// The first epoch of generation 200,000,000.
const RECOVERED: Epoch = Epoch(200_000_000 << 20);

fn epoch_proofs() -> [(&'static str, PortableEpoch); 7] {
    let closed = EpochRecord { closed: Some((30, block(1, 1, 30).header.id())), ..record(1, 1) };
    [
        ("open", written_at(3, 3, 22, &record(1, 1))),
        ("closed", written_at(23, 3, 27, &closed)),
        ("closedLater", written_at(31, 4, 35, &closed)),
        ("next", written_at(22, 3, 27, &record(1, 2))),
        ("otherShard", written_at(3, 3, 27, &record(2, 1))),
        ("recovered", written_at(22, 3, 27, &EpochRecord { epoch: RECOVERED, ..record(1, 1) })),
        ("third", written_at(22, 3, 27, &record(1, 3))),
    ]
}

fn listed(list: &[(u32, u64)]) -> serde_json::Value {
    let list: Vec<_> =
        list.iter().map(|(group, through)| json!({"group": group, "through": through})).collect();
    json!({"at": {"height": 25}, "retiredEpochs": list})
}

fn header_cases() -> Vec<Case> {
    let case = |name, fields: serde_json::Value, learn: &[&str], sealed: &SealedHeader, refused| Case {
        name,
        about: json!({"is": "header", "fields": fields, "learn": learn}),
        bytes: sealed.encode(),
        refused,
    };
    let (old, new, first) = (block(1, 1, 5), block(1, 2, 31), || listed(&[(1, 1)]));
    let at = |height: u64| json!({"at": {"height": height}});
    vec![
        case("a drained shard, whose record stays open", first(), &["open"], &block(1, 1, 900), RETIRED),
        case("an ended epoch, below its last block", first(), &["closed"], &old, RETIRED),
        case("an ended epoch, at its last block", first(), &["closed"], &block(1, 1, 30), RETIRED),
        case("an ended epoch, with a proof from before its end", first(), &["open"], &old, RETIRED),
        case("an ended epoch that is not learned", first(), &[], &old, RETIRED),
        case("an epoch before the listed one", listed(&[(1, 2)]), &["closed"], &old, RETIRED),
        case("a shard that is listed twice", listed(&[(1, 2), (1, 1)]), &["next"], &new, RETIRED),
        case("the epoch after the listed one", first(), &["closed", "next"], &new, None),
        case("a shard that has never changed", first(), &["otherShard"], &block(2, 1, 1), None),
        case("the old epoch of a change in flight", listed(&[]), &["open", "next"], &old, None),
        case("the new epoch of a change in flight", listed(&[]), &["open", "next"], &new, None),
        case("an ended epoch that the list omits", listed(&[]), &["closed"], &old, None),
        case("no list: closed at the checkpoint's height", at(23), &["closed"], &old, RETIRED),
        case("no list: closed just after that height", at(22), &["closed"], &old, None),
        case("no list: an older proof first", at(25), &["open", "closed"], &old, RETIRED),
        case("no list: an older proof last", at(25), &["closed", "open"], &old, RETIRED),
        case("no list: closed after the checkpoint's epoch", at(40), &["closedLater"], &old, None),
        case("no list: the running epoch", at(25), &["closed", "next"], &new, None),
        case("no list or height: closed in the first proof", json!({}), &["closed"], &old, RETIRED),
        case("no list or height: closed after the first proof", json!({}), &["open", "closed"], &old, None),
    ]
}

fn proof_cases() -> Vec<Case> {
    let case = |name, (is, subject, bytes): &(&str, serde_json::Value, Vec<u8>), retired: u32, refused| {
        Case {
            name,
            about: json!({
                "is": is, "subject": subject, "fields": listed(&[(retired, 1)]), "learn": ["open", "otherShard"],
            }),
            bytes: bytes.clone(),
            refused,
        }
    };
    let (empty, (_, committed)) = (crate::slots::empty_slot(), crate::outcomes::committed());
    let state = ("state", json!("{street}/7"), presence().encode());
    let slot = ("slot", json!(empty), crate::slots::whole(empty, Vec::new()).encode());
    let outcome = ("outcome", json!(committed.receipt.receipt.id.to_string()), committed.encode());
    vec![
        case("a key in a running epoch", &state, 2, None),
        case("a key in a retired epoch", &state, 1, RETIRED),
        case("a slot in a running epoch", &slot, 2, None),
        case("a slot in a retired epoch", &slot, 1, RETIRED),
        case("an outcome in running epochs", &outcome, 3, None),
        case("an outcome with a retired coordinator", &outcome, 1, RETIRED),
        case("an outcome with a retired participant", &outcome, 2, RETIRED),
    ]
}

/// Epoch 1 ends with block 30, and the next known one does not follow it directly.
fn gap_cases() -> Vec<Case> {
    let case = |name, through: u64, sealed: SealedHeader, refused| Case {
        name,
        about: json!({"is": "header", "fields": listed(&[(1, through)]), "learn": ["closed", next_of(&sealed)]}),
        bytes: sealed.encode(),
        refused,
    };
    let recovered = |height| sealed(Header { epoch: RECOVERED, ..block(1, 1, height).header }, hash("state"));
    vec![
        case("a generation's first block", 1, recovered(31), None),
        case("a generation's block at the height of its base", 1, recovered(30), Some("OUTSIDE_EPOCH")),
        case("a generation's retired epoch", RECOVERED.0, recovered(31), RETIRED),
        case("no generation: below the base of a replaced recovery", 1, block(1, 3, 25), None),
    ]
}

fn next_of(sealed: &SealedHeader) -> &'static str {
    if sealed.header.epoch == RECOVERED { "recovered" } else { "third" }
}

fn retired_of(fields: &serde_json::Value) -> Retired {
    let item = |it: &serde_json::Value| {
        (GroupId(it["group"].as_u64().unwrap().try_into().unwrap()), Epoch(it["through"].as_u64().unwrap()))
    };
    match fields["retiredEpochs"].as_array() {
        Some(list) => Retired::Listed(list.iter().map(item).collect()),
        None => Retired::Unlisted(fields["at"]["height"].as_u64()),
    }
}

#[test]
fn the_vectors_of_retired_epochs_are_judged_as_they_say() {
    let (root, proofs) = (record(0, 3), epoch_proofs());
    let checkpoint = Checkpoint { chain: genesis().chain(), epoch: root.epoch, hash: root.hash() };
    let shown = |(name, proof): &(&str, PortableEpoch)| {
        ((*name).to_owned(), json!(format!("0x{}", hex::encode(proof.encode()))))
    };
    let mut more: Map<_, _> = proofs.iter().map(shown).collect();
    more.insert("checkpoint".into(), super::epochs::shown_checkpoint());
    check(
        "retired",
        more,
        &[header_cases(), proof_cases(), gap_cases()].concat(),
        |Case { about, bytes, .. }| {
            let mut verifier =
                Verifier::from_checkpoint_with(&checkpoint, &root, retired_of(&about["fields"])).unwrap();
            for name in about["learn"].as_array().unwrap() {
                let (_, proof) = proofs.iter().find(|(known, _)| name.as_str() == Some(*known)).unwrap();
                verifier.learn_epoch(proof).unwrap();
            }
            match about["is"].as_str().unwrap() {
                "state" => verdict(bytes, |proof| verifier.verify_state(proof)),
                "slot" => verdict(bytes, |proof| verifier.verify_slot(proof)),
                "outcome" => verdict(bytes, |proof| verifier.verify_outcome(proof)),
                _ => verdict(bytes, |header| verifier.verify_header(header)),
            }
        },
    );
}

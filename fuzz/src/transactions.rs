//! Transactions in binary and in JSON. A well-formed one survives the conversion to the other encoding.

use crate::{KIB, MIB, Target, canonical, vectors};
use serde_json::{Map, Value};
use witan_rpc::Encoding;
use witan_rpc::transaction_json::{signed_from_json, signed_to_json, unsigned_from_json};
use witan_types::{Change, Op, Signature, SignedTransaction, Transaction, Wire as _};

pub(crate) const BINARY: Target = Target {
    name: "binary-transactions",
    seeds: || samples().iter().map(SignedTransaction::encode).collect(),
    max_input: 16 * KIB,
    max_heap: 4 * MIB,
    parse: parse_binary,
};

pub(crate) const JSON: Target = Target {
    name: "json-transactions",
    seeds: json_seeds,
    max_input: 16 * KIB,
    max_heap: 4 * MIB,
    parse: parse_json,
};

const ENCODINGS: [Encoding; 3] = [Encoding::Hex, Encoding::Utf8, Encoding::Base64];

/// The transactions among the vectors, and one for each op, change and check among them.
fn samples() -> Vec<SignedTransaction> {
    let vectors = [vectors::of_folder("types/vectors"), vectors::of_list("ledger/vectors.txt")].concat();
    let mut samples: Vec<Transaction> = vectors.iter().filter_map(|it| borsh::from_slice(it).ok()).collect();
    let changes =
        vectors.iter().filter_map(|it| Change::decode(it).ok()).map(|change| Op::Approve { change });
    let ops = vectors.iter().filter_map(|it| borsh::from_slice(it).ok()).chain(changes);
    let first = samples.first().unwrap().clone();
    samples.extend(ops.map(|op| Transaction { checks: Vec::new(), ops: vec![op], ..first.clone() }));
    let checks = vectors.iter().filter_map(|it| borsh::from_slice(it).ok());
    samples.extend(checks.map(|check| Transaction { checks: vec![check], ..first.clone() }));
    samples.retain(|transaction| transaction.check_form().is_ok());
    samples
        .into_iter()
        .map(|transaction| SignedTransaction { transaction, signature: Signature([1; 64]) })
        .collect()
}

fn json_seeds() -> Vec<Vec<u8>> {
    let forms =
        |signed| ENCODINGS.map(|encoding| serde_json::to_vec(&signed_to_json(&signed, encoding)).unwrap());
    samples().into_iter().flat_map(forms).collect()
}

fn parse_binary(input: &[u8]) -> bool {
    canonical::<SignedTransaction>(input).is_some_and(|signed| survives_both_encodings(&signed))
}

fn parse_json(input: &[u8]) -> bool {
    let Ok(json) = serde_json::from_slice::<Map<String, Value>>(input) else { return false };
    let accepted = ENCODINGS.map(|encoding| {
        unsigned_from_json(&json, "unsigned", encoding).ok();
        signed_from_json(&json, "tx", encoding).is_ok_and(|signed| survives_both_encodings(&signed))
    });
    accepted.contains(&true)
}

/// Returns whether the transaction is well-formed.
fn survives_both_encodings(signed: &SignedTransaction) -> bool {
    if signed.transaction.check_form().is_err() {
        return false;
    }
    let bytes = signed.encode();
    assert_eq!((bytes.len(), SignedTransaction::decode(&bytes).as_ref()), (signed.size(), Ok(signed)));
    for encoding in ENCODINGS {
        let json = signed_to_json(signed, encoding);
        assert_eq!(signed_from_json(&json, "tx", encoding).as_ref(), Ok(signed), "{json:?}");
    }
    true
}

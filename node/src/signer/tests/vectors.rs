//! Known answers for `witan-signer/1`.

use crate::fixtures::{check, line};
use crate::signer::wire::{Call, Reply, Report};
use witan_consensus::engine::Unsigned;
use witan_consensus::guard::{Refusal, Request};
use witan_replica::SignerView;
use witan_types::{ChainId, Epoch, GroupId, Hash, PublicKey, Signature};

#[test]
fn calls_and_replies_match_the_vectors() {
    let key = PublicKey([1; 32]);
    let request = Request { key, statement: Unsigned { bytes: vec![2, 3, 4], lock: 5 } };
    let report = Report {
        chain: ChainId(Hash([7; 32])),
        view: SignerView { keys: vec![key], epochs: vec![(key, GroupId(2), Epoch(3))] },
        signed: 4,
        refused: 5,
        clients: vec!["process 6".into()],
    };
    let refusals = [
        Refusal::UnknownKey,
        Refusal::OtherChain,
        Refusal::Unknown,
        Refusal::OldEpoch(Epoch(3)),
        Refusal::Outdated,
        Refusal::Conflict,
    ];
    let lines = [
        line("call-status", &Call::Status),
        line("call-sign", &Call::Sign(vec![request])),
        line("reply-status", &Reply::Status(report)),
        line("reply-signed", &Reply::Signed(vec![Ok(Signature([8; 64]))])),
        line("reply-refused", &Reply::Signed(refusals.map(Err).into())),
    ];
    check("signer.txt", &lines);
}

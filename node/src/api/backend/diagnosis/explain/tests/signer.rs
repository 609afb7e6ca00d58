use super::*;
use crate::health::signer::SignerState;
use witan_consensus::guard::Refusal;
use witan_replica::SignerView;
use witan_types::{Epoch, PublicKey};

const KEY: PublicKey = PublicKey([7; 32]);

fn signer(key: PublicKey, epoch: u64) -> Result<SignerView, String> {
    Ok(SignerView { keys: vec![key], epochs: vec![(key, GroupId(1), Epoch(epoch))] })
}

#[test]
fn a_node_that_cannot_sign_is_not_ready_and_names_the_cause() {
    for (connection, cause) in [
        (Err("connection refused".into()), "its signer is unreachable: connection refused."),
        (signer(PublicKey([8; 32]), 2), "does not hold the validator key 0x0707"),
        (signer(KEY, 3), "in epoch 2 of group 1, because its signer has signed in epoch 3."),
        (signer(KEY, 2), "in epoch 2 of group 1, because its signer has signed other statements in it."),
    ] {
        let unsigned = [0, 1].map(|group| (GroupId(group), Epoch(2), KEY)).to_vec();
        let health = health(&Situation {
            signer: Some(SignerState { connection, refusal: None }),
            unsigned,
            ..mute(&["n0"])
        });
        assert_eq!((health.ready, health.voting, health.warnings), (false, Some(false), vec![]));
        assert_eq!(health.reasons, ["SIGNER_UNAVAILABLE"]);
        assert!(health.details.concat().contains(cause), "{:?}", health.details);
    }
}

#[test]
fn a_refusal_is_a_warning() {
    for (refusal, expected) in
        [(None, vec![]), (Some((GroupId(1), Refusal::Conflict)), vec!["SIGNER_REFUSES"])]
    {
        let health = health(&Situation {
            signer: Some(SignerState { connection: signer(KEY, 2), refusal }),
            ..well()
        });
        assert!(health.ready);
        assert_eq!(health.warnings.iter().map(|it| it.reason.as_str()).collect::<Vec<_>>(), expected);
    }
}

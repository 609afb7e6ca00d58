use super::*;
use crate::{CertificateError, Claims, Committee, FaultModel, QuorumSignatures, SecretKey, ValidatorIndex};

fn key(index: u16) -> SecretKey {
    SecretKey::from_seed(sha256(&[&index.to_le_bytes()]).0).under(Scheme::StandIn)
}

fn committee(size: u16, cache: &VerifiedSignatures) -> Committee {
    let keys = (0..size).map(|index| key(index).public()).collect();
    Committee::new(keys, FaultModel::Byzantine).under(Scheme::StandIn).caching(cache)
}

fn certificate(signers: [u16; 3], message: &[u8]) -> QuorumSignatures {
    QuorumSignatures::collect(signers.map(|index| (ValidatorIndex(index), key(index).sign_bytes(message))))
}

#[test]
fn each_signature_is_verified_once_whichever_certificates_carry_it() {
    let cache = VerifiedSignatures::default();
    let committee = committee(4, &cache);
    assert!(committee.is_signed(ValidatorIndex(0), b"vote", &key(0).sign_bytes(b"vote")));
    for signers in [[0, 1, 2], [0, 1, 2], [1, 2, 3]] {
        assert_eq!(certificate(signers, b"vote").verify(&committee, |_| b"vote".to_vec()), Ok(()));
    }
    assert_eq!(cache.counts(), SignatureCounts { presented: 10, verified: 4 });
}

#[test]
fn a_cached_signature_counts_for_no_other_message_signer_or_scheme() {
    let (committee, signature) = (committee(4, &VerifiedSignatures::default()), key(0).sign_bytes(b"vote"));
    assert!(committee.is_signed(ValidatorIndex(0), b"vote", &signature));
    for _ in 0..2 {
        assert!(!committee.is_signed(ValidatorIndex(0), b"another vote", &signature));
        assert!(!committee.is_signed(ValidatorIndex(1), b"vote", &signature));
        assert!(!committee.is_signed(ValidatorIndex(0), b"vote", &Signature([1; 64])));
        assert!(!committee.clone().under(Scheme::Ed25519).is_signed(ValidatorIndex(0), b"vote", &signature));
    }
}

#[test]
fn a_forgery_among_cached_signatures_names_its_signer() {
    let committee = committee(4, &VerifiedSignatures::default());
    assert_eq!(certificate([0, 1, 2], b"vote").verify(&committee, |_| b"vote".to_vec()), Ok(()));
    let mut forged = certificate([0, 1, 3], b"vote");
    forged.signatures[2] = Signature([1; 64]);
    let verdict = forged.verify(&committee, |_| b"vote".to_vec());
    assert_eq!(verdict, Err(CertificateError::BadSignature(ValidatorIndex(3))));
}

#[test]
fn deferred_signatures_are_cached_only_once_they_are_verified() {
    let (cache, claims) = (VerifiedSignatures::default(), Claims::default());
    let committee = committee(4, &cache);
    assert!(committee.believing(&claims).is_signed(ValidatorIndex(0), b"vote", &Signature([1; 64])));
    assert!(!committee.is_signed(ValidatorIndex(0), b"vote", &Signature([1; 64])));
    assert!(!claims.are_right(Scheme::StandIn));
    assert!(!committee.is_signed(ValidatorIndex(0), b"vote", &Signature([1; 64])));

    let signature = key(0).sign_bytes(b"vote");
    assert!(committee.believing(&claims).is_signed(ValidatorIndex(0), b"vote", &signature));
    assert!(claims.are_right(Scheme::StandIn));
    let before = cache.counts().verified;
    assert!(committee.is_signed(ValidatorIndex(0), b"vote", &signature));
    assert_eq!(cache.counts().verified, before);
}

#[test]
fn a_flood_of_valid_signatures_is_bounded_and_evicts_only_those_of_its_signer() {
    let cache = VerifiedSignatures::default();
    let committee = committee(1_000, &cache);
    let is_signed = |index, message: &[u8]| {
        committee.is_signed(ValidatorIndex(index), message, &key(index).sign_bytes(message))
    };
    assert!(is_signed(0, b"vote") && (0..1_000_u32).all(|number| is_signed(1, &number.to_le_bytes())));
    assert!(is_signed(0, b"vote"));
    assert_eq!(cache.counts().verified, 1_001);
    assert!(cache.lock().signers.get(&key(1).public()).unwrap().iter().all(|it| it.len() <= GENERATION));
    assert!((0..1_000).all(|index| is_signed(index, b"vote")));
    assert!(cache.lock().signers.len() <= MAX_SIGNERS);
}

use super::*;
use proptest::prelude::*;

/// Inputs of up to four blocks. Their lengths vary, because the padding depends on where the last block ends.
fn text() -> impl Strategy<Value = Vec<u8>> {
    proptest::collection::vec(any::<u8>(), 0..250)
}

proptest! {
    #[test]
    fn a_pair_is_hashed_like_its_parts(tag: u8, left: [u8; 32], right: [u8; 32]) {
        let hash = sha256(&[&[tag], &left, &right]);
        prop_assert_eq!(sha256_pair(tag, &Hash(left), &Hash(right)), hash);
        prop_assert_eq!(hash_pair_with_sha2(tag, &Hash(left), &Hash(right)), hash);
    }

    #[test]
    fn ring_and_sha2_give_the_same_hash(parts: Vec<Vec<u8>>) {
        let parts: Vec<&[u8]> = parts.iter().map(Vec::as_slice).collect();
        prop_assert_eq!(hash_with_ring(&parts), hash_with_sha2(&parts));
    }

    #[test]
    fn batch_hashing_matches_single_hashing(texts in proptest::collection::vec(text(), 0..40)) {
        let alone: Vec<Hash> = texts.iter().map(|text| sha256(&[text])).collect();
        prop_assert_eq!(lanes::sha256_in_lanes(&texts), alone.clone());
        prop_assert_eq!(sha256_each(&texts, |text| text), alone);
    }

    #[test]
    fn batch_hashing_of_pairs_matches_single_hashing(pairs: Vec<(u8, [u8; 32], [u8; 32])>) {
        let pairs: Vec<_> = pairs.into_iter().map(|(tag, left, right)| (tag, Hash(left), Hash(right))).collect();
        let alone: Vec<Hash> = pairs.iter().map(|(tag, left, right)| sha256_pair(*tag, left, right)).collect();
        prop_assert_eq!(lanes::sha256_in_lanes(&pairs.iter().map(pair_preimage).collect::<Vec<_>>()), alone.clone());
        prop_assert_eq!(sha256_pairs(&pairs), alone);
    }
}

#[test]
fn parsing_requires_one_0x_prefix_and_64_digits_of_either_case() {
    let digits = "Ab".repeat(32);
    assert_eq!(format!("0x{digits}").parse(), Ok(Hash([0xab; 32])));
    for wrong in
        [digits.clone(), format!("0x0x{digits}"), format!("0x0x{}", &digits[2..]), format!("0x{digits}00")]
    {
        assert_eq!(wrong.parse::<Hash>(), Err(ParseHashError(wrong.clone())), "{wrong}");
    }
}

use super::*;

const ABANDONED: Result<(), &str> = Err("ABANDONED");
const SYNCING: Result<(), &str> = Err("SYNCING");

fn lineage(first: &str, recoveries: &[(Height, &str)]) -> Lineage {
    let recoveries = recoveries.iter().map(|(kept, text)| (*kept, text.parse().unwrap())).collect();
    Lineage { first: first.parse().unwrap(), recoveries }
}

fn network<const N: usize>(groups: [Lineage; N]) -> Lineages {
    Lineages { groups: (0..).map(GroupId).zip(groups).collect(), is_current: true, incarnation: None }
}

fn bookmark(group: u32, height: Height, index: u32, generation: &str) -> Bookmark {
    Bookmark { group: GroupId(group), height, index, generation: generation.parse().ok() }
}

fn check(network: &Lineages, bookmark: Bookmark) -> Result<(), &'static str> {
    network.check_all(&[bookmark]).map_err(|error| error.reason())
}

#[test]
fn a_position_survives_exactly_if_every_block_that_it_read_is_kept() {
    let network = network([lineage("0", &[]), lineage("0", &[(20, "5-a"), (30, "6-b"), (30, "7-c")])]);
    for (height, index, generation, expected) in [
        (21, 0, "0", Ok(())),
        (20, 9, "0", Ok(())),
        (21, 1, "0", ABANDONED),
        (22, 0, "0", ABANDONED),
        (22, 0, "", Ok(())),
        (31, 0, "5-a", Ok(())),
        (32, 0, "5-a", ABANDONED),
        (32, 0, "6-b", ABANDONED),
        (32, 0, "7-c", Ok(())),
        (32, 0, "8-d", SYNCING),
        (3, u32::MAX, "0", ABANDONED),
        (3, u32::MAX, "7-c", Ok(())),
    ] {
        let position = bookmark(1, height, index, generation);
        assert_eq!(check(&network, position), expected, "{position:?}");
    }
}

#[test]
fn a_second_recovery_from_one_snapshot_abandons_the_generation_of_the_first() {
    let restored = |root: &[(Height, &str)]| network([lineage("0", root), lineage("0", &[])]);
    let at = |generation: &str| bookmark(1, 40, 0, generation);
    assert_eq!(check(&restored(&[]), at("5-a")), SYNCING);
    for (generation, expected) in [("0-a", ABANDONED), ("5-a", ABANDONED), ("6-c", SYNCING), ("7-d", SYNCING)]
    {
        assert_eq!(check(&restored(&[(9, "6-b")]), at(generation)), expected, "{generation}");
    }
    let unnumbered = restored(&[(9, "0-b")]);
    assert_eq!(check(&unnumbered, at("0-a")), ABANDONED);
    assert_eq!(check(&Lineages { is_current: false, ..unnumbered }, at("0-a")), SYNCING);
}

#[test]
fn a_shard_of_the_lost_part_is_abandoned_even_if_its_id_is_reused() {
    let network = network([lineage("0", &[(9, "6-b")]), lineage("6-b", &[])]);
    assert_eq!(check(&network, bookmark(1, 5, 0, "0")), ABANDONED);
    assert_eq!(check(&network, bookmark(1, 5, 0, "6-b")), Ok(()));
    let (future, lost) = (bookmark(2, 5, 0, "6-b"), bookmark(3, 5, 0, "0"));
    assert_eq!(check(&network, future), SYNCING);
    assert_eq!(network.check_all(&[future, lost]), Err(RpcError::Abandoned { group: GroupId(3) }));
}

#[test]
fn a_position_of_another_incarnation_is_abandoned_at_any_height_and_in_any_group() {
    let by_hand = network([lineage("0", &[(9, "5-a")])]);
    let local = Lineages { incarnation: "000000000000001f".parse().ok(), ..by_hand.clone() };
    let own = local.bookmark(bookmark(0, 20, 0, "").position());
    assert_eq!(own.generation.unwrap().to_string(), "5-000000000000000a@000000000000001f");
    for (group, height, generation, expected) in [
        (0, 20, "5-a@000000000000001f", Ok(())),
        (0, 20, "5-a", Ok(())),
        (0, 20, "0@000000000000001f", ABANDONED),
        (0, 20, "6-b@000000000000001f", SYNCING),
        (0, 1, "0@000000000000002e", ABANDONED),
        (0, 20, "6-b@000000000000002e", ABANDONED),
        (7, 20, "5-a@000000000000002e", ABANDONED),
    ] {
        assert_eq!(check(&local, bookmark(group, height, 0, generation)), expected, "{generation}");
    }
    assert_eq!(check(&by_hand, own), Ok(()));
    assert!(
        ["0@", "0@1f", "0@0000000000000000", "0@x"].iter().all(|text| text.parse::<Generation>().is_err())
    );
}

#[test]
fn an_open_subscription_keeps_the_blocks_up_to_the_first_recovery_that_it_has_not_seen() {
    let network = network([lineage("0", &[(9, "5-a")])]);
    let kept = |latest: Lineage| network.kept(GroupId::ROOT, Some(&latest));
    assert_eq!(kept(lineage("0", &[(9, "5-a")])), Some(Height::MAX));
    assert_eq!(kept(lineage("0", &[(9, "5-a"), (20, "6-b"), (30, "7-c")])), Some(20));
    assert_eq!(kept(lineage("0", &[(12, "6-b")])), Some(9));
    assert_eq!(kept(lineage("6-b", &[])), None);
    assert_eq!(network.kept(GroupId::ROOT, None), None);
}

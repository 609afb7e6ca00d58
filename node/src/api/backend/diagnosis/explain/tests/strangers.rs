//! Peers on other chains, and nodes that find no peer on their own chain.

use super::*;

#[test]
fn a_genesis_mismatch_is_attributed_to_the_outlier() {
    let strangers = |gone: &[&str], met: &[&str]| {
        let strangers = met.iter().map(|name| stranger(name)).collect();
        Situation { strangers, ..missing(gone) }
    };
    check([
        (
            strangers(&["n3"], &["n3"]),
            true,
            &["WRONG_GENESIS"],
            "n3 (0x1234… at 127.0.0.1:27030) has a different genesis from n0, so they refuse to connect: it \
             uses chain 0xbbbb… instead of 0xaaaa…. Stop n3, copy n0's genesis.json into its home",
        ),
        (
            strangers(&["n1", "n2", "n3"], &["n1", "n2", "n3"]),
            false,
            &["WRONG_GENESIS", "NO_QUORUM"],
            "n0 has a different genesis from n1, n2 and n3, so they refuse to connect: its chain is \
             0xaaaa…, and theirs is 0xbbbb…. Stop n0, copy their genesis.json into its home",
        ),
        (
            strangers(&["n1", "n2", "n3"], &["n3"]),
            false,
            &["NO_QUORUM", "WRONG_GENESIS"],
            "n1 and n2 can't be reached from n0, and n3 has a different genesis from n0, so groups 0 and 1 \
             have only 1 of the 3 validators",
        ),
    ]);
    let two = explain(&strangers(&["n1", "n2", "n3"], &["n3"])).findings.pop().unwrap();
    assert!(
        two.fix.starts_with("Compare the genesis.json of n0 and n3 with"),
        "no chain has a quorum: {}",
        two.fix
    );
    let findings = explain(&strangers(&["n1", "n2", "n3"], &["n1", "n2"])).findings;
    let quorum = findings.iter().find(|finding| finding.reason == "NO_QUORUM").unwrap();
    assert!(quorum.fix.starts_with("Start n3 "), "those of another chain run: {}", quorum.fix);
    assert!(quorum.fix.contains("Give n0, n1 and n2 the same genesis"), "{}", quorum.fix);
}

#[test]
fn non_validators_of_other_chains_are_reported_last_and_together() {
    let passing = |name: &str| Stranger { validator: false, ..stranger(name) };
    let situation = Situation { strangers: ["0x77…", "0x88…"].map(passing).to_vec(), ..missing(&["n1"]) };
    let findings = explain(&situation).findings;
    let texts: Vec<&str> = findings.iter().map(|it| it.text.as_str()).collect();
    assert!(texts[0].starts_with("n1 can't be reached"), "{texts:?}");
    assert_eq!(texts[1..], ["0x77… and 0x88… have a different genesis from n0, and are refused."]);
}

/// The situation of a follower, with the given nodes unreachable.
pub(super) fn follower(gone: &[&str]) -> Situation {
    let mut follower = Situation { node: "f".into(), ..missing(gone) };
    let members = follower.groups.iter_mut().flat_map(|group| &mut group.members);
    members.for_each(|member| member.is_me = false);
    follower
}

#[test]
fn a_follower_relies_on_the_validators_it_reaches_or_suggests_checking_its_peers() {
    let mut told = follower(&["n1", "n2", "n3"]);
    told.groups.iter_mut().for_each(|group| group.quorum_reported = true);
    let apart = RemoteGroup { group: GroupId(2), members: members(&ALL), quorum: 3, has_views: false };
    check([
        (
            told,
            true,
            &[],
            "f is healthy: group 1 (hotstuff) idle at block 12, led by n2 in view 14, reaching n0, which \
             report that a quorum is available.",
        ),
        (
            Situation { elsewhere: vec![apart], ..follower(&ALL) },
            false,
            &["NO_QUORUM"],
            "f can't reach any validator, so the status of its groups is unknown. Check `peers` under [p2p] \
             in f's config.toml",
        ),
    ]);
}

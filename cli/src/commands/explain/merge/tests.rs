use super::*;
use witan_rpc::ExplainedGroup;
use witan_types::EngineKind;

const ALL: [&str; 4] = ["n0", "n1", "n2", "n3"];

fn groups() -> Vec<GroupFacts> {
    let members: Vec<String> = ALL.iter().map(|name| (*name).to_owned()).collect();
    [0, 1].map(|group| GroupFacts { group: GroupId(group), members: members.clone(), quorum: 3 }).to_vec()
}

fn finding(reason: &str, nodes: &[&str], text: &str) -> Finding {
    let nodes = nodes.iter().map(|name| (*name).to_owned()).collect();
    Finding { reason: reason.into(), group: None, nodes, text: text.into(), fix: "Do this.".into() }
}

/// A node that reaches all but these, and finds that.
fn answer(name: &str, missing: &[&str], findings: Vec<Finding>) -> Answer {
    let missing: Vec<String> = missing.iter().map(|name| (*name).to_owned()).collect();
    let group = ExplainedGroup {
        group: GroupId(1),
        engine: EngineKind::HotStuff,
        height: 12,
        sealed_height: 12,
        leader: Some("n2".into()),
        view: 14,
        next_timeout_ms: None,
        reached: 4 - missing.len(),
        quorum: 3,
        progressing: missing.len() < 2,
        missing,
    };
    let (progressing, ready) = (group.progressing, group.progressing);
    let explanation =
        Explanation { summary: String::new(), progressing, ready, findings, groups: vec![group] };
    Answer::new(name.into(), true, Some(explanation), None)
}

fn silent(name: &str, runs: bool) -> Answer {
    Answer::new(name.into(), runs, None, None)
}

/// One that ended by itself.
fn failed(name: &str, error: &str) -> Answer {
    Answer::new(name.into(), false, None, Some(error.into()))
}

fn said(answers: &[Answer]) -> String {
    summary(Path::new(".witan/local"), &groups(), answers)
}

#[test]
fn a_network_that_is_well_says_what_it_does() {
    let answers = ALL.map(|name| answer(name, &[], Vec::new()));
    assert_eq!(
        said(&answers),
        "No problems found on n0, n1, n2 and n3. Group 1 (hotstuff) is at block 12, led by n2."
    );
}

#[test]
fn nodes_that_do_not_answer_come_first_with_what_they_cost_and_how_to_start_them() {
    let told = || vec![finding("NO_QUORUM", &["n2", "n3"], "n2 and n3 can't be reached from n0.")];
    let answers = [
        answer("n0", &["n2", "n3"], told()),
        answer("n1", &["n2", "n3"], told()),
        silent("n2", false),
        silent("n3", true),
    ];
    assert_eq!(
        said(&answers),
        "n2 and n3 are not responding, so groups 0 and 1 have only 2 of the 3 votes they need and produce \
         no blocks. n2 is not running: run `witan testnet start n2`. n3 is running but unresponsive: see \
         `witan testnet logs n3`. Group 1 (hotstuff) is at block 12, led by n2."
    );
    let one = [
        answer("n0", &["n3"], Vec::new()),
        answer("n1", &["n3"], Vec::new()),
        answer("n2", &["n3"], Vec::new()),
        silent("n3", false),
    ];
    assert!(
        said(&one).starts_with(
            "n3 is not responding; every group still has a quorum, but one more failure would halt a group. \
             n3 is not running: run `witan testnet start n3`."
        ),
        "{}",
        said(&one)
    );
}

#[test]
fn a_network_none_of_which_runs_is_explained_too() {
    let answers = ALL.map(|name| silent(name, false));
    assert_eq!(
        said(&answers),
        "n0, n1, n2 and n3: not running. Run `witan testnet up` to start the network with its existing keys \
         and data."
    );
    let hung = [silent("n0", true), silent("n1", false)];
    assert_eq!(said(&hung), "No response from n0 and n1 (still running: n0): see `witan testnet logs`.");
    let of_another = summary(Path::new(".witan/two"), &groups(), &hung);
    assert!(of_another.ends_with("see `witan testnet logs --name two`."), "{of_another}");
}

#[test]
fn a_node_that_ended_by_itself_says_why() {
    let mut answers = ALL.map(|name| answer(name, &["n3"], Vec::new()));
    answers[3] = failed("n3", "the ledger is corrupt; move data/ledger away");
    let told = said(&answers);
    let why = "n3 exited with an error: the ledger is corrupt; move data/ledger away. n3 is not running: run `witan \
     testnet start n3` after fixing the error.";
    assert!(told.contains(why), "{told}");
    let all = ALL.map(|name| failed(name, "the disk is full."));
    assert!(said(&all).ends_with("n3 exited with an error: the disk is full."), "{}", said(&all));
}

#[test]
fn nodes_that_answer_and_do_not_reach_each_other_are_a_partition_told_once() {
    let lone = vec![finding("NO_QUORUM", &["n0", "n1", "n2"], "n0, n1 and n2 can't be reached from n3.")];
    let down = || vec![finding("VALIDATOR_DOWN", &["n3"], "n3 can't be reached.")];
    let answers = [
        answer("n0", &["n3"], down()),
        answer("n1", &["n3"], down()),
        answer("n2", &["n3"], down()),
        answer("n3", &["n0", "n1", "n2"], lone),
    ];
    let text = said(&answers);
    assert!(
        text.starts_with(
            "n3 responds but can't reach n0, n1 and n2, although those nodes respond too: the network"
        ),
        "{text}"
    );
    assert!(!text.contains("can't be reached"), "said before: {text}");
}

#[test]
fn what_several_nodes_find_is_told_once_and_a_stray_node_is_no_partition() {
    let skew = || finding("CLOCK_SKEW", &["n1"], "n1's clock is 5.0 s ahead.");
    let stray = || finding("WRONG_GENESIS", &["n3"], "n3 runs another genesis.");
    let answers = [
        answer("n0", &["n3"], vec![skew(), stray()]),
        answer("n1", &["n3"], vec![skew(), stray()]),
        answer(
            "n3",
            &["n0", "n1"],
            vec![stray(), finding("NO_QUORUM", &["n0", "n1"], "n0 and n1 can't be reached from n3.")],
        ),
    ];
    let text = said(&answers);
    assert!(
        text.starts_with("n1's clock is 5.0 s ahead. Do this. n3 runs another genesis. Do this. Group 1"),
        "{text}"
    );
    let many = (0..7).map(|number| finding(&format!("R{number}"), &["n0"], "Oh.")).collect();
    assert!(said(&[answer("n0", &[], many)]).contains("2 more findings: see --json."));
}

/// The same, known by its address alone.
fn at(address: &str, why: &str) -> Answer {
    Answer::new(address.into(), false, None, Some(why.into()))
}

#[test]
fn nodes_named_by_address_are_told_of_together() {
    let [here, elsewhere] = [1, 2].map(|byte| ChainId(witan_types::Hash([byte; 32])));
    let well = |name| answer(name, &[], Vec::new()).of_chain(here);
    assert_eq!(
        of_named(&[well("n0"), well("n1")]),
        "No problems found on n0 and n1. Group 1 (hotstuff) is at block 12, led by n2."
    );
    let without = |name: &str, reason: &str| {
        let told = finding(reason, &["n3"], &format!("n3 can't be reached from {name}."));
        answer(name, &["n3"], vec![told]).of_chain(here)
    };
    let text = of_named(&[
        without("n0", "DEAD_LEADER"),
        without("n1", "VALIDATOR_DOWN"),
        at("http://10.0.0.3:27001", "refused"),
    ]);
    assert_eq!(
        text,
        "http://10.0.0.3:27001 did not respond: refused. n3 can't be reached from n0. Do this. Group 1 (hotstuff) is at block 12, \
         led by n2."
    );
    let two = of_named(&[well("n0"), answer("n0", &[], Vec::new()).of_chain(elsewhere)]);
    assert_eq!(two.matches("No problems found on n0.").count(), 2, "{two}");
    assert!(
        two.starts_with(&format!("Chain {here}: No problems"))
            && two.contains(&format!("Chain {elsewhere}: "))
    );
}

#[test]
fn one_node_speaks_for_itself() {
    let mut only = answer("n0", &[], Vec::new());
    only.explanation.as_mut().unwrap().summary = "n0 is healthy.".into();
    assert_eq!(of_named(&[only]), "n0 is healthy.");
}

#[test]
fn a_forked_group_is_told_of_once_with_what_to_do() {
    let of_group = |reason: &str, node: &str, text: &str| Finding {
        group: Some(GroupId(1)),
        ..finding(reason, &[node], text)
    };
    let forked = |name: &str| answer(name, &[], vec![of_group("FORKED", name, &format!("{name} stands."))]);
    let answers = [
        answer("n0", &[], vec![of_group("NO_PROGRESS", "n2", "n2 leads and nothing comes.")]),
        forked("n1"),
        forked("n2"),
    ];
    assert!(said(&answers).starts_with("n1 stands. n2 stands. Do this. Group 1"), "{}", said(&answers));
}

#[test]
fn who_answers_without_voting_is_no_vote_that_is_left() {
    let idle = || vec![finding("NOT_VOTING", &["n2"], "n2 is up and does not vote.")];
    let answers = [
        answer("n0", &["n2", "n3"], Vec::new()),
        answer("n1", &["n2", "n3"], Vec::new()),
        answer("n2", &["n3"], idle()),
        silent("n3", false),
    ];
    let told = said(&answers);
    let expected =
        "n3 is not responding, so group 1 has only 2 of the 3 votes it needs and produces no blocks.";
    assert!(told.starts_with(expected), "{told}");
}

#[test]
fn a_validator_that_does_not_vote_gives_the_cause_itself() {
    let hearsay = || vec![finding("NOT_VOTING", &["n3"], "n3 is running but not voting.")];
    let mut answers = ALL.map(|name| answer(name, &["n3"], hearsay()));
    answers[3] =
        answer("n3", &[], vec![finding("NOT_VOTING", &["n3"], "n3 does not vote: it lacks records.")]);
    let told = said(&answers);
    assert!(told.starts_with("n3 does not vote: it lacks records. Do this. Group 1"), "{told}");
    let told = said(&answers[..3]);
    assert!(told.starts_with("n3 is running but not voting."), "{told}");
}

#[test]
fn missing_signers_are_told_first_and_not_as_a_partition() {
    let stalled = || finding("NO_QUORUM", &["n2", "n3"], "No quorum.");
    let mut answers = ALL.map(|name| answer(name, &["n2", "n3"], vec![stalled()]));
    for (index, name) in [(2, "n2"), (3, "n3")] {
        let unsigned = finding("SIGNER_UNAVAILABLE", &[name], &format!("{name} cannot sign."));
        answers[index] = answer(name, &["n2", "n3"], vec![unsigned, stalled()]);
    }
    let told = said(&answers);
    assert!(
        told.starts_with("n2 cannot sign. n3 cannot sign. Do this. No quorum. Do this. Group 1"),
        "{told}"
    );
}

#[test]
fn a_refusal_hides_a_partition_only_in_its_own_group() {
    let told = |group| {
        let mut answers = ALL.map(|name| answer(name, &["n3"], Vec::new()));
        let refusal = finding("SIGNER_UNAVAILABLE", &["n3"], "n3 cannot sign.");
        answers[3] = answer("n3", &[], vec![Finding { group: Some(GroupId(group)), ..refusal }]);
        said(&answers)
    };
    assert!(!told(1).contains("partitioned") && told(2).contains("partitioned"), "{}\n{}", told(1), told(2));
}

#[test]
fn a_removed_node_is_not_reported_as_a_partition() {
    let mut answers = ALL.map(|name| answer(name, &[], Vec::new()));
    answers[0] = answer("n0", &ALL[1..], vec![finding("NO_QUORUM", &["n0"], "n0 was removed.")]);
    assert!(said(&answers).starts_with("n0 was removed. Do this. Group 1"), "{}", said(&answers));
}

#[test]
fn a_restored_network_gets_each_cause_and_one_remedy() {
    let answers = ALL.map(|name| {
        let others: Vec<&str> = ALL.into_iter().filter(|other| *other != name).collect();
        let lost = finding("NOT_VOTING", &[name], &format!("{name} is lost."));
        answer(name, &others, vec![finding("NO_QUORUM", &others, "No quorum."), lost])
    });
    let expected = "No quorum. Do this. n0 is lost. n1 is lost. n2 is lost. n3 is lost. Do this. Group 1";
    assert!(said(&answers).starts_with(expected), "{}", said(&answers));
}

#[test]
fn a_follower_with_one_peer_is_not_a_partition() {
    let mut answers = ALL.map(|name| answer(name, &[], Vec::new())).to_vec();
    answers.push(answer("n4", &ALL[1..], Vec::new()));
    let group = &mut answers[4].explanation.as_mut().unwrap().groups[0];
    (group.view, group.leader, group.progressing) = (0, None, true);
    assert!(said(&answers).starts_with("No problems found"), "{}", said(&answers));
}

#[test]
fn a_lost_quorum_is_reported_once_and_not_blamed_on_a_follower() {
    let lost = |name, other| {
        let findings =
            vec![finding("NO_QUORUM", &[other, "n2"], "No quorum."), finding("NOT_VOTING", &[name], "Lost.")];
        answer(name, &[other, "n2"], findings)
    };
    let refused = answer("n2", &["n0", "n1"], vec![finding("NO_QUORUM", &["n2"], "Refused.")]);
    let text = said(&[lost("n0", "n1"), lost("n1", "n0"), refused, silent("n4", false)]);
    assert!(text.starts_with("n4 is not responding. ") && text.contains("Refused."), "{text}");
    assert_eq!(text.matches("No quorum.").count(), 1, "{text}");
}

#[tokio::test]
async fn a_pending_change_of_members_does_not_hide_a_lost_quorum() {
    let facts = |members: &[&str], quorum| GroupFacts {
        group: GroupId(1),
        members: members.iter().map(|it| (*it).to_owned()).collect(),
        quorum,
    };
    // n0 does not miss n3 yet, and n1 is better connected but in an earlier epoch.
    let mut answers = vec![answer("n0", &["n2"], Vec::new()), answer("n1", &[], Vec::new())];
    answers[1].explanation.as_mut().unwrap().groups[0].sealed_height = 3;
    answers.extend([silent("n2", false), silent("n3", true), silent("n4", false)]);
    let ask =
        |index, _| std::future::ready(Some(if index == 0 { facts(&ALL, 3) } else { facts(&["n1"], 1) }));
    for wanted in
        [facts(&["n0"], 1), facts(&["n0", "n1", "n2", "n3", "n4"], 3), facts(&["n0", "n1", "n2", "n5"], 3)]
    {
        let running = running_members(wanted, &answers, ask).await;
        let said = summary(Path::new(".witan/local"), &[running], &answers);
        assert!(said.contains("so group 1 has only 2 of the 3 votes it needs"), "{said}");
    }
}

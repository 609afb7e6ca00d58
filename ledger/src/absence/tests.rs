//! Every combination of findings from two groups of four, each with one Byzantine member. Searches of real ledgers are
//! tested with the slot moves.

mod ledgers;

use super::Finding::{Absent, Expired, Inconclusive, Pruned, Recorded};
use super::*;

const ANY: [Finding; 5] = [Recorded, Expired, Absent, Pruned(7), Inconclusive];

/// The groups whose honest members each report one of `honest`, with at least `responding` of them heard.
fn groups(honest: &[Finding], responding: usize) -> Vec<Findings> {
    let mut lists: Vec<Vec<Finding>> = ANY.iter().map(|lie| vec![*lie]).chain([Vec::new()]).collect();
    let mut all = Vec::new();
    for heard in 0..=3 {
        if heard >= responding {
            all.extend(lists.iter().map(|list| Findings { list: list.clone(), needed: 2 }));
        }
        lists = lists
            .iter()
            .flat_map(|list| honest.iter().map(move |it| [list.as_slice(), &[*it]].concat()))
            .collect();
    }
    all
}

fn for_each_pair(ones: &[Findings], others: &[Findings], is_right: fn(Verdict) -> bool) {
    for one in ones {
        for other in others {
            for pair in [[one.clone(), other.clone()], [other.clone(), one.clone()]] {
                assert!(is_right(decide(&pair)), "{pair:?}");
            }
        }
    }
}

#[test]
fn a_transaction_that_ran_or_may_run_is_never_denied() {
    let coordinator = groups(&[Recorded, Pruned(7), Inconclusive], 0);
    let other_owner = groups(&[Absent, Pruned(7), Inconclusive], 0);
    for_each_pair(&coordinator, &other_owner, |verdict| verdict != Verdict::NeverRan);
    assert_eq!(decide(&[]), Verdict::Unknown);
}

#[test]
fn a_byzantine_member_cannot_block_a_verdict() {
    let (absent, unsure) = (groups(&[Absent, Expired], 2), groups(&[Pruned(7), Inconclusive], 0));
    for_each_pair(&absent, &absent, |verdict| verdict == Verdict::NeverRan);
    for_each_pair(&groups(&[Expired], 2), &unsure, |verdict| verdict == Verdict::NeverRan);
    for_each_pair(&groups(&[Pruned(7)], 2), &groups(&[Absent], 2), |verdict| verdict == Verdict::Pruned(7));
}

#[test]
fn a_lagging_or_silent_group_is_worth_asking_again() {
    let others = groups(&[Absent, Pruned(7), Inconclusive], 0);
    for_each_pair(&groups(&[Inconclusive], 0), &others, |verdict| verdict == Verdict::Unknown);
}

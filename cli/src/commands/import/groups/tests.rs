//! Groups hold every record once, in order, within the bounds of a transaction.

use super::super::records::Reason;
use super::*;
use proptest::prelude::*;
use witan_types::transaction::{MAX_OPS, MAX_TRANSACTION_BYTES, MAX_VALUE_BYTES};

fn group_all(lines: Vec<Line>) -> (Vec<Group>, Vec<Rejection>) {
    let mut source = lines.into_iter();
    let mut groups = Groups::new(|| Ok(source.next()), Box::new(home));
    let (mut made, mut rejected) = (Vec::new(), Vec::new());
    while let Some(step) = groups.next_step().unwrap() {
        match step {
            Step::Group(group) => made.push(group),
            Step::Rejected(rejection) => rejected.push(rejection),
        }
    }
    (made, rejected)
}

/// Three parts of a network, by the first letter of a key.
fn home(key: &[u8]) -> GroupId {
    GroupId(key.first().map_or(0, |letter| u32::from(letter % 3)))
}

fn line(number: u64, value_bytes: usize, good: bool) -> Line {
    if good {
        // Some keys come again.
        let key = (number % 150).to_string().into_bytes();
        Ok(Record { id: number, line: number, key, value: vec![b'v'; value_bytes] })
    } else {
        Err(Rejection { line: number, reason: Reason::BadJson, detail: String::new() })
    }
}

proptest! {
    #[test]
    fn no_record_is_lost_or_doubled_and_every_bound_holds(
        shape in proptest::collection::vec(
            (prop_oneof![4 => 0..1_000_usize, 1 => 0..=MAX_VALUE_BYTES], proptest::bool::weighted(0.9)),
            0..300,
        ),
    ) {
        let lines: Vec<Line> =
            shape.iter().zip(1..).map(|((bytes, good), number)| line(number, *bytes, *good)).collect();
        let (groups, rejected) = group_all(lines.clone());

        let mut grouped: Vec<Record> = groups.iter().flat_map(|group| group.records.clone()).collect();
        let part = |records: &[Record]| records.iter().filter(|it| home(&it.key).0 == 1).cloned().collect::<Vec<_>>();
        let in_order = part(&grouped);
        grouped.sort_by_key(|record| record.line);
        prop_assert_eq!(in_order, part(&grouped), "each part of the network has its records in order");
        let good: Vec<Record> = lines.iter().filter_map(|line| line.clone().ok()).collect();
        let bad: Vec<Rejection> = lines.iter().filter_map(|line| line.clone().err()).collect();
        prop_assert_eq!(grouped, good);
        prop_assert_eq!(rejected, bad);
        for group in &groups {
            let bytes: usize = group.records.iter().map(Record::op_bytes).sum();
            prop_assert!(group.keys().all(|key| home(key) == group.home));
            prop_assert!((1..=MAX_GROUP_KEYS).contains(&group.ops().len()));
            prop_assert!(bytes <= MAX_GROUP_BYTES || group.records.len() == 1);
            prop_assert!(bytes + 1024 <= MAX_TRANSACTION_BYTES && group.ops().len() <= MAX_OPS);
        }
        prop_assert_eq!(group_all(lines).0, groups, "the same file makes the same groups");
    }

    #[test]
    fn halves_hold_the_whole_and_end_at_single_records(count in 1..200_u64) {
        let records = (1..=count).map(|number| line(number, 1, true).unwrap()).collect();
        let whole = Group { home: GroupId(1), records };
        let mut parts = vec![whole];
        let mut singles = Vec::new();
        while let Some(part) = parts.pop() {
            if part.records.len() == 1 {
                singles.push(part.span().first);
            } else {
                let (first, second) = part.halves();
                parts.extend([second, first]);
            }
        }
        prop_assert_eq!(singles, (1..=count).collect::<Vec<_>>());
    }
}

#[test]
fn keys_of_all_parts_in_turn_fill_as_few_groups_as_those_of_one() {
    let lines = (1..=1_920).map(|line| {
        Ok(Record { id: line, line, key: format!("{}{line}", line % 3).into(), value: vec![b'v'] })
    });
    let (groups, _) = group_all(lines.collect());
    assert_eq!(groups.len(), 1_920 / MAX_GROUP_KEYS);
}

#[test]
fn of_the_records_of_a_key_a_transaction_writes_the_last() {
    let lines = (1..=3_000_u64).map(|line| {
        let (key, value) = (format!("a{}", line % 10).into(), line.to_string().into_bytes());
        Ok(Record { id: line, line, key, value })
    });
    let (groups, _) = group_all(lines.collect());
    assert!(groups.len() <= 2, "{} groups", groups.len());
    let written: Vec<Op> = groups.last().unwrap().ops();
    let last = (2_991..=3_000_u64).map(|line| Op::Put {
        key: format!("a{}", line % 10).as_str().into(),
        value: line.to_string().into_bytes(),
    });
    assert_eq!(written, last.collect::<Vec<_>>());
}

use super::*;

#[test]
fn a_group_is_complete_only_from_its_first_block_to_a_known_end() {
    let range = |group, (first, last)| BlockRange { group: GroupId(group), first, last };
    for (retired, end, held, complete, text) in [
        (false, Some(9), vec![(1, 4), (5, 9)], true, "group 2 has blocks 1..9 of 9"),
        (false, Some(9), vec![(1, 8)], false, "group 2 has blocks 1..8 of 9"),
        (false, Some(9), vec![(2, 9)], false, "group 2 has blocks 2..9 of 9"),
        (false, Some(9), vec![], false, "group 2 has no blocks"),
        (false, Some(0), vec![], true, "group 2 has no blocks"),
        (true, Some(8), vec![(1, 9)], true, "retired shard 2 has blocks 1..9 of 9"),
        (true, Some(8), vec![(2, 9)], false, "retired shard 2 has blocks 2..9 of 9"),
        (true, None, vec![(1, 7)], false, "retired shard 2 has blocks 1..7, without a proven end"),
        (true, None, vec![], false, "retired shard 2 has no blocks"),
    ] {
        let own = held.into_iter().map(|heights| range(2, heights));
        let ranges: Vec<_> = [range(1, (1, 20))].into_iter().chain(own).chain([range(3, (1, 20))]).collect();
        let coverage = Coverage::of(GroupId(2), retired, end, &ranges);
        assert_eq!((coverage.complete, coverage.to_string().as_str()), (complete, text));
    }
}

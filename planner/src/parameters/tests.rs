use super::*;

#[test]
fn the_defaults_work_at_every_block_time_that_they_allow() {
    for block_time_ms in 0..=500 {
        assert_eq!(unworkable(&Parameters { block_time_ms, ..Parameters::default() }), [], "{block_time_ms}");
    }
}

#[test]
fn scaled_parameters_work_except_for_moves_under_very_slow_blocks() {
    for block_time_ms in (0..=900_000).step_by(50) {
        let parameters = Parameters::for_block_time(block_time_ms);
        let expected = (block_time_ms > 7_950).then_some(Unworkable::Moves { most_ms: 7_950 });
        assert_eq!(parameters.check(), Ok(()));
        assert_eq!(unworkable(&parameters), expected.as_slice(), "{block_time_ms}");
    }
}

#[test]
fn each_problem_names_a_value_that_ends_it() {
    type Set = fn(&mut Parameters, u64);
    let slow = Parameters { read_timeout_ms: 12_100, ..Parameters::for_block_time(6_000) };
    let hasty = Parameters { base_timeout_ms: 10, ..Parameters::default() };
    let cases: [(&Parameters, Set, u64, u64, Unworkable); 5] = [
        (&hasty, |it, ms| it.max_timeout_ms = ms, 50, 49, Unworkable::ViewTimeout { least_ms: 50 }),
        (
            &slow,
            |it, ms| it.prepare_timeout_ms = ms,
            12_100,
            12_099,
            Unworkable::PrepareTimeout { least_ms: 12_100 },
        ),
        (
            &Parameters { prepare_timeout_ms: 30_000, ..slow },
            |it, ms| it.read_timeout_ms = ms,
            12_100,
            1_000,
            Unworkable::ReadTimeout { least_ms: 12_100 },
        ),
        (
            &slow,
            |it, ms| it.max_tx_lifetime_ms = ms,
            36_300,
            36_299,
            Unworkable::Lifetime { least_ms: 36_300 },
        ),
        (&hasty, |it, ms| it.max_drift_ms = ms, 60_000, 60_001, Unworkable::Drift { most_ms: 60_000 }),
    ];
    for (parameters, set, right, wrong, problem) in cases {
        let with = |ms| {
            let mut parameters = parameters.clone();
            set(&mut parameters, ms);
            unworkable(&parameters)
        };
        assert_eq!((with(right), with(wrong)), (vec![], vec![problem]));
    }
}

#[test]
fn a_short_read_timeout_works_if_it_has_time_to_double() {
    let parameters = Parameters { read_timeout_ms: 1_000, ..Parameters::for_block_time(6_000) };
    assert_eq!(unworkable(&parameters), []);
}

#[test]
fn extreme_values_are_judged_without_overflow() {
    for (block_time_ms, read_timeout_ms) in [(0, 0), (u64::MAX, 0), (0, u64::MAX)] {
        let usual = Parameters { prepare_timeout_ms: u64::MAX, ..Parameters::default() };
        let problems = unworkable(&Parameters { block_time_ms, read_timeout_ms, ..usual });
        assert_eq!(problems.is_empty(), block_time_ms == 0);
    }
}

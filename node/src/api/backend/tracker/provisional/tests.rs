use super::*;

fn stamp(height: Height, index: u32, expires_at_ms: u64) -> Stamp {
    Stamp { version: Version::new(2, height, index), expires_at_ms: Some(expires_at_ms) }
}

/// Block 9 applies the commit, and executes a transaction of its own at index 4.
fn resolve(read: Stamp, before: Option<Stamp>, after: Option<Stamp>) -> Option<Stamp> {
    final_stamp(read, 9, (before, after), |index| index == 4)
}

#[test]
fn a_write_gets_the_stamp_of_the_commit_and_never_that_of_a_later_writer() {
    let (voted, applied) = (stamp(7, 0, 700), stamp(9, 1, 900));
    for before in [None, Some(stamp(3, 0, 300))] {
        assert_eq!(resolve(voted, before, Some(applied)), Some(applied));
        for after in [None, before, Some(stamp(9, 4, 900))] {
            assert_eq!(resolve(voted, before, after), None);
        }
    }
}

#[test]
fn a_read_before_the_write_keeps_its_stamp_and_a_renewal_its_version() {
    let old = stamp(3, 0, 300);
    assert_eq!(resolve(old, Some(old), Some(stamp(9, 1, 900))), Some(old));
    assert_eq!(resolve(stamp(3, 0, 700), Some(old), Some(stamp(3, 0, 900))), Some(stamp(3, 0, 900)));
    assert_eq!(resolve(stamp(3, 0, 700), Some(old), Some(stamp(9, 1, 900))), None);
}

use super::*;
use witan_types::Hash;

#[test]
fn queries_are_rate_limited_per_peer() {
    let (one, other) = (NodeId(Hash([1; 32])), NodeId(Hash([2; 32])));
    let start = Instant::now();
    let mut rations = RateLimits { since: start, asked: BTreeMap::new() };
    let answered = (0..2 * MAX_PER_SECOND).filter(|_| rations.take(one, start)).count();
    assert_eq!(answered, MAX_PER_SECOND as usize);
    assert!(rations.take(other, start));
    assert!(!rations.take(one, start + Duration::from_millis(999)));
    assert!(rations.take(one, start + Duration::from_secs(1)), "the next second is another one");
    assert_eq!(rations.asked.len(), 1, "and what was before is forgotten");
}

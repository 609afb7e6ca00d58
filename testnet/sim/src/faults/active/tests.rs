//! The combined effect of active faults.

use super::*;
use std::time::Duration;

fn nodes(places: &[u16]) -> Vec<Who> {
    places.iter().copied().map(Who::Node).collect()
}

fn active(list: impl IntoIterator<Item = Fault>) -> Faults {
    let mut faults = Faults::new(4);
    for fault in list {
        faults.begin(SimFault::Shared(fault));
    }
    faults
}

fn line(line: Line) -> Fault {
    Fault::Link { from: nodes(&[0]), to: Vec::new(), line }
}

#[test]
fn a_partition_spares_nodes_on_no_side() {
    let sides = vec![nodes(&[0, 1]), nodes(&[2])];
    let both = active([Fault::Partition { sides: sides.clone(), one_way: false }]);
    assert!(both.is_cut(0, 2) && both.is_cut(2, 1) && !both.is_cut(0, 1));
    assert!(!both.is_cut(3, 0) && !both.is_cut(2, 3));
    let one_way = active([Fault::Partition { sides, one_way: true }]);
    assert!(one_way.is_cut(0, 2) && !one_way.is_cut(2, 0));
}

#[test]
fn a_node_restarts_when_its_disk_fault_ends() {
    let mut faults = active([Fault::Disk { nodes: nodes(&[1]), trouble: DiskTrouble::Full }]);
    assert_eq!((faults.fails(1), faults.fails(0)), (Some(DiskTrouble::Full), None));
    assert!(!faults.is_down(1), "it ends at a write, not before");
    faults.record_exit(1);
    assert!(faults.is_down(1));
    faults.end(1);
    assert!(!faults.is_down(1));
}

#[test]
fn a_link_fault_follows_the_leader() {
    let bad = Line { delay: Span(Duration::from_secs(1)), ..Line::default() };
    let faults = active([Fault::Link { from: vec![Who::Leader(GroupId(1))], to: Vec::new(), line: bad }]);
    assert_eq!(faults.line(2, 0, &|at, group| (at, group) == (2, GroupId(1))), Some(bad));
    assert_eq!(faults.line(2, 0, &|at, _| at == 3), None);
}

#[test]
fn only_reordered_messages_lose_their_order() {
    let mut faults = Faults::new(4);
    let mut sent = |takes_us, reordered| {
        faults.arrives((0, 1), &Line::default(), Sent { now_us: 0, takes_us, bytes: 10, reordered })
    };
    assert_eq!(sent(9_000, false), 9_000);
    assert_eq!(sent(1_000, false), 9_000, "it waits for the one before it");
    assert_eq!(sent(9_000, true), 9_000 + REORDER_DELAY_US);
    assert_eq!(sent(10_000, false), 10_000, "which passes");
}

#[test]
fn a_bandwidth_limit_queues_messages() {
    let mut faults = Faults::new(4);
    let narrow = Line { kilobytes_per_second: 10, ..Line::default() };
    let mut sent =
        || faults.arrives((0, 1), &narrow, Sent { now_us: 0, takes_us: 0, bytes: 1_000, reordered: false });
    assert_eq!((sent(), sent()), (100_000, 200_000));
}

#[test]
fn link_faults_combine() {
    let slow = Line { delay: Span(Duration::from_millis(5)), kilobytes_per_second: 10, ..Line::default() };
    let lossy = Line { loss_percent: 30, delay: Span(Duration::from_millis(1)), ..Line::default() };
    let both = active([line(slow), line(lossy)]).line(0, 1, &|_, _| false).unwrap();
    assert_eq!(both.delay, Span(Duration::from_millis(6)));
    assert_eq!((both.loss_percent, both.kilobytes_per_second), (30, 10));
}

#[test]
fn skews_add_up_and_envelope_drops_are_directed() {
    let skewed = |offset_ms| Fault::Clock { nodes: nodes(&[0]), offset_ms };
    assert_eq!(active([skewed(400), skewed(-100)]).skew(0), 300);
    let held_back = active([Fault::TwoPhase { from: GroupId(1), to: GroupId(2) }]);
    assert!(
        held_back.drops_envelopes(GroupId(1), GroupId(2))
            && !held_back.drops_envelopes(GroupId(2), GroupId(1))
    );
}

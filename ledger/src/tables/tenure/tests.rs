use super::*;

const SHARD: GroupId = GroupId(1);

#[test]
fn a_long_history_gives_the_slots_of_each_height_in_either_order_of_loading() {
    let first: SlotSet = (0..4).collect();
    let (mut states, mut handoffs) = (vec![first.clone()], Vec::new());
    for height in 1..=2_000_u16 {
        let (slot, held) = (height % 7, states.last().unwrap().clone());
        let other = GroupId(if height < 10 { 3 } else { 2 });
        let (source, target) = if held.contains(slot) { (SHARD, other) } else { (other, SHARD) };
        // Every second move overtakes the one before it.
        let plan =
            Move { id: u32::from(height ^ 1) + 1, source, target, slots: [slot].into_iter().collect() };
        states.push(held.with(&plan.slots, target == SHARD));
        handoffs.push(Handoff { plan, height: height.into(), frozen_at: None });
    }
    let [mut live, mut restored] = [(); 2].map(|()| Tenure::new(SHARD, first.clone()));
    handoffs.into_iter().for_each(|handoff| live.insert(handoff));
    live.handoffs().for_each(|handoff| restored.insert(handoff.clone()));
    assert!(live == restored, "a restart changed the tenure");
    for (height, held) in (0..).zip(&states).step_by(25) {
        assert_eq!(&live.held_at(height), held);
        assert!((0..8).all(|slot| live.holds(slot, height) == held.contains(slot)));
    }
    assert_eq!([699, 700].map(|height| live.latest(0, height).unwrap().height), [693, 700]);
    let from =
        |source, height| live.recent_gains(height).filter(|it| it.plan.source == GroupId(source)).count();
    assert_eq!([from(2, 2_001), from(3, 2_001), from(3, 5)], [MAX_ACTIVE_MOVES, 5, 1]);
}

#[test]
fn a_shard_is_vacant_from_its_last_freeze_through_its_next_gain() {
    let plan = |id, source, target| Move { id, source, target, slots: (0..4).collect() };
    let loss = Handoff { plan: plan(1, SHARD, GroupId(2)), height: 5, frozen_at: Some(3) };
    let gain = Handoff { plan: plan(2, GroupId(2), SHARD), height: 8, frozen_at: None };
    let tenure = Tenure::restore(SHARD, (0..4).collect(), [loss, gain]);
    assert!((1..12).filter(|height| tenure.is_vacant(*height)).eq(3..=8));
}

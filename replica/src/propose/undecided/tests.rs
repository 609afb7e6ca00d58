use super::*;
use std::time::Duration;
use witan_types::{ChainId, Epoch, Payload, ValidatorIndex};

fn block(height: Height, parent: BlockId) -> Arc<Block> {
    let payload = Payload::default();
    let header = Header {
        chain: ChainId(Hash::ZERO),
        group: GroupId(1),
        epoch: Epoch(1),
        height,
        tag: height,
        parent,
        proposer: ValidatorIndex(0),
        time_ms: height,
        payload_root: payload.root(),
    };
    Arc::new(Block { header, payload })
}

#[test]
fn a_repeated_turn_keeps_the_arrival_time_of_its_parent() {
    let at = |ms| Tick(Duration::from_millis(ms));
    let mut undecided = UndecidedBlocks::new(at(0));
    let first = block(1, BlockId::default());
    undecided.insert(at(1), first.id(), &first);
    for ms in [5, 9] {
        undecided.set_ancestors(at(ms), [&first].into_iter());
        assert_eq!(undecided.parent(&first.id()), (at(1), 0));
    }
    // This block is first seen as an ancestor.
    let second = block(2, first.id());
    undecided.set_ancestors(at(12), [&first, &second].into_iter());
    assert_eq!(undecided.parent(&second.id()), (at(12), 0));
    undecided.on_executed(at(15), &second.header);
    assert_eq!(undecided.parent(&second.id()), (at(12), 0), "execution keeps it too");
}

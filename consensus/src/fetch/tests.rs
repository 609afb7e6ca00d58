use super::*;
use witan_types::{ChainId, Epoch, GroupId, Hash, Payload};

/// A block at each height from 0 on, each the parent of the next.
fn chain(length: Height) -> Vec<Arc<Block>> {
    let mut parent = BlockId::default();
    let at = |height| {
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
        parent = header.id();
        Arc::new(Block { header, payload })
    };
    (0..length).map(at).collect()
}

fn goal(block: &Block) -> Goal {
    Goal { block: block.id(), holders: [ValidatorIndex(1)].into_iter().collect(), builder: None }
}

/// A member lags far behind a busy group. It keeps receiving newly certified blocks, but peers' engines have dropped
/// the older ones. It must buffer only the newest blocks until its host has fetched the rest from peers' ledgers.
#[test]
fn a_lagging_member_keeps_only_the_newest_blocks_until_sealed_blocks_close_the_gap() {
    let chain = chain(1_000);
    let (mut tree, mut fetching) = (Tree::new(&chain[0].header, chain[0].id()), Fetching::default());
    let mut behind = None;
    for block in &chain[500..] {
        fetching.adopt(block.id(), Kept { block: Arc::clone(block), seq: None });
        behind = fetching.attach(&mut tree);
        assert!(fetching.detached.len() <= MAX_DETACHED_BLOCKS);
    }
    assert_eq!(behind, Some(999 - MAX_DETACHED_BLOCKS as Height));
    let ask = |fetching: &mut Fetching, tree: &Tree| {
        fetching.ask(tree, ValidatorIndex(0), &[goal(&chain[999])], |_| false).len()
    };
    assert_eq!(ask(&mut fetching, &tree), 0, "sealed blocks may come first");
    let sealed = &chain[999 - MAX_DETACHED_BLOCKS];
    tree.reroot(&sealed.header, sealed.id());
    assert_eq!(fetching.attach(&mut tree), None);
    assert!(fetching.detached.is_empty() && tree.place(chain[999].id()).is_some());
}

#[test]
fn logged_blocks_are_never_evicted_and_their_missing_ancestor_is_requested() {
    let chain = chain(1_000);
    let (mut tree, mut fetching) = (Tree::new(&chain[0].header, chain[0].id()), Fetching::default());
    for block in &chain[2..] {
        fetching.adopt(block.id(), Kept { block: Arc::clone(block), seq: Some(block.header.height) });
    }
    assert_eq!(fetching.attach(&mut tree), None);
    let asked = fetching.ask(&tree, ValidatorIndex(0), &[goal(&chain[999])], |_| false);
    assert!(matches!(asked[..], [(ValidatorIndex(1), Fetch { block, .. })] if block == chain[1].id()));
    fetching.take(Blocks(vec![Arc::clone(&chain[1])]));
    assert_eq!(fetching.attach(&mut tree), None);
    assert!(tree.place(chain[999].id()).is_some());
}

/// During a long partition, many blocks were certified but none was decided. No ledger holds these blocks, so a lagging
/// member must fetch them from a peer's engine. Each response carries at most `per_response` blocks. The member already
/// has the heights in `logged` in its write-ahead log.
fn fill_a_deep_gap(per_response: usize, logged: std::ops::Range<usize>) {
    let chain = chain(1_000);
    let root = || Tree::new(&chain[0].header, chain[0].id());
    let (mut theirs, mut mine) = (root(), root());
    for block in &chain[1..] {
        assert!(theirs.insert(block.id(), Kept { block: Arc::clone(block), seq: None }));
    }
    let (mut member, mut fetching) = (Fetching::default(), Fetching::default());
    for block in &chain[logged.clone()] {
        fetching.adopt(block.id(), Kept { block: Arc::clone(block), seq: Some(block.header.height) });
    }
    let goals = [goal(&chain[999])];
    let mut requests = fetching.ask(&mine, ValidatorIndex(0), &goals, |_| false);
    let mut rounds = 0;
    while mine.place(chain[999].id()).is_none() {
        rounds += 1;
        assert!(rounds < 2 * 1_000 / per_response + 10, "each answer brings it further");
        assert!(fetching.is_waiting());
        for (_, fetch) in std::mem::take(&mut requests) {
            let now = Tick(Duration::from_secs(rounds as u64));
            let answer = member.answer(&theirs, ValidatorIndex(0), fetch, (now, Duration::from_millis(1)), 0);
            let Some(Answer::Blocks(mut blocks)) = answer else { panic!("members hold it") };
            blocks.0.truncate(per_response);
            fetching.take(blocks);
        }
        fetching.attach(&mut mine);
        assert!(fetching.detached.len() <= MAX_DETACHED_BLOCKS + MAX_FETCHED_BLOCKS + logged.len());
        requests = fetching.ask(&mine, ValidatorIndex(0), &goals, |_| false);
        if requests.is_empty() {
            requests = fetching.ask_again(&mine, ValidatorIndex(0), &goals);
        }
    }
}

#[test]
fn a_deep_gap_without_sealed_blocks_is_filled_by_members() {
    fill_a_deep_gap(MAX_FETCHED_BLOCKS, 0..0);
}

#[test]
fn a_deep_gap_is_filled_despite_short_responses_and_logged_blocks_inside_it() {
    fill_a_deep_gap(4, 0..0);
    fill_a_deep_gap(4, 20..50);
    fill_a_deep_gap(MAX_FETCHED_BLOCKS, 20..50);
}

use super::*;
use crate::fixtures::{child, genesis};
use crate::snapshot::Part;
use crate::{Ledger, MemoryStore};
use witan_types::{QuorumSignatures, Seal};

#[test]
fn a_head_for_a_peer_keeps_the_newest_links_that_a_released_node_can_decode() {
    let (ledger, _) = Ledger::open(MemoryStore::default(), &genesis(), GroupId::ROOT).unwrap();
    let mut block = child(ledger.tip(), 1, Vec::new());
    block.header.epoch = Epoch(20_000);
    let seal = Seal { outcome: ledger.tip_outcome().clone(), signatures: QuorumSignatures::default() };
    let closing = SealedHeader { header: block.header.clone(), seal: seal.clone() };
    let first = EpochRecord::first(&genesis(), GroupId::ROOT).unwrap();
    let link = |epoch| {
        let record = EpochRecord { epoch: Epoch(epoch), ..first.clone() };
        RootLink::Closed(Box::new(EpochLink { closing: closing.clone(), record }))
    };
    let head = Head { block: SealedBlock { block, seal }, keys: 0, links: (2..=20_000).map(link).collect() };
    let sent = head.within(Part::MAX_BYTES);
    assert!(head.links.ends_with(&sent.links));
    assert!(sent.links.len() <= 16_384, "the limit of release 0.1.1");
    let bytes = Part::Head(Box::new(sent.clone())).encode();
    Part::decode(&bytes).unwrap();
    assert_eq!(head.within(bytes.len()).links.len(), sent.links.len());
    assert_eq!(head.within(bytes.len() - 1).links.len(), sent.links.len() - 1);
    assert_eq!(head.within(0).links, []);
}

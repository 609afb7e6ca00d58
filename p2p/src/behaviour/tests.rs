use super::*;
use witan_types::{GroupId, Hash};

#[test]
fn gossip_on_an_unjoined_topic_is_rejected_before_caching() {
    let chain = ChainId(Hash([9; 32]));
    let name = |group| topic_name(chain, Topic::Transactions(GroupId(group))).hash();
    let own = OwnTopics(Arc::new(RwLock::new([name(1)].into())));
    let message_on = |topic| {
        let (source, sequence_number, signature, key) = (None, None, None, None);
        let data = b"news".to_vec();
        RawMessage { source, data, sequence_number, topic, signature, key, validated: false }
    };
    assert_eq!(own.inbound_transform(message_on(name(1))).unwrap().data, b"news");
    for foreign in [name(2), TopicHash::from_raw("")] {
        assert!(own.inbound_transform(message_on(foreign)).is_err());
    }
}

#[test]
fn gossip_that_is_oversized_or_padded_with_a_key_is_refused() {
    let topic = TopicHash::from_raw("joined");
    let own = OwnTopics(Arc::new(RwLock::new([topic.clone()].into())));
    let is_accepted = |bytes, key| {
        let (source, sequence_number, signature) = (None, None, None);
        let (data, topic) = (vec![0; bytes], topic.clone());
        let message = RawMessage { source, data, sequence_number, topic, signature, key, validated: false };
        own.inbound_transform(message).is_ok()
    };
    assert!(is_accepted(MAX_GOSSIP_BYTES, None));
    assert!(!is_accepted(MAX_GOSSIP_BYTES + 1, None));
    assert!(!is_accepted(1, Some(vec![0; 1_000])));
}

//! A subscriber to the events of the token that moves.

use super::market::Market;
use crate::harness::network::{DEADLINE, Testnet};
use crate::harness::wait::POLL;
use crate::rpc::subscriptions::is_away;
use std::collections::BTreeMap;
use std::time::Instant;
use witan_rpc::parameter::IdText;
use witan_rpc::subscriptions::SubscribeEvents;
use witan_rpc::{Bookmark, ClientError, EventNews, Position, Since};
use witan_types::{GroupId, TxId};

/// The number of events after which the subscriber resumes at the next node.
const EVENTS_PER_NODE: usize = 3;

struct Reader<'a> {
    market: &'a Market,
    bookmarks: Vec<Bookmark>,
    events: BTreeMap<u64, (TxId, Vec<u8>)>,
    last_event: Instant,
}

/// Returns all events of token 0 once the market has closed, in the order of their sequence numbers.
pub(super) async fn follow(testnet: &Testnet, market: &Market) -> Vec<(TxId, Vec<u8>)> {
    let bookmarks =
        (0..=3).map(|group| Position { group: GroupId(group), height: 1, index: 0 }.into()).collect();
    let mut reader = Reader { market, bookmarks, events: BTreeMap::new(), last_event: Instant::now() };
    for node in testnet.names().iter().cycle() {
        if reader.has_all() {
            break;
        }
        if let Err(error) = reader.read_some(testnet, node).await {
            assert!(is_away(&error), "{node}: {error:?}");
            tokio::time::sleep(POLL).await;
        }
    }
    assert!(reader.events.keys().copied().eq(0..reader.events.len() as u64), "{:?}", reader.events.keys());
    reader.events.into_values().collect()
}

impl Reader<'_> {
    fn has_all(&self) -> bool {
        assert!(self.last_event.elapsed() < DEADLINE, "no events follow {:?}", self.events.keys());
        self.market.is_closed() && self.events.len() >= self.market.expected_events().len()
    }

    async fn read_some(&mut self, testnet: &Testnet, node: &str) -> Result<(), ClientError> {
        let (contract, since) =
            (IdText(self.market.tokens[0]), Some(Since::Bookmarks(self.bookmarks.clone())));
        let request = SubscribeEvents { contract, group: None, since, encoding: None };
        let mut following = testnet.client(node).subscriber().await?.follow(request).await?;
        let enough = self.events.len() + EVENTS_PER_NODE;
        while self.events.len() < enough && !self.has_all() {
            let next = tokio::time::timeout(POLL, following.next()).await;
            self.bookmarks = following.bookmarks();
            let Ok(news) = next else { continue };
            let EventNews::Event(event) = news?.expect("the subscription has no end");
            let earlier = self.events.insert(event.sequence, (event.tx_id, event.data.to_vec()));
            assert_eq!(earlier, None, "{node} repeats {event:?}");
            self.last_event = Instant::now();
        }
        Ok(())
    }
}

//! Reads the events of one block, a page at a time.

use super::cursors::{Subject, block};
use crate::encoding::Encoding;
use crate::error::RpcError;
use crate::parameter::{At, TransactionDetail};
use crate::server::backend::followed::{ChangedKey, NewsSlice};
use crate::server::handlers::{Service, write_as};
use crate::view::{
    AccountTransaction, BlockNews, ContractEvent, EventNews, FollowedBlock, Generation, Position, ReadPoint,
    ScanItem, StateChange, StateNews, TransactionNews,
};
use serde::Serialize;
use witan_types::{Account, GroupId};

/// What is read of each block.
pub(super) enum Reading {
    /// The block itself.
    Blocks(TransactionDetail),
    /// The transactions of an account that it decided.
    Account(Account),
    /// The events of a contract in the transactions that it decided.
    Events(Account),
    /// The keys with a prefix that it changed.
    State { prefix: Vec<u8>, with_previous: bool },
}

/// News of one of the kinds, with the place after it.
#[derive(Serialize)]
#[serde(untagged)]
pub(super) enum News {
    Block(BlockNews),
    Transaction(TransactionNews),
    State(StateNews),
    Event(EventNews),
}

/// Some events of a block, each with the position after it.
pub(super) struct Page {
    pub(super) news: Vec<(News, Position)>,
    /// The position after the page.
    pub(super) next: Position,
}

impl Reading {
    pub(super) fn subject(&self) -> Subject {
        match self {
            Reading::Blocks(_) => Subject::Blocks,
            Reading::Account(_) | Reading::Events(_) => Subject::Account,
            Reading::State { .. } => Subject::State,
        }
    }

    /// Reads what comes next at a place. All subscriptions take turns here, so that they never take more than one core.
    pub(super) async fn read(
        &self,
        service: &Service,
        place: Position,
        generation: Option<Generation>,
        encoding: Option<Encoding>,
    ) -> Result<Page, RpcError> {
        let _turn =
            service.reading.acquire().await.map_err(|_| RpcError::internal("the read queue is closed"))?;
        let Position { group, height, index } = place;
        let backend = &service.backend;
        match self {
            Reading::Blocks(txs) => {
                let block = backend.block(group, At::Height(height), *txs).await?;
                let next = after(place);
                let news = BlockNews::Block(FollowedBlock { block, next, generation });
                Ok(Page { news: vec![(News::Block(write_as(news, encoding)), next)], next })
            }
            Reading::Account(account) => decided(
                service,
                place,
                backend.decided_for(account, group, height, index),
                |item, _, next| {
                    News::Transaction(TransactionNews::Tx(AccountTransaction { next, generation, ..item }))
                },
            ),
            Reading::Events(contract) => match backend.emitted(contract, place) {
                // The root group runs no contracts.
                Err(RpcError::Pruned { oldest_height }) if group == GroupId::ROOT => {
                    Ok(Page { news: Vec::new(), next: block(group, oldest_height) })
                }
                slice => decided(service, place, slice, |item, _, next| {
                    let event = EventNews::Event(ContractEvent { next, generation, ..item });
                    News::Event(write_as(event, encoding))
                }),
            },
            Reading::State { prefix, with_previous } => {
                let slice = match backend.changed_keys(prefix, place, *with_previous) {
                    Err(pruned @ RpcError::Pruned { .. }) => {
                        let next = block(group, backend.next_with_slots(group, height).ok_or(pruned)?);
                        return Ok(Page { news: Vec::new(), next });
                    }
                    slice => slice?,
                };
                Ok(page(place, slice, |ChangedKey { item, previous, has_expired }, at, next| {
                    let ScanItem { key, value, version, encoding: fallback, expires_at_ms, .. } = item;
                    let (expired, previous) = (has_expired.then_some(true), previous.map(Box::new));
                    let change = StateChange {
                        key,
                        value,
                        version,
                        encoding: fallback,
                        at,
                        next,
                        expires_at_ms,
                        expired,
                        previous,
                        generation,
                    };
                    News::State(write_as(StateNews::Change(change), encoding))
                }))
            }
        }
    }
}

/// The page of what a block decided.
fn decided<T>(
    service: &Service,
    place: Position,
    slice: Result<NewsSlice<T>, RpcError>,
    write: impl Fn(T, ReadPoint, Position) -> News,
) -> Result<Page, RpcError> {
    let Position { group, height, .. } = place;
    match slice {
        // A shard decides nothing from the block after it froze its last slots. The root group needs none.
        Err(pruned @ RpcError::Pruned { .. }) if group != GroupId::ROOT => {
            let next = service.backend.next_with_slots(group, height.saturating_sub(1));
            let next = block(group, next.filter(|next| *next > height).ok_or(pruned)?);
            Ok(Page { news: Vec::new(), next })
        }
        slice => Ok(page(place, slice?, write)),
    }
}

/// The next block.
fn after(place: Position) -> Position {
    Position { height: place.height.saturating_add(1), index: 0, ..place }
}

/// Numbers what was read from a place on.
fn page<T>(place: Position, slice: NewsSlice<T>, write: impl Fn(T, ReadPoint, Position) -> News) -> Page {
    let NewsSlice { items, more, at } = slice;
    let mut next = place;
    let mut news = Vec::with_capacity(items.len());
    for item in items {
        next.index = next.index.saturating_add(1);
        news.push((write(item, at, next), next));
    }
    Page { news, next: if more { next } else { after(place) } }
}

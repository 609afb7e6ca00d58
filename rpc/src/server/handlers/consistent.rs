//! The pages of a consistent scan.

use super::Service;
use crate::error::RpcError;
use crate::parameter::Order;
use crate::server::paging::Paging;
use crate::server::paging::cursor;
use crate::server::{CutNext, CutSlice, ScanRange};
use crate::view::{Position, ScanPage};
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::codec::{bounded, encode};
use witan_types::genesis::MAX_GROUPS;
use witan_types::{GroupId, Height, sha256};

#[derive(BorshSerialize, BorshDeserialize)]
struct CutCursor {
    /// Identifies the range and the order. The cut has no corrections for keys outside that range.
    query: [u8; 8],
    #[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")]
    heights: Vec<(GroupId, Height)>,
    view: Option<u64>,
    key: Vec<u8>,
}

fn query_of(range: &ScanRange, order: Order) -> [u8; 8] {
    let hash = sha256(&[&encode(&(&range.start, &range.end, order == Order::Desc))]);
    hash.0.first_chunk().copied().unwrap_or_default()
}

pub(super) async fn scan(
    service: &Service,
    (range, order): (ScanRange, Order),
    limit: usize,
    text: Option<&str>,
) -> Result<ScanPage, RpcError> {
    let (mut paging, query) = (Paging::begin(service.backend.as_ref(), text)?, query_of(&range, order));
    let from: Option<CutCursor> = paging.cursor.map(cursor::read).transpose()?;
    if from.as_ref().is_some_and(|it| it.query != query || !cursor::is_within(&range, &it.key)) {
        return Err(RpcError::CursorInvalid);
    }
    let from = from.map(|CutCursor { heights, view, key, .. }| CutNext { heights, view, key });
    let blocks = from.as_ref().map(|it| it.heights.clone()).unwrap_or_default();
    let read = || service.backend.scan_consistently(from.clone(), (range.clone(), order), limit);
    let mut page = read().await;
    // A first page waits for its cut, which a recovery may be needed for. Nothing then tells which chain it is on.
    if from.is_none() && page.as_ref().is_ok_and(|it| paging.is_overtaken(&it.heights)) {
        paging = Paging::begin(service.backend.as_ref(), None)?;
        page = read().await;
    }
    let CutSlice { items, next, at, heights } = paging.confirm(blocks, page)?;
    let next_cursor = next.map(|CutNext { heights, view, key }| {
        paging.next(cursor::write(&CutCursor { query, heights: heights.clone(), view, key }), heights)
    });
    let after =
        |(group, height): (GroupId, Height)| Position { group, height: height.saturating_add(1), index: 0 };
    let positions = heights.into_iter().map(|it| paging.bookmark(after(it))).collect();
    Ok(ScanPage { items, next_cursor, at, positions, out_of_touch: false })
}

//! Reads of state, and where keys live.

use super::{Handle, Service, consistent, page, write_as};
use crate::encoding::Encoding;
use crate::error::RpcError;
use crate::methods::{
    GetAccount, GetLoad, GetManyStates, GetShard, GetSlot, GetState, ListHandoffs, ListInDoubt, ListLocks,
    ListMoves, ListShards, MAX_KEYS, MAX_PAGE, ScanEntries,
};
use crate::parameter::{At, Order};
use crate::server::paging::Paging;
use crate::server::paging::cursor::{self, LockCursor, ScanCursor};
use crate::server::{LockNext, ScanNext, ScanRange};
use crate::view::{self, ManyValues};
use witan_types::Key;
use witan_types::transaction::MAX_KEY_BYTES;

/// Where scans start: after the reserved keys.
const FIRST_KEY: [u8; 1] = [1];

/// Reads bytes of at most a key's length, which are no reserved key.
pub(in crate::server) fn read_prefix(
    name: &str,
    text: &str,
    encoding: Encoding,
) -> Result<Vec<u8>, RpcError> {
    let bytes = encoding
        .read(text)
        .map_err(|error| RpcError::parameter_got(name, encoding.expected_bytes(), error))?;
    let expected = format!("a key in {}", encoding.name());
    if bytes.len() > MAX_KEY_BYTES {
        let expected = format!("{expected} of at most {MAX_KEY_BYTES} bytes");
        return Err(RpcError::parameter_got(name, expected, bytes.len()));
    }
    if bytes.first() == Some(&0) {
        let expected = format!("{expected}; keys that start with a zero byte are reserved");
        return Err(RpcError::parameter(name, expected));
    }
    Ok(bytes)
}

pub(in crate::server) fn read_key(name: &str, text: &str, encoding: Encoding) -> Result<Key, RpcError> {
    let bytes = read_prefix(name, text, encoding)?;
    if bytes.is_empty() {
        return Err(RpcError::parameter_got(name, format!("a key of 1 to {MAX_KEY_BYTES} bytes"), "none"));
    }
    Ok(Key(bytes))
}

/// Refuses what a strict read can't be: it has a block of its own, so it stands at no other.
fn only_strict(at: Option<At>, prove: Option<bool>) -> Result<(), RpcError> {
    if at.is_some_and(|at| at != At::Latest) {
        return Err(RpcError::parameter(
            "at",
            "no value together with strict, because a strict read chooses its own block",
        ));
    }
    if prove == Some(true) {
        return Err(RpcError::parameter(
            "prove",
            "no value together with strict, because a proof is for the latest sealed block",
        ));
    }
    Ok(())
}

/// A strict read of one key.
async fn strict_state(service: &Service, key: Key) -> Result<view::StateValue, RpcError> {
    let ManyValues { items, at, .. } = service.backend.strict_states(vec![key]).await?;
    let (item, at) = items.into_iter().next().zip(at.into_iter().next()).ok_or_else(no_answer)?;
    let view::ScanItem { key, value, version, expires_at_ms, encoding, .. } = item;
    Ok(view::StateValue {
        key,
        value,
        version,
        expires_at_ms,
        encoding,
        at,
        proof: None,
        out_of_touch: false,
    })
}

/// Whether to flag a read. Never beside a proof: `witan verify` rejects every field that the proof does not cover.
fn is_out_of_touch(service: &Service, at: view::ReadPoint, prove: bool) -> bool {
    !prove && service.backend.is_out_of_touch(at.group)
}

fn no_answer() -> RpcError {
    RpcError::internal("the backend returned fewer values than keys")
}

impl Handle for GetState {
    async fn handle(self, service: &Service) -> Result<view::StateValue, RpcError> {
        let key = read_key("key", &self.key, self.encoding.unwrap_or_default())?;
        if self.strict == Some(true) {
            only_strict(self.at, self.prove)?;
            return Ok(write_as(strict_state(service, key).await?, self.encoding));
        }
        let (at, prove) = (self.at.unwrap_or_default(), self.prove.unwrap_or_default());
        let mut value = service.backend.state(key, at, prove).await?;
        value.out_of_touch = is_out_of_touch(service, value.at, prove);
        Ok(write_as(value, self.encoding))
    }
}

/// How many slots there are.
const SLOTS: u32 = 4_096;

impl Handle for GetSlot {
    async fn handle(self, service: &Service) -> Result<view::SlotView, RpcError> {
        let slot = match (self.slot, &self.key) {
            (Some(slot), None) => u16::try_from(slot)
                .ok()
                .filter(|_| slot < SLOTS)
                .ok_or_else(|| RpcError::parameter_got("slot", format!("a slot below {SLOTS}"), slot))?,
            (None, Some(text)) => {
                let key = read_key("key", text, self.encoding.unwrap_or_default())?;
                service.backend.shard_of(&key).slot
            }
            _ => return Err(RpcError::parameter("slot", "exactly one of slot and key")),
        };
        let (at, prove) = (self.at.unwrap_or_default(), self.prove.unwrap_or_default());
        let mut contents = service.backend.slot(slot, at, prove).await?;
        contents.out_of_touch = is_out_of_touch(service, contents.at, prove);
        Ok(write_as(contents, self.encoding))
    }
}

impl Handle for GetManyStates {
    async fn handle(self, service: &Service) -> Result<view::ManyValues, RpcError> {
        if self.keys.len() > MAX_KEYS {
            return Err(RpcError::parameter_got("keys", format!("at most {MAX_KEYS} keys"), self.keys.len()));
        }
        let encoding = self.encoding.unwrap_or_default();
        let read = |(place, text): (usize, &String)| read_key(&format!("keys[{place}]"), text, encoding);
        let keys: Vec<Key> = self.keys.iter().enumerate().map(read).collect::<Result<_, _>>()?;
        if self.strict == Some(true) {
            only_strict(self.at, None)?;
            if keys.is_empty() {
                return Err(RpcError::parameter_got("keys", "at least one key for a strict read", "none"));
            }
            return Ok(write_as(service.backend.strict_states(keys).await?, self.encoding));
        }
        let mut values = service.backend.states(keys, self.at.unwrap_or_default()).await?;
        values.out_of_touch = values.at.iter().any(|at| service.backend.is_out_of_touch(at.group));
        Ok(write_as(values, self.encoding))
    }
}

impl ScanEntries {
    pub(in crate::server) fn range(&self) -> Result<ScanRange, RpcError> {
        let encoding = self.encoding.unwrap_or_default();
        let read = |name, text: &Option<String>| {
            text.as_ref().map(|text| read_prefix(name, text, encoding)).transpose()
        };
        let (prefix, start, end) =
            (read("prefix", &self.prefix)?, read("start", &self.start)?, read("end", &self.end)?);
        let mut range = ScanEntries::range_of(prefix, start, end)?;
        if range.start.is_empty() {
            range.start = FIRST_KEY.to_vec();
        }
        Ok(range)
    }

    fn range_of(
        prefix: Option<Vec<u8>>,
        start: Option<Vec<u8>>,
        end: Option<Vec<u8>>,
    ) -> Result<ScanRange, RpcError> {
        match (prefix, start, end) {
            (Some(prefix), None, None) => Ok(ScanRange::prefix(prefix)),
            (None, Some(start), end) => Ok(ScanRange { start, end }),
            (Some(_), _, _) => Err(RpcError::parameter("prefix", "either prefix or start and end, not both")),
            (None, None, _) => Err(RpcError::parameter(
                "prefix",
                "prefix, or start and end; an empty prefix (0x in hex) selects every key",
            )),
        }
    }
}

impl Handle for ScanEntries {
    async fn handle(self, service: &Service) -> Result<view::ScanPage, RpcError> {
        let (limit, range) = (page(self.limit)?, self.range()?);
        let (mut began, mut from) = (self.at.unwrap_or_default(), None);
        let is_reverse = self.reverse == Some(true);
        if self.consistent == Some(true) {
            if began != At::Latest {
                let expected =
                    "no value together with consistent, because a consistent scan chooses its own blocks";
                return Err(RpcError::parameter("at", expected));
            }
            let order = if is_reverse { Order::Desc } else { Order::Asc };
            let page = consistent::scan(service, (range, order), limit, self.cursor.as_deref()).await?;
            return Ok(write_as(page, self.encoding));
        }
        let (mut at, mut map, mut blocks) = (began, None::<u64>, Vec::new());
        let paging = Paging::begin(service.backend.as_ref(), self.cursor.as_deref())?;
        if let Some(text) = paging.cursor {
            let cursor: ScanCursor;
            (cursor, map) = if is_reverse { cursor::read(text)? } else { cursor::read_extended(text)? };
            if !cursor.fits(&range, self.at) {
                return Err(RpcError::CursorInvalid);
            }
            blocks = cursor.blocks(paging.groups(), map.is_some());
            began = cursor.at;
            at = cursor.inside.as_ref().map_or(began, |(height, _)| At::Height(*height));
            from = Some(ScanNext { group: cursor.group, key: cursor.inside.map(|(_, key)| key) });
        }
        let read = match is_reverse {
            true => service.backend.scan_back((from, map), range, limit, at).await,
            false => service.backend.scan_by_map((from, map), range, limit, at).await,
        };
        let (slice, map) = paging.confirm(blocks, read)?;
        let height = slice.at.height;
        let next_cursor = slice.next.map(|ScanNext { group, key }| {
            let next = ScanCursor { group, at: began, inside: key.map(|key| (height, key)) };
            // The tag of the option makes a cursor invalid in the other direction.
            let text =
                if is_reverse { cursor::write(&(&next, map)) } else { cursor::write_extended(&next, map) };
            paging.next(text, next.blocks(paging.groups(), map.is_some()))
        });
        let (at, out_of_touch) = (slice.at, service.backend.is_out_of_touch(slice.at.group));
        let page =
            view::ScanPage { items: slice.items, next_cursor, at, positions: Vec::new(), out_of_touch };
        Ok(write_as(page, self.encoding))
    }
}

impl Handle for ListShards {
    async fn handle(self, service: &Service) -> Result<view::ShardList, RpcError> {
        Ok(view::ShardList { items: service.backend.shards() })
    }
}

impl Handle for ListMoves {
    async fn handle(self, service: &Service) -> Result<view::MoveList, RpcError> {
        service.backend.moves().await
    }
}

impl Handle for ListHandoffs {
    async fn handle(self, service: &Service) -> Result<view::HandoffPage, RpcError> {
        let (backend, from) = (&service.backend, self.from.unwrap_or(0));
        backend.heads(Some(self.group))?;
        let unsealed = backend.sealed_height(self.group).saturating_add(1).max(from);
        let mut items = backend.handoffs(self.group, from);
        items.sort_by_key(|it| it.height);
        let omitted = items.get(MAX_PAGE as usize).map(|it| it.height);
        items.truncate(MAX_PAGE as usize);
        Ok(view::HandoffPage {
            items,
            next: omitted.unwrap_or(unsealed).min(unsealed),
            more: omitted.is_some(),
        })
    }
}

impl Handle for GetLoad {
    async fn handle(self, service: &Service) -> Result<view::SlotLoad, RpcError> {
        service.backend.slot_load(self.group).await
    }
}

impl Handle for GetShard {
    async fn handle(self, service: &Service) -> Result<view::KeyShardView, RpcError> {
        let key = read_key("key", &self.key, self.encoding.unwrap_or_default())?;
        Ok(service.backend.shard_of(&key))
    }
}

impl Handle for ListLocks {
    async fn handle(self, service: &Service) -> Result<view::LockPage, RpcError> {
        let (group, limit) = (self.group, page(self.limit)?);
        let paging = Paging::begin(service.backend.as_ref(), self.cursor.as_deref())?;
        let from = match paging.cursor {
            None => None,
            Some(text) => {
                let cursor: LockCursor = cursor::read(text)?;
                if !cursor.fits(group) {
                    return Err(RpcError::CursorInvalid);
                }
                Some(LockNext { record: cursor.record, key: cursor.key })
            }
        };
        let slice = service.backend.locks(group, from, limit).await?;
        let next = |LockNext { record, key }| cursor::write(&LockCursor { group, record, key });
        let next_cursor = slice.next.map(next).map(|next| paging.next(next, Vec::new()));
        Ok(write_as(view::LockPage { items: slice.items, next_cursor }, self.encoding))
    }
}

impl Handle for ListInDoubt {
    async fn handle(self, service: &Service) -> Result<view::InDoubtPage, RpcError> {
        service.backend.in_doubt(self.group, self.other, self.from).await
    }
}

impl Handle for GetAccount {
    async fn handle(self, service: &Service) -> Result<view::AccountView, RpcError> {
        let account = self.account.0;
        if self.strict == Some(true) {
            only_strict(self.at, None)?;
            let view::StateValue { value, version, at, .. } =
                strict_state(service, Key::balance_of(&account)).await?;
            let balance = if let Some(view::ValueView::Balance(balance)) = value { balance } else { 0 };
            return Ok(view::AccountView { account, balance, version, at, out_of_touch: false });
        }
        let view = service.backend.account(account, self.at.unwrap_or_default()).await?;
        Ok(view::AccountView { out_of_touch: service.backend.is_out_of_touch(view.at.group), ..view })
    }
}

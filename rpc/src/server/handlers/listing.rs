//! Lists of what was, and trials of what would be.

use super::state::read_key;
use super::transaction::{check_size, read_signed};
use super::{Handle, Service, page, write_as};
use crate::error::RpcError;
use crate::methods::{ListEvidence, ListHistory, ListTransactions, SimulateTransaction};
use crate::server::paging::cursor;
use crate::server::paging::{Blocks, Paging};
use crate::server::{EvidenceFrom, HistoryFrom, HistoryOwner, ListFrom, Trial};
use crate::transaction_json::unsigned_from_json;
use crate::view;
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::codec::bounded;
use witan_types::genesis::MAX_GROUP_IDS;
use witan_types::{Account, GroupId, Hash, Height, sha256};

/// Bytes of a signature, which a signed transaction has beside what is signed.
const SIGNATURE_BYTES: usize = 64;

/// Where the next page of transactions begins.
#[derive(BorshSerialize, BorshDeserialize)]
struct TransactionCursor {
    account: Option<Account>,
    group: Option<GroupId>,
    #[borsh(deserialize_with = "bounded::<MAX_GROUP_IDS, _, _>")]
    from: Vec<ListFrom>,
}

impl TransactionCursor {
    /// Whether a list of this account and group can have given it: it names groups in order and each once, only the one that
    /// was asked for, and goes on in one at least, below where the list began.
    fn fits(&self, account: Option<Account>, group: Option<GroupId>) -> bool {
        let is_below = |place: &ListFrom| place.next.is_none_or(|(height, _)| height <= place.newest);
        (self.account, self.group) == (account, group)
            && self.from.is_sorted_by(|one, other| one.group < other.group)
            && self.from.iter().all(|place| is_below(place) && group.is_none_or(|group| group == place.group))
            && self.from.iter().any(|place| place.next.is_some())
    }
}

/// Where the next page of a history begins.
#[derive(BorshSerialize, BorshDeserialize)]
struct HistoryCursor {
    /// The hash of the key.
    key: Hash,
    from: HistoryFrom,
}

fn listed_blocks(from: &[ListFrom]) -> Blocks {
    from.iter().map(|it| (it.group, it.newest)).collect()
}

fn history_blocks(from: HistoryFrom, owner: Option<HistoryOwner>, first_owner: GroupId) -> Blocks {
    vec![match owner {
        None => (first_owner, from.newest),
        Some(HistoryOwner { group, lost_by: None }) => (group, from.newest),
        Some(HistoryOwner { group, lost_by: Some(_) }) => (group, Height::MAX),
    }]
}

impl Handle for ListTransactions {
    async fn handle(self, service: &Service) -> Result<view::TransactionPage, RpcError> {
        let (limit, group) = (page(self.limit)?, self.group);
        let account = self.account.map(|account| account.0);
        let paging = Paging::begin(service.backend.as_ref(), self.cursor.as_deref())?;
        let from = match paging.cursor {
            None => None,
            Some(text) => {
                let cursor: TransactionCursor = cursor::read(text)?;
                if !cursor.fits(account, group) {
                    return Err(RpcError::CursorInvalid);
                }
                Some(cursor.from)
            }
        };
        let blocks = from.as_deref().map(listed_blocks).unwrap_or_default();
        let slice =
            paging.confirm(blocks, service.backend.transactions(account, group, from, limit).await)?;
        let cursor = |from: Vec<ListFrom>| {
            let blocks = listed_blocks(&from);
            paging.next(cursor::write(&TransactionCursor { account, group, from }), blocks)
        };
        Ok(view::TransactionPage { items: slice.items, next_cursor: slice.next.map(cursor), at: slice.at })
    }
}

impl Handle for ListHistory {
    async fn handle(self, service: &Service) -> Result<view::HistoryPage, RpcError> {
        let limit = page(self.limit)?;
        let key = read_key("key", &self.key, self.encoding.unwrap_or_default())?;
        let hash = sha256(&[&key.0]);
        let paging = Paging::begin(service.backend.as_ref(), self.cursor.as_deref())?;
        let from = match paging.cursor {
            None => None,
            Some(text) => {
                let (cursor, owner): (HistoryCursor, _) = cursor::read_extended(text)?;
                if cursor.key != hash || cursor.from.next > cursor.from.newest {
                    return Err(RpcError::CursorInvalid);
                }
                Some((cursor.from, owner))
            }
        };
        let first = service.backend.first_owner(&key);
        let current = service.backend.owner(&key).filter(|_| from.is_none());
        let blocks = from.map(|(from, owner)| history_blocks(from, owner, first)).unwrap_or_default();
        let (slice, owner) =
            paging.confirm(blocks, service.backend.history_by_owner(key, from, limit).await)?;
        let next_cursor = slice.next.map(|from| {
            let text = cursor::write_extended(&HistoryCursor { key: hash, from }, owner);
            paging.next(text, history_blocks(from, owner, first))
        });
        // A first page from a former owner also says that the current one has no later version.
        let mut read = current.into_iter().chain([slice.at.group]);
        let (at, out_of_touch) = (slice.at, read.any(|group| service.backend.is_out_of_touch(group)));
        Ok(write_as(view::HistoryPage { items: slice.items, next_cursor, at, out_of_touch }, self.encoding))
    }
}

impl Handle for ListEvidence {
    async fn handle(self, service: &Service) -> Result<view::EvidencePage, RpcError> {
        let limit = page(self.limit)?;
        let paging = Paging::begin(service.backend.as_ref(), self.cursor.as_deref())?;
        let from = paging.cursor.map(cursor::read::<EvidenceFrom>).transpose()?;
        let slice = service.backend.evidence(from, limit).await?;
        let next_cursor = slice.next.map(|next| paging.next(cursor::write(&next), Vec::new()));
        Ok(view::EvidencePage { items: slice.items, next_cursor })
    }
}

impl SimulateTransaction {
    pub(in crate::server) fn trial(&self) -> Result<Trial, RpcError> {
        let encoding = self.encoding.unwrap_or_default();
        match (&self.tx, &self.unsigned) {
            (Some(tx), None) => read_signed(tx, "tx", encoding).map(Trial::Signed),
            (None, Some(json)) => {
                let transaction = unsigned_from_json(json, "unsigned", encoding)?;
                check_size(witan_types::codec::encode(&transaction).len().saturating_add(SIGNATURE_BYTES))?;
                transaction.check_form()?;
                Ok(Trial::Unsigned(transaction))
            }
            (Some(_), Some(_)) => Err(RpcError::parameter("unsigned", "tx or unsigned, not both")),
            (None, None) => {
                Err(RpcError::parameter_got("tx", "tx, or unsigned without a signature", "neither"))
            }
        }
    }
}

impl Handle for SimulateTransaction {
    async fn handle(self, service: &Service) -> Result<view::SimulationView, RpcError> {
        Ok(write_as(service.backend.simulate(self.trial()?).await?, self.encoding))
    }
}

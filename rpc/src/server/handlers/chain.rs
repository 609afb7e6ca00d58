//! Blocks, seals, genesis and membership.

use super::{Handle, Service, page, write_as};
use crate::error::RpcError;
use crate::methods::{
    CheckPositions, GetBlock, GetConfiguration, GetEpoch, GetEpochLinks, GetGenesis, GetLightBlock,
    GetMembership, GetSeal, ListBlocks, ListSigners, ListWriteRules, MAX_PAGE, Recover,
};
use crate::parameter::{At, Order, TransactionDetail};
use crate::server::lineage::{Lineages, last_read};
use crate::server::paging::Paging;
use crate::server::paging::cursor::{self, BlockCursor};
use crate::view::{self, Position};
use witan_types::Epoch;

impl Handle for GetGenesis {
    async fn handle(self, service: &Service) -> Result<view::GenesisView, RpcError> {
        Ok(service.backend.genesis())
    }
}

impl Handle for GetConfiguration {
    async fn handle(self, service: &Service) -> Result<view::ConfigurationView, RpcError> {
        service.backend.configuration().await
    }
}

impl Handle for GetBlock {
    async fn handle(self, service: &Service) -> Result<view::BlockView, RpcError> {
        let (at, txs) = (self.at.unwrap_or_default(), self.txs.unwrap_or_default());
        Ok(write_as(service.backend.block(self.group, at, txs).await?, self.encoding))
    }
}

impl Handle for ListBlocks {
    async fn handle(self, service: &Service) -> Result<view::BlockPage, RpcError> {
        let (limit, order) = (page(self.limit)?, self.order.unwrap_or_default());
        let paging = Paging::begin(service.backend.as_ref(), self.cursor.as_deref())?;
        let (began, from, blocks) = match paging.cursor {
            None => (self.from, self.from, Vec::new()),
            Some(text) => {
                let cursor: BlockCursor = cursor::read(text)?;
                if !cursor.fits(self.group, order, self.from) {
                    return Err(RpcError::CursorInvalid);
                }
                (cursor.from, Some(cursor.next), cursor.blocks())
            }
        };
        let read = async {
            // Lists stop at the tip, so a node that is restored or behind would skip the blocks that it lacks.
            if let Some(next) = paging.cursor.and(from) {
                service.backend.block(self.group, At::Height(next), TransactionDetail::None).await?;
            }
            service.backend.blocks(self.group, from, order, limit).await
        };
        let slice = paging.confirm(blocks, read.await)?;
        let ascending = order == Order::Asc;
        let cursor = |next| BlockCursor { group: self.group, from: began, ascending, next };
        let next_cursor = slice.next.map(cursor).map(|next| paging.next(cursor::write(&next), next.blocks()));
        Ok(view::BlockPage { items: slice.items, next_cursor })
    }
}

impl Handle for GetSeal {
    async fn handle(self, service: &Service) -> Result<view::SealView, RpcError> {
        service.backend.seal(self.group, self.height).await
    }
}

impl Handle for GetLightBlock {
    async fn handle(self, service: &Service) -> Result<view::LightBlockView, RpcError> {
        service.backend.light_block(self.group, self.at.unwrap_or(At::Sealed)).await
    }
}

impl Handle for GetEpoch {
    async fn handle(self, service: &Service) -> Result<view::EpochView, RpcError> {
        service.backend.epoch(self.group, self.epoch.map(Epoch), self.prove.unwrap_or_default()).await
    }
}

impl Handle for GetEpochLinks {
    async fn handle(self, service: &Service) -> Result<view::EpochLinks, RpcError> {
        service.backend.epoch_links(Epoch(self.from)).await
    }
}

impl Handle for GetMembership {
    async fn handle(self, service: &Service) -> Result<view::MembershipView, RpcError> {
        service.backend.membership().await
    }
}

impl Handle for ListSigners {
    async fn handle(self, service: &Service) -> Result<view::SignerPage, RpcError> {
        let paging = Paging::begin(service.backend.as_ref(), self.cursor.as_deref())?;
        let from = paging.cursor.map(|text| text.parse().map_err(|_| RpcError::CursorInvalid)).transpose()?;
        let mut signers = service.backend.signers(from, page(self.limit)?).await?;
        signers.next_cursor = signers.next_cursor.map(|next| paging.next(next, Vec::new()));
        Ok(signers)
    }
}

impl Handle for ListWriteRules {
    async fn handle(self, service: &Service) -> Result<view::WriteRuleList, RpcError> {
        Ok(write_as(service.backend.write_rules().await?, self.encoding))
    }
}

impl Handle for Recover {
    async fn handle(self, service: &Service) -> Result<view::RecoveryAccepted, RpcError> {
        let bytes = crate::encoding::read_hex(&self.certificate);
        service.backend.recover(bytes.map_err(|_| RpcError::parameter("certificate", "0x hex"))?).await
    }
}

impl Handle for CheckPositions {
    async fn handle(self, service: &Service) -> Result<view::CheckedPositions, RpcError> {
        if self.positions.len() > MAX_PAGE as usize {
            let expected = format!("at most {MAX_PAGE} positions");
            return Err(RpcError::parameter_got("positions", expected, self.positions.len()));
        }
        let lineages = Lineages::read(service.backend.as_ref());
        lineages.check_all(&self.positions)?;
        let heads = service.backend.heads(None)?;
        let complete = |position: Position| {
            let bookmark = lineages.bookmark(position);
            match heads.get(&position.group).filter(|_| position.index < Position::FIRST_MARKER) {
                // A restored node cannot know of the recovery that will follow.
                Some(tip) if last_read(position) > *tip => Err(RpcError::FutureHeight { height: *tip }),
                _ if bookmark.generation.is_none() => {
                    Err(RpcError::not_found(format!("group {}", position.group)))
                }
                _ => Ok(bookmark),
            }
        };
        let positions = self.positions.iter().map(|it| complete(it.position())).collect::<Result<_, _>>()?;
        Ok(view::CheckedPositions { positions })
    }
}

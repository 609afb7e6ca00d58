//! Errors that several parts of the backend return.

use crate::runtime::submission::Refused;
use crate::topology::possible_groups;
use witan_rpc::{NotReady, Rejection, RpcError};
use witan_types::GroupId;

/// The retry delay suggested to a client when a queue or the mempool is full.
pub(super) const RETRY_AFTER_MS: u64 = 200;

pub(super) fn stopping() -> RpcError {
    RpcError::NotReady { reason: NotReady::Syncing, detail: "the node is stopping".into() }
}

/// The error for reads before the genesis block is on disk.
pub(super) fn not_started() -> RpcError {
    RpcError::NotReady { reason: NotReady::Syncing, detail: "the node is starting".into() }
}

pub(super) fn installing() -> RpcError {
    RpcError::NotReady { reason: NotReady::Syncing, detail: "the node is installing a snapshot".into() }
}

pub(super) fn reopening() -> RpcError {
    RpcError::NotReady { reason: NotReady::Syncing, detail: "the node is reopening a ledger".into() }
}

pub(super) fn catching_up(shard: GroupId) -> RpcError {
    RpcError::NotReady {
        reason: NotReady::Syncing,
        detail: format!("the node is catching up with shard {shard}"),
    }
}

pub(super) fn is_catching_up(error: &RpcError) -> bool {
    matches!(error, RpcError::NotReady { .. }) && possible_groups().any(|shard| *error == catching_up(shard))
}

pub(super) fn unconfirmed() -> RpcError {
    RpcError::NotReady { reason: NotReady::Syncing, detail: "the node has yet to hear from its peers".into() }
}

pub(super) fn needs_protocol(version: u32) -> RpcError {
    let detail = format!(
        "it needs protocol version {version}, which the network does not run or its validators do not all support"
    );
    RpcError::rejected(Rejection::NeedsProtocol, detail)
}

pub(super) fn too_late() -> RpcError {
    RpcError::rejected(Rejection::Expired, "it expires before the next block")
}

pub(super) fn refused(refused: Refused) -> RpcError {
    match refused {
        Refused::WrongChain => {
            RpcError::rejected(Rejection::WrongChain, "its chain id does not match this network")
        }
        Refused::BadSignature => RpcError::rejected(
            Rejection::BadSignature,
            "the signature does not match the signer and the transaction",
        ),
    }
}

pub(super) fn outcome_unknown() -> RpcError {
    let detail = "the transaction is past its expiry, but may have been executed: a shard that could tell is behind, \
                  unreachable or on an older release";
    RpcError::NotReady { reason: NotReady::Syncing, detail: detail.into() }
}

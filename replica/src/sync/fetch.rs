//! Stall detection and block requests.

use crate::context::{Context, Step};
use crate::event::Now;
use crate::message::Message;
use crate::retry::Requests;
use std::collections::BTreeMap;
use witan_types::{BlockId, Epoch, Header, Height, NodeId};

#[derive(Debug, Default)]
pub(crate) struct BlockFetcher {
    /// The height that the engine asked to catch up to. It may come from an untrusted peer, so it is dropped
    /// once no peer has more or a fetch returns nothing. The engine repeats the request if it needs to.
    target: Height,
    requests: Requests,
    /// The executed and sealed heights at the last heartbeat. No progress since then suggests message loss.
    last_progress: (Height, Height),
    is_stalled: bool,
    is_held: bool,
    /// The base block of a later recovery, whose epoch decides how the chain continues from the tip.
    sought: Option<(Height, BlockId)>,
    /// The epochs of the sought blocks that have arrived: at most one for each recovery.
    epochs: BTreeMap<BlockId, Epoch>,
}

impl BlockFetcher {
    /// Records the executed and sealed heights at a heartbeat.
    pub(crate) fn on_heartbeat(&mut self, executed: Height, sealed: Height) {
        self.is_stalled =
            std::mem::replace(&mut self.last_progress, (executed, sealed)) == (executed, sealed);
    }

    /// The executed and sealed heights at the last heartbeat.
    pub(crate) fn last_progress(&self) -> (Height, Height) {
        self.last_progress
    }

    /// Whether nothing was executed or sealed between the last two heartbeats.
    pub(crate) fn is_stalled(&self) -> bool {
        self.is_stalled
    }

    /// Suspends or resumes all requests.
    pub(crate) fn hold(&mut self, is_held: bool) {
        self.is_held = is_held;
    }

    pub(crate) fn raise_target(&mut self, height: Height) {
        self.target = self.target.max(height);
    }

    pub(crate) fn target(&self) -> Height {
        self.target
    }

    pub(crate) fn seek(&mut self, block: Option<(Height, BlockId)>) {
        self.sought = block;
    }

    pub(crate) fn sought_height(&self) -> Option<Height> {
        self.sought.map(|(height, _)| height)
    }

    /// Records the epoch of the sought block. Its ID authenticates the header.
    pub(crate) fn on_header(&mut self, header: &Header) {
        if let Some((_, id)) = self.sought.take_if(|(_, id)| *id == header.id()) {
            self.epochs.insert(id, header.epoch);
        }
    }

    pub(crate) fn epoch_of(&self, block: &BlockId) -> Option<Epoch> {
        self.epochs.get(block).copied()
    }

    /// Requests the blocks above `sealed` from one peer that may have them.
    pub(crate) fn request<S>(&mut self, cx: &Context<S>, step: &mut Step, sealed: Height) {
        let sources = self.sources(cx, sealed);
        if sources.is_empty() {
            self.target = 0;
        } else if let Some(node) = self.requests.next(step.now.tick, &sources) {
            step.effects.requests.push((node, Message::BlocksRequest { from: sealed.saturating_add(1) }));
        }
    }

    /// The connected peers to ask for blocks above `sealed`. Members that report a higher seal come first.
    /// Failing that, if the engine knows of such blocks, any member may have sealed them since its last
    /// heartbeat. The last resort is non-members that report a higher seal, perhaps falsely.
    fn sources<S>(&self, cx: &Context<S>, sealed: Height) -> Vec<NodeId> {
        let may_have = |node: &NodeId| !self.is_held && !cx.peers.has_pruned(node, sealed.saturating_add(1));
        let (members, others): (Vec<_>, Vec<_>) =
            cx.peers.connected().filter(may_have).partition(|node| cx.members.contains(node));
        let is_ahead = |node: &NodeId| cx.peers.heartbeat(node).is_some_and(|last| last.sealed > sealed);
        if members.iter().any(is_ahead) {
            members.into_iter().filter(is_ahead).collect()
        } else if self.target > sealed && !members.is_empty() {
            members
        } else {
            others.into_iter().filter(is_ahead).collect()
        }
    }

    pub(crate) fn is_waiting_for(&self, node: &NodeId) -> bool {
        self.requests.is_pending(node)
    }

    /// Records a response, and whether it advanced the sealed height.
    pub(crate) fn on_response(&mut self, node: &NodeId, was_empty: bool, was_useful: bool) {
        self.requests.on_response(node, was_useful);
        if was_empty && !was_useful {
            self.target = 0;
        }
    }

    pub(crate) fn on_failure(&mut self, now: Now, node: &NodeId) {
        self.requests.on_failure(now.tick, node);
    }
}

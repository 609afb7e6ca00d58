//! The load that leaves the mempool in blocks. It counts as pending until its block is written, because clients wait for
//! that, and a slow disk would otherwise queue blocks that the admission window cannot see.

use crate::window::Backlog;
use std::collections::VecDeque;
use std::net::IpAddr;
use witan_ledger::Origin;
use witan_ledger::mempool::{Load, Loads};
use witan_types::Height;

#[derive(Debug)]
struct Unwritten {
    height: Height,
    total: Load,
    by_client: Vec<(IpAddr, Load)>,
}

#[derive(Debug, Default)]
pub(super) struct Drain {
    blocks: VecDeque<Unwritten>,
    /// The running totals of [`Backlog`].
    drained: Load,
    executed: Load,
}

impl Drain {
    /// Records a block, given the mempool's loads before and after its transactions were removed.
    pub(super) fn on_executed(&mut self, height: Height, total: Load, before: &Loads, after: &Loads) {
        let removed = before.by_client().map(|(client, load)| (client, load - after.of_client(client)));
        let by_client = removed.filter(|(_, load)| load.count > 0).collect();
        self.blocks.push_back(Unwritten { height, total, by_client });
    }

    pub(super) fn on_written(&mut self, height: Height) {
        while let Some(block) = self.blocks.pop_front_if(|next| next.height <= height) {
            self.executed = self.executed + block.total;
            self.drained = block.by_client.iter().fold(self.drained, |sum, (_, load)| sum + *load);
        }
    }

    pub(super) fn add_to(&self, backlog: &mut Backlog) {
        (backlog.drained, backlog.executed) = (self.drained, self.executed);
        for (client, load) in self.blocks.iter().flat_map(|block| &block.by_client) {
            backlog.pending.add(Origin::Client(*client), *load);
        }
    }
}

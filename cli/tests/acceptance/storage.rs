//! A node's data: pruning, snapshots, state sync, exports and full disks.

pub(crate) mod export;
mod pruning;
mod small_disks;
mod snapshots;
mod state_sync;

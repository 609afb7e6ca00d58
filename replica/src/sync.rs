//! Block sync: fetching sealed blocks from peers, and serving them. A fetched block is accepted only on the
//! strength of its seal.

mod fetch;
mod serve;

pub(crate) use fetch::BlockFetcher;
pub(crate) use serve::{BLOCK_BYTES_PER_SECOND, ServeQuota, read_blocks};

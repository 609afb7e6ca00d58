//! What is on disk, through crashes and mistakes.
//!
//! One program for all of them: each would be compiled and linked with everything else.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests")]

mod common;
mod compact_blocks;
mod crash;
mod evidence;
mod files;
mod listing;
mod log;
mod log_memory;
mod model;
mod prune;
mod shared_values;
mod snapshots;

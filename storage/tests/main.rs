//! Integration tests of the storage, including crashes and misuse.
//!
//! The tests share one binary, to avoid compiling and linking a program for each file.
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

//! Verified exports of a whole network as Parquet files.
//!
//! An export holds its own sources in `proof/`: a snapshot, and files of sealed blocks. The tables and the manifest are a function
//! of those. [`export`] computes that function and writes the result, and [`verify`] computes it and compares.
//!
//! | File | Contents |
//! |---|---|
//! | `derive.rs` | that function |
//! | `state.rs` | the same keys without the files, for a fork |
//! | `rows.rs` | the schemas, and the row of each key, block and transaction |
//! | `table.rs` | a table in memory, and its Parquet encoding |
//! | `manifest.rs` | the manifest and the names of files |
//! | `write.rs`, `folder.rs` | fetching from a [`Source`]; staging and publishing |
//! | `verify.rs` | verification |
//! | `coverage.rs`, `retired.rs` | how much of each chain is exported; where a retired shard's chain ends |

mod coverage;
mod derive;
mod error;
mod folder;
pub mod manifest;
mod retired;
mod rows;
mod state;
mod table;
mod verify;
mod write;

pub use coverage::Coverage;
pub use error::ExportError;
pub use folder::STAGING;
pub use manifest::Manifest;
pub use state::NetworkState;
pub use verify::{verify, verify_with_coverage};
pub use write::{Source, export};

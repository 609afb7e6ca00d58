//! What an export of the whole network needs from the ledger: one consistent state across shards ([`Cut`]), and ranges of blocks
//! that verify on their own ([`Segment`]). A recovery of the whole network needs such a state too ([`RecoveryCheck`]).

mod cut;
mod recoverable;
mod segment;
#[cfg(test)]
pub(crate) mod tests;

pub use cut::{Cut, CutError, Row, Survey};
pub use recoverable::{Recoverable, RecoveryCheck, check_head};
pub use segment::{Segment, SegmentError};

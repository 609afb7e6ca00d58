//! What an export of the whole network needs from the ledger: one consistent state across shards ([`Cut`]), and ranges of blocks
//! that verify on their own ([`Segment`]).

mod cut;
mod segment;

pub use cut::{Cut, CutError, Row, Survey};
pub use segment::{Segment, SegmentError};

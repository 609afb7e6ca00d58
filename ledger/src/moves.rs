//! The messages and records of slot moves, and a [`planner`] that chooses moves outside consensus. The protocol is in
//! docs/protocol.md, "Slot moves".

pub mod planner;
#[cfg(test)]
mod tests;

pub use crate::model::messages::moves::{Chunk, Move, MoveMessage, Report};
pub use crate::model::runs::Owners;
pub use crate::tables::directory::moves::{MAX_ACTIVE_MOVES, MoveRecord, MoveStage};
pub use crate::tables::moves::markers::Markers;
pub use crate::tables::moves::sender::{MAX_DRAIN_MS, Phase, Sender};
pub use crate::tables::moves::{Role, Transfer};
pub use crate::tables::tenure::{Handoff, Tenure, departures};

//! Attack support for Raft. It assumes crash faults, so nothing is forged, but entries may be withheld.

use super::{Change, Dialect, Signer};
use crate::attack::Chance;
use witan_consensus::raft::{Message, Raft};

impl Dialect for Raft {
    fn is_proposal(message: &Message) -> bool {
        matches!(message, Message::Append(append) if !append.entries.is_empty())
    }

    fn conflicting(_: &Message, _: Signer<'_>) -> Option<Message> {
        None
    }

    fn changed(_: &Message, _: Change<'_>, _: Signer<'_>) -> Option<Message> {
        None
    }

    fn misleading(_: &Message, _: &mut dyn Chance) -> Option<Message> {
        None
    }
}

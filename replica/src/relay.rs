//! Cross-group message relay.
//!
//! The envelopes of a sealed block go to the destination group's replica on this node, and over the network
//! to its members that do not run this group. They are retransmitted until the destination acknowledges
//! consuming them. Incoming envelopes wait in an inbox until a block includes them.
//!
//! Every member relays, so delivery does not depend on any single node.

mod inbox;
mod logged;
mod losses;
mod outbox;
mod routes;

pub(crate) use inbox::Inbox;
pub(crate) use logged::{LoggedBlocks, has_dropped_messages};
pub(crate) use outbox::Outbox;

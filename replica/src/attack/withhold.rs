//! Attacks that delay, drop or replay messages without modifying them.

use super::{Chance, Forger, Letter, Said};
use crate::message::Message;
use std::sync::Arc;
use witan_types::{Wire, sha256};

/// Maximum delay of a message in microseconds, chosen to exceed the longest timeout.
const HELD_BACK: u64 = 2_500_000;
/// Maximum number of messages kept for replay.
const KEPT: usize = 64;

/// Delays most messages by a random time, so that only some arrive before a timeout.
pub(super) fn delay(letter: &Letter, chance: &mut dyn Chance) -> Vec<Said> {
    let after_us = if chance.chance(30) { 0 } else { chance.below(HELD_BACK) };
    vec![Said { after_us, ..letter.truly() }]
}

/// Sends each proposal to about half of the peers, a different half each time.
pub(super) fn withhold(letter: &Letter, forger: &dyn Forger) -> Vec<Said> {
    let proposal = match Message::decode(&letter.bytes) {
        Ok(Message::Engine(bytes)) => forger.is_proposal(&bytes),
        _ => false,
    };
    let draw = sha256(&[&letter.bytes, &(letter.to as u64).to_le_bytes()]);
    let withheld = proposal && draw.as_bytes().first().is_some_and(|byte| byte % 2 == 0);
    if withheld { Vec::new() } else { vec![letter.truly()] }
}

/// Sometimes adds an old message, regardless of its original recipient.
pub(super) fn replay(letter: &Letter, said: &mut Vec<Arc<[u8]>>, chance: &mut dyn Chance) -> Vec<Said> {
    let mut says = vec![letter.truly()];
    if chance.chance(40) {
        let old = said.get(chance.place(said.len())).cloned();
        says.extend(old.map(|bytes| Said { after_us: chance.below(HELD_BACK), unasked: true, bytes }));
    }
    let place = chance.place(KEPT);
    match said.get_mut(place) {
        Some(kept) => *kept = Arc::clone(&letter.bytes),
        None => said.push(Arc::clone(&letter.bytes)),
    }
    says
}

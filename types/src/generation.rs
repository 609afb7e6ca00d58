//! Generation numbers. From protocol version 6 on, every recovery of a group starts a new generation. This ensures that
//! keys written after the recovery get higher versions than any write that was lost.
//!
//! A group restored from a backup cannot know which generations started after the backup, so a counter could repeat.
//! The generation number is therefore the time in seconds since 2020. Genesis, and recoveries under earlier protocol
//! versions, have generation 0.

use crate::ids::Epoch;

/// The start of 2020 (UTC), in Unix milliseconds.
const ORIGIN_MS: u64 = 1_577_836_800_000;
const EPOCH_BITS: u32 = 20;

/// The highest epoch number that a recovery may assign. JSON numbers lose precision above 2^53, so this limit is low
/// enough that the epochs after the recovery also stay below 2^53.
pub const MAX_RECOVERY_EPOCH: Epoch = Epoch(1 << (u32::BITS + EPOCH_BITS));

/// The generation at a time in Unix milliseconds: 0 before 2020, and `u32::MAX` from 2156 on.
pub fn at(unix_ms: u64) -> u32 {
    u32::try_from(unix_ms.saturating_sub(ORIGIN_MS) / 1_000).unwrap_or(u32::MAX)
}

/// The time at which the clock reaches a generation, in Unix milliseconds.
pub fn start_ms(generation: u32) -> u64 {
    ORIGIN_MS.saturating_add(u64::from(generation).saturating_mul(1_000))
}

/// Returns `generation` times 2^20, an epoch number that no earlier generation has reached.
pub fn first_epoch(generation: u32) -> Epoch {
    Epoch(u64::from(generation) << EPOCH_BITS)
}

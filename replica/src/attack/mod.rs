//! Byzantine fault injection. An attacker runs the production replica and rewrites its outgoing messages.
//! Used by the simulator and by fault drills on networks whose genesis sets `devnet`.

mod batches;
mod custom;
mod dialect;
mod forge;
mod slow_leader;
#[cfg(test)]
mod tests;
mod withhold;

pub use custom::{Custom, open_custom};
#[expect(deprecated, reason = "released API")]
pub use slow_leader::{open_slow_leader, open_slow_member};

use crate::message::{split_epoch, tag_epoch};
use dialect::{Forger, forger};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use witan_consensus::engine::Instance;
use witan_types::{EngineKind, HeldBatch, SecretKey, ValidatorIndex, Wire as _};

/// A Byzantine behaviour.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Attack {
    /// Sends nothing.
    Mute,
    /// Sends conflicting proposals and votes to different peers.
    Equivocate,
    /// Delays its messages, often beyond a timeout.
    Delay,
    /// Sends its proposals to only some peers.
    Withhold,
    /// Runs two instances with the same key and identity, each connected to a part of the group.
    Twin,
    /// Restarts repeatedly without its consensus records and keeps voting.
    Forget,
    /// Replays old messages.
    Replay,
    /// Corrupts bytes of its messages.
    Corrupt,
    /// Sends false catch-up responses, heartbeats and marks.
    MisleadSync,
    /// Signs false execution results.
    FalseShares,
    /// Withholds its batches from many peers and serves none on request. As leader, references nonexistent or
    /// already executed batches.
    WithholdBatches,
    /// As leader, proposes one empty block shortly before each timeout.
    SlowLeader,
}

impl Attack {
    /// All attacks.
    pub const ALL: [Attack; 12] = [
        Attack::Mute,
        Attack::Equivocate,
        Attack::Delay,
        Attack::Withhold,
        Attack::Twin,
        Attack::Forget,
        Attack::Replay,
        Attack::Corrupt,
        Attack::MisleadSync,
        Attack::FalseShares,
        Attack::WithholdBatches,
        Attack::SlowLeader,
    ];
}

impl fmt::Display for Attack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Attack::Mute => "mute",
            Attack::Equivocate => "equivocate",
            Attack::Delay => "delay",
            Attack::Withhold => "withhold",
            Attack::Twin => "twin",
            Attack::Forget => "forget",
            Attack::Replay => "replay",
            Attack::Corrupt => "corrupt",
            Attack::MisleadSync => "mislead-sync",
            Attack::FalseShares => "false-shares",
            Attack::WithholdBatches => "withhold-batches",
            Attack::SlowLeader => "slow-leader",
        })
    }
}

impl FromStr for Attack {
    type Err = String;

    fn from_str(text: &str) -> Result<Attack, String> {
        let names = || Attack::ALL.map(|attack| attack.to_string()).join(", ");
        let found = Attack::ALL.into_iter().find(|attack| attack.to_string() == text);
        found.ok_or_else(|| format!("{text:?} is no attack: expected one of {}", names()))
    }
}

/// Whether an encoded [`crate::message::Message`] is a block proposal under this engine.
pub fn is_proposal(engine: EngineKind, bytes: &[u8]) -> bool {
    match crate::message::Message::decode(split_epoch(bytes).1) {
        Ok(crate::message::Message::Engine(bytes)) => forger(engine).is_proposal(&bytes),
        _ => false,
    }
}

/// An attacker's source of randomness, seeded or from the system.
pub trait Chance {
    /// Returns a random number.
    fn number(&mut self) -> u64;

    /// Returns a random number below `end`, or 0 if `end` is 0. Modulo bias does not matter here.
    fn below(&mut self, end: u64) -> u64 {
        self.number().checked_rem(end).unwrap_or(0)
    }

    /// Returns a random index into a list of this length.
    fn place(&mut self, length: usize) -> usize {
        usize::try_from(self.below(length as u64)).unwrap_or(0)
    }

    /// Returns true with a probability of `percent` in 100.
    fn chance(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }
}

/// A message that the wrapped replica sends to one node.
#[derive(Clone, Debug)]
pub struct Letter {
    /// The receiver's node index, by which attacks send different messages to different peers.
    pub to: usize,
    /// An encoded [`crate::message::Message`].
    pub bytes: Arc<[u8]>,
}

/// A message that the attacker sends in place of the original.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Said {
    /// The delay before sending, in microseconds.
    pub after_us: u64,
    /// Whether to send it as a one-way message, even if the original was a request or a response.
    pub unasked: bool,
    /// The encoded message.
    pub bytes: Arc<[u8]>,
}

impl Letter {
    /// Returns the original message, unchanged and without delay.
    pub fn truly(&self) -> Said {
        Said { after_us: 0, unasked: false, bytes: Arc::clone(&self.bytes) }
    }

    /// Returns `bytes` in place of the original message.
    fn saying(&self, bytes: impl Into<Arc<[u8]>>) -> Said {
        Said { bytes: bytes.into(), ..self.truly() }
    }
}

/// The key and signing domain for forged messages.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Signer<'a> {
    instance: &'a Instance,
    key: &'a SecretKey,
}

/// One Byzantine validator in one group.
#[derive(Debug)]
pub struct Attacker {
    attack: Attack,
    instance: Instance,
    forger: &'static dyn Forger,
    place: ValidatorIndex,
    key: SecretKey,
    /// Earlier messages, for [`Attack::Replay`].
    said: Vec<Arc<[u8]>>,
    /// Certified batches, for [`Attack::WithholdBatches`].
    named: Vec<HeldBatch>,
}

impl Attacker {
    /// Creates an attacker for the member at index `place` of the group in `instance`, which runs `engine`.
    pub fn new(
        attack: Attack,
        instance: Instance,
        engine: EngineKind,
        place: ValidatorIndex,
        key: SecretKey,
    ) -> Attacker {
        Attacker { attack, instance, forger: forger(engine), place, key, said: Vec::new(), named: Vec::new() }
    }

    /// The group and epoch for which it forges messages.
    pub fn instance(&self) -> Instance {
        self.instance
    }

    /// The attack that this validator performs.
    pub fn attack(&self) -> Attack {
        self.attack
    }

    /// Returns the messages to send in place of `letter`. [`Attack::Twin`], [`Attack::Forget`] and
    /// [`Attack::SlowLeader`] change no message: the host implements them.
    pub fn say(&mut self, letter: &Letter, chance: &mut dyn Chance) -> Vec<Said> {
        let (epoch, bytes) = split_epoch(&letter.bytes);
        let said = self.forge(&Letter { to: letter.to, bytes: bytes.into() }, chance);
        said.into_iter().map(|said| Said { bytes: tag_epoch(epoch, said.bytes), ..said }).collect()
    }

    fn forge(&mut self, letter: &Letter, chance: &mut dyn Chance) -> Vec<Said> {
        let signer = Signer { instance: &self.instance, key: &self.key };
        match self.attack {
            Attack::Mute => Vec::new(),
            Attack::Delay => withhold::delay(letter, chance),
            Attack::Withhold => withhold::withhold(letter, self.forger),
            Attack::Replay => withhold::replay(letter, &mut self.said, chance),
            Attack::Equivocate => forge::equivocate(letter, signer, self.forger, chance),
            Attack::Corrupt => forge::corrupt(letter, chance),
            Attack::MisleadSync => forge::mislead_sync(letter, self.forger, chance),
            Attack::FalseShares => forge::false_shares(letter, self.place, &self.key, chance),
            Attack::WithholdBatches => {
                batches::withhold_batches(letter, &mut self.named, signer, self.forger, chance)
            }
            Attack::Twin | Attack::Forget | Attack::SlowLeader => vec![letter.truly()],
        }
    }
}

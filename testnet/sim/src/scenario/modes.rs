//! The choices for a run's disks, relays, epochs, signatures and attacks.

use serde::Serialize;
use std::str::FromStr;
use witan_replica::attack::Attack;
use witan_types::Scheme;

/// One seed in this many uses real signatures.
const REAL_SIGNATURES: u64 = 20;

/// The durability behaviour of the simulated disks.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Disks {
    /// Writes that were reported durable survive crashes.
    #[default]
    Honest,
    /// Like `Honest`, but the first validator's ledger is removed after each crash, as an operator would remove a
    /// damaged one.
    LoseLedger,
    /// A mutant: a crash loses consensus records that were reported durable.
    ForgetRecords,
    /// A mutant: the host reports records as durable before they are synced.
    ReportEarly,
    /// Like `Honest`, but the first validator's consensus log is removed after each crash. It must stop voting.
    LoseLog,
}

impl Disks {
    /// Whether durable writes survive a crash, apart from deliberate removal.
    pub(crate) fn are_durable(self) -> bool {
        matches!(self, Disks::Honest | Disks::LoseLedger | Disks::LoseLog)
    }

    /// Returns the behaviour of one node's disk.
    pub(crate) fn of(self, node: usize) -> Disks {
        if matches!(self, Disks::LoseLedger | Disks::LoseLog) && node != 0 { Disks::Honest } else { self }
    }
}

/// The retransmission behaviour for cross-group messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Relays {
    /// A message is retransmitted until the target group has received it.
    #[default]
    Patient,
    /// A mutant: a message is sent once, so a loss is permanent.
    OfferOnce,
}

/// The epoch changes of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Epochs {
    /// Operators upgrade the network, and then change its validators, keys, shard members and engines. Validators lose
    /// their disks and rejoin. Under [`Plan::CrashInPipeline`], the only change is the replacement of one validator.
    ///
    /// [`Plan::CrashInPipeline`]: crate::Plan::CrashInPipeline
    Changing,
    /// Operators upgrade to a protocol version that no node implements. The run ends once all nodes have reported it.
    Unsupported,
    /// Like [`Epochs::Changing`], but operators mostly move slots between shards, and cancel some of these moves.
    Moving,
    /// Like [`Epochs::Moving`], and operators also add shards and drain some until they retire. Nodes do not prune.
    Resharding,
    /// Only the root group changes epochs, to refill primary-backup shards and to let validators rejoin. A run with such a
    /// shard has this unless it names another.
    Failover,
    /// Like [`Epochs::Moving`], with any number of shards, and groups lose their quorum or all their disks. Operators
    /// restore backups and recover them. Nodes host only their own shards, and hold only their current keys.
    Recovering,
    /// A mutant of [`Epochs::Recovering`]: the planner accepts groups whose states are not a consistent cut.
    RecoveringAnyCut,
    /// A mutant of [`Epochs::Recovering`]: the planner trusts any copy of a shard whose members are down.
    RecoveringUnwitnessed,
}

impl Epochs {
    /// A scenario that asks for two kinds runs the one with the higher precedence.
    pub(super) fn precedence(self) -> u8 {
        match self {
            Epochs::Failover => 0,
            Epochs::Changing => 1,
            Epochs::Moving => 2,
            Epochs::Resharding => 3,
            Epochs::Recovering => 4,
            Epochs::Unsupported | Epochs::RecoveringAnyCut | Epochs::RecoveringUnwitnessed => 5,
        }
    }
}

/// The choice of signature scheme for a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Signatures {
    /// Ed25519 signatures.
    Real,
    /// Cheap, forgeable hashes, which suffice as long as no attacker forges them.
    StandIn,
    /// Real signatures for one seed in twenty, stand-ins for the others.
    #[default]
    Mixed,
}

impl Signatures {
    pub(super) fn of(self, seed: u64) -> Scheme {
        match self {
            Signatures::Real => Scheme::Ed25519,
            Signatures::Mixed if seed.is_multiple_of(REAL_SIGNATURES) => Scheme::Ed25519,
            Signatures::StandIn | Signatures::Mixed => Scheme::StandIn,
        }
    }
}

impl FromStr for Signatures {
    type Err = String;

    fn from_str(text: &str) -> Result<Signatures, String> {
        match text {
            "real" => Ok(Signatures::Real),
            "stand-in" => Ok(Signatures::StandIn),
            "mixed" => Ok(Signatures::Mixed),
            _ => Err(format!("invalid signature mode {text:?}: expected real, stand-in or mixed")),
        }
    }
}

/// The Byzantine behaviour in a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Attacks {
    /// All validators are honest.
    #[default]
    None,
    /// As many validators as the group tolerates are Byzantine, with attacks drawn from the seed.
    Drawn,
    /// As many validators as the group tolerates are Byzantine, all with this attack.
    All(Attack),
}

impl FromStr for Attacks {
    type Err = String;

    fn from_str(text: &str) -> Result<Attacks, String> {
        if text == "drawn" { Ok(Attacks::Drawn) } else { text.parse().map(Attacks::All) }
    }
}

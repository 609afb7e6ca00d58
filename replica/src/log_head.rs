//! The stored identity of a consensus log, and the part in a group that follows from it.

use borsh::io::{Read, Result as IoResult};
use borsh::{BorshDeserialize, BorshSerialize};
use witan_consensus::engine::Seq;
use witan_ledger::configuration::SignedRecovery;
use witan_types::codec::encode;
use witan_types::{Epoch, Hash, LogId, Wire, sha256};

/// The facts about a group's consensus log that outlive its records.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize)]
pub struct LogHead {
    /// The log's ID.
    pub id: LogId,
    pub(crate) grant: Grant,
    /// The epoch of the records above `start`.
    pub epoch: Epoch,
    /// The last sequence number of earlier epochs or of lost records. Numbers ascend across epochs, so that one witness
    /// detects any loss.
    pub start: Seq,
    /// The latest recovery of the root group that this node accepted. The ledger has it only after its first block.
    pub(crate) recovery: Option<SignedRecovery>,
    pub(crate) lineage: Lineage,
}

/// The branch of the chain that a log belongs to. Heads of release 0.1.1 end before it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) struct Lineage {
    /// The hash of the terms and the base block of the head's epoch, whose number can repeat after a restore.
    pub(crate) origin: Option<Hash>,
    /// The hash of the founding of an added shard, whose number can repeat too.
    pub(crate) founding: Option<Hash>,
    /// The epoch from which on no record was lost, once the ID is granted.
    pub(crate) since: Epoch,
    /// The highest epoch that this validator has entered, with any log.
    pub(crate) highest: Epoch,
    /// Whether the epoch of the head's recovery is known to have a sealed block.
    pub(crate) is_recovery_sealed: bool,
    /// The unused ID that a founder offered during screening. It is also the stored ID until screening passes.
    pub(crate) reserved: Option<LogId>,
}

impl Lineage {
    fn unknown(id: LogId, epoch: Epoch) -> Lineage {
        let since = if id == LogId::GENESIS { Epoch(1) } else { epoch };
        Lineage {
            origin: None,
            founding: None,
            since,
            highest: epoch,
            is_recovery_sealed: false,
            reserved: None,
        }
    }
}

impl LogHead {
    /// The head of a log in epoch 1.
    pub(crate) fn first() -> LogHead {
        let (id, epoch) = (LogId::GENESIS, Epoch(1));
        LogHead {
            id,
            grant: Grant::Granted,
            epoch,
            start: 0,
            recovery: None,
            lineage: Lineage::unknown(id, epoch),
        }
    }

    /// The highest epoch that this node has entered as a member, or has accepted a certificate for.
    pub fn highest_epoch(&self) -> Epoch {
        self.recovery.iter().map(|it| it.certificate.recovery.epoch).fold(self.lineage.highest, Epoch::max)
    }

    /// Identifies this log's shard among the added shards that have had its number.
    pub fn founding(&self) -> Option<Hash> {
        self.lineage.founding
    }

    /// The position that the log has reached without its records. `None` if the head precedes the first record, so that
    /// any signing marker shows a loss.
    pub fn position(&self) -> Option<Seq> {
        let is_blank = self.start == 0 && self.lineage.reserved.is_some() && self.lineage.founding.is_none();
        (!is_blank).then_some(self.start)
    }

    /// Whether this head was stored during screening, which a restart repeats.
    pub fn is_unscreened(&self) -> bool {
        self.lineage.reserved == Some(self.id)
    }

    /// The ID that this log takes if an epoch lists it, which ends its part in all earlier ones, whatever their numbers.
    pub fn successor(&self) -> LogId {
        LogId(sha256(&[b"witan next log", &encode(&(self.id, self.epoch, self.start, self.lineage.origin))]))
    }

    /// The prefix of the encoding that release 0.1.1 reads. It also decodes by itself.
    pub fn encode_short(&self) -> Vec<u8> {
        encode(&(self.id, self.grant, self.epoch, self.start, &self.recovery))
    }
}

impl BorshDeserialize for LogHead {
    fn deserialize_reader<R: Read>(reader: &mut R) -> IoResult<LogHead> {
        let (id, grant, epoch, start, recovery) = BorshDeserialize::deserialize_reader(reader)?;
        let mut first = [0];
        let lineage = match reader.read(&mut first)? {
            0 => Lineage::unknown(id, epoch),
            _ => Lineage::deserialize_reader(&mut first.as_slice().chain(reader))?,
        };
        Ok(LogHead { id, grant, epoch, start, recovery, lineage })
    }
}

impl Wire for LogHead {
    const MAX_BYTES: usize = 192 + SignedRecovery::MAX_BYTES;
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) enum Grant {
    /// An epoch has listed the ID.
    Granted,
    /// The ID is new, and the node does not ask for it to be listed unless it is a joiner.
    Drawn,
    /// The node asks until an epoch lists the ID.
    Requested,
}

/// A node's part in a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Standing {
    /// It is not a member.
    Follower,
    /// The operators have added it, and it becomes a member once it has caught up.
    Joining,
    /// It is a member with the right to vote.
    Voter,
    /// It is a member whose log is not the listed one, and waits for its operator to ask for a rejoin.
    Lost,
    /// It is a member that has asked for its vote back.
    Rejoining,
}

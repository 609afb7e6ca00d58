//! The terms of an epoch: its public record, with the facts that only nodes need.

use super::{EpochRecord, Member, ValidatorRecord};
use crate::model::rules::Rule;
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::codec::bounded;
use witan_types::committee::MAX_VALIDATORS;
use witan_types::{Epoch, FIRST_PROTOCOL, Genesis, LogId, PublicKey, Recovery, Survivor};

/// Everything that a node needs to run an epoch. [`EpochRecord`] is a frozen format, so the rest stands beside it.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Terms {
    /// The engine and the members.
    pub record: EpochRecord,
    /// The protocol version.
    pub protocol: u32,
    /// The log with which each member may vote, in committee order.
    #[borsh(deserialize_with = "bounded::<MAX_VALIDATORS, _, _>")]
    pub logs: Vec<LogId>,
}

impl Terms {
    /// The terms of a first epoch at protocol version 1.
    pub fn first(record: EpochRecord) -> Terms {
        Terms { logs: vec![LogId::GENESIS; record.members.len()], protocol: FIRST_PROTOCOL, record }
    }

    /// The terms of the first epoch of a group that genesis lists.
    pub fn of_genesis(genesis: &Genesis, record: EpochRecord) -> Terms {
        Terms { protocol: genesis.protocol(), ..Terms::first(record) }
    }

    /// The terms of the first epoch of a shard that was added after genesis, at the lowest version that allows it.
    pub fn founding(record: EpochRecord) -> Terms {
        Terms {
            protocol: record.engine.protocol().max(Rule::Moves.since()),
            ..Terms::first(EpochRecord { closed: None, ..record })
        }
    }

    /// The terms that a recovery imposes on a network at version `protocol`.
    pub fn of_recovery(recovery: &Recovery, protocol: u32) -> Terms {
        let Recovery { group, epoch, engine, members, .. } = recovery;
        let member =
            |it: &Survivor| Member { place: it.place, validator: ValidatorRecord::of(&it.validator) };
        Terms {
            record: EpochRecord {
                group: *group,
                epoch: *epoch,
                engine: *engine,
                members: members.iter().map(member).collect(),
                closed: None,
            },
            protocol: protocol.max(Rule::Epochs.since()),
            logs: members.iter().map(|member| member.log).collect(),
        }
    }

    /// The epoch's number.
    pub fn epoch(&self) -> Epoch {
        self.record.epoch
    }

    /// The members with their logs, in committee order.
    pub fn seats(&self) -> impl Iterator<Item = (&Member, LogId)> {
        self.record.members.iter().zip(self.logs.iter().copied())
    }

    /// The log of the member with this key, if there is one.
    pub fn log_of(&self, key: &PublicKey) -> Option<LogId> {
        self.seats().find(|(member, _)| member.validator.key == *key).map(|(_, log)| log)
    }
}

impl witan_types::Wire for Terms {
    const MAX_BYTES: usize = EpochRecord::MAX_BYTES + 4 + 4 + 32 * MAX_VALIDATORS;
}

//! The keys of records. A record holds part of a group's tables under a reserved key, so the state root covers it. It is
//! written with the block that changed it, and read back when the ledger opens.

use super::messages::three_phase::Case;
use super::value::{Entry, Value, Version};
use std::collections::BTreeMap;
use std::fmt::Debug;
use witan_types::{Account, Epoch, GroupId, Hash, Height, Key, PublicKey, TxId, ValidatorIndex, Wire};

const INCOMING: u8 = b'i';
const OUTGOING: u8 = b'o';
const SENT: u8 = b's';
pub(crate) const COORDINATOR: u8 = b'c';
pub(crate) const PARTICIPANT: u8 = b'p';
const EFFECTS: u8 = b'e';
const CLAIM: u8 = b'q';
// After `SENT`, where a scan for open transactions stops.
const ENDED: u8 = b't';
const APPROVAL: u8 = b'A';
const CONFIGURATION: u8 = b'C';
const EPOCH: u8 = b'E';
const SLOT_MAP: u8 = b'M';
const PARAMETERS: u8 = b'P';
const VALIDATOR: u8 = b'V';
const FENCE: u8 = b'F';
const GROUP: u8 = b'G';
const OWN_EPOCH: u8 = b'N';
const ROSTER: u8 = b'R';
const SIGNER: u8 = b'S';
const RESTRICTED: u8 = b'T';
const RECOVERY: u8 = b'Y';
const HANDOFF: u8 = b'H';
const MARKERS: u8 = b'K';
const OWNERS: u8 = b'O';
const TRANSFER: u8 = b'W';
const MOVE: u8 = b'Z';
const REBALANCER: u8 = b'B';
const SHARD: u8 = b'D';
const SHARDS: u8 = b'L';
const FOUNDING: u8 = b'I';
const VIEW: u8 = b'U';
const WRITE_RULES: u8 = b'X';
const GENERATION: u8 = b'J';
const SPARES: u8 = b'Q';
const OPEN_BUDGET: u8 = b'a';
const REPAIR: u8 = b'r';
// Before the transactions, whose locks are restored by their routes.
const ROUTE: u8 = b'b';
// After the transfers, and like `ENDED`.
const BACKLOG: u8 = b'u';
const INHERITED: u8 = b'v';
const EXPIRY: u8 = b'x';
const ATTEMPT: u8 = b'w';
const VERDICT: u8 = b'y';

/// Names a record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Record {
    /// The channel from a group.
    Incoming(GroupId),
    /// The channel to a group.
    Outgoing(GroupId),
    /// The messages that the block at a height sent to a group.
    Sent(GroupId, Height),
    /// A transaction that this group coordinates.
    Coordinator(TxId),
    /// A transaction that another group coordinates and this one takes part in.
    Participant(TxId),
    /// Transactions of other groups that ended here, which the block at this height reduced to their ids.
    Ended(Height),
    /// What a refused transaction claims.
    Claim(TxId),
    /// In the root group, what an operator approves.
    Approval(Account),
    /// In the root group, what operators may change.
    Configuration,
    /// In the root group, an epoch of a group.
    Epoch(GroupId, Epoch),
    /// In the root group, which group owns each slot.
    SlotMap,
    /// In a shard, its parameters, once they differ from genesis.
    Parameters,
    /// In the root group, a validator by its place among all.
    Validator(ValidatorIndex),
    /// The oldest epoch of a group whose envelopes still count.
    Fence(GroupId),
    /// In the root group, a group's latest terms and pending enrolments.
    Group(GroupId),
    /// The group's own epoch, once the first has ended.
    OwnEpoch,
    /// In the root group, the validators, engines and protocol version that operators want.
    Roster,
    /// An account's permission and quota.
    Signer(Account),
    /// Whether only allowed accounts may sign.
    Restricted,
    /// In the root group, an epoch that operators imposed on a group.
    Recovery(GroupId, Epoch),
    /// In a shard, the markers of its slots, once it has taken part in a move.
    Markers,
    /// In a shard, its slot map, once that differs from genesis.
    Owners,
    /// In a shard, its side of an unfinished move.
    Transfer(u32),
    /// In the root group, a move.
    Move(u32),
    /// The route of a transaction's current attempt, if it differs from that by the slot map of genesis.
    Route(TxId),
    /// A page of what a move's source has yet to send.
    Backlog(u32, u64),
    /// A page of IDs of transactions that ended at the former owner of a slot.
    Inherited(u64),
    /// In a shard, a move in which it gained or lost slots.
    Handoff(u32),
    /// In the root group, a shard that was added or drained.
    Shard(GroupId),
    /// The shards to which this group announces changes, once they are not those of genesis.
    Shards,
    /// In the root group, the account that may move slots alone.
    Rebalancer,
    /// In the root group, the latest view of a primary-backup shard's epoch.
    View(GroupId, Epoch),
    /// In the root group, the protocol version at which a shard was added.
    Founding(GroupId),
    /// The protected prefixes, once there has been one.
    WriteRules,
    /// In a shard, the expiry of the key with this hash.
    Expiry(Hash),
    /// The generation of the group's latest recovery.
    Generation,
    /// In the root group, the validators that a primary-backup shard may recruit.
    Spares(GroupId),
    /// The token bucket of unlisted signers, while a budget is set.
    OpenBudget,
    /// The writes and results of a prepared transaction's contract ops.
    Effects(TxId),
    /// In a shard, the three-phase attempt for which it holds a transaction's locks.
    Attempt(TxId),
    /// In the root group, its decision on a three-phase attempt.
    Verdict(Case),
    /// In a shard, the latest repair of its channels with another.
    Repair(GroupId),
}

impl Record {
    /// Its reserved key.
    pub fn key(&self) -> Key {
        let of_group = |kind: u8, group: &GroupId| [&[0, kind][..], &group.0.to_be_bytes()].concat();
        let of_transaction = |kind: u8, id: &TxId| [&[0, kind][..], id.0.as_bytes()].concat();
        Key(match self {
            Record::Incoming(group) => of_group(INCOMING, group),
            Record::Outgoing(group) => of_group(OUTGOING, group),
            Record::Sent(group, height) => [of_group(SENT, group), height.to_be_bytes().to_vec()].concat(),
            Record::Coordinator(id) => of_transaction(COORDINATOR, id),
            Record::Participant(id) => of_transaction(PARTICIPANT, id),
            Record::Ended(height) => [&[0, ENDED][..], &height.to_be_bytes()].concat(),
            Record::Effects(id) => of_transaction(EFFECTS, id),
            Record::Claim(id) => of_transaction(CLAIM, id),
            Record::Attempt(id) => of_transaction(ATTEMPT, id),
            Record::Verdict(case) => [of_transaction(VERDICT, &case.id), case.digest.to_vec()].concat(),
            Record::Approval(Account(PublicKey(bytes))) => [&[0, APPROVAL][..], bytes].concat(),
            Record::Configuration => vec![0, CONFIGURATION],
            Record::Epoch(group, epoch) => [of_group(EPOCH, group), epoch.0.to_be_bytes().to_vec()].concat(),
            Record::SlotMap => vec![0, SLOT_MAP],
            Record::Parameters => vec![0, PARAMETERS],
            Record::Validator(place) => [&[0, VALIDATOR][..], &place.0.to_be_bytes()].concat(),
            Record::Fence(group) => of_group(FENCE, group),
            Record::Repair(group) => of_group(REPAIR, group),
            Record::Group(group) => of_group(GROUP, group),
            Record::OwnEpoch => vec![0, OWN_EPOCH],
            Record::Roster => vec![0, ROSTER],
            Record::Signer(Account(PublicKey(bytes))) => [&[0, SIGNER][..], bytes].concat(),
            Record::Restricted => vec![0, RESTRICTED],
            Record::Recovery(group, epoch) => {
                [of_group(RECOVERY, group), epoch.0.to_be_bytes().to_vec()].concat()
            }
            Record::View(group, epoch) => [of_group(VIEW, group), epoch.0.to_be_bytes().to_vec()].concat(),
            Record::Shard(group) => of_group(SHARD, group),
            Record::Founding(group) => of_group(FOUNDING, group),
            Record::WriteRules => vec![0, WRITE_RULES],
            Record::Expiry(hash) => [&[0, EXPIRY][..], hash.as_bytes()].concat(),
            Record::Generation => vec![0, GENERATION],
            Record::Spares(group) => of_group(SPARES, group),
            Record::OpenBudget => vec![0, OPEN_BUDGET],
            Record::Shards => vec![0, SHARDS],
            Record::Rebalancer => vec![0, REBALANCER],
            Record::Markers => vec![0, MARKERS],
            Record::Owners => vec![0, OWNERS],
            Record::Transfer(id) => [&[0, TRANSFER][..], &id.to_be_bytes()].concat(),
            Record::Handoff(id) => [&[0, HANDOFF][..], &id.to_be_bytes()].concat(),
            Record::Move(id) => [&[0, MOVE][..], &id.to_be_bytes()].concat(),
            Record::Route(id) => of_transaction(ROUTE, id),
            Record::Backlog(id, page) => [&[0, BACKLOG][..], &id.to_be_bytes(), &page.to_be_bytes()].concat(),
            Record::Inherited(page) => [&[0, INHERITED][..], &page.to_be_bytes()].concat(),
        })
    }

    /// The key from which the approvals follow.
    pub(crate) fn first_approval() -> Key {
        Key(vec![0, APPROVAL])
    }

    /// The record that a reserved key names.
    pub fn of(key: &Key) -> Option<Record> {
        let (kind, rest) = key.0.strip_prefix(&[0])?.split_first()?;
        let id = || rest.try_into().ok().map(|bytes| TxId(Hash(bytes)));
        let number = || rest.first_chunk().map(|bytes| u32::from_be_bytes(*bytes));
        let group = || number().map(GroupId);
        let after_group = || rest.get(4..)?.try_into().ok().map(u64::from_be_bytes);
        let place = || rest.try_into().ok().map(|bytes| ValidatorIndex(u16::from_be_bytes(bytes)));
        match *kind {
            INCOMING => group().map(Record::Incoming),
            OUTGOING => group().map(Record::Outgoing),
            SENT => Some(Record::Sent(group()?, after_group()?)),
            COORDINATOR => id().map(Record::Coordinator),
            PARTICIPANT => id().map(Record::Participant),
            ENDED => rest.try_into().ok().map(|bytes| Record::Ended(u64::from_be_bytes(bytes))),
            EFFECTS => id().map(Record::Effects),
            CLAIM => id().map(Record::Claim),
            ATTEMPT => id().map(Record::Attempt),
            VERDICT => borsh::from_slice(rest).ok().map(Record::Verdict),
            APPROVAL => rest.try_into().ok().map(|bytes| Record::Approval(Account(PublicKey(bytes)))),
            CONFIGURATION if rest.is_empty() => Some(Record::Configuration),
            EPOCH => Some(Record::Epoch(group()?, Epoch(after_group()?))),
            SLOT_MAP if rest.is_empty() => Some(Record::SlotMap),
            PARAMETERS if rest.is_empty() => Some(Record::Parameters),
            VALIDATOR => place().map(Record::Validator),
            FENCE => group().map(Record::Fence),
            REPAIR => group().map(Record::Repair),
            GROUP => group().map(Record::Group),
            OWN_EPOCH if rest.is_empty() => Some(Record::OwnEpoch),
            ROSTER if rest.is_empty() => Some(Record::Roster),
            SIGNER => rest.try_into().ok().map(|bytes| Record::Signer(Account(PublicKey(bytes)))),
            RESTRICTED if rest.is_empty() => Some(Record::Restricted),
            RECOVERY => Some(Record::Recovery(group()?, Epoch(after_group()?))),
            VIEW => Some(Record::View(group()?, Epoch(after_group()?))),
            SHARD => group().map(Record::Shard),
            FOUNDING => group().map(Record::Founding),
            WRITE_RULES if rest.is_empty() => Some(Record::WriteRules),
            EXPIRY => rest.try_into().ok().map(|bytes| Record::Expiry(Hash(bytes))),
            GENERATION if rest.is_empty() => Some(Record::Generation),
            SPARES => group().map(Record::Spares),
            OPEN_BUDGET if rest.is_empty() => Some(Record::OpenBudget),
            SHARDS if rest.is_empty() => Some(Record::Shards),
            REBALANCER if rest.is_empty() => Some(Record::Rebalancer),
            MARKERS if rest.is_empty() => Some(Record::Markers),
            OWNERS if rest.is_empty() => Some(Record::Owners),
            TRANSFER => number().map(Record::Transfer),
            HANDOFF => number().map(Record::Handoff),
            MOVE => number().map(Record::Move),
            ROUTE => id().map(Record::Route),
            BACKLOG => Some(Record::Backlog(number()?, after_group()?)),
            INHERITED => rest.try_into().ok().map(|bytes| Record::Inherited(u64::from_be_bytes(bytes))),
            _ => None,
        }
    }
}

/// The records that a block changes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Records(BTreeMap<Key, Option<Vec<u8>>>);

impl Records {
    pub(crate) fn put<T: Wire>(&mut self, record: Record, value: &T) {
        self.0.insert(record.key(), Some(value.encode()));
    }

    pub(crate) fn delete(&mut self, record: Record) {
        self.0.insert(record.key(), None);
    }

    /// Takes all changes of `other`.
    pub(crate) fn append(&mut self, other: &mut Records) {
        self.0.append(&mut other.0);
    }

    /// The state changes, in ascending order of their keys.
    pub(crate) fn into_changes(self, height: Height) -> Vec<(Key, Option<Entry>)> {
        let version = Version::new(0, height, 0);
        let entry = |bytes| Entry { value: Value::Record(bytes), version };
        self.0.into_iter().map(|(key, bytes)| (key, bytes.map(entry))).collect()
    }
}

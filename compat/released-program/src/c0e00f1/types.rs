//! `witan-types`.

use witan_types::genesis::GenesisValidator;
use witan_types::{
    Account, Action, BlockId, ChangeKind, Check, EngineKind, Epoch, GroupId, Hash, Key, LogId, Op, Recovery,
    SlotAssignment, Survivor, ValidatorIndex,
};

built!(SlotAssignment { first: u16, last: u16, to: GroupId });
built!(Survivor { place: ValidatorIndex, validator: GenesisValidator, log: LogId });
built!(Recovery {
    group: GroupId, epoch: Epoch, engine: EngineKind, height: u64, block_id: BlockId, members: Vec<Survivor>,
});

signatures! {
    LogId => fn(Hash) -> LogId;
    ChangeKind::Action => fn(Action) -> ChangeKind;
    Action::protocol => fn(&Action) -> u32;
}

fn ops(key: Key) -> [Op; 3] {
    [
        Op::PutExpiring { key: key.clone(), value: vec![0u8], ttl_ms: 1u64 },
        Op::Renew { key: key.clone(), ttl_ms: 1u64 },
        Op::AddBounded { key, delta: 1i128, min: 0i128, max: 1i128 },
    ]
}

fn checks(key: Key) -> [Check; 2] {
    [Check::AtLeast { key: key.clone(), bound: 1i128 }, Check::AtMost { key, bound: 1i128 }]
}

fn actions(validator: GenesisValidator, account: Account, range: SlotAssignment) -> [Action; 10] {
    let (group, place) = (GroupId(1), ValidatorIndex(0));
    [
        Action::Upgrade { protocol: 5u32 },
        Action::AddValidator { validator, shards: vec![group] },
        Action::RemoveValidator { place, evidence: Hash([0; 32]) },
        Action::SetMembers { group, places: vec![place] },
        Action::SetEngine { group, engine: EngineKind::Paxos },
        Action::AddShard { group, engine: EngineKind::PrimaryBackup, places: vec![place] },
        Action::MoveSlots { ranges: vec![range] },
        Action::AllowSigners { accounts: vec![account], allowed: true },
        Action::SetQuota { account, per_minute: 1u32 },
        Action::AllowWriter { prefix: vec![0u8], account, allowed: true },
    ]
}

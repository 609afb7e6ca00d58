//! `witan-types`.

use witan_types::contract::{self, CallCause, CallFailure, CallResult, Descriptor};
use witan_types::force::ForcedValue;
use witan_types::{Account, Action, Check, GroupId, Hash, Key, Op, Recovery, ValidatorIndex};

built!(Descriptor { abi: u32, code_hash: Hash, code_bytes: u32, admin: Option<Account> });
built!(CallResult { fuel_used: u64, output: Vec<u8>, first_event: u64, events: Vec<Vec<u8>> });
built!(CallFailure { op: u8, cause: CallCause, code: u32 });

const _: Check = Check::ThreePhase;

signatures! {
    contract::address => fn(&Account, u64) -> Account;
    contract::data_key => fn(&Account, &[u8]) -> Key;
    CallCause::name => fn(CallCause) -> &'static str;
    ForcedValue::Bytes => fn(Vec<u8>) -> ForcedValue;
    ForcedValue::List => fn(Vec<Vec<u8>>) -> ForcedValue;
    ForcedValue::Counter => fn(i128) -> ForcedValue;
    Action::recovery => fn(&Action) -> Option<(&Recovery, u32)>;
}

fn ops(contract: Account, admin: Option<Account>, method: String, key: Key) -> [Op; 5] {
    [
        Op::Deploy { salt: 0u64, code: vec![0u8], admin, input: vec![0u8], fuel: 1u64 },
        Op::Upgrade { contract, code: vec![0u8], admin, input: vec![0u8], fuel: 1u64 },
        Op::Call { contract, method, input: vec![0u8], fuel: 1u64, deposit: 1u128, withdraw: 1u128 },
        Op::Force { key, value: ForcedValue::Expiring { bytes: vec![0u8], ttl_ms: 1u64 } },
        Op::ForceContract { contract, code: vec![0u8], admin },
    ]
}

fn actions(recovery: Recovery) -> [Action; 3] {
    [
        Action::StartGeneration { recovery, generation: 1u32 },
        Action::SetSpares { group: GroupId(1), limited: true, places: vec![ValidatorIndex(0)] },
        Action::SetOpenBudget { bytes_per_minute: 1u64 },
    ]
}

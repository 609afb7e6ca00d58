//! `contract`. These cases run once the network has a token contract.

use super::{Case, case};
use crate::conformance::world::World;
use crate::contracts::{SUPPLY, TOKEN};
use serde_json::json;
use witan_rpc::encoding::write_hex;

pub(super) fn cases(world: &World) -> Vec<Case> {
    let (contract, hash) = (world.contract.to_string(), witan_types::sha256(&[TOKEN]).to_string());
    let view = json!({"contract": contract, "abi": 1, "codeHash": hash, "codeBytes": TOKEN.len(),
        "admin": world.accounts[0], "version": "<decimal>", "balance": "0", "events": 0, "group": 1,
        "height": "<number>", "blockId": "<hash>"});
    let supply = json!({"output": write_hex(&SUPPLY.to_le_bytes()), "fuelUsed": "<number>", "group": 1,
        "height": "<number>", "blockId": "<hash>"});
    let failure = |cause: &str| json!({"op": 0, "cause": cause, "message": "<text>"});
    let mut rejection = failure("REJECTED");
    rejection["code"] = 1_000_001.into();
    let estimate = |method: &str| {
        let mut unsigned = world.unsigned.clone();
        unsigned["ops"] = json!([{"op": "call", "contract": contract, "method": method, "fuel": 0}]);
        json!({ "unsigned": unsigned })
    };
    vec![
        case("contract_get", json!({"contract": contract}), view.clone()),
        case("contract_get", json!({"contract": contract, "at": "sealed"}), view),
        case("contract_query", json!({"contract": contract, "method": "supply"}), supply.clone()),
        case(
            "contract_query",
            json!({"contract": contract, "method": "supply", "input": "0x", "signer": world.accounts[1],
                "at": "sealed"}),
            supply,
        ),
        case(
            "contract_query",
            json!({"contract": contract, "method": "balance", "input": "no account", "encoding": "utf8"}),
            json!({ "failedCall": rejection }),
        ),
        case(
            "contract_estimate",
            estimate("supply"),
            json!({"items": [{"op": 0, "fuel": "<number>", "fuelUsed": "<number>", "withdraw": "0"}]}),
        ),
        case(
            "contract_estimate",
            estimate("mint"),
            json!({"items": [{"op": 0, "fuel": "<number>", "failedCall": failure("NO_METHOD")}]}),
        ),
        case("contract_estimate", json!({"unsigned": world.unsigned}), json!({"items": []})),
    ]
}

//! The `chain` methods about validators, epochs and signers.

use super::{Case, case};
use crate::conformance::world::World;
use serde_json::json;

pub(super) fn cases(_: &World) -> Vec<Case> {
    let membership = json!({"version": 1, "protocol": 1, "restrictedSigners": false, "followers": ["<hash>"],
        "validators": [{"validator": {"name": "<text>"}, "state": "active"}], "groups": [{"group": "<number>"}], "roster": "<hex>", "nodeId": "<hash>",
        "keys": ["<hash>"], "nowMs": "<ms>", "group": 0, "height": "<number>", "blockId": "<hash>"});
    vec![
        case("chain_getMembership", json!({}), membership),
        case("chain_getEpochLinks", json!({"from": 1}), json!({"links": []})),
        case("chain_listSigners", json!({"limit": 10}), json!({"restricted": false, "items": []})),
        case("chain_listWriteRules", json!({"encoding": "utf8"}), json!({"items": []})),
        case("shard_listMoves", json!({}), json!({"mapVersion": 1, "items": []})),
        case("shard_listHandoffs", json!({"group": 1}), json!({"more": false})),
        case(
            "chain_checkPositions",
            json!({"positions": [{"group": 2, "height": 1}]}),
            json!({"positions": [{"group": 2, "height": 1, "generation": "<text>"}]}),
        ),
        case("shard_listInDoubt", json!({"group": 1, "other": 2}), json!({"applied": [], "pruned": false})),
        case("shard_getLoad", json!({"group": 1}), json!({"windowMs": 30_000})),
    ]
}

"""Reads a genesis document. Only its form is checked: one that nodes reject hashes to a chain that does not exist."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from ..address import Account
from ..codec import BOOL, U32, U64, U128, Blob, Fields, Hash, List, Option, sha256
from ..errors import MalformedError
from ..governance import DEFAULT_PARAMETERS, OPERATORS, PARAMETERS, PLACES, VALIDATOR, Engine
from ..limits import MAX_GROUPS, MAX_VALIDATORS
from ..parsing import from_decimal, from_hex, items, optional, required, to_bytes
from .wire import EpochRecord, Member

MAX_FOLLOWERS = 1024
# The protocol bounds these fields only by their length prefix.
_MAX_LENGTH = 2**32 - 1

GENESIS = Fields(
    name=Blob(_MAX_LENGTH),
    timeMs=U64,
    devnet=BOOL,
    permissioned=BOOL,
    validators=List(VALIDATOR, MAX_VALIDATORS),
    followers=List(Hash, MAX_FOLLOWERS),
    operators=OPERATORS,
    groups=List(Fields(id=U32, engine=Engine, members=Option(PLACES)), MAX_GROUPS),
    balances=List(Fields(account=Account, balance=U128), _MAX_LENGTH),
    parameters=PARAMETERS,
)
_DEFAULTS = {"devnet": False, "permissioned": False, "operators": {"accounts": [], "threshold": 0}}


@dataclass(frozen=True)
class Genesis:
    chain: bytes
    max_tx_lifetime_ms: int
    epochs: tuple[EpochRecord, ...]
    base_timeout_ms: int = 1_000


def read_genesis(document: Mapping[str, Any]) -> Genesis:
    try:
        genesis = _with_wire_types(document)
        chain = sha256(b"witan genesis", GENESIS.write(genesis))
        groups = genesis["groups"]
        if len(groups) < 2 or any(group["id"] != index for index, group in enumerate(groups)):
            raise ValueError("expected at least two groups, numbered from 0")
        epochs = tuple(_first_epoch(group, genesis["validators"]) for group in groups)
    except (TypeError, ValueError) as error:
        raise MalformedError(f"invalid genesis: {error}") from None
    parameters = genesis["parameters"]
    return Genesis(chain, parameters["maxTxLifetimeMs"], epochs, parameters["baseTimeoutMs"])


def _with_wire_types(document: Mapping[str, Any]) -> dict[str, Any]:
    return {
        **_DEFAULTS,
        **document,
        "validators": [
            {**each, "key": from_hex(each.get("key")), "node": from_hex(each.get("node"))}
            for each in items(document, "validators", MAX_VALIDATORS)
        ],
        "followers": [from_hex(node) for node in items(document, "followers", MAX_FOLLOWERS)],
        "balances": [
            {**each, "balance": from_decimal(each.get("balance"))} for each in required(document, "balances", list)
        ],
        "parameters": DEFAULT_PARAMETERS | (optional(document, "parameters", dict) or {}),
    }


def _first_epoch(group: dict[str, Any], validators: list[dict[str, Any]]) -> EpochRecord:
    everyone = [
        Member(place, each["key"], each["node"], to_bytes(each["name"])) for place, each in enumerate(validators)
    ]
    places = range(len(everyone)) if group.get("members") is None else group["members"]
    if not places or max(places) >= len(everyone):
        raise ValueError("a group's members must be a non-empty list of validator indices")
    return EpochRecord(group["id"], 1, group["engine"], tuple(everyone[place] for place in places), None)

"""The layout of configuration changes (docs/protocol.md, Configuration). All enums are append-only."""

from typing import Literal

from .address import Account
from .codec import BOOL, U16, U32, U64, Blob, Choice, Fields, Hash, List
from .limits import MAX_GROUPS, MAX_KEY_BYTES, MAX_NAME_BYTES, MAX_VALIDATORS, SLOTS

MAX_OPERATORS = 64
MAX_ACTION_ACCOUNTS = 256
_MAX_REPAIR_COMMITS = 256
MAX_PROTECTED_PREFIXES = 256
MAX_GRANTS = 2048

Engine = Literal["hotstuff", "pbft", "raft", "paxos", "primary-backup"]
CRASH_FAULT_ENGINES = ("raft", "paxos", "primary-backup")

DEFAULT_PARAMETERS = {
    "blockTimeMs": 0,
    "idleIntervalMs": 60_000,
    "baseTimeoutMs": 1_000,
    "maxTimeoutMs": 30_000,
    "maxTxLifetimeMs": 120_000,
    "maxDriftMs": 500,
    "maxBlockBytes": 524_288,
    "prepareTimeoutMs": 5_000,
    "readTimeoutMs": 1_000,
}
PARAMETERS = Fields(**dict.fromkeys(DEFAULT_PARAMETERS, U64))
OPERATORS = Fields(accounts=List(Account, MAX_OPERATORS), threshold=U16)
VALIDATOR = Fields(name=Blob(MAX_NAME_BYTES), key=Hash, node=Hash)
PLACES = List(U16, MAX_VALIDATORS)
_RANGES = List(Fields(first=U16, last=U16, to=U32), SLOTS)
_SURVIVORS = List(Fields(place=U16, validator=VALIDATOR, log=Hash), MAX_VALIDATORS)
_RECOVERY = Fields(group=U32, epoch=U64, engine=Engine, height=U64, blockId=Hash, members=_SURVIVORS)

ACTION = Choice(
    upgrade=Fields(protocol=U32),
    addValidator=Fields(validator=VALIDATOR, shards=List(U32, MAX_GROUPS)),
    removeValidator=Fields(place=U16, evidence=Hash),
    replaceValidator=Fields(place=U16, validator=VALIDATOR),
    setMembers=Fields(group=U32, places=PLACES),
    setEngine=Fields(group=U32, engine=Engine),
    recover=_RECOVERY,
    restrictSigners=Fields(restricted=BOOL),
    allowSigners=Fields(accounts=List(Account, MAX_ACTION_ACCOUNTS), allowed=BOOL),
    setQuota=Fields(account=Account, perMinute=U32),
    allowFollower=Fields(node=Hash, allowed=BOOL),
    enrol=Fields(group=U32, epoch=U64, log=Hash),
    moveSlots=Fields(ranges=_RANGES),
    cancelMove=Fields(id=U32),
    addShard=Fields(group=U32, engine=Engine, places=PLACES),
    drainShard=Fields(group=U32, ranges=_RANGES),
    setRebalancer=Fields(account=Account, maxSlots=U16, intervalSeconds=U32),
    rebalance=Fields(mapVersion=U64, ranges=_RANGES),
    suspect=Fields(group=U32, epoch=U64, view=U64, suspects=PLACES, hasBlock=BOOL),
    allowWriter=Fields(prefix=Blob(MAX_KEY_BYTES), account=Account, allowed=BOOL),
    openPrefix=Fields(prefix=Blob(MAX_KEY_BYTES)),
    startGeneration=Fields(recovery=_RECOVERY, generation=U32),
    setSpares=Fields(group=U32, limited=BOOL, places=PLACES),
    setOpenBudget=Fields(bytesPerMinute=U64),
    repairChannels=Fields(group=U32, other=U32, outgoing=U64, incoming=U64, commits=List(Hash, _MAX_REPAIR_COMMITS)),
)
CHANGE = Choice(parameters=PARAMETERS, operators=OPERATORS, action=ACTION)

"""Subscription cursors (docs/following.md, Resuming)."""

from collections.abc import Collection
from dataclasses import dataclass
from typing import Self

from .errors import Code, MalformedError, RpcError
from .limits import MAX_GROUP_IDS, MAX_GROUPS
from .parsing import items, optional, required
from .transport import Node


@dataclass(frozen=True, order=True)
class Position:
    """A group's first block that is not fully delivered, and the number of events already delivered from it."""

    group: int
    height: int
    index: int = 0

    def __post_init__(self) -> None:
        if not (0 <= self.group <= MAX_GROUP_IDS and 0 <= self.height < 2**64 and 0 <= self.index < 2**32):
            raise MalformedError("the position is out of range")

    @classmethod
    def from_json(cls, view: object) -> Self:
        return cls(required(view, "group", int), required(view, "height", int), optional(view, "index", int) or 0)


async def missing_positions(node: Node, group: int | None, known: Collection[int]) -> list[Position]:
    """Fixes the start in each group that has no cursor, so that a silent group also resumes without a gap."""
    if group is not None:
        return [] if group in known else [await _next_block(node, group)]
    hosted = _groups_in(await node.call("node_status", {}), "groups")
    if not known:
        return [await _next_block(node, each) for each in hosted] + await _retired_ends(node, hosted)
    missing = hosted.difference(known)
    first_added = await _first_added(node) if missing else 0
    # A shard that was added while the subscriber was away starts at its first block.
    return [Position(each, 1) if each >= first_added else await _next_block(node, each) for each in missing]


def _groups_in(view: object, name: str) -> set[int]:
    return {required(each, "group", int) for each in items(view, name, MAX_GROUP_IDS)}


async def _next_block(node: Node, group: int) -> Position:
    block = await node.call("chain_getBlock", {"group": group, "at": "latest", "txs": "none"})
    return Position(group, required(block, "height", int) + 1)


async def _first_added(node: Node) -> int:
    return len(items(await node.call("chain_getGenesis", {}), "groups", MAX_GROUPS))


async def _retired_ends(node: Node, hosted: set[int]) -> list[Position]:
    """Without a position, the node would replay an added shard that has since retired."""
    try:
        stopped = _groups_in(await node.call("shard_listMoves", {}), "shards") - hosted
    except RpcError as error:
        if error.code != Code.METHOD_NOT_FOUND:
            raise
        return []
    first_added = await _first_added(node) if stopped else 0
    ends = []
    for group in (each for each in stopped if each >= first_added):
        try:
            ends.append(await _next_block(node, group))
        except RpcError as error:
            if error.code != Code.NOT_FOUND:
                raise
    return ends

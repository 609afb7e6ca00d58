"""Subscription cursors (docs/following.md, Resuming)."""

from collections.abc import Collection, Iterable
from dataclasses import asdict, dataclass, field, replace
from typing import Any, Self

from .errors import Code, MalformedError, RpcError
from .limits import MAX_GROUP_IDS, MAX_GROUPS
from .parsing import items, optional, required
from .transport import Node

# The index that marks a retired shard whose events have all been delivered.
_END = 2**32 - 1
_MAX_GENERATION_LENGTH = 64


@dataclass(frozen=True, order=True)
class Position:
    """A group's first block that is not fully delivered, and the number of events already delivered from it.

    Persist `generation` too: it lets a node detect that a recovery has abandoned the position. Comparisons ignore it.
    """

    group: int
    height: int
    index: int = 0
    generation: str | None = field(default=None, compare=False)

    def __post_init__(self) -> None:
        if not (0 <= self.group <= MAX_GROUP_IDS and 0 <= self.height < 2**64 and 0 <= self.index < 2**32):
            raise MalformedError("the position is out of range")
        if len(self.generation or "") > _MAX_GENERATION_LENGTH:
            raise MalformedError("the generation is too long")

    @classmethod
    def from_json(cls, view: object) -> Self:
        group, height = required(view, "group", int), required(view, "height", int)
        return cls(group, height, optional(view, "index", int) or 0, optional(view, "generation", str))


def to_json(position: Position) -> dict[str, Any]:
    return {name: value for name, value in asdict(position).items() if value is not None}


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


async def without_ends(node: Node, positions: Iterable[Position]) -> list[Position]:
    """Translates positions for a node of an earlier release, which knows neither ends nor generations."""
    plain = []
    for position in positions:
        if position.index != _END:
            plain.append(replace(position, generation=None))
        elif following := await _next_block_if_hosted(node, position.group):
            plain.append(max(following, Position(position.group, position.height)))
    return plain


def later(one: Position, other: Position) -> Position:
    """An end counts as the latest position, whatever its height. Of equal ones, it returns the first."""
    return max(one, other, key=lambda position: (position.index == _END, position))


def _groups_in(view: object, name: str) -> set[int]:
    return {required(each, "group", int) for each in items(view, name, MAX_GROUP_IDS)}


async def _next_block(node: Node, group: int) -> Position:
    block = await node.call("chain_getBlock", {"group": group, "at": "latest", "txs": "none"})
    return Position(group, required(block, "height", int) + 1)


async def _next_block_if_hosted(node: Node, group: int) -> Position | None:
    try:
        return await _next_block(node, group)
    except RpcError as error:
        if error.code != Code.NOT_FOUND or "nodes" not in error.data:
            raise
        return None


async def _first_added(node: Node) -> int:
    return len(items(await node.call("chain_getGenesis", {}), "groups", MAX_GROUPS))


async def _retired_ends(node: Node, hosted: set[int]) -> list[Position]:
    """Without a position, the node would replay an added shard that has since retired."""
    try:
        shards = items(await node.call("shard_listMoves", {}), "shards", MAX_GROUP_IDS)
    except RpcError as error:
        if error.code != Code.METHOD_NOT_FOUND:
            raise
        return []
    stages = {required(each, "group", int): optional(each, "stage", str) for each in shards}
    stopped = stages.keys() - hosted
    first_added = await _first_added(node) if stopped else 0
    ends = []
    for group in (each for each in stopped if each >= first_added):
        if stages[group] == "retired":
            ends.append(Position(group, 0, _END))
        elif following := await _next_block_if_hosted(node, group):
            ends.append(following)
    return ends

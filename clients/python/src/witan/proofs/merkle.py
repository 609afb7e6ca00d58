"""Merkle roots of proofs (docs/protocol.md, State tree and proofs). A proof of the wrong shape has the root None."""

import re
from contextlib import suppress
from itertools import pairwise

from ..codec import encode, sha256
from ..entry import StoredEntry
from ..limits import SLOT_BITS, SLOTS
from ..parsing import to_bytes
from .wire import MAX_TREE_DEPTH, Leaf, ListPath, Marker, SlotProof, StatePath

_EMPTY = bytes(32)
_LEAF, _FORK, _SLOT, _TOP, _ROOT = b"\0", b"\1", b"\2", b"\3", b"\4"
_LIST = b"\2"


def slot_of(key: str | bytes) -> int:
    """Returns a key's slot, 0 to 4095. Keys of one slot are always in the same shard."""
    return _prefix(sha256(_routing_part(to_bytes(key))), SLOT_BITS)


def list_root(path: ListPath, value: bytes) -> bytes | None:
    index, width, siblings = path.index, path.length, list(path.siblings)
    if index >= width:
        return None
    node = sha256(_LEAF, value)
    while width > 1:
        if index ^ 1 < width:
            if not siblings:
                return None
            node = _climb(_FORK, node, index, (siblings.pop(0),))
        index, width = index // 2, (width + 1) // 2
    return None if siblings else sha256(_LIST, path.length.to_bytes(8, "little"), node)


def state_root(path: StatePath, key: bytes, entry: StoredEntry | None) -> bytes | None:
    subtree = _subtree_root(path, key, entry)
    if subtree is None:
        return None
    if key.startswith(b"\0"):
        fits = path.marker is None and len(path.slot_siblings) == 1
        return sha256(_ROOT, path.slot_siblings[0], subtree) if fits else None
    return None if path.marker is None else _root_above(slot_of(key), path.marker, subtree, path.slot_siblings)


def state_root_of_slot(proof: SlotProof) -> bytes | None:
    keys = [item.key for item in proof.items]
    if proof.slot >= SLOTS or any(left >= right for left, right in pairwise(keys)):
        return None
    if any(key.startswith(b"\0") or slot_of(key) != proof.slot for key in keys):
        return None
    leaves = [Leaf(_path_of(item.key), item.entry.digest()) for item in proof.items]
    return _root_above(proof.slot, proof.marker, _build(leaves, 0), proof.siblings)


def _routing_part(key: bytes) -> bytes:
    if account := re.match(rb"@([^/]+)/", key):
        with suppress(UnicodeDecodeError):
            account[1].decode()
            return account[1]
    tag, closed, _ = key.partition(b"{")[2].partition(b"}")
    return tag if tag and closed else key


def _path_of(key: bytes) -> bytes:
    digest = sha256(key)
    return digest[2:] + digest[:2]


def _prefix(path: bytes, bits: int) -> int:
    return int.from_bytes(path) >> (MAX_TREE_DEPTH - bits)


def _climb(tag: bytes, node: bytes, index: int, siblings: tuple[bytes, ...]) -> bytes:
    for level, sibling in enumerate(siblings):
        node = sha256(tag, sibling, node) if index >> level & 1 else sha256(tag, node, sibling)
    return node


def _subtree_root(path: StatePath, key: bytes, entry: StoredEntry | None) -> bytes | None:
    own, other, depth = _path_of(key), path.other, len(path.siblings)
    if other is None:
        node = _EMPTY if entry is None else sha256(_LEAF, own, entry.digest())
    elif entry is None and other.path != own and _prefix(other.path, depth) == _prefix(own, depth):
        node = sha256(_LEAF, other.path, other.entry)
    else:
        return None
    return _climb(_FORK, node, _prefix(own, depth), path.siblings)


def _root_above(slot: int, marker: Marker, subtree: bytes, siblings: tuple[bytes, ...]) -> bytes | None:
    if len(siblings) != SLOT_BITS + 1:
        return None
    top = _climb(_TOP, sha256(_SLOT, encode(marker), subtree), slot, siblings[:-1])
    return sha256(_ROOT, top, siblings[-1])


def _build(leaves: list[Leaf], depth: int) -> bytes:
    if len(leaves) <= 1:
        return sha256(_LEAF, leaves[0].path, leaves[0].entry) if leaves else _EMPTY
    halves = ([leaf for leaf in leaves if _prefix(leaf.path, depth + 1) & 1 == side] for side in (0, 1))
    return sha256(_FORK, *(_build(half, depth + 1) for half in halves))

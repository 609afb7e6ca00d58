"""Fetches the epochs that a proof depends on. The node only supplies their proofs, so it is still not trusted."""

from collections.abc import Callable
from functools import partial
from typing import TypeVar

from ..errors import Code, MissingEpochError, ProofError, RpcError
from ..limits import MAX_LINKS
from ..parsing import items, optional, required
from ..transport import Node
from .epochs import ROOT
from .verifier import Verifier

T = TypeVar("T")


async def verify_online(node: Node, verifier: Verifier, verify: Callable[[], T]) -> T:
    # This terminates because each pass either proves a new epoch or raises.
    while True:
        try:
            return verify()
        except MissingEpochError as missing:
            fetch = _fetch_links if missing.group == ROOT else _fetch_epoch
            await fetch(node, verifier, missing)


async def _fetch_epoch(node: Node, verifier: Verifier, missing: MissingEpochError) -> None:
    try:
        view = await node.call("chain_getEpoch", {"group": missing.group, "epoch": missing.epoch, "prove": True})
    except RpcError as error:
        # A shard can seal a block before this node has the root block that records its epoch.
        if error.code == Code.NOT_FOUND:
            raise missing from None
        raise
    proof = required(required(view, "proof", dict), "bytes", str)
    learn = partial(verifier.learn_epoch, proof, expected=(missing.group, missing.epoch))
    try:
        learn()
    except MissingEpochError as root:
        if root.epoch < verifier.root_epochs.start:
            # The node lags behind the checkpoint, and may catch up.
            raise
        # A proof carries only the latest links.
        await _fetch_links(node, verifier, root)
        learn()


async def _fetch_links(node: Node, verifier: Verifier, missing: MissingEpochError) -> None:
    if missing.epoch < verifier.root_epochs.start:
        raise ProofError("BEFORE_THE_START", "the proof is older than the checkpoint")
    while verifier.known_epoch(ROOT, missing.epoch) is None:
        newest = verifier.root_epochs[-1]
        page = await node.call("chain_getEpochLinks", {"from": newest})
        for link in items(page, "links", MAX_LINKS):
            verifier.learn_link(link)
        if missing.epoch not in verifier.root_epochs and optional(page, "recovered", int) is not None:
            raise ProofError("ROOT_RECOVERED", "the node reports a recovery of the root group: get a new checkpoint")
        if verifier.root_epochs[-1] == newest:
            raise missing

"""Compares the requests that a case's nodes recorded with its expectations."""

import json
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from math import inf
from typing import Any

from witan import SignedTransaction

from case_table import Case
from scripted_node import HANDSHAKE, PROBE, SUBMIT, Request, ScriptedNode, spellings


def faults(case: Case, nodes: Mapping[str, ScriptedNode], process_starts: Sequence[float]) -> Iterator[str]:
    for name, expected in case.expect.items():
        measured = _measures(nodes[name])
        for measure, bounds in expected.items():
            if not _is_within(measured[measure], **bounds if isinstance(bounds, dict) else _exactly(bounds)):
                yield f"{name}.{measure} is {measured[measure]:g}, expected {bounds}"
    yield from _changed_bytes(case, nodes)
    yield from _foreign_tokens(nodes)
    for start, end in pairwise([*process_starts, inf]):
        yield from _returns(case, nodes, start, end)


def _exactly(number: float) -> dict[str, float]:
    return {"min": number, "max": number}


def _is_within(number: float, min: float = 0, max: float = inf) -> bool:
    return min <= number <= max


def _measures(node: ScriptedNode) -> dict[str, float]:
    methods = [request.method for request in node.requests]
    lifetimes = [_expiry_s(each) - each.arrived for each in node.requests if each.method == SUBMIT] or [0]
    return {
        "calls": sum(request.is_call for request in node.requests),
        "probes": methods.count(PROBE),
        "submissions": methods.count(SUBMIT),
        "sockets": methods.count(HANDSHAKE),
        "unauthorized": sum(not request.is_authorized for request in node.requests),
        "calls_in_flight": node.most_in_flight,
        "seconds_queued": max(lifetimes) - min(lifetimes),
    }


def _transaction(request: Request) -> Any:
    return request.params["tx"] if isinstance(request.params, dict) else request.params[0]


def _expiry_s(request: Request) -> float:
    if isinstance(tx := _transaction(request), dict):
        return int(tx["expiresAtMs"]) / 1000
    return SignedTransaction.from_bytes(bytes.fromhex(tx[2:])).transaction.expires_at_ms / 1000


def _changed_bytes(case: Case, nodes: Mapping[str, ScriptedNode]) -> Iterator[str]:
    writes = sum(step.burst or bool(step.put) for step in case.steps)
    sent = {
        json.dumps(_transaction(each)) for node in nodes.values() for each in node.requests if each.method == SUBMIT
    }
    if len(sent) > writes:
        yield f"the nodes received {len(sent)} different transactions for {writes} writes"


def _foreign_tokens(nodes: Mapping[str, ScriptedNode]) -> Iterator[str]:
    for name, node in nodes.items():
        received = " ".join(request.head for request in node.requests)
        for owner, other in nodes.items():
            if other is not node and other.token and any(text in received for text in spellings(other.token)):
                yield f"{name} received the token of {owner}"


def _returns(case: Case, nodes: Mapping[str, ScriptedNode], start: float, end: float) -> Iterator[str]:
    """Finds the calls of one process to a node that it should have left."""
    calls = {
        name: [each for each in node.requests if each.is_call and start <= each.arrived < end]
        for name, node in nodes.items()
    }
    answers = [each.answered for name in nodes if name not in case.left for each in calls[name] if each.answered]
    for name in case.left:
        if late := [each.method for each in calls[name] if each.arrived > min(answers, default=inf)]:
            yield f"{name} was left, but then received {', '.join(late)}"

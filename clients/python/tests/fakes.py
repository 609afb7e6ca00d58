"""Scripted nodes on loopback, for failures that a real node does not produce on demand."""

import asyncio
import socket
import unittest

from aiohttp import web
from aiohttp.test_utils import RawTestServer

from vectors import document, secret
from witan import AsyncClient, SignedTransaction
from witan.parsing import from_hex

DEADLINE_S = 120
HANG_UP = object()
SILENCE = object()
GENESIS = document("genesis") | {"parameters": {"maxTxLifetimeMs": 20_000}}


def error(code, reason, retryable=False, **data):
    body = {"code": code, "message": reason, "data": {"reason": reason, "retryable": retryable, **data}}
    return lambda _: web.json_response({"jsonrpc": "2.0", "id": 1, "error": body})


def signed_in(params):
    return SignedTransaction.from_bytes(from_hex(params["tx"]))


def status(name, reason=None):
    view = {"status": name, "result": {"reason": reason}, "sealed": True, "applied": True}
    return lambda params: {"txId": signed_in(params).tx_id, **view}


class FakeNode:
    """Each method has a list of replies, of which the last repeats. A subscription's reply is its notifications."""

    def __init__(self, scripts):
        genesis = {"genesis": GENESIS, "groups": GENESIS["groups"]}
        self.scripts = {"chain_getGenesis": [genesis], "node_version": [{}], **scripts}
        self.requests = {method: [] for method in self.scripts}

    def reply(self, call):
        script, seen = self.scripts[call["method"]], self.requests[call["method"]]
        reply = script[min(len(seen), len(script) - 1)]
        seen.append(call["params"])
        return reply(call["params"]) if callable(reply) else reply

    async def serve(self, request):
        if request.path == "/ws":
            return await self.stream(request)
        reply = self.reply(await request.json())
        if reply is SILENCE:
            await asyncio.Future()
        if reply is HANG_UP:
            request.transport.close()
            return web.Response()
        return (
            reply
            if isinstance(reply, web.Response)
            else web.json_response({"jsonrpc": "2.0", "id": 1, "result": reply})
        )

    async def stream(self, request):
        stream = web.WebSocketResponse()
        await stream.prepare(request)
        events = self.reply(await stream.receive_json())
        if isinstance(events, dict):  # The error that refuses the subscription.
            await stream.send_json({"jsonrpc": "2.0", "id": 1, "error": events})
            return stream
        await stream.send_json({"jsonrpc": "2.0", "id": 1, "result": "s"})
        for seq, event in enumerate(events, 1):
            if event is SILENCE:
                async for _ in stream:
                    self.reply({"method": "node_version", "params": {}})
            else:
                await stream.send_json({"params": {"subscription": "s", "result": {"seq": seq, **event}}})
        return stream


class WithFakes(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)

    async def serve(self, handler):
        return str((await self.enterAsyncContext(RawTestServer(handler))).make_url("/"))

    async def node(self, **scripts):
        node = FakeNode(scripts)
        node.url = await self.serve(node.serve)
        return node

    def dead_url(self):
        """A port that is reserved but refuses connections."""
        reserved = self.enterContext(socket.socket())
        reserved.bind(("127.0.0.1", 0))
        return f"http://127.0.0.1:{reserved.getsockname()[1]}"

    def client(self, *nodes, **options):
        options = {"key": secret(1), "timeout": DEADLINE_S, "retry_for": DEADLINE_S, **options}
        client = AsyncClient([getattr(node, "url", node) for node in nodes], **options)
        self.addAsyncCleanup(client.close)
        return client

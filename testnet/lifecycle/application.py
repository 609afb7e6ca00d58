"""The application on the Python client. src/protocol.rs defines its requests and replies."""

import asyncio
import json
import sys
import time
from collections.abc import Awaitable, Iterable
from dataclasses import asdict
from pathlib import Path
from typing import Any

import witan

Json = dict[str, Any]


def entry(read: witan.Entry) -> Json:
    items = [int(item) for item in read.as_list()] if read.type == "list" else []
    return {"key": read.key.decode(), "items": items, "version": None if read.provisional else str(read.version)}


def entries(reads: Iterable[witan.Entry]) -> Json:
    return {"is": "entries", "entries": [entry(read) for read in reads]}


def outcome(status: str, reason: str | None, reads: Iterable[witan.Entry] = ()) -> Json:
    return {"is": "outcome", "status": status, "reason": reason, "reads": [entry(read) for read in reads]}


def balances(values: Iterable[bytes]) -> Json:
    return {"is": "balances", "balances": [str(int.from_bytes(value, "little")) for value in values]}


def from_hex(text: str) -> bytes:
    return bytes.fromhex(text.removeprefix("0x"))


def failure(error: Exception) -> Json:
    cause = error.__cause__ if isinstance(error, witan.OutcomeUnknownError) else error
    return {"reason": cause.reason if isinstance(cause, witan.RpcError) else None, "message": repr(cause)}


async def submitted(submission: Awaitable[witan.Outcome]) -> Json:
    try:
        result = await submission
    except witan.TransactionFailedError as error:
        result = error.outcome
    except witan.OutcomeUnknownError:
        raise
    except witan.WitanError as error:
        return outcome("rejected", failure(error)["reason"])
    return outcome(result.status, result.reason, result.reads)


async def use_tokens(client: witan.AsyncClient, request: Json) -> Json:
    match request["op"]:
        case "pay":
            calls = [witan.Call(token, "transfer", from_hex(request["input"])) for token in request["tokens"]]
            # The calls' results are no lists.
            return {**await submitted(client.transact(calls)), "reads": []}
        case "queryBalance":
            result = await client.query_contract(request["token"], "balance", from_hex(request["input"]))
            return balances([result.output])
        case _:
            reads = await client.get_many([from_hex(key) for key in request["keys"]], strict=True)
            return balances(read.as_bytes() if read.type else b"" for read in reads)


class Application:
    def __init__(self, genesis: str, secret: str) -> None:
        self._verifier = witan.Verifier(json.loads(Path(genesis).read_text()))
        self._key = witan.SecretKey(secret)
        self._clients: dict[tuple[tuple[str, ...], witan.Verifier], witan.AsyncClient] = {}
        self._subscriptions: dict[str, witan.AsyncSubscription[witan.Change]] = {}
        self._lease: witan.AsyncLease | None = None

    async def reply(self, line: Json) -> None:
        """Any error that the client does not document ends the application, and so fails the run."""
        nodes = tuple(line["nodes"])
        if (nodes, self._verifier) not in self._clients:
            self._clients[nodes, self._verifier] = witan.AsyncClient(
                nodes, key=self._key, verifier=self._verifier, timeout=5, retry_for=2
            )
        try:
            reply = await self._handle(self._clients[nodes, self._verifier], line["request"])
        except witan.ProofError as error:
            reply = {"is": "invalid", "reason": error.reason}
        except witan.MalformedError:
            raise
        except (witan.WitanError, TimeoutError) as error:
            reply = {"is": "error", **failure(error)}
        print(json.dumps({"id": line["id"], "reply": reply}), flush=True)

    async def _handle(self, client: witan.AsyncClient, request: Json) -> Json:
        match request["op"]:
            case "write":
                plan, guard = request["plan"], request["plan"]["guard"]
                appends = [witan.Append(key, str(plan["item"])) for key in plan["appends"]]
                checks = [witan.VersionIs(guard["key"], int(guard["version"]))] if guard else []
                return await submitted(client.transact([*appends, *map(witan.Get, plan["gets"])], checks=checks))
            case "submit":
                signed = witan.SignedTransaction.from_bytes(from_hex(request["signed"]["tx"]))
                return await submitted(client.submit(signed, wait=request["wait"]))
            case "status":
                status = await client.status(request["txId"])
                return outcome(status.status, status.reason, status.reads)
            case "read":
                return entries(await client.get_many(request["keys"], strict=request["strict"]))
            case "pay" | "queryBalance" | "readBalances":
                return await use_tokens(client, request)
            case "trust":
                self._verifier = witan.Verifier.from_checkpoint(request["checkpoint"])
                return {"is": "done"}
            case "prove":
                return entries([(await client.prove(request["key"])).entry])
            case "proveOutcome":
                proved = await client.prove_outcome(request["txId"])
                return outcome(proved.status, proved.reason)
            case "verify":
                verifier = witan.Verifier.from_checkpoint(request["checkpoint"])
                verifier.learn_epoch(request["epochProof"])
                return entries([verifier.verify_state(request["proof"], request["key"]).entry])
            case "lock":
                ttl, timeout = request["ttlMs"] / 1000, request["waitMs"] / 1000
                self._lease = await client.lock(request["key"], "python", ttl=ttl, timeout=timeout)
                return {"is": "lease", "token": str(self._lease.token), "text": self._lease.token_text}
            case "hold" if self._lease:
                await asyncio.sleep(request["waitMs"] / 1000)
                return {"is": "held", "held": not self._lease.lost}
            case "release" if self._lease:
                return {"is": "held", "held": await self._lease.release()}
            case "scan":
                scan = client.scan(request["prefix"], page_size=5, consistent=True)
                found = [entry(read) async for read in scan]
                return {"is": "scanned", "entries": found, "positions": [asdict(it) for it in await scan.positions()]}
            case "follow":
                return await self._follow(client, request)
        raise ValueError(f"unexpected request: {request}")

    async def _follow(self, client: witan.AsyncClient, request: Json) -> Json:
        prefix = request["prefix"]
        if request["open"]:
            if old := self._subscriptions.pop(prefix, None):
                await old.close()
            since = [witan.Position(**position) for position in request["positions"] or []]
            self._subscriptions[prefix] = await client.watch(prefix, since=since, previous=True)
        subscription, until = self._subscriptions[prefix], time.monotonic() + request["waitMs"] / 1000
        changes, ending = [], None
        try:
            while True:
                change = await subscription.next(until - time.monotonic())
                changes.append({"entry": entry(change.entry), "previous": change.previous and entry(change.previous)})
        except TimeoutError:
            pass
        except (witan.RpcError, witan.TransportError) as error:
            ending = failure(error)
        positions = [asdict(position) for position in subscription.positions()]
        return {"is": "changes", "changes": changes, "positions": positions, "error": ending}


async def main() -> None:
    application, lines = Application(*sys.argv[1:]), asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    async with asyncio.TaskGroup() as calls:
        async for line in lines:
            calls.create_task(application.reply(json.loads(line)))


if __name__ == "__main__":
    asyncio.run(main())

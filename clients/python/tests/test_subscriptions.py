import asyncio
from contextlib import suppress
from unittest.mock import patch

from aiohttp import web

from fakes import DEADLINE_S, SILENCE, WithFakes
from witan import Position, RpcError

END = 2**32 - 1


def change(index, **fields):
    entry = {"key": "0x6b", "valueType": "counter", "value": str(index), "version": "1"}
    return {
        "type": "change",
        "group": 1,
        "height": 5,
        "next": {"group": 1, "height": 5, "index": index},
        **entry,
        **fields,
    }


def progress(*positions):
    return {"type": "progress", "positions": [vars(each) for each in positions]}


def starts(node):
    return [sorted(tuple(each.values()) for each in params["from"]) for params in node.requests["state_subscribe"]]


class SubscriptionsTest(WithFakes):
    async def streaming(self, *streams, height=4, groups=(0, 1), changed_shards=()):
        return await self.node(
            node_status=[{"groups": [{"group": group} for group in groups]}],
            shard_listMoves=[{"shards": [{"group": group} for group in changed_shards]}],
            chain_getBlock=[{"height": height}],
            state_subscribe=streams,
        )

    async def values(self, subscription, count):
        return [(await subscription.next(DEADLINE_S)).entry.value for _ in range(count)]

    async def test_after_any_fault_the_next_node_resumes_inside_the_block_and_in_silent_and_added_groups(self):
        for fault in ([], [change(1)], [change(3, seq=3)], [change(2, value=None)], [{"type": "end"}]):
            first = await self.streaming([change(1), *fault])
            second = await self.streaming([change(2)], height=9, groups=(0, 1, 2))
            async with await self.client(first, second).watch() as changes:
                self.assertEqual(await self.values(changes, 2), [1, 2])
            self.assertEqual(starts(second), [[(0, 5, 0), (1, 5, 1), (2, 1, 0)]])

    async def test_a_lagging_reader_resumes_where_the_node_says(self):
        node = await self.streaming([{"type": "lagged", "resumeFrom": [{"group": 0, "height": 8}]}], [change(1)])
        async with await self.client(node).watch() as changes:
            await self.values(changes, 1)
        self.assertEqual(starts(node)[1], [(0, 8, 0), (1, 5, 0)])

    async def test_positions_advance_without_a_reader_but_never_past_an_unread_event(self):
        quiet, ended = [Position(0, 9), Position(1, 5)], [Position(0, 12), Position(1, 7, END)]
        node = await self.streaming([progress(*quiet), change(1), progress(*ended), SILENCE])
        async with await self.client(node).watch() as changes, asyncio.timeout(DEADLINE_S):
            self.assertIs(node.requests["state_subscribe"][0].get("progress"), True)

            async def positions_after(known):
                for _ in iter(lambda: changes.positions()[0] == known, False):
                    await asyncio.sleep(0.001)
                return changes.positions()

            self.assertEqual(await positions_after(Position(0, 5)), quiet)
            self.assertEqual(await self.values(changes, 1), [1])
            self.assertEqual(await positions_after(quiet[0]), ended)

    async def test_a_released_node_is_asked_again_without_progress_and_ends(self):
        elsewhere = {"jsonrpc": "2.0", "id": 1, "error": {"code": -32030, "message": "", "data": {"nodes": []}}}
        node = await self.streaming({"code": -32602, "message": "", "data": {"parameter": "progress"}}, [change(1)])
        node.scripts["chain_getBlock"] = [{"height": 8}, web.json_response(elsewhere)]
        ends = [Position(2, 3, END), Position(3, 0, END)]
        async with await self.client(node).watch(since=[Position(0, 1), Position(1, 5, 0, "0"), *ends]) as changes:
            self.assertEqual(await self.values(changes, 1), [1])
            self.assertEqual(changes.positions()[2:], ends)
        self.assertNotIn("progress", node.requests["state_subscribe"][1])
        self.assertEqual(starts(node)[1], [(0, 1, 0), (1, 5, 0), (2, 9, 0)])

    async def test_positions_have_generations_from_the_start_and_resume_with_them(self):
        first = [progress(Position(0, 5, 0, "0"), Position(1, 5, 0, "0")), change(1, generation="7-a")]
        node = await self.streaming(first, [change(2)])
        async with await self.client(node).watch() as changes:
            self.assertEqual([each.generation for each in changes.positions()], ["0", "0"])
            await self.values(changes, 2)
        self.assertEqual(starts(node)[1], [(0, 5, 0, "0"), (1, 5, 1, "7-a")])

    async def test_an_abandoned_position_is_final_even_if_another_node_would_accept_it(self):
        error = {"code": -32035, "message": "abandoned", "data": {"reason": "ABANDONED"}}
        connected = [[[change(1), {"type": "error", "error": error}]]]
        reconnecting = [[[change(1)]], [error]]
        for scripts in (connected, reconnecting):
            nodes = [await self.streaming(*streams) for streams in [*scripts, [[change(2)]]]]
            async with await self.client(*nodes).watch() as changes:
                await self.values(changes, 1)
                for _ in range(2):
                    with self.assertRaisesRegex(RpcError, "abandoned"):
                        await self.values(changes, 1)

    async def test_an_outcome_that_replaces_a_discarded_one_is_reported(self):
        names = ["committed", "expired"]
        events = [{"type": "status", "status": name, "sealed": False, "applied": False} for name in names]
        node = await self.node(tx_subscribe=[[*events, {"type": "end"}]])
        statuses = await self.client(node).subscribe("tx_subscribe", {"txId": "0x00"})
        self.assertEqual([event["status"] async for event in statuses], names)

    async def test_a_retired_shard_is_not_replayed(self):
        async with await self.client(await self.streaming([], changed_shards=[2])).watch() as changes:
            self.assertIn(Position(2, 5), changes.positions())

    async def test_a_lasting_error_is_raised_and_the_next_read_tries_again(self):
        failure = [{"type": "error", "error": {"code": -32031, "message": "pruned"}}]
        async with await self.client(
            await self.streaming(failure, failure, [change(1)]), retry_for=0
        ).watch() as changes:
            with self.assertRaisesRegex(RpcError, "pruned"):
                await self.values(changes, 1)
            self.assertEqual(await self.values(changes, 1), [1])

    async def test_a_transactions_status_neither_repeats_nor_goes_back(self):
        names = ["accepted", "pending", "committed"]
        events = [{"type": "status", "status": name, "sealed": False, "applied": False} for name in names]
        node = await self.node(tx_subscribe=[events[:2], [*events, {"type": "end"}]])
        statuses = await self.client(node).subscribe("tx_subscribe", {"txId": "0x00"})
        self.assertEqual([event["status"] async for event in statuses], names)

    async def test_closing_ends_a_waiting_reader(self):
        changes = await self.client(await self.streaming([progress(), SILENCE])).watch()
        reader = asyncio.create_task(changes.next(DEADLINE_S))
        await asyncio.sleep(0)
        await changes.close()
        with self.assertRaises(StopAsyncIteration):
            await reader

    @patch("witan.transport.QUIET_S", 0.2)
    @patch("witan.transport.STREAM_PATIENCE_S", 0.8)
    async def test_a_reader_that_polls_leaves_a_silent_node(self):
        silent = await self.streaming([progress(), SILENCE])
        client = self.client(silent, await self.streaming([change(1)]))
        async with await client.watch() as changes, asyncio.timeout(DEADLINE_S):
            event = None
            while event is None:
                self.assertIn(Position(1, 5), changes.positions())
                with suppress(TimeoutError):
                    event = await changes.next(0.01)
            self.assertIn(Position(1, 5, 1), changes.positions())

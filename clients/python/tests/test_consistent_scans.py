"""Consistent scans on real nodes."""

import asyncio
from itertools import count

from network import DEADLINE_S, WithUpgradedNetwork
from witan import Add, AsyncClient, Put, slot_of


class ConsistentScansTest(WithUpgradedNetwork):
    NODES, SHARDS = 2, 3

    def interleaved(self, prefix):
        """Six ascending keys whose shards take turns."""
        keys = (f"{prefix}{number}".encode() for number in count(100))
        bounds = [4096 * shard // self.SHARDS for shard in range(self.SHARDS + 1)]
        return [next(key for key in keys if bounds[n % 3] <= slot_of(key) < bounds[n % 3 + 1]) for n in range(6)]

    def test_keys_are_in_global_order_on_another_node_than_the_writers(self):
        keys, reader = self.interleaved("order/"), self.client(self.urls[1])
        self.client().transact([Put(key, "") for key in [*keys, "order.", "order0"]], wait="committed")
        for page_size in (1, 4, 100):
            for reverse in (False, True):
                scan = reader.scan("order/", page_size=page_size, reverse=reverse, consistent=True)
                self.assertEqual([entry.key for entry in scan], sorted(keys, reverse=reverse))

    def test_counters_add_up_while_adds_cross_shards(self):
        keys = self.interleaved("sum/")
        self.client().transact(Add(key, 1000) for key in keys)

        async def move(client, index):
            for _ in range(8):
                ops = [Add(keys[index], -index - 1), Add(keys[(index + 1) % 6], index + 1)]
                await client.transact(ops, wait="committed")

        async def values(client):
            return [entry.value async for entry in client.scan("sum/", page_size=2, consistent=True)]

        async def audit():
            async with (
                AsyncClient(self.urls[0], **self.options()) as writer,
                AsyncClient(self.urls[1], **self.options()) as reader,
                asyncio.TaskGroup() as tasks,
            ):
                moves = [tasks.create_task(move(writer, index)) for index in range(6)]
                while not all(each.done() for each in moves):
                    self.assertEqual(sum(await values(reader)), 6000)
                self.assertEqual(await values(reader), [1040] + [992] * 5)

        asyncio.run(audit())

    def test_a_watch_continues_a_scan_without_a_gap_or_repeat(self):
        client = self.client()
        for prefix, listed in (("full/", 6), ("none/", 0)):
            keys = self.interleaved(prefix)
            if listed:
                client.transact(Put(key, "before") for key in keys)
            scan = client.scan(prefix, page_size=1, consistent=True)
            positions = scan.positions()
            client.transact(Put(key, "between") for key in keys)
            self.assertEqual([entry.value for entry in scan], [b"before"] * listed)
            seen = {key: [] for key in keys}
            with self.client(self.urls[1]).watch(prefix, since=positions) as changes:
                client.transact(Put(key, "after") for key in keys)
                while not all(b"after" in values for values in seen.values()):
                    entry = changes.next(DEADLINE_S).entry
                    seen[entry.key].append(entry.value)
            self.assertEqual(seen, {key: [b"between", b"after"] for key in keys})

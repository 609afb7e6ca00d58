import asyncio
import json

import audit_log
import inventory
from network import WithNetwork, documented_command
from witan import AsyncClient, ProofError, SecretKey


class ExamplesTest(WithNetwork):
    NODES = 2

    def test_sixteen_clients_sell_exactly_the_hundred_items_in_stock(self):
        # Each order takes an item from one shard and a box from the other. Boxes outnumber items.
        item, box = self.key_per_shard("")

        async def seller(number):
            async with AsyncClient(self.urls[number % self.NODES], **self.options()) as client:
                orders = [f"{number}-{index}" for index in range(8)]
                return [
                    f"order/{order}".encode() for order in orders if await inventory.sell(client, order, [item, box])
                ]

        async def trade():
            async with AsyncClient(self.urls, **self.options()) as client:
                await inventory.restock(client, item, 100)
                await inventory.restock(client, box, 150)
                sold = [order for orders in await asyncio.gather(*map(seller, range(16))) for order in orders]
                self.assertEqual(len(sold), 100)
                self.assertFalse(await inventory.sell(client, sold[0].decode().removeprefix("order/"), [box]))
                stocks = await client.get_many([f"stock/{item}", f"stock/{box}"], strict=True)
                self.assertEqual([stock.value for stock in stocks], [0, 50])
                records = await client.get_many(
                    [f"order/{n}-{index}" for n in range(16) for index in range(8)], strict=True
                )
                self.assertCountEqual([record.key for record in records if record.value], sold)

        asyncio.run(trade())

    def test_an_audit_detects_tampering_offline(self):
        key, events = SecretKey.random(), ["a", "b", "c"]
        client, owner = self.client(key=key), key.address
        exports = []
        for event in events:
            audit_log.append(client, owner, event)
            exports.append(json.loads(json.dumps(audit_log.export(client, owner))))
        client.close()
        *_, older, log = exports
        self.assertEqual(audit_log.audit(self.genesis, owner, log, older["events"]), events)
        for tampered in ("axc", "ab", "bac", "abcd", ""):
            with self.assertRaisesRegex(ValueError, "do not match"):
                audit_log.audit(self.genesis, owner, log | {"events": list(tampered)})
        self.assertRaisesRegex(ValueError, "does not extend", audit_log.audit, self.genesis, owner, older, events)
        self.assertRaises(ProofError, audit_log.audit, self.genesis, self.key.address, log)

    def test_the_examples_run_as_programs(self):
        self.assertEqual(self.command(*documented_command(inventory)), "3 of 5 buyers got a lamp\n")
        self.assertEqual(self.command(*documented_command(audit_log)), "verified: ['ada opened the vault']\n")

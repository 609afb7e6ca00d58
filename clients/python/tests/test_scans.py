import asyncio
from contextlib import aclosing, closing

from fakes import DEADLINE_S, HANG_UP, WithFakes, error
from witan import Client, MalformedError, Position, RpcError, ScanExpiredError, TransportError
from witan.parsing import to_hex

VIEW = [{"group": 1, "height": 8, "generation": "0"}, {"group": 2, "height": 5, "generation": "0"}]
POSITIONS = [Position(1, 8), Position(2, 5)]
EXPIRED = error(-32034, "CURSOR_INVALID", expired=True)


def item(key):
    return {"key": to_hex(key), "type": "counter", "value": "7", "version": "1"}


def page(keys, cursor=None, **more):
    return {"items": [item(key) for key in keys.split()], "nextCursor": cursor, "positions": VIEW, **more}


async def keys_of(scan):
    return " ".join([entry.key.decode() async for entry in scan])


def cursors(node):
    return [params.get("cursor") for params in node.requests["state_scan"]]


class ScansTest(WithFakes):
    async def pages(self, *replies):
        return await self.node(state_scan=replies)

    def scan(self, *nodes, **options):
        return self.client(*nodes, **options).scan("k", page_size=2, consistent=True)

    async def test_every_page_repeats_the_options_and_false_ones_are_not_sent(self):
        for flags in ({}, {"reverse": True}, {"consistent": True, "reverse": True}):
            node = await self.pages(page("k3 k2", "a"), page("", "b"), page("k1"))
            self.assertEqual(await keys_of(self.client(node).scan("k", page_size=2, **flags)), "k3 k2 k1")
            expected = [{"prefix": "0x6b", "limit": 2} | flags | at for at in ({}, {"cursor": "a"}, {"cursor": "b"})]
            self.assertEqual(node.requests["state_scan"], expected)

    async def test_an_entry_may_be_provisional(self):
        node = await self.pages(page("", items=[item("k1") | {"provisional": True}, item("k2")]))
        self.assertEqual([entry.provisional async for entry in self.scan(node)], [True, False])

    async def test_positions_share_the_first_page_with_the_iteration_even_if_it_is_empty(self):
        for keys in ("", "k1 k2"):
            node = await self.pages(page(keys))
            scan = self.scan(node)
            self.assertEqual(await asyncio.gather(scan.positions(), keys_of(scan)), [POSITIONS, keys])
            self.assertEqual([position.generation for position in await scan.positions()], ["0", "0"])
            self.assertEqual(cursors(node), [None])

    async def test_a_plain_scan_has_no_positions(self):
        with self.assertRaisesRegex(ValueError, "only a consistent scan"):
            await self.client(self.dead_url()).scan().positions()

    async def test_later_pages_stay_with_their_node_when_the_client_moves_on(self):
        origin = await self.node(state_scan=[page("k1", "a"), page("k2")], tx_get=[HANG_UP])
        other = await self.node(state_scan=[EXPIRED], tx_get=[{}])
        client = self.client(origin, other)
        scan = client.scan("k", consistent=True)
        await scan.positions()
        await client.call("tx_get")
        self.assertEqual((await keys_of(scan), cursors(other)), ("k1 k2", []))

    async def test_a_scan_waits_for_its_node_if_the_others_lack_the_view(self):
        origin, other = await self.pages(page("k1", "a"), HANG_UP, page("k2")), await self.pages(EXPIRED)
        self.assertEqual((await keys_of(self.scan(origin, other)), cursors(other)), ("k1 k2", ["a"]))

    async def test_another_node_takes_over_only_with_the_same_view(self):
        for change in ({"height": 9}, {"generation": "1"}):
            origin = await self.pages(page("k1", "a"), HANG_UP)
            stranger = await self.pages(page("k9", positions=[each | change for each in VIEW]))
            heir = await self.pages(page("k2", "b"), page("k3"))
            self.assertEqual(await keys_of(self.scan(origin, stranger, heir)), "k1 k2 k3")
            self.assertEqual(list(map(cursors, (origin, stranger, heir))), [[None, "a"], ["a"], ["a", "b"]])

    async def test_an_expired_or_pruned_view_ends_the_scan_even_if_another_node_is_dead(self):
        for gone in (EXPIRED, error(-32031, "PRUNED")):
            with self.assertRaisesRegex(ScanExpiredError, "scan again"):
                await keys_of(self.scan(await self.pages(page("k1", "a"), gone, page("k2")), self.dead_url()))

    async def test_an_abandoned_scan_does_not_continue_on_a_node_that_missed_the_recovery(self):
        replies = ([page("k1", "a"), HANG_UP], [error(-32035, "ABANDONED")], [page("k2")])
        with self.assertRaisesRegex(RpcError, "ABANDONED"):
            await keys_of(self.scan(*[await self.pages(*each) for each in replies]))

    async def test_after_an_error_the_scan_continues_at_the_same_page(self):
        node = await self.pages(page("k1", "a"), HANG_UP, page("k2"))
        scan = self.scan(node, retry_for=0)
        with self.assertRaises(TransportError):
            await keys_of(scan)
        self.assertEqual((await keys_of(scan), cursors(node)), ("k2", [None, "a", "a"]))

    async def test_invalid_pages_are_rejected(self):
        for reply, message in [
            (page("l"), "without the prefix"),
            (page("k4 k3"), "out of order"),
            (page("k2"), "out of order"),
            (page("k3 k4 k5"), "at most 2 items"),
            (page("k3", "b"), "did not advance"),
            (page("", positions=None), "one position for each shard"),
            (page("", positions=VIEW * 2), "one position for each shard"),
            (page("", positions=VIEW[1:]), "another view"),
        ]:
            with self.assertRaisesRegex(MalformedError, message):
                await keys_of(self.scan(await self.pages(page("k2", "a"), page("", "b"), reply)))
        with self.assertRaisesRegex(MalformedError, "out of order"):
            await anext(self.client(await self.pages(page("k1 k2"))).scan(consistent=True, reverse=True))

    async def test_a_scan_closes_like_a_generator(self):
        node = await self.pages(page("k1 k2"))
        async with aclosing(self.scan(node)) as scan:
            self.assertEqual((await anext(scan)).key, b"k1")
        self.assertEqual(await keys_of(scan), "")

        def blocking():
            with Client(node.url, timeout=DEADLINE_S) as client, closing(client.scan(consistent=True)) as scan:
                self.assertEqual((scan.positions(), next(scan).key), (POSITIONS, b"k1"))
            self.assertEqual(list(scan), [])

        await asyncio.to_thread(blocking)

from unittest.mock import patch

from aiohttp import web

from fakes import HANG_UP, SILENCE, WithFakes, error
from witan import AsyncClient, MalformedError, RpcError, TransportError, WitanError

ITEM = {"key": "0x6b", "type": "counter", "value": "7", "version": "1"}
TOKEN = "very-secret"


class RequestsTest(WithFakes):
    async def test_a_read_moves_past_a_broken_node_and_stays_there(self):
        good = await self.node(state_getMany=[{"items": [ITEM]}])
        wrong_items = [
            ITEM | change for change in ({"key": "0x6c"}, {"value": "9" * 5000}, {"type": "new"}, {"version": 1})
        ]
        pages = [web.Response(status=502, text="<html>"), web.Response(text="[" * 100_000)]
        for reply in [HANG_UP, None, error(-32031, "PRUNED"), *pages, *({"items": [item]} for item in wrong_items)]:
            broken = await self.node(state_getMany=[reply])
            client = self.client(self.dead_url(), broken, good)
            self.assertEqual([(await client.get("k")).value for _ in range(2)], [7, 7])
            self.assertEqual(len(broken.requests["state_getMany"]), 1)

    async def test_entries_report_a_node_that_is_out_of_touch(self):
        replies = [{"items": [ITEM], "outOfTouch": True}, {"items": [ITEM]}]
        client = self.client(await self.node(state_getMany=replies, state_scan=replies))
        for is_flagged in (True, False):
            entries = [await client.get("k"), *[entry async for entry in client.scan()]]
            self.assertEqual([(entry.value, entry.out_of_touch) for entry in entries], [(7, is_flagged)] * 2)

    async def test_only_a_retryable_error_is_retried_even_if_a_node_is_dead(self):
        node = await self.node(tx_get=[error(-32033, "SYNCING", True), error(-32030, "NOT_FOUND"), {}])
        with self.assertRaisesRegex(RpcError, "NOT_FOUND"):
            await self.client(self.dead_url(), node).call("tx_get")

    async def test_a_strict_read_waits_for_the_nodes_budget(self):
        limited = error(-32040, "RATE_LIMITED", True, retryAfterMs=1500, of="node")
        node = await self.node(state_getMany=[limited, {"items": [ITEM], "heights": [{"group": 1, "height": 7}]}])
        with patch("witan.failover.back_off") as back_off:
            self.assertEqual((await self.client(node).holder("k")).version, 1)
        back_off.assert_awaited_once_with(0, 1.5)

    async def test_a_raw_call_with_effects_is_sent_once(self):
        node = await self.node(fault_set=[HANG_UP, {}])
        with self.assertRaises(TransportError):
            await self.client(node, node).call("fault_set")

    async def test_a_silent_node_times_out(self):
        with self.assertRaisesRegex(TransportError, "Timeout"):
            await self.client(await self.node(tx_get=[SILENCE]), timeout=0.2, retry_for=0).call("tx_get")

    @patch("witan.transport.MAX_RESPONSE_BYTES", 1000)
    async def test_responses_and_notifications_are_bounded(self):
        large = {"type": "x" * 1000}
        client = self.client(await self.node(tx_get=[large], consensus_subscribe=[[large]]), retry_for=0)
        with self.assertRaisesRegex(MalformedError, "exceeds 1000"):
            await client.call("tx_get")
        with self.assertRaises(TransportError):
            await anext(await client.subscribe("consensus_subscribe"))

    async def test_responses_and_notifications_are_bounded_by_tokens(self):
        wide, dense = {"type": [{"a": 0}] * 20_000}, [{"op": "get", "key": "a"}, 0, '"{[{[{['] * 20_000
        client = self.client(await self.node(tx_get=[wide], tx_list=[dense], consensus_subscribe=[[wide]]), retry_for=0)
        with self.assertRaisesRegex(MalformedError, "too many JSON values"):
            await client.call("tx_get")
        with self.assertRaisesRegex(MalformedError, "too many JSON values"):
            await anext(await client.subscribe("consensus_subscribe"))
        self.assertEqual(await client.call("tx_list"), dense)

    @patch("witan.scan.MAX_EMPTY_PAGES", 3)
    async def test_a_scan_without_progress_ends(self):
        for cursors, message in (("a", "did not advance"), ("abc", "empty pages")):
            node = await self.node(state_scan=[{"items": [], "nextCursor": cursor} for cursor in cursors])
            with self.assertRaisesRegex(MalformedError, message):
                await anext(self.client(node).scan())

    async def test_delete_prefix_signs_nothing_for_a_key_without_the_prefix(self):
        node = await self.node(state_scan=[{"items": [ITEM]}])
        with self.assertRaisesRegex(MalformedError, "without the prefix"):
            await self.client(node).delete_prefix("old/")

    async def test_redirects_are_not_followed(self):
        target = await self.node(consensus_subscribe=[[]])

        async def redirect(request):
            return web.Response(status=307, headers={"Location": target.url + request.path[1:]})

        client = self.client(await self.serve(redirect))
        for request in (client.call, client.subscribe):
            with self.assertRaisesRegex(TransportError, "redirect"):
                await request("consensus_subscribe")

    async def test_a_refusal_over_http_shows_its_reason(self):
        for status, reason, is_final in [
            (403, "this Host is not allowed; add it to rpc.hosts", True),
            (403, "blocked by a gateway", False),
            (404, "the available paths are", False),
        ]:

            async def refuse(_, status=status, reason=reason):
                return web.json_response({"error": f"{reason} {TOKEN}\n"}, status=status)

            url = await self.serve(refuse)
            client = self.client(url, token=TOKEN, retry_for=0)
            for request, method in ((client.call, "tx_get"), (client.subscribe, "consensus_subscribe")):
                with self.assertRaisesRegex(TransportError, f"{status}: '{reason} <token>.n'$") as caught:
                    await request(method)
                self.assertEqual([caught.exception.sent, caught.exception.retryable], [not is_final] * 2)
            if is_final:
                with self.assertRaisesRegex(TransportError, reason) as caught:
                    await self.client(self.dead_url(), url, retry_for=0).call("tx_get")
                self.assertTrue(caught.exception.retryable)

    async def test_a_refused_handshake_shows_the_nodes_error(self):
        async def busy(_):
            response = error(-32040, "RATE_LIMITED", True)(None)
            response.set_status(429)
            return response

        with self.assertRaisesRegex(RpcError, "RATE_LIMITED"):
            await self.client(await self.serve(busy), retry_for=0).subscribe("consensus_subscribe")

    async def test_errors_never_show_the_token(self):
        async def echo(request):
            return error(-32603, request.headers["Authorization"])(None)

        client = self.client(await self.serve(echo), token=TOKEN, retry_for=0)
        for request in (client.call, client.subscribe):
            with self.assertRaises(WitanError) as caught:
                await request("consensus_subscribe")
            self.assertNotIn(TOKEN, repr([caught.exception, vars(caught.exception), caught.exception.__context__]))

    async def test_invalid_options_are_rejected_without_showing_them(self):
        url = self.dead_url()
        for change in [
            {"nodes": []},
            {"nodes": url.replace("//", f"//user:{TOKEN}@")},
            {"nodes": TOKEN},
            {"token": TOKEN + "\n"},
            {"token": {url: TOKEN + "\n"}},
            {"token": {url: TOKEN, url + "/": TOKEN}},
            {"token": {TOKEN: url}},
            {"token": [TOKEN]},
            {"tokn": TOKEN},
            {"key": TOKEN},
            {"tls": False},
            {"timeout": 0},
        ]:
            with self.assertRaises((TypeError, ValueError)) as caught:
                AsyncClient(**{"nodes": url, **change})
            self.assertNotIn(TOKEN, repr(caught.exception))

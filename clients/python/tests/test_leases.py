"""Leases against scripted nodes. Their TTL outlasts any test, and their clock moves only when a test moves it."""

import asyncio
from unittest.mock import patch

from fakes import DEADLINE_S, HANG_UP, SILENCE, WithFakes, error, signed_in, status
from witan import Delete, MalformedError, PutExpiring, Renew, RpcError, VersionIs

TTL = 3000
HELD = {"key": "0x6b", "type": "bytes", "value": "0x", "version": "7", "expiresAtMs": 2**60}
FREE = {"key": "0x6b", "version": "0"}
COMMITTED, CHECK_FAILED = status("committed"), status("failed", "CHECK_FAILED")


def granted(params, reads=(HELD,)):
    return COMMITTED(params) | {"result": {"reads": reads}}


def sent(node):
    """The distinct transactions, since a slow response causes a resubmission."""
    return list(dict.fromkeys(signed_in(params).transaction for params in node.requests["tx_submit"]))


def kinds(node):
    return [type(transaction.ops[0]) for transaction in sent(node)]


class LeasesTest(WithFakes):
    def setUp(self):
        self.now = 0
        for module in ("lease", "locks"):
            self.enterContext(patch(f"witan.{module}.monotonic", lambda: self.now))
            self.enterContext(patch(f"witan.{module}.NODE_TIMEOUT_S", DEADLINE_S))

    def after(self, seconds, reply):
        def delayed(params):
            self.now += seconds
            return reply(params)

        return delayed

    async def due_lease(self, *replies, others=()):
        """Returns a lease whose first renewal is due, and the node that gives it these replies."""
        node = await self.node(tx_submit=[self.after(TTL / 3, granted), *replies])
        return await self.client(node, *others).try_lock("k", ttl=TTL), node

    async def test_renewals_outlast_the_ttl_and_errors_until_the_guard_fails(self):
        renewed = self.after(TTL / 3, COMMITTED)
        lease, node = await self.due_lease(renewed, status("failed", "QUOTA_EXCEEDED"), *[renewed] * 3, CHECK_FAILED)
        self.assertEqual((lease.token, lease.lost), (7, False))
        self.assertTrue(await lease.wait_lost(DEADLINE_S))
        renewal = ((VersionIs("k", 7),), (Renew("k", TTL * 1000),))
        self.assertEqual([(each.checks, each.ops) for each in sent(node)[1:]], [renewal] * 6)
        self.assertFalse(await lease.release())

    async def test_a_blocked_event_loop_does_not_hide_the_loss(self):
        lease, node = await self.due_lease(COMMITTED)
        self.now = TTL * 0.9
        self.assertTrue(lease.lost)
        await lease.wait_lost(DEADLINE_S)
        self.assertEqual(kinds(node), [PutExpiring])

    async def test_a_late_confirmation_does_not_revive_a_lease(self):
        lease, node = await self.due_lease(self.after(TTL * 0.6, COMMITTED))
        self.assertTrue(await lease.wait_lost(DEADLINE_S))
        self.assertEqual(kinds(node), [PutExpiring, Renew])

    async def test_an_unanswered_renewal_ends_at_the_deadline(self):
        lease, _ = await self.due_lease(SILENCE)
        self.now = TTL * 0.9 - 0.1
        self.assertFalse(await lease.wait_lost(0.01))
        self.now = TTL * 0.9
        self.assertTrue(await asyncio.wait_for(lease.wait_lost(), DEADLINE_S))

    async def test_a_renewal_leaves_a_silent_node(self):
        other = await self.node(tx_submit=[CHECK_FAILED])
        with patch("witan.lease.NODE_TIMEOUT_S", 0.5):
            lease, _ = await self.due_lease(SILENCE, others=[other])
            self.assertTrue(await lease.wait_lost(DEADLINE_S))
        self.assertEqual(kinds(other), [Renew])

    @patch("witan.transport.MAX_CONCURRENT_CALLS", 1)
    async def test_a_renewal_does_not_queue_behind_other_calls(self):
        node = await self.node(tx_submit=[self.after(TTL / 3, granted), CHECK_FAILED], tx_get=[SILENCE])
        client = self.client(node, timeout=TTL)
        lease = await client.try_lock("k", ttl=TTL)
        stuck = asyncio.create_task(client.call("tx_get"))
        self.assertTrue(await lease.wait_lost(DEADLINE_S))
        stuck.cancel()

    async def test_a_slow_acquisition_counts_only_after_a_timely_renewal(self):
        for reply, is_held in ((COMMITTED, True), (CHECK_FAILED, False), (self.after(TTL, COMMITTED), False)):
            node = await self.node(tx_submit=[self.after(TTL, granted), reply])
            lease = await self.client(node).try_lock("k", ttl=TTL)
            self.assertEqual((lease is not None, kinds(node)), (is_held, [PutExpiring, Renew]))

    async def test_a_grant_without_a_token_is_rejected(self):
        for reads in ([], [FREE], [HELD | {"key": "0x6c"}]):
            node = await self.node(tx_submit=[lambda params, reads=reads: granted(params, reads)])
            with self.assertRaises(MalformedError):
                await self.client(node).try_lock("k")

    async def test_a_contender_only_reads_until_the_lock_is_free_or_overdue(self):
        for last in (FREE, HELD | {"expiresAtMs": 1}):
            reads = [{"items": [HELD]}, HANG_UP, {"items": [last]}]
            node = await self.node(tx_submit=[CHECK_FAILED, granted], state_getMany=reads)
            await self.client(node, retry_for=0).lock("k", ttl=TTL, timeout=DEADLINE_S)
            self.assertEqual((len(sent(node)), len(node.requests["state_getMany"])), (2, 3))

    @patch("witan.submission.MAX_EXPIRY_WAIT_S", 0)
    async def test_a_contender_outlasts_an_unknown_outcome_but_not_a_refusal(self):
        replies = [HANG_UP, status("expired"), error(-32020, "NOT_PERMITTED")]
        node = await self.node(tx_submit=replies, state_getMany=[{"items": [FREE]}])
        with self.assertRaisesRegex(RpcError, "NOT_PERMITTED"):
            await self.client(node, retry_for=0).lock("k", timeout=DEADLINE_S)

    async def test_a_failed_release_does_not_hide_the_error_of_the_work(self):
        node = await self.node(tx_submit=[granted, error(-32020, "NOT_PERMITTED")])
        with self.assertRaises(KeyError):
            async with await self.client(node).lock("k", ttl=TTL) as lease:
                raise KeyError
        self.assertEqual((lease.lost, kinds(node)), (True, [PutExpiring, Delete]))

    async def test_closing_the_client_ends_its_leases(self):
        client = self.client(await self.node(tx_submit=[granted]))
        async with await client.lock("k", ttl=TTL) as lease:
            waiter = asyncio.create_task(lease.wait_lost())
            await client.close()
            self.assertTrue(await asyncio.wait_for(waiter, DEADLINE_S))

    async def test_an_invalid_ttl_is_rejected_before_any_request(self):
        for ttl in (0, -1, 0.0009, 3651 * 86400, float("inf"), float("nan")):
            with self.assertRaisesRegex(ValueError, "TTL"):
                await self.client(self.dead_url()).lock("k", ttl=ttl)

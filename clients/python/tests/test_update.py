import asyncio
import threading

from fakes import DEADLINE_S, HANG_UP, WithFakes, error, signed_in, status
from vectors import secret
from witan import Add, Client, ConflictError, OutcomeUnknownError, TransactionFailedError, VersionIs

STALE, CURRENT = 1, 2


def read(params):
    version = str(CURRENT if params["strict"] else STALE)
    return {"items": [{"key": key, "type": "counter", "value": version, "version": version} for key in params["keys"]]}


def write(entries):
    return [Add("a", entries[0].value)]


def sold_out(_):
    raise LookupError("sold out")


class UpdateTest(WithFakes):
    async def update(self, modify, *replies, **options):
        self.fake = await self.node(state_getMany=[read], tx_submit=replies)
        return await self.client(self.fake).update(["a", "b"], modify, **options)

    def sent(self):
        return [signed_in(params).transaction for params in self.fake.requests["tx_submit"]]

    async def test_a_conflict_is_retried_with_the_current_versions_of_all_keys(self):
        conflicts = [status("aborted", reason) for reason in ("CHECK_FAILED", "CONFLICT", "DEADLINE")]
        await self.update(write, status("failed", "CHECK_FAILED"), *conflicts, status("committed"))
        expected = [(VersionIs("a", n), VersionIs("b", n), Add("a", n)) for n in [STALE] + [CURRENT] * 4]
        self.assertEqual([each.checks + each.ops for each in self.sent()], expected)

    async def test_attempts_are_bounded_and_other_failures_are_final_after_a_strict_read(self):
        for reply, kind, count in [
            (status("failed", "CHECK_FAILED"), ConflictError, 3),
            (status("failed", "OVERFLOW"), TransactionFailedError, 2),
            (status("expired"), TransactionFailedError, 1),
        ]:
            with self.assertRaises(kind):
                await self.update(write, reply, attempts=3)
            self.assertEqual(len(self.sent()), count)

    async def test_declining_or_raising_counts_only_on_a_strict_read(self):
        for decline in (lambda _: [], sold_out):

            async def modify(entries, decline=decline):
                return decline(entries) if entries[0].value == STALE else write(entries)

            self.assertIsNotNone(await self.update(modify, status("committed"), attempts=1))
        self.assertIsNone(await self.update(lambda _: []))
        with self.assertRaisesRegex(LookupError, "sold out"):
            await self.update(sold_out)

    async def test_a_rate_limited_strict_read_uses_no_attempt(self):
        self.fake = await self.node(
            state_getMany=[read, error(-32040, "RATE_LIMITED", True, retryAfterMs=1, of="node"), read],
            tx_submit=[status("failed", "CHECK_FAILED"), status("committed")],
        )
        await self.client(self.fake).update(["a"], write, attempts=2)
        self.assertEqual([each.checks for each in self.sent()], [(VersionIs("a", n),) for n in (STALE, CURRENT)])

    async def test_nothing_is_signed_again_while_the_outcome_is_unknown(self):
        with self.assertRaises(OutcomeUnknownError) as caught:
            await self.update(write, HANG_UP, error(-32031, "PRUNED"), status("committed"))
        self.assertEqual(self.sent(), [caught.exception.signed.transaction] * 2)

    async def test_misuse_is_rejected(self):
        for options in ({"attempts": 0}, {"wait": "accepted"}, {"wait": "commited"}):
            with self.assertRaises(ValueError):
                await self.update(write, **options)
        with self.assertRaisesRegex(TypeError, "must return a list"):
            await self.update(lambda _: None)

    async def test_a_blocking_callback_runs_in_the_calling_thread_and_may_use_the_client(self):
        node = await self.node(state_getMany=[read], tx_submit=[status("committed")])

        def blocking():
            local = threading.local()
            local.key = "b"
            with Client(node.url, key=secret(1), timeout=DEADLINE_S) as client:
                self.assertIsNotNone(client.update(["a"], lambda _: write([client.get(local.key)])))
                self.assertRaises(LookupError, client.update, ["a"], sold_out)
            self.assertRaisesRegex(RuntimeError, "closed", client.get, "a")

        await asyncio.to_thread(blocking)

"""Expiring keys, bounds, locks and write permissions on real nodes."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import patch

import witan
from network import DEADLINE_S, WithUpgradedNetwork
from witan import Add, AddBounded, AsyncClient, AtLeast, AtMost, Get, Put, TransactionFailedError

# Outlasts any test.
TTL = 3600


class UpgradedLedgerTest(WithUpgradedNetwork):
    NODES = 2

    def failure(self, write, *arguments, **options):
        with self.assertRaises(TransactionFailedError) as caught:
            write(*arguments, **options)
        return caught.exception

    def test_every_kind_of_read_shows_the_expiry(self):
        client, key = self.client(), "{read}"
        outcome = client.transact([witan.PutExpiring(key, "v", TTL * 1000), Get(key)], wait="sealed")
        proved = client.prove_outcome(outcome.tx_id)
        (entry,) = proved.reads
        self.assertEqual((entry.type, entry.value), ("bytes", b"v"))
        self.assertEqual(entry.expires_at_ms, proved.block.time_ms + TTL * 1000)
        reads = [*outcome.reads, client.get(key), client.get(key, strict=True), *client.scan(key)]
        proofs = [client.prove(key).entry, *client.prove_slot(witan.slot_of(key)).entries]
        self.assertEqual(reads + proofs, [entry] * 6)

    def test_a_watcher_sees_a_renewal_and_tells_an_expiry_from_a_delete(self):
        client, key = self.client(), "watched"
        with client.watch(key, previous=True) as changes:
            client.put(key, "a", ttl=TTL)
            client.delete(key)
            client.put(key, "b", ttl=TTL)
            client.renew(key, ttl=0.001)
            seen = [changes.next(DEADLINE_S) for _ in range(5)]
        self.assertEqual([change.entry.value for change in seen], [b"a", None, b"b", b"b", None])
        self.assertEqual([change.expired for change in seen], [False] * 4 + [True])
        self.assertEqual([change.previous for change in seen], [client.get(key), *(each.entry for each in seen[:-1])])
        self.assertEqual(seen[2].entry.version, seen[3].entry.version)
        outcome = self.failure(client.renew, key, ttl=TTL).outcome
        self.assertEqual(client.prove_outcome(outcome.tx_id).reason, "KEY_ABSENT")

    def test_bounds_are_inclusive(self):
        client, key = self.client(), "stock"
        client.transact([AddBounded(key, 2, max=2)])
        client.transact([AddBounded(key, -3, min=-1)], checks=[AtLeast(key, 2), AtMost(key, 2)])
        for op in (AddBounded(key, -1, min=-1), AddBounded(key, 4, max=2)):
            error = self.failure(client.transact, [op], checks=[AtMost(key, 0)])
            self.assertEqual((client.prove_outcome(error.outcome.tx_id).reason, error.check), ("OUT_OF_BOUNDS", None))
        self.assertEqual(client.get(key).value, -1)

    def test_the_failed_check_is_named_and_proved_in_either_shard(self):
        client, keys, statuses = self.client(), self.key_per_shard("checked/"), []
        for key in keys:
            checks = [*map(witan.Absent, keys), AtLeast(key, 1)]
            error = self.failure(client.transact, [Add(each, 1) for each in keys], checks=checks)
            self.assertEqual((error.check, error.outcome.failed_check), (checks[2], 2))
            self.assertIn("CHECK_FAILED at checks[2]", str(error))
            proved = client.prove_outcome(error.outcome.tx_id)
            self.assertEqual((proved.status, proved.reason), (error.outcome.status, "CHECK_FAILED"))
            self.assertEqual(proved.failed_check, 2)
            statuses.append(proved.status)
        self.assertCountEqual(statuses, ["failed", "aborted"])

    def test_three_phase_commit_is_signed_applied_and_proved(self):
        client, keys = self.client(), self.key_per_shard("three/")
        signed = client.sign([Add(key, 1) for key in keys], commit="three-phase")
        self.assertEqual(signed.transaction.checks, (witan.ThreePhase(),))
        self.assertEqual(client.prove_outcome(client.submit(signed).tx_id).status, "committed")
        checks = [AtMost(keys[1], 0)]
        error = self.failure(client.transact, [Add(keys[0], 1)], checks=checks, commit="three-phase")
        self.assertEqual((error.check, [client.get(key).value for key in keys]), (checks[0], [1, 1]))
        with self.assertRaisesRegex(ValueError, "two-phase, three-phase"):
            client.sign([Add(keys[0], 1)], commit="3pc")

    def test_a_reverse_scan_covers_all_pages_and_shards(self):
        client, prefixes = self.client(), self.key_per_shard("scan/")
        for prefix in prefixes:
            client.transact(Put(prefix + suffix, "") for suffix in "abc")
        found = [entry.key.decode() for entry in client.scan("scan/", page_size=2, reverse=True)]
        self.assertEqual(found, [prefix + suffix for prefix in prefixes for suffix in "cba"])

    def test_delete_prefix_covers_all_batches_and_shards_and_nothing_else(self):
        client = self.client()
        client.put("old0", "")
        for prefix in self.key_per_shard("old/"):
            for letter in "ab":
                client.transact(Put(f"{prefix}{letter}{number}", "") for number in range(70))
        self.assertRaises(ValueError, client.delete_prefix, "")
        self.failure(client.delete_prefix, "old/", checks=[witan.Absent("old0")])
        self.assertEqual(client.delete_prefix("old/"), 280)
        self.assertEqual([entry.key for entry in client.scan("old")], [b"old0"])

    def test_delete_prefix_skips_a_balance(self):
        client, own = self.client(), f"@{self.key.address}/"
        client.put(own + "note", "")
        self.assertEqual(client.delete_prefix(own), 1)

    def test_a_lock_excludes_others_and_fences_its_former_holder(self):
        client, rival, name, write = self.client(), self.client(self.urls[1]), "{door}", [Put("{door}/log", "")]
        with client.lock(name, "ada", ttl=TTL) as first:
            self.assertIsNone(rival.try_lock(name))
            holder = rival.holder(name)
            self.assertEqual((holder.value, holder.version, first.wait_lost(0)), (b"ada", first.token, False))
            client.transact(write, checks=[first.guard])
        self.assertEqual((first.lost, rival.holder(name)), (True, None))
        second = rival.try_lock(name, ttl=TTL)
        self.assertGreater(second.token, first.token)
        self.assertEqual(self.failure(client.transact, write, checks=[first.guard]).check, first.guard)
        self.assertEqual((first.release(), second.release()), (False, True))

    def test_a_contender_times_out_and_closing_the_holder_wakes_a_waiting_thread(self):
        client = self.client()
        with ThreadPoolExecutor() as threads, client.lock("busy", ttl=TTL) as lease:
            waiter = threads.submit(lease.wait_lost)
            self.assertRaises(TimeoutError, self.client().lock, "busy", timeout=0.3)
            client.close()
            self.assertTrue(waiter.result(DEADLINE_S))

    def test_a_lease_is_renewed_in_the_background_until_its_key_is_deleted(self):
        client = self.client()
        with (
            patch("witan.lease.RENEW_AFTER", 0.1 / TTL),
            client.watch("renewed") as changes,
            client.lock("renewed", ttl=TTL) as lease,
        ):
            self.assertEqual([changes.next(DEADLINE_S).entry.version for _ in range(3)], [lease.token] * 3)
            client.delete("renewed")
            self.assertTrue(lease.wait_lost(DEADLINE_S))

    def test_contenders_lose_no_unchecked_increment(self):
        async def increment(url):
            async with AsyncClient(url, **self.options()) as client:
                async with await client.lock("mutex", ttl=TTL, timeout=DEADLINE_S) as lease:
                    tally = (await client.get("tally", strict=True)).as_bytes()
                    await client.put("tally", tally + b"|")
                return lease.token, len(tally)

        async def contend():
            return await asyncio.gather(*map(increment, self.urls * 3))

        self.assertEqual([count for _, count in sorted(asyncio.run(contend()))], list(range(6)))

    def test_a_protected_prefix_is_listed(self):
        self.witan(f"chain acl grant protected/ {self.key.address}")
        self.assertEqual(self.client().write_rules(), {b"protected/": (self.key.address,)})

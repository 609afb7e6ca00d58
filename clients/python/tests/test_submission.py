from unittest.mock import patch

from fakes import HANG_UP, WithFakes, error, signed_in, status
from vectors import document
from witan import OutcomeUnknownError, ProofError, Put, RpcError, SecretKey, TransactionFailedError, Verifier
from witan.proofs.genesis import read_genesis
from witan.signer import TransactionSigner


class SubmissionTest(WithFakes):
    async def test_every_retry_sends_the_same_bytes(self):
        for_another = {"txId": "0x00", "status": "failed", "sealed": True, "applied": True}
        first = await self.node(tx_submit=[HANG_UP, for_another, status("pending")])
        second = await self.node(
            tx_submit=[error(-32020, "QUOTA_EXCEEDED"), error(-32023, "WAIT_TIMEOUT", True), status("committed")]
        )
        outcome = await self.client(first, second).put("k", "v")
        sent = first.requests["tx_submit"] + second.requests["tx_submit"]
        self.assertEqual([signed_in(params).tx_id for params in sent], [outcome.tx_id] * 6)

    async def test_a_rejection_after_a_lost_response_leaves_the_outcome_unknown(self):
        client = self.client(await self.node(tx_submit=[HANG_UP, error(-32020, "NOT_PERMITTED"), status("committed")]))
        with self.assertRaises(OutcomeUnknownError) as caught:
            await client.put("k", "v")
        self.assertEqual((await client.submit(caught.exception.signed)).status, "committed")

    async def test_a_rejection_is_final_if_no_node_can_have_the_transaction(self):
        node = await self.node(tx_submit=[error(-32040, "RATE_LIMITED", True), error(-32020, "NOT_PERMITTED")])
        with self.assertRaisesRegex(RpcError, "NOT_PERMITTED"):
            await self.client(node, self.dead_url()).put("k", "v")

    async def test_a_forwarded_rejection_or_a_pruned_receipt_leaves_the_outcome_unknown(self):
        for answer in (error(-32020, "QUOTA_EXCEEDED", mayStillCommit=True), error(-32031, "PRUNED")):
            with self.assertRaises(OutcomeUnknownError):
                await self.client(await self.node(tx_submit=[answer])).put("k", "v")

    async def test_a_provisional_read_is_flagged(self):
        read = {"key": "0x6b", "type": "bytes", "value": "0x76", "version": "7"}
        result = {"result": {"reads": [read, read | {"provisional": True}]}}
        node = await self.node(tx_submit=[lambda params: status("committed")(params) | result])
        outcome = await self.client(node).put("k", "v")
        self.assertEqual([entry.provisional for entry in outcome.reads], [False, True])

    def test_the_default_lifetime_grows_with_the_base_timeout(self):
        for base_ms, expected_ms in [(100, 60_000), (2_000, 120_000), (24_000, 192_000)]:
            parameters = {"baseTimeoutMs": base_ms, "maxTxLifetimeMs": 384_000}
            genesis = read_genesis(document("genesis") | {"parameters": parameters})
            self.assertEqual(TransactionSigner(SecretKey.random(), genesis).lifetime_ms, expected_ms)

    async def test_only_a_node_can_confirm_an_expiry(self):
        client = self.client(await self.node(tx_submit=[HANG_UP]), retry_for=0)
        signed = await client.sign([Put("k", "v")], lifetime=0.01)
        with self.assertRaises(OutcomeUnknownError):
            await client.submit(signed)
        with self.assertRaisesRegex(TransactionFailedError, "expired"):
            await self.client(await self.node(tx_submit=[HANG_UP, error(-32020, "EXPIRED")])).submit(signed)

    async def test_the_expiry_is_within_the_networks_limit(self):
        client = self.client(await self.node())
        with self.assertRaisesRegex(ValueError, "at most 20.0 s"):
            await client.sign([Put("k", "v")], lifetime=21)
        with patch("time.time", return_value=1000):
            self.assertEqual((await client.sign([Put("k", "v")])).transaction.expires_at_ms, 1_010_000)

    async def test_a_verifier_pins_the_chain(self):
        with self.assertRaisesRegex(ProofError, "WRONG_CHAIN"):
            await self.client(await self.node(), verifier=Verifier(document("genesis"))).sign([Put("k", "v")])

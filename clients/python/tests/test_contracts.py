"""The example contracts on a real network."""

import asyncio
import hashlib
import json
import os
import time
from copy import deepcopy
from itertools import count

import witan
from network import DEADLINE_S, REPOSITORY, WithUpgradedNetwork
from vectors import secret
from witan import (
    AsyncClient,
    Call,
    ContractDescriptor,
    ContractKeys,
    FailedCall,
    Get,
    ProofError,
    Put,
    QueryFailedError,
    RpcError,
    TransactionFailedError,
    Verifier,
    VersionIs,
    contract_address,
    slot_of,
)

TOKEN, ESCROW = ((REPOSITORY / f"contracts/examples/wasm/{name}.wasm").read_bytes() for name in ("token", "escrow"))
FRIEND = secret(5)
SALTS = count()


def u128(number):
    return number.to_bytes(16, "little")


def transfer(token, amount, **options):
    return Call(token, "transfer", FRIEND.public_key + u128(amount), **options)


class ContractsTest(WithUpgradedNetwork):
    def setUp(self):
        self.api = self.client()

    def shard_of(self, account):
        return slot_of(f"@{account}/balance") * self.SHARDS // 4096

    def deploy(self, code=TOKEN, argument=None, shard=0, **options):
        salt = next(salt for salt in SALTS if self.shard_of(contract_address(self.key.address, salt)) == shard)
        argument = u128(100) if argument is None else argument
        (result,) = self.api.deploy_contract(code, argument, salt=salt, **options).calls
        self.assertEqual(result.contract, contract_address(self.key.address, salt))
        return result.contract

    def received(self, token):
        return int.from_bytes(self.api.query_contract(token, "balance", FRIEND.public_key).output, "little")

    def failure(self, ops, **options):
        with self.assertRaises(TransactionFailedError) as caught:
            self.api.transact(ops, **options)
        return caught.exception

    def cli_document(self, tx_id, *flags, code=0):
        return json.loads(
            self.command(os.environ["WITAN"], "tx", "status", tx_id, "--prove", "--json", *flags, code=code)
        )

    def test_a_contracts_descriptor_code_and_storage_are_provable(self):
        token = self.deploy(admin=FRIEND.address)
        self.api.transact([transfer(token, 30)])
        info, keys = self.api.get_contract(token), ContractKeys(token)
        descriptor = ContractDescriptor(1, hashlib.sha256(TOKEN).digest(), len(TOKEN), FRIEND.address)
        self.assertEqual((info.descriptor, info.balance, info.events), (descriptor, 0, 1))
        self.assertEqual(ContractDescriptor.from_bytes(self.api.prove(keys.descriptor).entry.value), descriptor)
        self.assertEqual(self.api.prove(keys.data(b"b" + FRIEND.public_key)).entry.value, u128(30))
        self.assertEqual(b"".join(entry.as_bytes() for entry in self.api.get_many(keys.code)), TOKEN)
        self.assertEqual(self.api.get(keys.event_count).value, (1).to_bytes(8, "little"))

    def test_calls_are_estimated_beside_every_plain_operation(self):
        token = self.deploy()
        plain = [
            Put("plain/a", b"\xff"),
            witan.PutExpiring("plain/b", "", 3_600_000),
            witan.Renew("plain/b", 3_600_000),
            witan.Append("plain/c", "item"),
            witan.Add("plain/d", -1),
            witan.AddBounded("plain/e", 1, max=5),
            witan.Delete("plain/f"),
            witan.Transfer(FRIEND.address, 1),
            Get(f"@/result/{{{token}}}"),
        ]
        outcome = self.api.transact([*plain, transfer(token, 1), Call(token, "balance", FRIEND.public_key)])
        self.assertEqual([call.output for call in outcome.calls], [b"", u128(1)])
        self.api.update(["plain/a"], lambda entries: [transfer(token, len(entries[0].value))])
        self.assertEqual(self.received(token), 2)

    def test_failures_show_the_code_or_the_cause(self):
        token = self.deploy()
        error = self.failure([transfer(token, 1), transfer(token, 100)])
        self.assertEqual(error.failed_call, FailedCall(1, "REJECTED", 1))
        self.assertIn("CALL_FAILED at ops[1]: the contract returned error code 1", str(error))
        for op, cause in [
            (transfer(token, 1, fuel=1), "OUT_OF_FUEL"),
            (Call(token, "missing"), "NO_METHOD"),
            (Call(FRIEND.address, "transfer"), "NO_CONTRACT"),
            (witan.Deploy(b"not a module"), "INVALID_CODE"),
            (witan.Upgrade(token, TOKEN, admin=None), "NOT_ADMIN"),
        ]:
            error = self.failure([op])
            self.assertEqual(error.failed_call, FailedCall(0, cause))
            reported = self.api.call("tx_get", {"txId": error.outcome.tx_id})["result"]["failedCall"]
            self.assertEqual(error.failed_call.message, reported["message"])
        self.assertEqual(self.received(token), 0)

    def test_a_query_cannot_write_and_an_absent_contract_is_not_found(self):
        with self.assertRaises(QueryFailedError) as caught:
            self.api.query_contract(self.deploy(), "transfer", FRIEND.public_key + u128(1))
        self.assertEqual(caught.exception.failed_call.cause, "READ_ONLY")
        with self.assertRaises(RpcError) as caught:
            self.api.get_contract(FRIEND.address)
        self.assertEqual(caught.exception.reason, "NOT_FOUND")

    def test_an_upgrade_keeps_the_storage_and_fails_a_pinned_call(self):
        token = self.deploy(admin=self.key.address)
        pin = VersionIs(ContractKeys(token).descriptor, self.api.get_contract(token).version)
        for _ in range(2):
            self.api.transact([transfer(token, 1)], checks=[pin])
        # An empty custom section changes the hash.
        code = TOKEN + b"\0\2\1x"
        self.api.upgrade_contract(token, code, admin=None)
        descriptor = self.api.get_contract(token).descriptor
        self.assertEqual((descriptor.code_hash, descriptor.admin), (hashlib.sha256(code).digest(), None))
        self.assertEqual(self.failure([transfer(token, 1)], checks=[pin]).check, pin)
        self.assertEqual(self.received(token), 2)

    def test_a_withdrawal_is_estimated_in_the_async_client(self):
        escrow = self.deploy(ESCROW, b"", shard=1 - self.shard_of(self.key.address))
        name, deadline = (1).to_bytes(8, "little"), int(time.time() * 1000) + 86_400_000
        terms, subject = FRIEND.public_key * 2 + deadline.to_bytes(8, "little"), self.key.public_key + name
        self.api.call_contract(escrow, "open", name + terms, deposit=70)
        self.api.call_contract(escrow, "release", subject)
        before = self.api.balance(FRIEND.address)

        async def claim():
            async with AsyncClient(self.urls, **self.options() | {"key": FRIEND}) as payee:
                self.assertEqual((await payee.get_contract(escrow)).balance, 70)
                with self.assertRaisesRegex(TransactionFailedError, "payments differ"):
                    await payee.call_contract(escrow, "claim", subject, withdraw=69)
                await payee.call_contract(escrow, "claim", subject)

        asyncio.run(claim())
        self.assertEqual((self.api.balance(FRIEND.address) - before, self.api.balance(escrow)), (70, 0))

    def test_events_resume_inside_a_transaction_and_come_from_every_shard(self):
        token, other = self.deploy(), self.deploy(shard=1)
        with self.api.watch_events(token) as events:
            outcome = self.api.transact([transfer(token, 1), transfer(token, 2)])
            first, positions = events.next(DEADLINE_S), events.positions()
        self.assertEqual((first.sequence, first.tx_id, first.signer), (0, outcome.tx_id, self.key.address))
        self.assertEqual(first.data, self.key.public_key + FRIEND.public_key + u128(1))
        self.api.transact([transfer(other, 9), transfer(token, 3)])
        with self.client().watch_events(token, since=positions) as events:
            rest = [events.next(DEADLINE_S) for _ in range(2)]
        seen = sorted((event.sequence, event.data[-16:], event.group) for event in rest)
        self.assertEqual(seen, [(1, u128(2), 1), (2, u128(3), 2)])

    def test_the_results_of_calls_in_two_shards_verify_offline(self):
        tokens, key = [self.deploy(shard=shard) for shard in (0, 1)], self.key_per_shard("read")[1]
        ops = [transfer(tokens[0], 1), Put(key, "v"), Get(key), transfer(tokens[1], 2), Call(tokens[1], "supply")]
        outcome = self.api.transact(ops)
        own = self.api.prove_outcome(outcome.tx_id).document
        for document in (
            own,
            self.cli_document(outcome.tx_id),
            self.cli_document(outcome.tx_id, "--hex"),
            own | self.api.call("tx_get", {"txId": outcome.tx_id, "prove": True, "encoding": "base64"}),
        ):
            proved = Verifier(self.genesis).verify_outcome(document, outcome.tx_id)
            self.assertEqual((proved.calls, proved.calls[2].output), (outcome.calls, u128(100)))
            self.assertEqual([read.provisional for read in proved.reads], [False, True, False, False])
        with self.assertRaisesRegex(ProofError, "two encodings"):
            Verifier(self.genesis).verify_outcome(document | {"encoding": "utf8"}, outcome.tx_id)
        for change in (
            lambda calls: calls.pop(),
            lambda calls: calls[0]["events"].pop(),
            lambda calls: calls[0].update(events=calls[1]["events"]),
            lambda calls: calls[0].update(contract=tokens[1]),
            lambda calls: calls[0].update(fuelUsed=1),
            lambda calls: calls[0].update(firstEvent=1),
            lambda calls: calls[2].update(output=calls[0]["output"]),
        ):
            forged = deepcopy(document)
            change(forged["result"]["calls"])
            with self.assertRaisesRegex(ProofError, "calls in the document"):
                Verifier(self.genesis).verify_outcome(forged, outcome.tx_id)

    def test_a_failed_call_verifies_offline_at_a_coordinator_and_at_a_participant(self):
        tokens = [self.deploy(shard=shard) for shard in (0, 1)]
        for amounts, op, status in [((101, 1), 0, "failed"), ((1, 101), 1, "aborted")]:
            tx_id = self.failure(map(transfer, tokens, amounts)).outcome.tx_id
            self.api.prove_outcome(tx_id)
            document = self.cli_document(tx_id, code=1)
            proved = Verifier(self.genesis).verify_outcome(document, tx_id)
            self.assertEqual((proved.status, proved.reason, proved.calls), (status, "CALL_FAILED", ()))
            self.assertEqual(proved.failed_call, FailedCall(op, "REJECTED", 1))
            stated = document["result"]["failedCall"]
            for forged in (None, stated | {"code": 2}, stated | {"op": 1 - op}, stated | {"cause": "OUT_OF_FUEL"}):
                with self.assertRaisesRegex(ProofError, "failedCall in the document"):
                    Verifier(self.genesis).verify_outcome(document | {"result": {"failedCall": forged}}, tx_id)

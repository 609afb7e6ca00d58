"""The client against real nodes. Cross-shard writes use `update`, because a slow network may abort them."""

import json
import os
import ssl
import subprocess

import trustme

import witan
from network import DEADLINE_S, ENVIRONMENT, WithNetwork
from witan import Add, Get, Put, RpcError, TransactionFailedError, Verifier


class LedgerTest(WithNetwork):
    def test_every_operation_and_type_of_value(self):
        client, payee = self.client(), witan.SecretKey.random().address
        keys = [b"{t}\xff", b"{t}list", b"{t}count", b"{t}absent"]
        ops = [Put(keys[0], b"\xfe"), witan.Append(keys[1], "a"), Add(keys[2], -(2**100))]
        reads = client.transact([*ops, *map(Get, keys)]).reads
        self.assertEqual([entry.value for entry in reads], [b"\xfe", (b"a",), -(2**100), None])
        self.assertRaises(TypeError, reads[0].as_int)
        self.assertEqual(client.get_many(keys, strict=True), list(reads))
        self.assertEqual([client.prove(key).entry for key in keys], list(reads))
        self.assertCountEqual(client.prove_slot(witan.slot_of("t")).entries, reads[:3])
        client.delete(keys[0])
        self.assertIsNone(client.get(keys[0]).value)
        client.update([keys[0]], lambda _: [witan.Transfer(payee, 5)])
        self.assertEqual(client.balance(payee), 5)

    def test_a_failed_check_changes_nothing_and_is_provable(self):
        client = self.client()
        with self.assertRaises(TransactionFailedError) as caught:
            client.transact([Put("guarded", "x")], checks=[witan.Exists("guarded")])
        proved = client.prove_outcome(caught.exception.outcome.tx_id)
        self.assertEqual((proved.status, proved.reason, client.get("guarded").value), ("failed", "CHECK_FAILED", None))

    def test_a_scan_covers_all_pages_and_shards(self):
        client, prefixes = self.client(), self.key_per_shard("scan/")
        for prefix in prefixes:
            client.transact(Put(prefix + suffix, "") for suffix in "abc")
        found = [entry.key.decode() for entry in client.scan("scan/", page_size=2)]
        self.assertEqual(found, [prefix + suffix for prefix in prefixes for suffix in "abc"])

    def test_keys_map_to_the_same_slots_as_on_the_node(self):
        client = self.client()
        for key in (b"k", b"a{b}{c}", b"{}{a}", b"}{a", b"{{a}}", b"@a/{b}", b"@/{b}", b"@a", b"@\xff/{b}"):
            self.assertEqual(witan.slot_of(key), client.call("shard_forKey", {"key": "0x" + key.hex()})["slot"], key)

    def test_an_unknown_parameter_is_an_error(self):
        client = self.client()
        self.assertRaisesRegex(RpcError, "stict", client.call, "state_get", {"key": "0x6b", "stict": True})
        self.assertRaisesRegex(RpcError, "grop", client.subscribe, "chain_subscribeBlocks", {"grop": 1})

    def test_a_lock_before_the_upgrade_is_refused_and_not_awaited(self):
        self.assertRaisesRegex(RpcError, "protocol version 5", self.client().lock, "k", timeout=DEADLINE_S)

    def test_subscriptions_follow_a_transaction_and_survive_a_timeout(self):
        # A new account, so that no notification of an earlier test can arrive.
        key = witan.SecretKey.random()
        client = self.client(key=key)
        signed = client.sign([Put("followed", "x")])
        with client.subscribe("tx_subscribe", {"account": key.address}) as transactions:
            self.assertRaises(TimeoutError, transactions.next, 0.05)
            client.submit(signed, wait="accepted")
            self.assertEqual(transactions.next(DEADLINE_S)["txId"], signed.tx_id)
        *_, last = client.subscribe("tx_subscribe", {"txId": signed.tx_id})
        outcome = client.status(signed.tx_id)
        self.assertEqual((last["status"], last["sealed"], last["height"]), ("committed", True, outcome.height))
        since = [witan.Position(outcome.group, outcome.height)]
        with client.subscribe("chain_subscribeBlocks", {"group": outcome.group}, since=since) as blocks:
            self.assertEqual(blocks.next(DEADLINE_S)["height"], outcome.height)


class FailoverTest(WithNetwork):
    NODES = 4

    def test_writes_and_subscriptions_survive_the_death_of_their_node(self):
        client, (busy, silent) = self.client(), self.key_per_shard("watched/")

        def read(changes, count):
            return [
                (entry.key.decode(), entry.value) for entry in (changes.next(DEADLINE_S).entry for _ in range(count))
            ]

        changes = self.enterContext(client.watch("watched/"))
        signed = client.sign([Add(busy + "a", 1), Add(busy + "b", 1)])
        height = client.submit(signed).height
        self.assertEqual(read(changes, 1), [(busy + "a", 1)])
        inside_the_block = changes.positions()

        self.witan("testnet fault kill n0")
        self.assertEqual(client.submit(signed).height, height)
        for key in (silent, busy + "a"):
            client.transact([Add(key, 1)])
        expected = [(busy + "b", 1), (silent, 1), (busy + "a", 2)]
        self.assertCountEqual(read(changes, 3), expected)
        with client.watch("watched/", since=inside_the_block) as restarted:
            self.assertCountEqual(read(restarted, 3), expected)


class EnginesTest(WithNetwork):
    NODES, SHARDS = 2, 5
    FLAGS = "--permissioned --group-engines 2=pbft,3=raft,4=paxos,5=primary-backup"

    def test_an_outcome_across_all_five_engines_is_proved(self):
        client, keys = self.client(), self.key_per_shard("")
        ops = tuple(Put(key, "v") for key in keys)
        proved = client.prove_outcome(client.update(keys, lambda _: ops).tx_id)
        engines = [block.engine for block in (proved.block, *proved.parts)]
        self.assertCountEqual(engines, ["hotstuff", "pbft", "raft", "paxos", "primary-backup"])
        self.assertEqual((proved.block.trust, proved.trust, proved.transaction.ops), ("quorum", "members", ops))
        self.assertEqual([client.prove(key).entry.value for key in keys], [b"v"] * 5)


class EpochsTest(WithNetwork):
    SHARDS = 1

    def test_proofs_cross_epoch_changes_online_and_offline(self):
        self.witan("chain upgrade")
        self.witan("chain set-engine --group 1 pbft")
        client = self.client()
        client.put("k", "v")
        proved = client.prove("k")
        self.assertEqual((proved.entry.value, proved.block.engine), (b"v", "pbft"))
        self.assertRaises(witan.MissingEpochError, Verifier(self.genesis).verify_state, proved.document["proof"], "k")
        for text in (json.dumps(proved.document), self.witan("state get k --prove --json")):
            self.assertEqual(Verifier(self.genesis).verify_state(json.loads(text), "k").entry, proved.entry)
        checkpoint = Verifier.from_checkpoint(client.call("chain_getEpoch", {"group": 0}))
        self.assertEqual(self.client(verifier=checkpoint).prove("k").entry, proved.entry)


class TlsTest(WithNetwork):
    SHARDS = 1

    def restart_with(self, files):
        self.witan("testnet down")
        command = [os.environ["WITAN"], "start", "--home", ".witan/local/n0", "--log-level", "error"]
        for setting, content in files.items():
            path = self.folder / setting
            path.touch(0o600)
            path.write_bytes(content)
            command += ["--set", f"rpc.{setting}={path}"]
        node = self.enterContext(subprocess.Popen(command, cwd=self.folder, env=ENVIRONMENT, stdout=subprocess.DEVNULL))
        self.addCleanup(node.kill)

    def test_calls_and_subscriptions_need_the_token_and_a_trusted_certificate(self):
        authority, tls, token = trustme.CA(), ssl.create_default_context(), "5e" * 32
        authority.configure_trust(tls)
        leaf = authority.issue_cert("127.0.0.1")
        self.restart_with(
            {"tls": leaf.cert_chain_pems[0].bytes(), "tls_key": leaf.private_key_pem.bytes(), "auth": token.encode()}
        )
        url = self.urls[0].replace("http:", "https:")
        client = self.client(url, tls=tls, token=token)
        with client.watch("k") as changes:
            client.put("k", "v")
            self.assertEqual(changes.next(DEADLINE_S).entry.value, b"v")
        for options, message in (
            ({"tls": tls, "token": "wrong"}, "bearer token"),
            ({"token": token}, "CERTIFICATE_VERIFY_FAILED"),
        ):
            refused = self.client(url, **options)
            self.assertRaisesRegex(witan.WitanError, message, refused.get, "k")
            self.assertRaisesRegex(witan.WitanError, message, refused.subscribe, "consensus_subscribe")

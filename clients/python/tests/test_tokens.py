"""A token with a prefix, on a real node."""

import json

from network import DEADLINE_S, WithUpgradedNetwork
from witan import Exists, Put, RpcError


class PrefixTokenTest(WithUpgradedNetwork):
    def token(self, line):
        (home,) = (self.folder / ".witan/local").glob("**/config.toml")
        return json.loads(self.witan(f"token {line} --json --home {home.parent.relative_to(self.folder)}"))

    def shop(self, name):
        return self.client(token=self.token(f"add {name} --prefix shop/")["secret"])

    def test_ordinary_work_succeeds_inside_the_prefix(self):
        client, keys = self.shop("worker"), self.key_per_shard("shop/item/")
        with client.watch("shop/item/") as changes:
            signed = client.sign([Put(key, "1") for key in keys])
            outcomes = [client.submit(signed), client.submit(signed), client.status(signed.tx_id)]
            self.assertEqual([outcome.status for outcome in outcomes], ["committed"] * 3)
            self.assertEqual(changes.next(DEADLINE_S).entry.value, b"1")
        with client.lock("shop/lock", ttl=3600) as lease:
            client.transact([Put(keys[0], "2")], checks=[lease.guard])
        self.assertEqual(client.get(keys[0], strict=True).value, b"2")
        self.assertEqual([entry.value for entry in client.scan("shop/item/", page_size=1)], [b"2", b"1"])
        self.assertEqual(client.delete_prefix("shop/item/"), 2)

    def test_a_refusal_names_its_cause_and_leaves_no_doubt(self):
        client = self.shop("refused")
        for request in (
            lambda: client.get("bank/pin"),
            lambda: client.put("bank/pin", "1"),
            lambda: client.transact([Put("shop/a", "1")], checks=[Exists("bank/pin")]),
            lambda: client.lock("bank/lock"),
            lambda: client.watch("bank/"),
            lambda: list(client.scan()),
            lambda: client.prove("shop/a"),
        ):
            with self.assertRaisesRegex(RpcError, r"access denied: .* prefixes") as caught:
                request()
            self.assertEqual(caught.exception.reason, "FORBIDDEN")

    def test_revocation_ends_a_watch(self):
        with self.shop("revoked").watch("shop/quiet") as changes:
            self.token("revoke revoked")
            with self.assertRaisesRegex(RpcError, "bearer token"):
                changes.next(DEADLINE_S)

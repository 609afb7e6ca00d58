"""An export of an escrow contract that takes deposits and pays withdrawals."""

import hashlib
import json

from pyarrow import parquet
from support import REPOSITORY, WithNetwork, doctor

ESCROW = REPOSITORY / "contracts/examples/wasm/escrow.wasm"
BECH32 = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"


def public_key(address):
    bits = "".join(f"{BECH32.index(letter):05b}" for letter in address.removeprefix("witan1"))
    return int(bits[:256], 2).to_bytes(32)


def u64(number):
    return number.to_bytes(8, "little")


class Contracts(WithNetwork):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        # A slow machine must not abort cross-shard transactions.
        genesis = json.loads((cls.folder / ".witan/local/genesis.json").read_text())
        for operator in range(genesis["operators"]["threshold"]):
            cls.witan("tx", "approve", "--set", "prepareTimeoutMs=60000", "--from", str(operator))
        cls.witan("chain", "upgrade")
        cls.payer, cls.payee = (account["address"] for account in cls.network["accounts"][:2])
        module = {"code": "0x" + ESCROW.read_bytes().hex(), "admin": cls.payer}
        cls.contract = cls.send({"op": "deploy", "salt": "1", **module})["result"]["calls"][0]["contract"]
        cls.send({"op": "upgrade", "contract": cls.contract, **module})
        terms = public_key(cls.payee) * 2 + u64(2**63)
        cls.call("open", u64(1) + terms, deposit=70)
        cls.call("open", u64(2) + terms, deposit=5)
        cls.call("open", u64(2) + terms, deposit=900, code=1)
        cls.call("release", public_key(cls.payer) + u64(1))
        cls.call("claim", public_key(cls.payer) + u64(1), withdraw=70, signer=1)
        cls.export("--blocks", "..")

    @classmethod
    def send(cls, op, signer=0, code=0):
        flags = ["--file", "-", "--hex", "--from", str(signer), "--wait", "applied"]
        return cls.witan("tx", "send", *flags, input=json.dumps([op | {"fuel": 1_000_000}]), code=code)

    @classmethod
    def call(cls, method, data, deposit=0, withdraw=0, **options):
        op = {"op": "call", "contract": cls.contract, "method": method, "input": "0x" + data.hex()}
        cls.send(op | {"deposit": str(deposit), "withdraw": str(withdraw)}, **options)

    def rows(self, query):
        return [
            tuple(json.loads(line).values())
            for line in self.analytics("sql", "ledger", query, "--json").stdout.splitlines()
        ]

    def test_the_export_verifies_and_passes_the_audit(self):
        self.assertTrue(self.witan("verify", "ledger", "--complete")["verified"])
        total = {"ok": True, "balance": str(10**10), "expected": str(10**10)}
        self.assertEqual(self.results("audit", "ledger"), [(["total"], total)])

    def test_a_changed_withdrawal_fails_the_audit_of_both_accounts(self):
        def shrink(rows):
            for op in (op for row in rows for op in row["ops"] if op["key"] == b"claim"):
                op["amount"] = "-60"
            return rows

        export = self.copy("ledger")
        doctor(export, "transactions", shrink)
        results = self.results("audit", export, code=1)
        errors = {key[1]: int(value["balance"]) - int(value["expected"]) for key, value in results if not value["ok"]}
        self.assertEqual(errors, {self.contract: -10, self.payee: 10})

    def test_a_call_has_its_method_and_its_net_payment(self):
        query = "SELECT op.key_text, op.amount, signer, reason FROM transactions, unnest(ops) AS t(op)"
        self.assertCountEqual(
            self.rows(f"{query} WHERE op.kind = 'call' AND op.account = '{self.contract}'"),
            [
                ("open", "70", self.payer, None),
                ("open", "5", self.payer, None),
                ("open", "900", self.payer, "CALL_FAILED"),
                ("release", "0", self.payer, None),
                ("claim", "-70", self.payee, None),
            ],
        )

    def test_a_deploy_and_an_upgrade_have_the_hash_of_the_code(self):
        query = "SELECT op.kind, op.key_text, op.value, op.account, op.amount FROM transactions, unnest(ops) AS t(op)"
        step = (
            f"@/contract/{{{self.contract}}}",
            "0x" + hashlib.sha256(ESCROW.read_bytes()).hexdigest(),
            self.contract,
        )
        self.assertCountEqual(
            self.rows(f"{query} WHERE op.kind IN ('deploy', 'upgrade')"),
            [("deploy", *step, None), ("upgrade", *step, None)],
        )

    def test_the_state_has_the_code_the_storage_and_the_balance(self):
        state = {row["key"]: row for row in parquet.read_table(self.folder / "ledger/state").to_pylist()}
        self.assertEqual(state[f"@/code/{{{self.contract}}}/0".encode()]["value"], ESCROW.read_bytes())
        (remaining,) = (key for key in state if key.startswith(f"@/data/{{{self.contract}}}/".encode()))
        self.assertEqual((state[remaining]["type"], remaining[-8:]), ("bytes", (2).to_bytes(8, "little")))
        self.assertEqual(state[f"@{self.contract}/balance".encode()]["value_text"], "5")

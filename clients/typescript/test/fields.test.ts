// A misspelt field is an error before anything is signed or sent.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SecretKey, WitanClient, sign, submit, transaction, transactionId } from "witan-client";

const key = new SecretKey(new Uint8Array(32).fill(7));
const put = { op: "put", key: "a", value: "b" } as const;
const absent = { check: "absent", key: "a" } as const;
const base = { chain: new Uint8Array(32), signer: key.address, ops: [put] };
const URL = "http://127.0.0.1:1";

const unknown = (message: string) => (error: unknown) => error instanceof TypeError && error.message.startsWith(message);
const fetch = () => assert.fail("nothing is sent");

test("a transaction, its ops and its checks have no unknown fields", () => {
  const operators = { accounts: [key.address], threshold: 1, treshold: 2 };
  const approve = { op: "approve", change: { version: 2n, kind: { kind: "operators", operators } } };
  const cases: [object, string][] = [
    [{ check: [absent] }, 'transaction: unknown field "check"'],
    [{ expiresAt: 1, nonce: 2 }, 'transaction: unknown field "expiresAt", "nonce"'],
    [{ ops: [put, { ...put, version: 3 }] }, 'transaction.ops[1]: unknown field "version"'],
    [{ ops: [{ ...put, op: "delete" }] }, 'transaction.ops[0]: unknown field "value"'],
    [{ checks: [{ ...absent, check: "exists", value: "b" }] }, 'transaction.checks[0]: unknown field "value"'],
    [{ ops: [approve] }, 'transaction.ops[0].change.kind.operators: unknown field "treshold"'],
  ];
  for (const [extra, message] of cases) {
    assert.throws(() => transaction({ ...base, ...extra }), unknown(message), message);
  }
  assert.equal(transaction({ ...base, checks: [absent] }).checks.length, 1);
});

test("a field added to a built transaction is not left out of its signature", () => {
  const changed = { ...transaction(base), check: [absent] };
  assert.throws(() => sign(changed, key), unknown('transaction: unknown field "check"'));
  assert.throws(() => transactionId(changed), unknown('transaction: unknown field "check"'));
});

test("options and batches have no unknown fields, and errors show no values", async () => {
  const misspelt = { fetch, tokn: "open sesame" };
  assert.throws(() => new WitanClient(URL, misspelt), unknown('client options: unknown field "tokn"'));
  assert.throws(() => new WitanClient(URL, misspelt), (error) => !String(error).includes("sesame"));
  assert.throws(() => new WitanClient(URL, "open sesame" as never), unknown("client options: expected an object"));

  const client = new WitanClient(URL, { fetch });
  const options = { timeout: 1 } as never;
  await assert.rejects(client.call("node_status", {}, options), unknown('call options: unknown field "timeout"'));
  await assert.rejects(client.batch([], options), unknown('call options: unknown field "timeout"'));
  const call = { method: "tx_list", param: { limit: 1 } } as const;
  await assert.rejects(client.batch([call]), unknown('calls[0]: unknown field "param"'));

  const signed = sign(transaction(base), key);
  const late = { deadlineMs: 0, waitFor: "sealed" };
  await assert.rejects(submit([client], signed, late), unknown('submit options: unknown field "waitFor"'));
  const guarded = { ...signed, checks: [absent] };
  await assert.rejects(submit([client], guarded, { deadlineMs: 0 }), unknown('signed transaction: unknown field "checks"'));
});

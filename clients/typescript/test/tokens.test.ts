// Refused tokens, and a token with a prefix on a real node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { WebSocket } from "ws";
import { WitanClient, deletePrefix, lock, sign, submit, update } from "../dist/index.js";
import { startNetwork } from "./network.js";
import { WITHOUT_TESTNET } from "./support.js";

const webSocket = (url: string, token: string | undefined) => new WebSocket(url, { headers: { authorization: `Bearer ${token}` } });

test("a submission ends once every node has refused the token", async () => {
  let calls = 0;
  const error = { code: -32041, message: "no", data: { reason: "UNAUTHORIZED" } };
  const fetch = async () => {
    calls += 1;
    return Response.json({ jsonrpc: "2.0", id: null, error }, { status: 401 });
  };
  const signed = { txId: "0x01", tx: "0x02", expiresAtMs: 0 };
  await assert.rejects(submit(["http://a.invalid", "http://b.invalid"], signed, { fetch, deadlineMs: 10_000 }), { reason: "UNAUTHORIZED" });
  assert.equal(calls, 2);
});

test("a prefix token works inside its prefix until it is revoked", { skip: WITHOUT_TESTNET }, async (t) => {
  const { witan, client: anonymous, key: signer, chain, build } = await startNetwork(t, { nodes: 2 });
  await witan("chain upgrade");
  const home = "--home .witan/local/n1";
  const token = (await witan(`token add shop --prefix shop/ ${home}`)).stdout.trim();
  const client = new WitanClient(anonymous.url, { token, webSocket });
  const [nodes, account, ttlMs] = [[client], { chain, signer }, 3_600_000];
  const stranger = new WitanClient(anonymous.url, { token: "unknown", webSocket });
  await assert.rejects(stranger.subscribe("consensus_subscribe", {}), /valid bearer token/);
  const watch = (prefix: string) => client.subscribe("state_subscribe", { prefix, encoding: "utf8" });
  const put = (key: string) => sign(build({ op: "put", key, value: "1" }), signer);

  const [changes, quiet, signed] = [await watch("shop/"), await watch("shop/quiet"), put("shop/a")];
  const outcomes = [await submit(nodes, signed), await submit(nodes, signed), await client.call("tx_get", { txId: signed.txId })];
  assert.deepEqual(outcomes.map(({ status }) => status), ["committed", "committed", "committed"]);
  assert.equal((await changes.next()).value.key, "shop/a");
  await update(nodes, { ...account, keys: ["shop/a"] }, () => [{ op: "put", key: "shop/a", value: "2" }]);
  await (await lock(nodes, { ...account, key: "shop/lock", ttlMs })).release();
  assert.equal(await deletePrefix(nodes, { ...account, prefix: "shop/" }), 1);

  const forbidden = { reason: "FORBIDDEN", message: /outside the token's prefixes/ };
  await assert.rejects(submit(nodes, put("bank/pin")), forbidden);
  await assert.rejects(lock(nodes, { ...account, key: "bank/lock", ttlMs }), forbidden);
  await assert.rejects(watch("bank/"), forbidden);

  await witan(`token revoke shop ${home}`);
  await assert.rejects(quiet.next(), { reason: "UNAUTHORIZED" });
});

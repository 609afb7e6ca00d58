// Errors show no token or password, and nothing keeps the caller's buffers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { WebSocket } from "ws";
import { SecretKey, WitanClient, commit, decodeSigned, lock, scan, transaction, transactionId, utf8, verifySignature } from "../dist/index.js";
import { ledgerNode } from "./ledger.js";
import { type Request, fakeNode, fakeSocket, refusal, refusingUrl } from "./support.js";

const SECRET = "hunter2-hunter2";
const webSocket = (url: string, token: string | undefined) => new WebSocket(url, { headers: { authorization: `Bearer ${token}` } });

async function assertDiscreet(attempt: () => unknown): Promise<void> {
  await assert.rejects(
    async () => attempt(),
    (error) => (assert.doesNotMatch(inspect(error, { depth: null }), /hunter/), true),
  );
}

test("a token that no header can carry is not quoted", async (t) => {
  const client = new WitanClient(await refusingUrl(t), { token: `${SECRET}\nmore`, webSocket });
  await assertDiscreet(() => client.call("node_status"));
  await assertDiscreet(() => client.subscribe("consensus_subscribe", {}));
});

test("a token with a trailing line end works", async (t) => {
  const node = await ledgerNode(t);
  await new WitanClient(node.url, { token: `${SECRET}\n` }).call("node_status");
  assert.equal(node.requests[0]?.headers.authorization, `Bearer ${SECRET}`);
});

test("a URL's password and query are not quoted", async (t) => {
  const { host } = new URL(await refusingUrl(t));
  for (const url of [`ftp://ada:${SECRET}@${host}`, `http://ada:${SECRET}@[`, `ada:${SECRET}@${host}`, SECRET]) {
    await assertDiscreet(() => new WitanClient(url));
  }
  const quoting = (url: unknown) => Promise.reject(new Error("failed", { cause: new Error(`no route to ${String(url)}`) }));
  for (const url of [`http://ada:${SECRET}@${host}`, `http://${host}/?key=${SECRET}`]) {
    await assertDiscreet(() => new WitanClient(url).call("node_status"));
    await assertDiscreet(() => scan([url], { fetch: quoting, deadlineMs: 1 }));
    await assertDiscreet(() => new WitanClient(url, { webSocket }).subscribe("consensus_subscribe", {}));
    await assertDiscreet(() => new WitanClient(url, { webSocket: (address) => assert.fail(address) }).subscribe("consensus_subscribe", {}));
  }
});

test("a server's echo of the token is not quoted, even where it is cut off", async (t) => {
  for (const echo of [
    () => ({ status: 400, body: `${"x".repeat(90)} ${SECRET}` }),
    () => ({ body: { headers: SECRET } }),
    () => ({ body: { id: null, error: { code: 1, message: `bad ${SECRET}` } } }),
    (request: Request) => refusal(request, -32041, "UNAUTHORIZED", { hint: SECRET, seen: [{ [SECRET]: SECRET }] }),
  ]) {
    const client = new WitanClient((await fakeNode(t, echo)).url, { token: SECRET });
    await assertDiscreet(() => client.call("node_status"));
    await assertDiscreet(() => client.batch([{ method: "node_status" }]));
  }
});

test("an echo over WebSocket is not quoted", async (t) => {
  const error = { code: 1, message: SECRET };
  for (const frames of [[SECRET], [{ id: 1, error }], [{ id: 1, result: "s" }, { params: { subscription: "s", result: { seq: 1, type: "error", error } } }]]) {
    const node = await fakeSocket(t, (socket) => frames.forEach((frame) => socket.send(typeof frame === "string" ? frame : JSON.stringify(frame))));
    const client = new WitanClient(node.url, { token: SECRET, webSocket, timeoutMs: Infinity });
    await assert.rejects(async () => (await client.subscribe("consensus_subscribe", {})).next(), /<token>/);
  }
});

test("a key, a transaction and a lease survive the wiping of their buffers", async (t) => {
  const [seed, chain, key] = [Buffer.alloc(32, 7), Buffer.alloc(32, 1), Buffer.from("a")];
  const signer = new SecretKey(seed);
  const built = transaction({ chain, signer: signer.address, ops: [{ op: "put", key, value: key }] });
  const [txId, node] = [transactionId(built), await ledgerNode(t)];
  const writes = Promise.all([lock([node.url], { chain, signer, key, ttlMs: 60_000 }), commit([node.url], { chain, signer }, [{ op: "delete", key }])]);
  [seed, chain, key].forEach((buffer) => buffer.fill(9));
  await (await writes)[0].release();
  assert.ok(verifySignature(signer.publicKey, chain, signer.sign(chain)));
  assert.equal(transactionId(built), txId);
  const sent = node.sent().map((tx) => decodeSigned(tx).transaction);
  assert.deepEqual(new Set(sent.map(({ chain, ops: [op] }) => `${chain[0]} ${op && "key" in op && utf8(op.key)}`)), new Set(["1 a"]));
});

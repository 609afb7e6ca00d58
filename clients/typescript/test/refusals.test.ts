// Requests that a node refuses before JSON-RPC.

import assert from "node:assert/strict";
import { test } from "node:test";
import { WebSocket } from "ws";
import { WitanClient, submit } from "../dist/index.js";
import { Cluster } from "../dist/cluster.js";
import { fakeNode, refusal, refusingUrl } from "./support.js";

const WRONG_HOST = { status: 403, body: { error: "this Host is not allowed; add it to rpc.hosts" } };
const EXPLAINED = { name: "TransportError", message: /^http:\S+ HTTP status 403: .*add it to rpc\.hosts"$/ };
const SIGNED = { txId: "0x01", tx: "0x02", expiresAtMs: 0 };

test("a refused host name is explained and not retried", async (context) => {
  const node = await fakeNode(context, () => WRONG_HOST);
  const client = new WitanClient(node.url);
  await assert.rejects(client.call("node_status"), EXPLAINED);
  await assert.rejects(client.batch([{ method: "node_status" }]), EXPLAINED);
  await assert.rejects(submit([client], SIGNED), EXPLAINED);
  await assert.rejects(Cluster.of([client], {}).run((one) => one.call("node_status")), EXPLAINED);
  assert.equal(node.requests.length, 4);
  const dead = new WitanClient(await refusingUrl(context));
  await assert.rejects(Cluster.of([dead, client], {}).run((one) => one.call("node_status"), { retryForMs: 0 }), EXPLAINED);
});

test("a gateway's refusal leaves the outcome open, whatever follows", async (context) => {
  const gateway = { status: 403, body: { error: "blocked" } };
  const node = await fakeNode(context, (_, count) => (count === 1 ? gateway : WRONG_HOST));
  await assert.rejects(submit([node.url], SIGNED), /may still commit.*HTTP status 403.*rpc\.hosts/);
});

test("a reason is bounded, escaped and free of the token", async (context) => {
  const node = await fakeNode(context, () => ({ status: 404, body: { error: `secret\n${"x".repeat(5000)}` } }));
  await assert.rejects(new WitanClient(node.url, { token: "secret" }).call("node_status"), /404: "<token>\\nx{1016}"$/);
});

test("a failed WebSocket handshake is explained by a call", async (context) => {
  const node = await fakeNode(context, (request, count) => (count === 1 ? WRONG_HOST : refusal(request, -32041, "UNAUTHORIZED")));
  const closed = await refusingUrl(context);
  const client = new WitanClient(node.url, { webSocket: () => new WebSocket(closed) });
  await assert.rejects(client.subscribe("consensus_subscribe", {}), EXPLAINED);
  await assert.rejects(client.subscribe("consensus_subscribe", {}), { name: "TransportError", message: /unauthorized/ });
});

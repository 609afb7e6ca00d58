// Subscriptions against a fake node, on the package ws.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { WebSocket } from "ws";
import {
  type ClientOptions,
  SubscriptionError,
  TransportError,
  WitanClient,
  WitanError,
  type WebSocketLike,
} from "../dist/index.js";
import { fakeSocket, refusingUrl, until } from "./support.js";

const options: ClientOptions = { webSocket: (url) => new WebSocket(url), timeoutMs: 10_000 };
const answer = (socket: WebSocket, id: unknown, result: unknown) =>
  socket.send(JSON.stringify({ jsonrpc: "2.0", id, result }));
const tell = (socket: WebSocket, subscription: unknown, result: object) =>
  socket.send(JSON.stringify({ jsonrpc: "2.0", method: "chain_subscribeBlocks", params: { subscription, result } }));
const block = (seq: number, group = 1) => ({
  seq,
  type: "block",
  group,
  height: 10 + seq,
  next: { group, height: 11 + seq },
});

const BEGIN = { seq: 1, type: "progress", positions: [] };

/** The newest block of each group of the fake node. */
const NEWEST: Record<number, number> = { 0: 4, 1: 10, 2: 20, 3: 30 };

/** Answers what is asked about the node itself; whether it was that. */
function tellsOfItself(socket: WebSocket, { id, method, params }: any): boolean {
  if (method === "node_status") {
    answer(socket, id, { groups: Object.keys(NEWEST).map((group) => ({ group: Number(group) })) });
  } else if (method === "chain_getBlock") {
    assert.deepEqual([params.at, params.txs], ["latest", "none"]);
    answer(socket, id, { group: params.group, height: NEWEST[params.group] });
  } else if (method === "chain_getGenesis") {
    answer(socket, id, { groups: Object.keys(NEWEST).map((group) => ({ group: Number(group) })) });
  } else if (method === "shard_listMoves") {
    // As a release without slot moves answers.
    socket.send(JSON.stringify({ jsonrpc: "2.0", id, error: { code: -32601, message: "Method not found" } }));
  } else {
    return false;
  }
  return true;
}

/** A node that answers a subscription with an id, and then tells all of `news`. */
async function telling(context: TestContext, news: object[], then: (socket: WebSocket) => void = () => {}) {
  const node = await fakeSocket(context, (socket, request) => {
    const { id, method } = request;
    if (tellsOfItself(socket, request)) {
      return;
    }
    answer(socket, id, method.includes("unsubscribe") ? true : "abc");
    if (!method.includes("unsubscribe")) {
      news.forEach((one) => tell(socket, "abc", one));
      then(socket);
    }
  });
  return { ...node, client: new WitanClient(node.url, options) };
}

/** Everything that a subscription says, and how it ends. */
async function all(subscription: AsyncIterable<{ seq: number }>): Promise<{ seqs: number[]; error: unknown }> {
  const seqs: number[] = [];
  try {
    for await (const { seq } of subscription) {
      seqs.push(seq);
    }
    return { seqs, error: undefined };
  } catch (error) {
    return { seqs, error };
  }
}

test("news come one after another, and the end ends the loop and the connection", async (context) => {
  const node = await telling(context, [block(1), block(2), block(3), { seq: 4, type: "end" }]);
  const subscription = await node.client.subscribe("chain_subscribeBlocks", { group: 1, from: 11 });
  assert.deepEqual(node.requests[0].params, { group: 1, from: [{ group: 1, height: 11 }], progress: true });
  assert.deepEqual(await all(subscription), { seqs: [1, 2, 3], error: undefined });
  assert.deepEqual(await subscription.next(), { done: true, value: undefined });
  await until("the connection is closed", () => node.sockets.clients.size, (open) => open === 0);
});

test("a reader that waits gets news as they come, and breaking out ends the subscription", async (context) => {
  const sockets: WebSocket[] = [];
  const node = await telling(context, [BEGIN], (opened) => void sockets.push(opened));
  const subscription = await node.client.subscribe("state_subscribe", { prefix: "0x61" });
  const waiting = subscription.next();
  const [socket = assert.fail()] = sockets;
  tell(socket, "abc", block(2));
  assert.equal((await waiting).value.seq, 1);
  tell(socket, "abc", block(3));
  for await (const { seq } of subscription) {
    assert.equal(seq, 2);
    break;
  }
  await until("the connection is closed", () => node.sockets.clients.size, (open) => open === 0);
});

test("lagging ends the loop with where to go on", async (context) => {
  const resumeFrom = [{ group: 1, height: 12, index: 3 }];
  const node = await telling(context, [block(1), { seq: 2, type: "lagged", lagged: true, resumeFrom }], (socket) =>
    socket.close(),
  );
  const { seqs, error } = await all(await node.client.subscribe("chain_subscribeBlocks", {}));
  assert.deepEqual(seqs, [1]);
  assert.ok(error instanceof SubscriptionError);
  assert.deepEqual([error.reason, error.resumeFrom], ["LAGGED", resumeFrom]);
});

test("an error of the node ends the loop with its reason", async (context) => {
  const last = {
    seq: 1,
    type: "error",
    error: { code: -32031, message: "pruned", data: { reason: "PRUNED" } },
    resumeFrom: [],
  };
  const node = await telling(context, [last]);
  const { error } = await all(await node.client.subscribe("chain_subscribeBlocks", { group: 1, from: 1 }));
  assert.ok(error instanceof SubscriptionError && error.reason === "PRUNED");
});

test("a lost connection ends the loop after the news that arrived, with where to go on", async (context) => {
  const node = await telling(context, [block(1), block(2, 2)], (socket) => socket.close());
  const from = [
    { group: 1, height: 11 },
    { group: 3, height: 5 },
  ];
  const subscription = await node.client.subscribe("chain_subscribeBlocks", { from });
  const asked = [...from, { group: 0, height: 5 }, { group: 2, height: 21 }];
  assert.deepEqual(node.requests.at(-1).params, { from: asked, progress: true });
  assert.deepEqual(subscription.positions(), asked);
  const { seqs, error } = await all(subscription);
  assert.deepEqual(seqs, [1, 2]);
  assert.ok(error instanceof SubscriptionError && error.reason === "LOST");
  const reached = [
    { group: 1, height: 12 },
    { group: 3, height: 5 },
    { group: 0, height: 5 },
    { group: 2, height: 13 },
  ];
  assert.deepEqual([error.resumeFrom, subscription.positions()], [reached, reached]);
});

test("a group that had told nothing when the connection was lost goes on where it stood then", async (context) => {
  for (const [name, params] of [
    ["chain_subscribeBlocks", {}],
    ["state_subscribe", { prefix: "0x61" }],
    ["tx_subscribe", { account: "witan1..." }],
  ] as const) {
    const node = await telling(context, [block(1)], (socket) => socket.close());
    const { error } = await all(await node.client.subscribe(name, params));
    assert.ok(error instanceof SubscriptionError && error.reason === "LOST");
    const others = [0, 2, 3].map((group) => ({ group, height: (NEWEST[group] ?? assert.fail()) + 1 }));
    const reached = [others[0], { group: 1, height: 12 }, others[1], others[2]];
    assert.deepEqual(error.resumeFrom, reached, name);
    await node.client.subscribe(name, { ...params, from: error.resumeFrom });
    assert.deepEqual(node.requests.at(-1).params, { ...params, from: reached, progress: true });
  }
});

test("what reads no chains begins nowhere, and a node that names no groups is no node", async (context) => {
  const node = await telling(context, []);
  for (const [name, params] of [
    ["tx_subscribe", { txId: "0x01" }],
    ["consensus_subscribe", { group: 1 }],
    ["state_subscribe", { prefix: "0x", from: 5 }],
  ] as const) {
    await node.client.subscribe(name, params);
    assert.deepEqual(node.requests.at(-1), { ...node.requests.at(-1), method: name, params });
  }
  const answers: unknown[] = [
    {},
    { groups: [] },
    { groups: [{ group: "1" }] },
    { groups: Array.from({ length: 66 }, (_, group) => ({ group })) },
    { groups: [{ group: 1 }] },
  ];
  for (const status of answers) {
    const lying = await fakeSocket(context, (socket, { id, method }) =>
      answer(socket, id, method === "node_status" ? status : { height: 2 ** 60 }),
    );
    await assert.rejects(
      new WitanClient(lying.url, options).subscribe("chain_subscribeBlocks", {}),
      (error) => error instanceof TransportError && /node_status|chain_getBlock/.test(error.message),
    );
    await until("no connection is left", () => lying.sockets.clients.size, (open) => open === 0);
  }
});

const END = 2 ** 32 - 1;

test("progress is hidden from the reader, and never moves positions past an unread event", async (context) => {
  const [quiet, ended] = [[{ group: 1, height: 12 }], [{ group: 1, height: 40, index: END }]];
  const news = [{ seq: 1, type: "progress", positions: quiet }, block(2), { seq: 3, type: "progress", positions: ended }];
  const node = await telling(context, news, (socket) => socket.close());
  const subscription = await node.client.subscribe("state_subscribe", { prefix: "0x", group: 1, from: 3 });
  await until("the connection is closed", () => node.sockets.clients.size, (open) => open === 0);
  assert.deepEqual(subscription.positions(), quiet);
  const { seqs, error } = await all(subscription);
  assert.ok(error instanceof SubscriptionError);
  assert.deepEqual([seqs, error.resumeFrom], [[1], ended]);
});

test("positions have generations from the start, and an abandoned one stays abandoned", async (context) => {
  const [start, next] = [{ group: 1, height: 12, generation: "0" }, { group: 1, height: 13, generation: "7-a" }];
  const last = { seq: 3, type: "error", error: { code: -32035, data: { reason: "ABANDONED" } }, resumeFrom: [next] };
  const news = [{ ...BEGIN, positions: [start] }, { ...block(2), generation: "7-a" }, last];
  const node = await telling(context, [], (socket) => setTimeout(() => news.forEach((one) => tell(socket, "abc", one)), 20));
  const subscription = await node.client.subscribe("chain_subscribeBlocks", { group: 1 });
  assert.deepEqual(subscription.positions(), [start]);
  assert.deepEqual((await subscription.next()).value.next, next);
  await assert.rejects(subscription.next(), { reason: "ABANDONED", resumeFrom: [next] });
});

test("a released node is asked again without progress, generations and ends", async (context) => {
  const running = [0, 1, 2].map((group) => ({ group, height: 5 }));
  const node = await fakeSocket(context, (socket, request) => {
    const { id, params } = request;
    const refuse = (code: number, data: object) => socket.send(JSON.stringify({ jsonrpc: "2.0", id, error: { code, data } }));
    if (params.progress !== undefined) return refuse(-32602, { parameter: "progress" });
    if (params.group === 4) return refuse(-32030, { nodes: [] });
    if (tellsOfItself(socket, request)) return;
    answer(socket, id, "abc");
    tell(socket, "abc", { seq: 1, type: "lagged", lagged: true, resumeFrom: params.from });
  });
  const from = [...running, ...[3, 4].map((group) => ({ group, height: 7, index: END }))];
  const dated = from.map((one) => (one.group === 1 ? { ...one, generation: "0" } : one));
  const { error } = await all(await new WitanClient(node.url, options).subscribe("chain_subscribeBlocks", { from: dated }));
  const asked = node.requests.filter(({ method }) => method === "chain_subscribeBlocks");
  assert.deepEqual(asked.at(-1).params, { from: [...running, { group: 3, height: 31 }] });
  assert.ok(error instanceof SubscriptionError);
  assert.deepEqual(error.resumeFrom, from);
});

test("a gap in the numbers is an error, not news", async (context) => {
  const node = await telling(context, [block(1), block(3)]);
  const { seqs, error } = await all(await node.client.subscribe("chain_subscribeBlocks", { group: 1 }));
  assert.deepEqual(seqs, [1]);
  assert.ok(error instanceof SubscriptionError && error.reason === "GAP");
  assert.deepEqual(error.resumeFrom, [{ group: 1, height: 12 }]);
});

test("a reader that is too slow keeps what waits, and is told where to go on", async (context) => {
  let told = false;
  const news = Array.from({ length: 1100 }, (_, place) => block(place + 1));
  const node = await telling(context, news, () => (told = true));
  const subscription = await node.client.subscribe("chain_subscribeBlocks", { group: 1 });
  await until("the client closes the connection", () => ({ told, open: node.sockets.clients.size }), (it) => it.told && it.open === 0);
  const { seqs, error } = await all(subscription);
  assert.equal(seqs.length, 1024);
  assert.ok(error instanceof SubscriptionError && error.reason === "LAGGED");
  assert.deepEqual(error.resumeFrom, [{ group: 1, height: 11 + 1024 }]);
});

test("subscriptions share a connection, and each gets its own news", async (context) => {
  let count = 0;
  const node = await fakeSocket(context, (socket, { id, method, params }) => {
    if (method === "tx_unsubscribe") {
      assert.deepEqual(params, ["s1"]);
      return tell(socket, "s2", { seq: 2, type: "end" });
    }
    count += 1;
    answer(socket, id, `s${count}`);
    tell(socket, `s${count}`, { seq: 1, type: "status", status: `of ${count}` });
  });
  const client = new WitanClient(node.url, options);
  const [one, two] = await Promise.all(["0x01", "0x02"].map((txId) => client.subscribe("tx_subscribe", { txId })));
  assert.equal((await one?.next())?.value.status, "of 1");
  assert.equal((await two?.next())?.value.status, "of 2");
  assert.equal(node.sockets.clients.size, 1);
  one?.close();
  assert.deepEqual(await two?.next(), { done: true, value: undefined });
});

/** A client whose connection stays open whatever becomes of the node, which answers everything while it lives. */
function lastingConnection() {
  const node = { lives: true, isClosed: false, asked: [] as string[] };
  const listeners = new Map<string, (event: any) => void>();
  const webSocket = (): WebSocketLike => {
    queueMicrotask(() => listeners.get("open")?.({}));
    return {
      readyState: 1,
      addEventListener: (type: string, listener: (event: any) => void) => void listeners.set(type, listener),
      close: () => void (node.isClosed = true),
      send(data) {
        const { id, method } = JSON.parse(data);
        node.asked.push(method);
        if (node.lives) {
          listeners.get("message")?.({ data: JSON.stringify({ jsonrpc: "2.0", id, result: "abc" }) });
        }
      },
    };
  };
  return { node, client: new WitanClient("http://node.test", { webSocket, timeoutMs: 10_000 }) };
}

test("a node that falls silent is asked whether it is there, and lost if it does not answer", async (context) => {
  context.mock.timers.enable({ apis: ["setTimeout"] });
  const { node, client } = lastingConnection();
  const news = (await client.subscribe("consensus_subscribe", {})).next();
  context.mock.timers.tick(30_000);
  context.mock.timers.tick(30_000);
  assert.deepEqual(node.asked, ["consensus_subscribe", "node_version", "node_version"]);
  node.lives = false;
  context.mock.timers.tick(30_000);
  assert.ok(!node.isClosed);
  context.mock.timers.tick(10_000);
  assert.ok(node.isClosed);
  await assert.rejects(news, (error) => error instanceof SubscriptionError && error.reason === "LOST");
  context.mock.timers.tick(100_000);
  assert.equal(node.asked.length, 4);
});

test("nothing is asked after the last subscription, and no process stays alive to ask", async (context) => {
  const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
  const before = timers();
  const subscription = await lastingConnection().client.subscribe("consensus_subscribe", {});
  const meanwhile = timers();
  subscription.close();
  assert.equal(meanwhile, before);

  context.mock.timers.enable({ apis: ["setTimeout"] });
  const { node, client } = lastingConnection();
  (await client.subscribe("consensus_subscribe", {})).close();
  context.mock.timers.tick(100_000);
  assert.deepEqual([node.isClosed, node.asked], [true, ["consensus_subscribe"]]);
});

test("a refused subscription is the node's error, and one without an answer a transport error", async (context) => {
  const node = await fakeSocket(context, (socket, { id, params }) => {
    if (params.group === 9) {
      socket.send(
        JSON.stringify({ jsonrpc: "2.0", id, error: { code: -32030, message: "none", data: { reason: "NOT_FOUND" } } }),
      );
    }
  });
  const client = new WitanClient(node.url, { ...options, timeoutMs: 50 });
  await assert.rejects(
    new WitanClient(node.url, options).subscribe("consensus_subscribe", { group: 9 }),
    (error) => error instanceof WitanError && error.reason === "NOT_FOUND",
  );
  await assert.rejects(client.subscribe("consensus_subscribe", { group: 1 }), TransportError);
  await until("no connection is left", () => node.sockets.clients.size, (open) => open === 0);
  await assert.rejects(
    new WitanClient(await refusingUrl(context), options).subscribe("consensus_subscribe", {}),
    TransportError,
  );
});

test("a token goes to a WebSocket that can send it", async (context) => {
  const node = await telling(context, [{ seq: 1, type: "end" }]);
  let seen: string | undefined;
  node.sockets.on("connection", (_, request) => (seen = request.headers.authorization));
  const webSocket = (url: string, token?: string) =>
    new WebSocket(url, { headers: { authorization: `Bearer ${token}` } });
  await all(await new WitanClient(node.url, { token: "t", webSocket }).subscribe("consensus_subscribe", {}));
  assert.equal(seen, "Bearer t");
});

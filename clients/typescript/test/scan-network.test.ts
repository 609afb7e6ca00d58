// Scans against a real two-shard network.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type OpInput, type Scan, type ScanEntry, scan, sign, slotOf, submit, utf8 } from "../dist/index.js";
import { startNetwork } from "./network.js";
import { WITHOUT_TESTNET } from "./support.js";

async function all(entries: Scan | Promise<Scan>): Promise<ScanEntry[]> {
  const found = [];
  for await (const entry of await entries) found.push(entry);
  return found;
}

const keysOf = async (entries: Scan | Promise<Scan>) => (await all(entries)).map(({ key }) => utf8(key));
const shardOf = (key: string) => slotOf(Buffer.from(key)) >> 11;

/** Six ascending keys whose shards alternate. */
function interleaved(prefix: string): string[] {
  const keys: string[] = [];
  for (let number = 100; keys.length < 6; number++) {
    if (shardOf(prefix + number) === keys.length % 2) keys.push(prefix + number);
  }
  return keys;
}

test("scans on a network", { skip: WITHOUT_TESTNET }, async (t) => {
  const { witan, client, key: signer, build } = await startNetwork(t, { nodes: 2 });
  await witan("chain upgrade");
  const nodes = [client];
  const send = async (ops: OpInput[], wait: "committed" | "applied" = "applied") =>
    assert.equal((await submit(nodes, sign(build(...ops), signer), { wait })).status, "committed");
  const put = (keys: string[], value: string) => send(keys.map((key) => ({ op: "put", key, value })));

  await t.test("a consistent scan is in global order, and a plain one goes shard by shard", async () => {
    const keys = interleaved("order/");
    await put([...keys, "order.", "order0"], "");
    for (const pageSize of [1, 4, 100]) {
      const options = { prefix: "order/", pageSize };
      assert.deepEqual(await keysOf(scan(nodes, { ...options, consistent: true })), keys);
      assert.deepEqual(await keysOf(scan(nodes, { ...options, consistent: true, reverse: true })), [...keys].reverse());
      assert.deepEqual(await keysOf(scan(nodes, options)), [...keys].sort((one, other) => shardOf(one) - shardOf(other)));
    }
  });

  await t.test("counters add up while adds cross shards", async () => {
    const keys = interleaved("sum/");
    const add = (key: string, delta: number): OpInput => ({ op: "add", key, delta });
    await send(keys.map((key) => add(key, 1000)));
    let isMoving = true;
    const move = async (from: string, index: number) => {
      const to = keys[(index + 1) % keys.length] ?? assert.fail();
      for (let round = 0; round < 8; round++) await send([add(from, -index - 1), add(to, index + 1)], "committed");
    };
    const values = async () => (await all(scan(nodes, { prefix: "sum/", consistent: true, pageSize: 2 }))).map(({ value }) => Number(value.value));
    const audit = async () => {
      while (isMoving) assert.equal((await values()).reduce((sum, value) => sum + value), 6000);
    };
    await Promise.all([audit(), Promise.all(keys.map(move)).finally(() => (isMoving = false))]);
    assert.deepEqual(await values(), [1040, 992, 992, 992, 992, 992]);
  });

  for (const [what, prefix, isEmpty] of [["a scan", "full/", false], ["an empty scan", "none/", true]] as const) {
    await t.test(`a subscription continues ${what} without a gap or repeat`, async (t) => {
      const keys = interleaved(prefix);
      if (!isEmpty) await put(keys, "before");
      const view = await scan(nodes, { prefix, consistent: true, pageSize: 1 });
      await put(keys, "between");
      const listed = (await all(view)).map(({ value }) => value.type === "bytes" && utf8(value.value));
      assert.deepEqual(listed, isEmpty ? [] : keys.map(() => "before"));
      const changes = await client.subscribe("state_subscribe", { prefix, encoding: "utf8", from: view.positions });
      t.after(() => changes.close());
      await put(keys, "after");
      const seen = new Map(keys.map((key) => [key, [] as unknown[]]));
      for await (const { key, value } of changes) {
        (seen.get(key) ?? assert.fail(key)).push(value);
        if ([...seen.values()].every((values) => values.includes("after"))) break;
      }
      assert.deepEqual([...seen.values()], keys.map(() => ["between", "after"]));
    });
  }
});

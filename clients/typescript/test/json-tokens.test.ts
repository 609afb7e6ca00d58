// The bound on the tokens of a response.

import assert from "node:assert/strict";
import { test } from "node:test";
import { WitanClient } from "../dist/index.js";
import { fakeNode, result } from "./support.js";

test("a response of tiny objects is refused, and the densest real ones are read", async (t) => {
  const ask = async (item: unknown): Promise<unknown> => {
    const { url } = await fakeNode(t, (request) => result(request, Array(50_000).fill(item)));
    return new WitanClient(url).call("node_version", {});
  };
  await assert.rejects(ask({ a: 0 }), /too many JSON values/);
  for (const item of [{ op: "get", key: "a" }, 0, '"{[{[{[']) {
    assert.deepEqual(await ask(item), Array(50_000).fill(item));
  }
});

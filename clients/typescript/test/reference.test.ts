import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import * as main from "../dist/index.js";
import * as testing from "../dist/testing/index.js";

const script = new URL("../scripts/reference.mjs", import.meta.url).href;
const { REFERENCE, reference } = (await import(script)) as { REFERENCE: string; reference: () => string };

test("the API reference is current, and has every export", () => {
  const text = readFileSync(REFERENCE, "utf8");
  assert.ok(text === reference(), "API.md is stale: run `npm run reference`");
  assert.deepEqual(Object.keys({ ...main, ...testing }).filter((name) => !new RegExp(`^### \\w+ ${name}$`, "m").test(text)), []);
});

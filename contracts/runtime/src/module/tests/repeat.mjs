// Repeats the calls that node.rs describes on stdin, and fails at the first that ends differently.

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { stdin, stdout } from "node:process";
import { createInterface } from "node:readline";

// The arguments of `Guest::call`.
const ARGUMENTS = { i: 3, l: -5n, f: 0 };

function bytesOf(value) {
  const bytes = Buffer.alloc(8, 0xff);
  if (typeof value === "bigint") bytes.writeBigInt64LE(value);
  else if (!Number.isNaN(value)) bytes.writeDoubleLE(value);
  return bytes;
}

function observe(exports, name, parameters, fuel) {
  exports["witan:fuel"].value = fuel;
  exports["witan:depth"].value = 0;
  let results;
  try {
    results = [exports[name](...[...parameters].map((kind) => ARGUMENTS[kind])) ?? []].flat();
  } catch (error) {
    if (!(error instanceof WebAssembly.RuntimeError)) throw error;
  }
  const globals = Object.keys(exports)
    .filter((key) => exports[key] instanceof WebAssembly.Global && !key.startsWith("witan:"))
    .sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
    .map((key) => exports[key].value);
  const state = createHash("sha256")
    .update(Buffer.concat([...(results ?? []), ...globals].map(bytesOf)))
    .update(new Uint8Array(exports.memory.buffer));
  return [results !== undefined, exports["witan:fuel"].value, exports["witan:depth"].value, state.digest("hex")].join();
}

let seed, instance;
let calls = 0;
for await (const line of createInterface({ input: stdin })) {
  const [command, ...words] = line.split(" ");
  if (command === "instantiate") {
    seed = words[0];
    instance = new WebAssembly.Instance(new WebAssembly.Module(Buffer.from(words[1], "hex")));
  } else {
    const [name, parameters, fuel, expected] = words;
    const found = observe(instance.exports, Buffer.from(name, "hex").toString(), parameters, BigInt(fuel));
    assert.equal(found, expected, `seed ${seed}: Node.js has ${found}, and wasmi ${expected}`);
    calls += 1;
  }
}
assert.ok(calls > 0, "no call arrived");
stdout.write(`Node.js repeated ${calls} calls with the same fuel and results\n`);

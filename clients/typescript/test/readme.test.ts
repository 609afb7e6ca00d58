// The examples of README.md run as printed, from the packed package, and print what their comments say.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { copyFileSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { startNetwork } from "../dist/testing/index.js";
import { WITHOUT_PROJECT, folderInProject } from "./project.js";

test("every example of the README runs as printed", { skip: WITHOUT_PROJECT }, async (t) => {
  const readme = readFileSync(new URL("../README.md", import.meta.url), "utf8");
  const examples = [...readme.matchAll(/^```(?!sh\n)\w+\n(.*?)^```/gms)].map(([, code = ""]) => ({
    code,
    file: /^\/\/ (\S+\.mjs)\n/.exec(code)?.[1] ?? assert.fail(`an example names no file: ${code}`),
  }));
  assert.ok(examples.length > 0);
  await using network = await startNetwork();
  const cwd = folderInProject("readme");
  symlinkSync(network.directory, join(cwd, ".witan"));
  copyFileSync(new URL("../../../contracts/examples/wasm/counter.wasm", import.meta.url), join(cwd, "counter.wasm"));
  for (const { file, code } of examples) {
    writeFileSync(join(cwd, file), code);
    await t.test(file, async () => {
      const options = { cwd, env: { ...process.env, NODE_TEST_CONTEXT: undefined }, timeout: 120_000 };
      const { stdout, stderr } = await promisify(execFile)(process.execPath, ["--test-reporter=tap", file], options);
      const expected = [...code.matchAll(/console\.log\(.*; \/\/ (.*\n)/g)].map(([, line]) => line).join("");
      if (file.endsWith(".test.mjs")) assert.match(stdout, /^# pass 1$/m);
      else assert.deepEqual([stdout, stderr], [expected, ""]);
    });
  }
});

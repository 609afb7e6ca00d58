// The networks of `witan-client/testing`.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { type TestContext, test } from "node:test";
import { WebSocket } from "ws";
import { commit, deployContract, utf8 } from "../dist/index.js";
import { type NetworkOptions, type TemporaryNetwork, startNetwork } from "../dist/testing/index.js";
import { until } from "./support.js";

const BINARY = process.env["WITAN_BINARY"];
const withBinary = { skip: BINARY === undefined && "WITAN_BINARY is not set; scripts/testing/test-clients.sh sets it" };
const START = `import { startNetwork } from ${JSON.stringify(new URL("../dist/testing/index.js", import.meta.url).href)};`;

/** The directory and the running nodes of a network, including nodes that were restarted. */
function leftovers(directory: string): string[] {
  const isNode = (pid: string) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, "utf8").includes(`--home\0${directory}/`);
    } catch {
      return false;
    }
  };
  return [...[directory].filter(existsSync), ...readdirSync("/proc").filter(isNode)];
}

function folderFor(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "witan-testing-"));
  t.after(() => rmSync(folder, { recursive: true }));
  return folder;
}

function script(folder: string, text: string): string {
  writeFileSync(join(folder, "witan"), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  return join(folder, "witan");
}

function setVariable(t: TestContext, name: string, value: string): void {
  const before = process.env[name];
  process.env[name] = value;
  t.after(() => (before === undefined ? delete process.env[name] : (process.env[name] = before)));
}

/** Runs a module in a process group of its own, until it prints its network's directory. */
async function program(t: TestContext, source: string) {
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
  const child = spawn(process.execPath, ["--input-type=module", "-e", START + source], { detached: true, env, stdio: ["pipe", "ignore", "pipe"] });
  t.after(() => child.kill("SIGKILL"));
  const exit = once(child, "exit");
  const [directory] = (await once(createInterface(child.stderr), "line")) as [string];
  assert.match(directory, /^\/.*\/witan-\w+$/);
  return { child, directory, exit };
}

test("a network has its options, and `await using` removes it after an error", withBinary, async () => {
  let kept: TemporaryNetwork | undefined;
  await assert.rejects(async () => {
    await using network = await startNetwork({ nodes: 2, shards: 2, engine: "raft", permissioned: true, args: ["--accounts", "2"] });
    kept = network;
    assert.deepEqual(network.description.groups.map(({ engine }) => engine), ["raft", "raft", "raft"]);
    assert.deepEqual([network.urls.length, network.keys.length, leftovers(network.directory).length], [2, 2, 3]);
    assert.throws(() => network.account(2), /no account 2/);
    await commit(network.urls, network.account(1), [{ op: "put", key: `@${network.keys[1]?.address}/k`, value: "v", ttlMs: 60_000 }]);
    throw new Error("the test's own");
  }, /the test's own/);
  assert.ok(kept);
  assert.deepEqual(leftovers(kept.directory), []);
  await assert.rejects(kept.cli(["status"]), /stopped/);
  await kept.stop();
});

test("commands and saved states ignore the caller's settings", withBinary, async (t) => {
  setVariable(t, "WITAN_RPC", "not a URL");
  setVariable(t, "WITAN_RPC__LISTEN", "not an address");
  const { urls, account, client, verifier, cli, save, revert, stop, directory } = await startNetwork();
  t.after(stop);
  await save("seeded");
  await cli(["tx", "put", "k", "--value-file", "-", "--wait", "sealed"], "old");
  await save("seeded");
  await commit(urls, account(), [{ op: "put", key: "k", value: "new" }]);
  await revert("seeded");
  const { proof } = await client().call("state_get", { key: "k", encoding: "utf8", at: "sealed", prove: true });
  const { entry } = await verifier().verifyState(proof ?? assert.fail(), "k");
  assert.equal(entry?.value.type === "bytes" && utf8(entry.value.value), "old");
  await assert.rejects(revert("missing"), { name: "NetworkError", message: /failed with status 1: .*missing/ });
  await stop();
  assert.deepEqual(leftovers(directory), []);
});

test("a subscription cannot resume after a revert, whose heights repeat", withBinary, async () => {
  await using network = await startNetwork();
  const put = (value: string) => commit(network.urls, network.account(), [{ op: "put", key: "k", value }]);
  await network.save("empty");
  const client = network.client({ webSocket: (url) => new WebSocket(url) });
  const changes = await client.subscribe("state_subscribe", { prefix: "k", encoding: "utf8" });
  await put("lost");
  await changes.next();
  await network.revert("empty");
  for (const value of "abc") await put(value);
  await assert.rejects(changes.next(), { reason: "LOST" });
  await assert.rejects(client.subscribe("state_subscribe", { prefix: "k", encoding: "utf8", from: changes.positions() }), { reason: "ABANDONED" });
});

test("the outcomes of a fork's forced writes verify", withBinary, async (t) => {
  await using source = await startNetwork();
  const [snapshot, code] = [join(folderFor(t), "snapshot"), readFileSync(new URL("../../../contracts/examples/wasm/counter.wasm", import.meta.url))];
  await commit(source.urls, source.account(), [{ op: "add", key: "k", delta: 7 }]);
  await deployContract(source.urls, { ...source.account(), code, wait: "sealed" });
  await source.cli(["snapshot", "create", "--home", join(source.directory, "local/n0"), "--out", snapshot]);
  await using fork = await startNetwork({ args: ["--fork", snapshot, "--fork-genesis", join(source.directory, "local/genesis.json")] });
  const ops = [];
  for (const { txId } of (await fork.client().call("tx_list", { account: fork.account().signer.address })).items) {
    await until("the seal", () => fork.client().call("tx_get", { txId }), ({ sealed }) => sealed === true);
    const { proof } = await fork.client().call("tx_get", { txId, prove: true });
    ops.push(...((await fork.verifier().verifyOutcome(proof ?? assert.fail(), txId)).transaction?.transaction.ops ?? []));
  }
  assert.ok(ops.some((op) => op.op === "force" && "count" in op && op.count === 7n));
  assert.ok(ops.some(({ op }) => op === "forceContract"));
});

test("the errors of a start are passed on", withBinary, async (t) => {
  const folder = folderFor(t);
  const fails = (options: NetworkOptions, message: RegExp) => assert.rejects(startNetwork(options), { name: "NetworkError", message });
  await fails({ engine: "none" }, /unknown engine/);
  await fails({ binary: script(folder, "echo broken >&2; exit 3") }, /status 3 and no network: broken/);
  await fails({ binary: script(folder, "read line"), timeoutMs: 100 }, /within 100 ms/);
  await assert.rejects(startNetwork({ node: 4 } as NetworkOptions), /unknown field "node"/);
  setVariable(t, "WITAN_BINARY", "");
  setVariable(t, "PATH", folder);
  script(folder, `echo '{"error": "from the PATH"}'`);
  await fails({}, /from the PATH/);
  rmSync(join(folder, "witan"));
  await fails({}, /cannot run witan: .* set WITAN_BINARY/);
});

test("a failing test removes its network before its process ends", withBinary, async (t) => {
  const { child, directory, exit } = await program(
    t,
    `import { test } from "node:test";
    let network;
    await test("fails", async (t) => { network = await startNetwork(); t.after(network.stop); throw new Error(); });
    console.error(network.directory);
    process.stdin.resume();`,
  );
  assert.deepEqual(leftovers(directory), []);
  child.stdin.end();
  assert.deepEqual(await exit, [1, null]);
});

for (const isKilled of [false, true]) {
  test(`a network does not survive a process that ${isKilled ? "is killed with its group" : "forgets it"}`, withBinary, async (t) => {
    const { child, directory, exit } = await program(t, "console.error((await startNetwork()).directory); process.stdin.resume();");
    assert.equal(leftovers(directory).length, 2);
    if (isKilled) process.kill(-(child.pid ?? assert.fail()), "SIGKILL");
    else child.stdin.end();
    assert.deepEqual(await exit, isKilled ? [null, "SIGKILL"] : [0, null]);
    await until("the removal", () => leftovers(directory), (found) => found.length === 0);
  });
}

test("stop removes the nodes of a killed supervisor", withBinary, async (t) => {
  const folder = folderFor(t);
  const network = await startNetwork({ binary: script(folder, `echo $$ >>${folder}/pids; exec "${BINARY}" "$@"`) });
  process.kill(Number(readFileSync(join(folder, "pids"), "utf8")), "SIGKILL");
  await network.stop();
  assert.deepEqual(leftovers(network.directory), []);
});

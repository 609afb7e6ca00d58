// A real two-shard network that a test may change.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import { WebSocket } from "ws";
import { type OpInput, OnlineVerifier, SecretKey, Verifier, WitanClient, sign, submit, transaction } from "../dist/index.js";
import { type Testnet, testnet } from "./support.js";

/**
 * Starts a network with the binary of the shared one, which other tests need unchanged. A slot move waits for one transaction
 * lifetime and one prepare timeout, so `movesSlots` keeps both short. Otherwise they outlast the pauses of a busy machine.
 */
export async function startNetwork(t: TestContext, { nodes = 4, movesSlots = false } = {}) {
  const { pid } = JSON.parse(readFileSync(testnet().path, "utf8")).nodes[0];
  const folder = mkdtempSync(join(tmpdir(), "witan-epochs-"));
  // Without WITAN_DIR, the CLI could find the shared network's directory in a parent folder.
  const env = { ...process.env, WITAN_DIR: join(folder, ".witan") };
  const witan = (command: string) => promisify(execFile)(`/proc/${pid}/exe`, command.split(" "), { cwd: folder, env });
  t.after(async () => {
    await witan("testnet down");
    rmSync(folder, { recursive: true });
  });
  const seed = createHash("sha256").update(`${process.env["WITAN_TEST_SEED"] ?? 0} ${t.name}`).digest().readUInt32LE();
  const lifetimeMs = movesSlots ? 10_000 : 120_000;
  await witan(`testnet up -d -n ${nodes} -s 2 --port-base 0 --seed ${seed} --max-tx-lifetime ${lifetimeMs}ms`);
  if (!movesSlots) {
    for (const operator of [0, 1]) await witan(`tx approve --set prepareTimeoutMs=60000 --from ${operator}`);
  }
  const read = (name: string) => JSON.parse(readFileSync(join(folder, `.witan/local/${name}.json`), "utf8"));
  const network: Testnet = read("testnet");
  const url = network.nodes[1]?.rpc ?? assert.fail("no second node");
  const client = new WitanClient(url, { webSocket: (address) => new WebSocket(address) });
  const key = new SecretKey(network.accounts[0]?.secret ?? assert.fail("no account"));
  const genesis: unknown = read("genesis");
  const { chain } = new Verifier(genesis);
  const build = (...ops: OpInput[]) => transaction({ chain, signer: key.address, ops, expiresAtMs: Date.now() + lifetimeMs - 2_000 });
  const apply = async (...ops: OpInput[]) => {
    const signed = sign(build(...ops), key);
    // An outcome proof needs both, and neither implies the other at one node.
    await submit([url], signed, { wait: "sealed" });
    return submit([url], signed, { wait: "applied" });
  };
  return { witan, client, key, chain, genesis, build, apply, fresh: () => new OnlineVerifier(new Verifier(genesis), client) };
}

export async function keyIn(client: WitanClient, group: number, prefix = "key"): Promise<string> {
  for (let at = 0; ; at += 1) {
    const key = `${prefix}-${at}`;
    if ((await client.call("shard_forKey", { key, encoding: "utf8" })).group === group) return key;
  }
}


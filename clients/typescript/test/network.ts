// A real two-shard network that a test may change.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import { WebSocket } from "ws";
import { type OpInput, OnlineVerifier, SecretKey, Verifier, WitanClient, sign, submit, transaction } from "../dist/index.js";
import { type Testnet, testnet } from "./support.js";

/** A slot move waits for older transactions to expire, so their lifetime is short. */
const LIFETIME_MS = 8_000;

/** Starts a network with the binary of the shared one, which other tests need unchanged. */
export async function startNetwork(t: TestContext, options = "") {
  const { pid } = JSON.parse(readFileSync(testnet().path, "utf8")).nodes[0];
  const folder = mkdtempSync(join(tmpdir(), "witan-epochs-"));
  const witan = (command: string) => promisify(execFile)(`/proc/${pid}/exe`, command.split(" "), { cwd: folder });
  t.after(async () => {
    await witan("testnet down");
    rmSync(folder, { recursive: true });
  });
  await witan(`testnet up -d -s 2 --port-base 0 ${options}`.trim());
  const read = (name: string) => JSON.parse(readFileSync(join(folder, `.witan/local/${name}.json`), "utf8"));
  const network: Testnet = read("testnet");
  const url = network.nodes[1]?.rpc ?? assert.fail("no second node");
  const client = new WitanClient(url, { webSocket: (address) => new WebSocket(address) });
  const key = new SecretKey(network.accounts[0]?.secret ?? assert.fail("no account"));
  const genesis: unknown = read("genesis");
  const { chain } = new Verifier(genesis);
  const build = (...ops: OpInput[]) => transaction({ chain, signer: key.address, ops, expiresAtMs: Date.now() + LIFETIME_MS });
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


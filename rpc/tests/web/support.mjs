// A browser with the page, and the network behind it.

import { execFile, execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { inspect, promisify } from "node:util";
import { chromium } from "playwright-core";
import { SecretKey, WitanClient, sign, submit, transaction } from "../../../clients/typescript/dist/index.js";

export const network = JSON.parse(readFileSync(process.env.WITAN_TESTNET, "utf8"));
export const [first, ...others] = network.nodes;
export const client = new WitanClient(first.rpc);
export const far = new WitanClient(others[0].rpc);
export const keys = network.accounts.map(({ secret }) => new SecretKey(secret));
const isRoot = process.getuid?.() === 0;
/** Long enough for any wait on a busy machine. */
export const DEADLINE_MS = 90_000;

/** Where the manual's pictures go if they are asked for. */
export const KEPT = process.env.WITAN_SCREENSHOTS === "1" ? fileURLToPath(new URL("../../../docs/images/", import.meta.url)) : undefined;

/** Gives each network repeatable keys of its own. */
const seedOf = (name) => String(createHash("sha256").update(`${process.env.WITAN_TEST_SEED ?? 0} ${name}`).digest().readUInt32LE());

/** Debian's Chromium; root has to do without its sandbox. */
export const launch = (args = []) =>
  chromium.launch({
    executablePath: execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim(),
    args: [...(isRoot ? ["--no-sandbox"] : []), ...args],
  });

/** A transaction, signed. */
export const signed = (ops, key = keys[0], checks = []) =>
  sign(transaction({ chain: network.chain, signer: key.address, checks, ops }), key);

/** Submits it to the page's node, and answers how it ended. */
export const applied = (tx) => submit([first.rpc], tx, { wait: "applied" });

/** A key of each group that holds some, by group. */
export async function keyOfEachGroup(prefix, { rpc } = first) {
  const node = new WitanClient(rpc);
  const found = new Map();
  for (let at = 0; found.size < 2; at += 1) {
    const key = `${prefix}-${at}`;
    const { group } = await node.call("shard_forKey", { key, encoding: "utf8" });
    if (!found.has(group)) found.set(group, key);
  }
  return found;
}

/** Another network, of the same program: each node is the only member of a group, which the other does not host. Ends with the test. */
export function upApart(test, name = "apart") {
  const place = dirname(dirname(process.env.WITAN_TESTNET));
  const testnet = (...words) =>
    execFileSync(`/proc/${first.pid}/exe`, ["testnet", ...words, "--dir", place, "--name", name], { stdio: ["ignore", "ignore", "inherit"] });
  test.after(() => testnet("down"));
  testnet("up", "--seed", seedOf(name), "-n", "2", "-s", "2", "--group-nodes", "1=n0,2=n1", "--port-base", "0", "--detach");
  return JSON.parse(readFileSync(`${place}/${name}/testnet.json`, "utf8"));
}

/** Starts a network whose membership or shards a test may change, until the test ends. Returns its second node, and its CLI. */
export async function upChanging(test, { name = "changing", validators = 4, shards = 2, lifetimeMs, options = [] } = {}) {
  const place = dirname(dirname(process.env.WITAN_TESTNET));
  const witan = (...words) => promisify(execFile)(`/proc/${first.pid}/exe`, [...words, "--dir", place, "--name", name]);
  test.after(() => witan("testnet", "down"));
  await witan("testnet", "up", "--seed", seedOf(name), "-n", String(validators), "-s", String(shards), "--port-base", "0", "--detach", ...options, ...(lifetimeMs ? ["--max-tx-lifetime", `${lifetimeMs}ms`] : []));
  const { nodes, chain, accounts } = JSON.parse(readFileSync(`${place}/${name}/testnet.json`, "utf8"));
  const node = new WitanClient(nodes[1].rpc);
  /** Applies one op, signed by a development account. */
  const apply = (op, account = 0) => {
    const key = new SecretKey(accounts[account].secret);
    const expiry = lifetimeMs && { expiresAtMs: Date.now() + lifetimeMs - 1000 };
    return submit([node.url], sign(transaction({ chain, signer: key.address, ops: [op], ...expiry }), key), { wait: "applied" });
  };
  return { rpc: node.url, home: nodes[1].home, node, nodes, witan, apply, chain, accounts };
}

/** Polls `observe` until its result passes `holds`. A failure shows the last result. */
export async function until(what, observe, holds) {
  for (const end = Date.now() + DEADLINE_MS; ; ) {
    const observed = await observe();
    if (holds(observed)) return;
    if (Date.now() > end) throw new Error(`timed out: ${what}\nlast observation: ${inspect(observed, { depth: null })}`);
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

/** Waits until the second node has this many further blocks in every group. */
export async function moreBlocks(count) {
  const heights = async () => (await far.call("node_status")).groups.map(({ height }) => height);
  const wanted = (await heights()).map((height) => height + count);
  await until(`the heights reach ${wanted}`, heights, (now) => now.every((height, index) => height >= wanted[index]));
}

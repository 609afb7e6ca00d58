// The application of `make lifecycle`. testnet/lifecycle/src/protocol.rs defines its requests and replies.

import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import WebSocket from "ws";
import * as witan from "../dist/index.js";

interface Plan {
  item: number;
  appends: string[];
  gets: string[];
  guard: { key: string; version: string } | null;
}

interface Follow {
  op: "follow";
  prefix: string;
  open: boolean;
  positions: witan.Position[] | null;
  waitMs: number;
}

interface Pay {
  op: "pay";
  tokens: string[];
  input: string;
}

type Wait = NonNullable<witan.SubmitOptions["wait"]>;
type Nodes = [string, ...string[]];
type Change = witan.Subscriptions["state_subscribe"]["news"];
type Request =
  | { op: "write"; plan: Plan }
  | { op: "submit"; signed: witan.Signed; wait: Wait }
  | { op: "status" | "proveOutcome"; txId: string }
  | { op: "read"; keys: string[]; strict: boolean }
  | { op: "queryBalance"; token: string; input: string }
  | { op: "readBalances"; keys: string[] }
  | { op: "trust"; checkpoint: witan.Checkpoint }
  | { op: "prove"; key: string }
  | { op: "verify"; key: string; proof: string; epochProof: string; checkpoint: witan.Checkpoint }
  | { op: "lock"; key: string; ttlMs: number; waitMs: number }
  | { op: "hold"; waitMs: number }
  | { op: "release" }
  | { op: "scan"; prefix: string }
  | Follow
  | Pay;

interface Mirror {
  subscription: witan.Subscription<Change>;
  changes: Change[];
  error?: unknown;
}

const TIMEOUT_MS = 5_000;
const encoding = "utf8";
const [genesis = "", secret = ""] = process.argv.slice(2);
let verifier = new witan.Verifier(JSON.parse(readFileSync(genesis, "utf8")));
const signer = new witan.SecretKey(secret);
const mirrors = new Map<string, Mirror>();
let lease: witan.Lease | undefined;

function entry(read: { key: string; value?: unknown; version: string; provisional?: boolean | null }): object {
  const items = Array.isArray(read.value) ? read.value.map(Number) : [];
  return { key: read.key, items, version: read.provisional ? null : read.version };
}

function proved({ key, entry }: witan.VerifiedEntry): object {
  const items = entry?.value.type === "list" ? entry.value.value.map((item) => Number(witan.utf8(item))) : [];
  return { is: "entries", entries: [{ key: witan.utf8(key), items, version: String(entry?.version ?? 0) }] };
}

function outcome({ status, result }: witan.Answer<"tx_get">): object {
  return { is: "outcome", status, reason: result?.reason, reads: result?.reads?.map(entry) ?? [] };
}

/** A programming error ends the application, and so fails the run. */
function failure(error: unknown): object {
  if (!(error instanceof Error) || error instanceof TypeError || error instanceof witan.MalformedError) throw error;
  const cause = error.cause ?? error;
  const isFromNode =
    cause instanceof witan.WitanError ||
    (cause instanceof witan.SubscriptionError && !["LOST", "LAGGED"].includes(cause.reason));
  return { reason: isFromNode ? cause.reason : null, message: String(cause) };
}

function sign({ item, appends, gets, guard }: Plan): witan.Signed {
  const ops: witan.OpInput[] = [
    ...appends.map((key) => ({ op: "append" as const, key, value: String(item) })),
    ...gets.map((key) => ({ op: "get" as const, key })),
  ];
  const checks: witan.CheckInput[] = guard ? [{ check: "version", ...guard }] : [];
  const expiresAtMs = Date.now() + TIMEOUT_MS;
  return witan.sign(witan.transaction({ chain: verifier.chain, signer: signer.address, ops, checks, expiresAtMs }), signer);
}

async function submit(nodes: Nodes, signed: witan.Signed, wait: Wait): Promise<object> {
  const timeouts = { waitMs: TIMEOUT_MS / 2, timeoutMs: TIMEOUT_MS / 5, deadlineMs: TIMEOUT_MS };
  try {
    return outcome(await witan.submit(nodes, signed, { wait, encoding, ...timeouts }));
  } catch (error) {
    if (!(error instanceof witan.WitanError)) throw error;
    return { is: "outcome", status: error.reason === "EXPIRED" ? "expired" : "rejected", reason: error.reason, reads: [] };
  }
}

async function pay(nodes: Nodes, { tokens, input }: Pay): Promise<object> {
  const ops = tokens.map((contract) => ({ op: "call" as const, contract, method: "transfer", input: witan.fromHex(input) }));
  const draft = { chain: verifier.chain, signer: signer.address, ops, expiresAtMs: Date.now() + TIMEOUT_MS };
  const estimated = await witan.estimatedTransaction(nodes, draft, { timeoutMs: TIMEOUT_MS / 5 });
  // The calls' results are no lists.
  return { ...(await submit(nodes, witan.sign(estimated, signer), "applied")), reads: [] };
}

function balances(values: Uint8Array[]): object {
  const amount = (bytes: Uint8Array) => bytes.reduceRight((sum, byte) => (sum << 8n) + BigInt(byte), 0n);
  return { is: "balances", balances: values.map((bytes) => String(amount(bytes))) };
}

async function scan(client: witan.WitanClient, prefix: string): Promise<object> {
  const params = { prefix, encoding, consistent: true, limit: 5 } as const;
  let page = await client.call("state_scan", params);
  const entries = page.items.map(entry);
  while (page.nextCursor) {
    page = await client.call("state_scan", { ...params, cursor: page.nextCursor });
    entries.push(...page.items.map(entry));
  }
  return { is: "scanned", entries, positions: page.positions };
}

async function collect(mirror: Mirror): Promise<void> {
  try {
    for await (const change of mirror.subscription) mirror.changes.push(change);
  } catch (error) {
    mirror.error = error;
  }
}

async function follow(client: witan.WitanClient, { prefix, open, positions, waitMs }: Follow): Promise<object> {
  let mirror = mirrors.get(prefix);
  if (open || mirror === undefined) {
    mirror?.subscription.close();
    const params = { prefix, encoding, previous: true, ...(positions && { from: positions }) } as const;
    mirror = { subscription: await client.subscribe("state_subscribe", params), changes: [] };
    mirrors.set(prefix, mirror);
    void collect(mirror);
  }
  await sleep(waitMs);
  const { subscription, changes, error } = mirror;
  return {
    is: "changes",
    changes: changes.splice(0).map((change) => ({ entry: entry(change), previous: change.previous && entry(change.previous) })),
    positions: error instanceof witan.SubscriptionError ? error.resumeFrom : subscription.positions(),
    error: error && failure(error),
  };
}

async function handle(nodes: Nodes, request: Request): Promise<object> {
  const client = new witan.WitanClient(nodes[0], { timeoutMs: TIMEOUT_MS, webSocket: (url) => new WebSocket(url) });
  const online = new witan.OnlineVerifier(verifier, client);
  switch (request.op) {
    case "write":
      return submit(nodes, sign(request.plan), "applied");
    case "submit":
      return submit(nodes, request.signed, request.wait);
    case "status":
      return outcome(await client.call("tx_get", { txId: request.txId, encoding }));
    case "read": {
      const { items } = await client.call("state_getMany", { keys: request.keys, strict: request.strict, encoding });
      return { is: "entries", entries: items.map(entry) };
    }
    case "pay":
      return pay(nodes, request);
    case "queryBalance": {
      const query = { contract: request.token, method: "balance", input: witan.fromHex(request.input), timeoutMs: TIMEOUT_MS };
      return balances([(await witan.queryContract(nodes, query)).output]);
    }
    case "readBalances": {
      const { items } = await client.call("state_getMany", { keys: request.keys, strict: true });
      return balances(items.map(({ value }) => witan.fromHex(typeof value === "string" ? value : "0x")));
    }
    case "trust":
      verifier = witan.Verifier.fromCheckpoint(request.checkpoint);
      return { is: "done" };
    case "prove": {
      const { proof } = await client.call("state_get", { key: request.key, at: "sealed", prove: true, encoding });
      return proved(await online.verifyState(proof ?? "", request.key));
    }
    case "proveOutcome": {
      const { proof } = await client.call("tx_get", { txId: request.txId, prove: true });
      const { status } = (await online.verifyOutcome(proof ?? "", request.txId)).receipt.outcome;
      return { is: "outcome", status: status === "applied" ? "committed" : status, reads: [] };
    }
    case "verify": {
      const fresh = witan.Verifier.fromCheckpoint(request.checkpoint);
      fresh.learnEpoch(request.epochProof);
      return proved(fresh.verifyState(request.proof, request.key));
    }
    case "lock": {
      const { key, ttlMs, waitMs } = request;
      lease = await witan.lock(nodes, { chain: verifier.chain, signer, key, value: "typescript", ttlMs, waitMs });
      return { is: "lease", token: String(lease.token), text: lease.tokenText };
    }
    case "hold":
      await sleep(request.waitMs);
      return { is: "held", held: lease?.signal.aborted === false };
    case "release":
      return { is: "held", held: await lease?.release() };
    case "scan":
      return scan(client, request.prefix);
    case "follow":
      return follow(client, request);
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const { id, nodes, request } = JSON.parse(line) as { id: number; nodes: Nodes; request: Request };
  void handle(nodes, request)
    .catch((error: unknown) =>
      error instanceof witan.ProofError ? { is: "invalid", reason: error.reason } : { is: "error", ...failure(error) },
    )
    .then((reply) => console.log(JSON.stringify({ id, reply })));
}
process.exit();

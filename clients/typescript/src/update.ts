// Read-modify-write with optimistic concurrency control.

import { type Bytes, copied, textBytes, toHex } from "./bytes.js";
import { type Answer, CLIENT_OPTIONS, type ClientOptions, type WitanClient } from "./client.js";
import { Cluster } from "./cluster.js";
import { rejectUnknownFields } from "./fields.js";
import type { SecretKey } from "./keys.js";
import { CONFLICTS, read } from "./requests.js";
import type { Signer } from "./signer.js";
import { pastExpiry } from "./submission.js";
import type { OpInput, Signed, Text } from "./transaction.js";
import { type Entry, MAX_CHECKS } from "./wire.js";
import { UpdateFailedError } from "./write-errors.js";
import { type Settled, Writer } from "./writer.js";

export interface UpdateOptions extends ClientOptions {
  /** The chain id. */
  chain: string | Bytes;
  /** The key that signs. */
  signer: SecretKey | Signer;
  /** The keys to read, 1 to 128. The update commits only if none of them has changed. */
  keys: readonly Text[];
  /** The maximum number of transactions. Default: 16. */
  attempts?: number;
  /** The stage to wait for. Default: `applied`. */
  wait?: "committed" | "sealed" | "applied";
  /** Each transaction's lifetime. Default: a minute (more on a slow network), or half of `maxTxLifetimeMs` if that is less, which costs a request. */
  lifetimeMs?: number;
  /** How long each read or submission is retried. Default: 30,000 for a read, and that of `submit` for a submission. */
  deadlineMs?: number;
}

/** Computes ops from the keys' entries, which are `null` for absent keys. It may run several times. */
export type Modify = (entries: (Entry | null)[]) => OpInput[] | Promise<OpInput[]>;

interface Modification<E> {
  keys: readonly Text[];
  attempts?: number | undefined;
  wait?: UpdateOptions["wait"] | undefined;
  lifetimeMs?: number | undefined;
  read: (strict: boolean) => Promise<E[]>;
  modify: (entries: E[]) => OpInput[] | Promise<OpInput[]>;
}

const OPTIONS: (keyof UpdateOptions)[] = [...CLIENT_OPTIONS, "chain", "signer", "keys", "attempts", "wait", "lifetimeMs", "deadlineMs"];
const DEFAULT_ATTEMPTS = 16;

/**
 * Reads the keys and commits the ops that `modify` returns, starting over if a key has changed meanwhile. At most one result of
 * `modify` is applied. Resolves to `null` if it returns no ops for a strict read.
 *
 * Only an `OutcomeUnknownError` leaves the outcome open; after any other error, nothing was applied. Like `submit`, this trusts the
 * outcome that a node reports.
 */
export async function update(
  nodes: readonly (string | WitanClient)[],
  options: UpdateOptions,
  modify: Modify,
): Promise<Answer<"tx_submit"> | null> {
  rejectUnknownFields(options, OPTIONS, "update options");
  const { chain, signer, keys: given, attempts, wait, lifetimeMs, deadlineMs, ...ofClient } = options;
  if (![lifetimeMs, deadlineMs].every((number) => isPositiveInteger(number ?? 1))) {
    throw new RangeError("lifetimeMs and deadlineMs must be positive integers");
  }
  const patience = deadlineMs === undefined ? pastExpiry : () => deadlineMs;
  const writer = new Writer(Cluster.of(nodes, ofClient), chain, signer, { retryForMs: deadlineMs, patience });
  const [keys, hexKeys] = [copied(given), given.map((key) => toHex(textBytes(key)))];
  const readKeys = (strict: boolean) => writer.ask((client, call) => read(client, hexKeys, strict, call));
  return (await modifyKeys(async () => writer, { keys, attempts, wait, lifetimeMs, read: readKeys, modify }))?.status ?? null;
}

const isPositiveInteger = (number: number) => Number.isSafeInteger(number) && number > 0;

/** The loop of an update, for any form of entry. */
export async function modifyKeys<E extends { version: bigint } | null>(getWriter: () => Promise<Writer>, plan: Modification<E>): Promise<Settled | null> {
  const { keys, attempts = DEFAULT_ATTEMPTS, wait = "applied", modify } = plan;
  if (!Array.isArray(keys) || keys.length === 0 || keys.length > MAX_CHECKS) throw new RangeError(`an update needs 1 to ${MAX_CHECKS} keys`);
  if (!isPositiveInteger(attempts)) throw new RangeError("attempts must be a positive integer");
  if (!["committed", "sealed", "applied"].includes(wait)) throw new RangeError("wait must be committed, sealed or applied");
  const writer = await getWriter();
  const lifetimeMs = plan.lifetimeMs ?? (await writer.lifetimes()).defaultMs;

  // The first read is a cheap plain one, which may be stale or torn across shards. Only a commit validates it, so any other result
  // is decided again on a strict read.
  for (let strict = false, failures = 0; ; strict = true) {
    const entries = await plan.read(strict);
    const checks = keys.map((key: Text, index) => ({ check: "version", key, version: entries[index]?.version ?? 0n }) as const);
    let prepared: () => Promise<Signed>;
    try {
      const ops = await modify(entries);
      if (ops.length === 0) {
        if (strict) return null;
        continue;
      }
      prepared = await writer.prepare(checks, ops, { lifetimeMs });
    } catch (error) {
      if (strict) throw error;
      continue;
    }
    const settled = await writer.settle(prepared, wait);
    const { status, result } = settled.status;
    if (status === "committed") return settled;
    const mayPass = CONFLICTS.includes(result?.reason ?? "") || (!strict && status !== "expired");
    if (!mayPass || ++failures >= attempts) throw new UpdateFailedError(settled.status);
    await writer.cluster.backOff(failures - 1);
  }
}

// Read-modify-write with optimistic concurrency control.

import { type Bytes, textBytes, toHex } from "./bytes.js";
import { type Answer, CLIENT_OPTIONS, type ClientOptions, WitanClient } from "./client.js";
import { TransportError, WitanError } from "./errors.js";
import { estimateOps } from "./estimate.js";
import { rejectUnknownFields } from "./fields.js";
import type { SecretKey } from "./keys.js";
import { CONFLICTS, backOff, defaultLifetime, fromAnyNode, read } from "./requests.js";
import { submit } from "./submit.js";
import { type OpInput, type Signed, type Text, sign, transaction } from "./transaction.js";
import { type Entry, MAX_CHECKS } from "./wire.js";

export interface UpdateOptions extends ClientOptions {
  /** The chain id. */
  chain: string | Bytes;
  signer: SecretKey;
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

/** An update had no effect: it used all its attempts, or failed for another reason than a conflict. */
export class UpdateFailedError extends Error {
  override name = "UpdateFailedError";

  constructor(readonly outcome: Answer<"tx_submit">) {
    const call = outcome.result?.failedCall;
    super(`the update had no effect: ${outcome.result?.reason ?? outcome.status}${call ? ` in op ${call.op}: ${call.message}` : ""}`);
  }
}

/** An update may have committed. Pass `signed` to `submit` to find out; repeating the update could apply it twice. */
export class OutcomeUnknownError extends Error {
  override name = "OutcomeUnknownError";

  constructor(
    readonly signed: Signed,
    cause: unknown,
  ) {
    super(`transaction ${signed.txId} may commit: submit this error's \`signed\` again to find out`, { cause });
  }
}

const OPTIONS: (keyof UpdateOptions)[] = [...CLIENT_OPTIONS, "chain", "signer", "keys", "attempts", "wait", "lifetimeMs", "deadlineMs"];
/** `submit` throws these only if the transaction cannot commit. After another rejection, a node tried earlier may have admitted it. */
const FINAL_REJECTIONS = ["EXPIRED", "WRONG_CHAIN", "EXPIRY_TOO_FAR"];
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
  const { chain, signer, keys, attempts = DEFAULT_ATTEMPTS, wait = "applied", lifetimeMs, deadlineMs, ...ofClient } = options;
  if (nodes.length === 0 || keys.length === 0 || keys.length > MAX_CHECKS) {
    throw new RangeError(`an update needs at least one node, and 1 to ${MAX_CHECKS} keys`);
  }
  if (![attempts, lifetimeMs ?? 1, deadlineMs ?? 1].every((number) => Number.isSafeInteger(number) && number > 0)) {
    throw new RangeError("attempts, lifetimeMs and deadlineMs must be positive integers");
  }
  if (!["committed", "sealed", "applied"].includes(wait)) {
    throw new RangeError("wait must be committed, sealed or applied");
  }
  const clients = nodes.map((node) => (typeof node === "string" ? new WitanClient(node, ofClient) : node));
  const hexKeys = keys.map((key) => toHex(textBytes(key)));
  const lifetime = lifetimeMs ?? (await fromAnyNode(clients, defaultLifetime, deadlineMs));

  // The first read is a cheap plain one, which may be stale or torn across shards. Only a commit validates it, so any other result
  // is decided again on a strict read.
  for (let strict = false, failures = 0; ; strict = true) {
    const entries = await fromAnyNode(clients, (client) => read(client, hexKeys, strict), deadlineMs);
    const checks = keys.map((key, index) => ({ check: "version", key, version: entries[index]?.version ?? 0n }) as const);
    let signed: Signed;
    try {
      const ops = await modify(entries);
      if (ops.length === 0) {
        if (strict) return null;
        continue;
      }
      const input = { chain, signer: signer.address, checks, ops };
      input.ops = await estimateOps(input, clients, {}, deadlineMs);
      signed = sign(transaction({ ...input, expiresAtMs: Date.now() + lifetime }), signer);
    } catch (error) {
      if (strict) throw error;
      continue;
    }
    const outcome = await finalOutcome(clients, signed, { wait, ...(deadlineMs === undefined ? {} : { deadlineMs }) });
    if (outcome.status === "committed") return outcome;
    const mayPass = CONFLICTS.includes(outcome.result?.reason ?? "") || (!strict && outcome.status !== "expired");
    if (!mayPass || ++failures >= attempts) throw new UpdateFailedError(outcome);
    await backOff(failures - 1);
  }
}

async function finalOutcome(...[clients, signed, options]: Parameters<typeof submit>): Promise<Answer<"tx_submit">> {
  const outcome = await submit(clients, signed, options).catch((error: unknown) => {
    throw error instanceof WitanError && FINAL_REJECTIONS.includes(error.reason) ? error : new OutcomeUnknownError(signed, error);
  });
  if (outcome?.txId !== signed.txId || !["committed", "failed", "aborted", "expired"].includes(outcome.status)) {
    throw new OutcomeUnknownError(signed, new TransportError("the node did not report the transaction's final status"));
  }
  return outcome;
}

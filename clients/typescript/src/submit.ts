// Submitting until the outcome is known, whichever node fails meanwhile.

import { type Answer, CLIENT_OPTIONS, type ClientOptions, WitanClient } from "./client.js";
import { ERROR_CODES } from "./rpc-types.js";
import { HostRefusal, TransportError, WitanError } from "./errors.js";
import { rejectUnknownFields } from "./fields.js";
import type { Signed } from "./transaction.js";

export interface SubmitOptions extends ClientOptions {
  /** The step to wait for: `committed` if absent. `accepted` is not durable. */
  wait?: "accepted" | "committed" | "sealed" | "applied";
  /** How long one node is waited for before the next one is asked, in milliseconds; 10,000 if absent. */
  waitMs?: number;
  /** How long to go on, in milliseconds; until a minute after the later of now and the expiry if absent. */
  deadlineMs?: number;
  /** How keys and values of reads are written; hex if absent. */
  encoding?: "hex" | "utf8" | "base64";
}

const SUBMIT_OPTIONS: (keyof SubmitOptions)[] = [...CLIENT_OPTIONS, "wait", "waitMs", "deadlineMs", "encoding"];

const DEFAULT_WAIT_MS = 10_000;
/** By then every node that works can tell what became of an expired transaction. */
const AFTER_EXPIRY_MS = 60_000;
const FIRST_PAUSE_MS = 100;
const LONGEST_PAUSE_MS = 2_000;

/** Refusals that hold for every node. Any other may stem from one node's clock, configuration or release. */
const REFUSED_BY_ALL = ["EXPIRED", "BAD_SIGNATURE"];
/** How long the other nodes are still asked when one refused so what another may have taken. */
const AFTER_REFUSAL_MS = 30_000;
/** Who answers so took nothing. Not so `NotReady`: a node that stops says that of what it took, too. */
const NOT_TAKEN: number[] = [ERROR_CODES.MempoolFull, ERROR_CODES.RateLimited];

/** Whether a node refuses the transaction, or tells that it can't happen any more. */
function isRefusal({ code, data }: WitanError): boolean {
  return code === ERROR_CODES.Rejected || code === ERROR_CODES.BadParameter || data["status"] === "expired";
}

/** Whether a refusal also covers earlier attempts. */
function isFinal({ reason, data }: WitanError): boolean {
  return REFUSED_BY_ALL.includes(reason) || data["status"] === "expired";
}

/**
 * Submits the same bytes to one node after another until one tells how the transaction ended. That is safe: bytes are executed
 * once at most, however often they arrive, and every node answers the same outcome.
 *
 * Throws a `WitanError` if no node took it in this call, or if it can't happen any more. Throws a `TransportError` if the time is
 * over and it may still commit: whoever signs it anew then may pay twice, and whoever submits the same bytes again does not.
 * If every node refuses its host name, the `TransportError` comes at once.
 */
export async function submit(
  nodes: readonly (string | WitanClient)[],
  signed: Signed,
  options: SubmitOptions = {},
): Promise<Answer<"tx_submit">> {
  rejectUnknownFields(signed, ["txId", "tx", "expiresAtMs"], "signed transaction");
  rejectUnknownFields(options, SUBMIT_OPTIONS, "submit options");
  const { wait = "committed", waitMs = DEFAULT_WAIT_MS, encoding = "hex", deadlineMs, ...ofClient } = options;
  const clients = nodes.map((node) => (typeof node === "string" ? new WitanClient(node, ofClient) : node));
  let until = deadlineMs === undefined ? Math.max(signed.expiresAtMs, Date.now()) + AFTER_EXPIRY_MS : Date.now() + deadlineMs;
  let last: Error = new TypeError("there is no node to submit to");
  let mayBeTaken = false;
  // The nodes that would repeat an answer that leaves the outcome open, or that refuse their host name or the token.
  const exhausted = new Set<WitanClient>();
  for (let round = 0; clients.length > 0; round++) {
    let pause = Math.min(FIRST_PAUSE_MS * 2 ** round, LONGEST_PAUSE_MS);
    for (const client of clients) {
      const left = until - Date.now();
      if (left <= 0) {
        throw mayBeTaken ? undecided(signed, last) : last;
      }
      try {
        return await client.call("tx_submit", { tx: signed.tx, wait, timeoutMs: Math.min(waitMs, left), encoding });
      } catch (error) {
        if (error instanceof HostRefusal) {
          exhausted.add(client);
          if (clients.every((other) => exhausted.has(other))) throw mayBeTaken ? undecided(signed, error) : error;
        } else if (error instanceof TransportError) {
          mayBeTaken = true;
        } else if (!(error instanceof WitanError)) {
          throw error;
        } else if (error.reason === "PRUNED" || error.data["mayStillCommit"] === true) {
          mayBeTaken = true;
          exhausted.add(client);
          if (clients.every((other) => exhausted.has(other))) throw undecided(signed, error);
        } else if (error.code === ERROR_CODES.Unauthorized) {
          // Each node has its own tokens.
          exhausted.add(client);
          if (clients.every((other) => exhausted.has(other))) throw mayBeTaken ? undecided(signed, error) : error;
        } else if (!isRefusal(error)) {
          mayBeTaken ||= !NOT_TAKEN.includes(error.code);
          pause = Math.max(pause, Math.min(Number(error.data["retryAfterMs"] ?? 0), LONGEST_PAUSE_MS));
        } else if (mayBeTaken && !isFinal(error)) {
          until = Math.min(until, Date.now() + AFTER_REFUSAL_MS);
        } else {
          throw error;
        }
        last = error;
      }
    }
    await new Promise((resume) => setTimeout(resume, Math.max(0, Math.min(pause, until - Date.now()))));
  }
  throw last;
}

function undecided({ txId }: Signed, last: Error): TransportError {
  const next = "submit the same bytes again to learn its outcome, and do not sign a replacement until then";
  const message = `transaction ${txId} may still commit: ${next}; the last error was: ${last.message}`;
  return new TransportError(message, { cause: last });
}

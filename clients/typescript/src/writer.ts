// Signing and submission for locks, prefix deletion and contracts. Unlike `submit`, a call can be cancelled and bounds each node's time.

import type { Bytes } from "./bytes.js";
import { type Answer, CLIENT_OPTIONS, type CallOptions, type ClientOptions, type WitanClient } from "./client.js";
import { isContractOp } from "./contract-ops.js";
import { TransportError, WitanError } from "./errors.js";
import { estimateOps } from "./estimate.js";
import type { SecretKey } from "./keys.js";
import { type Lifetimes, type Nodes, clientsOf, fromAnyNode, lifetimes } from "./requests.js";
import { ERROR_CODES } from "./rpc-types.js";
import { type CheckInput, type OpInput, sign, transaction } from "./transaction.js";
import { OutcomeUnknownError, UpdateFailedError } from "./update.js";

export interface WriterOptions extends ClientOptions {
  /** The chain id. */
  chain: string | Bytes;
  signer: SecretKey;
  /** The time after which a silent node is passed over. Default: 5,000. */
  timeoutMs?: number;
  /** Cancels the call. A transaction that was already sent may still commit. */
  signal?: AbortSignal;
}

export interface Timing {
  expiresAtMs?: number;
  /** A further limit for the first node that the transaction goes to. */
  firstTimeoutMs?: number;
}

export const WRITER_OPTIONS: (keyof WriterOptions)[] = [...CLIENT_OPTIONS, "chain", "signer", "signal"];
const NODE_TIMEOUT_MS = 5_000;
/** The time for which a submission is still retried after its transaction's lifetime. */
const GRACE_MS = 10_000;
const REFUSALS: number[] = [ERROR_CODES.Rejected, ERROR_CODES.BadParameter, ERROR_CODES.Unauthorized];

/** The reason for which an executed transaction had no effect; empty for any other error. */
export function reasonOf(error: unknown): string {
  return error instanceof UpdateFailedError ? (error.outcome.result?.reason ?? error.outcome.status) : "";
}

export class Writer {
  readonly #clients: WitanClient[];
  readonly #identity: Pick<WriterOptions, "chain" | "signer">;
  readonly #call: CallOptions & { timeoutMs: number };
  #lifetimes: Lifetimes | undefined;

  constructor(nodes: Nodes, { chain, signer, signal, timeoutMs = NODE_TIMEOUT_MS, ...ofClient }: WriterOptions) {
    this.#clients = clientsOf(nodes, ofClient);
    this.#identity = { chain, signer };
    this.#call = { timeoutMs, ...(signal && { signal }) };
  }

  /** A copy that obeys only the given signal, and waits at most `timeoutMs` for a node. */
  fork({ timeoutMs = Infinity, ...signal }: CallOptions = {}): Writer {
    const copy = new Writer(this.#clients, { ...this.#identity, ...signal, timeoutMs: Math.min(timeoutMs, this.#call.timeoutMs) });
    copy.#lifetimes = this.#lifetimes;
    return copy;
  }

  /** Makes an idempotent request. */
  ask<T>(request: (client: WitanClient, options: CallOptions) => Promise<T>, deadlineMs?: number): Promise<T> {
    const attempt = (client: WitanClient) => {
      this.#call.signal?.throwIfAborted();
      return request(client, this.#call);
    };
    return fromAnyNode(this.#clients, attempt, deadlineMs);
  }

  async lifetimes(): Promise<Lifetimes> {
    return (this.#lifetimes ??= await this.ask(lifetimes));
  }

  /** Commits a transaction. Retries send the same bytes, so it executes at most once. */
  async send(checks: CheckInput[], ops: OpInput[], wait: "committed" | "sealed" | "applied" = "committed", { expiresAtMs, firstTimeoutMs = Infinity }: Timing = {}): Promise<Answer<"tx_submit">> {
    const { chain, signer } = this.#identity;
    const input = { chain, signer: signer.address, checks, ops };
    input.ops = await estimateOps(input, this.#clients, this.#call);
    const { defaultMs } = await this.lifetimes();
    expiresAtMs ??= Date.now() + defaultMs;
    const signed = sign(transaction({ ...input, expiresAtMs }), signer);
    let mayBeTaken = false;
    const submit = async (client: WitanClient, options: CallOptions) => {
      const timeoutMs = Math.min(this.#call.timeoutMs, firstTimeoutMs);
      firstTimeoutMs = Infinity;
      try {
        const outcome = await client.call("tx_submit", { tx: signed.tx, wait, timeoutMs }, { ...options, timeoutMs });
        if (outcome?.txId === signed.txId && ["committed", "failed", "aborted", "expired"].includes(outcome.status)) return outcome;
        throw new TransportError("the node did not report the transaction's final status");
      } catch (error) {
        mayBeTaken ||= !(error instanceof WitanError && REFUSALS.includes(error.code) && error.data["mayStillCommit"] !== true);
        throw error;
      }
    };
    const outcome = await this.ask(submit, defaultMs + GRACE_MS).catch((error: unknown) => {
      this.#call.signal?.throwIfAborted();
      throw mayBeTaken ? new OutcomeUnknownError(signed, error) : error;
    });
    if (outcome.status !== "committed") throw new UpdateFailedError(outcome);
    if ((outcome.result?.calls ?? []).length !== ops.filter(isContractOp).length) {
      // Any other error would tell the caller that nothing was applied.
      throw new OutcomeUnknownError(signed, new TransportError("the node did not report the results of the contract ops"));
    }
    return outcome;
  }
}

// Fake nodes that commit every transaction, and hold no keys.

import type { TestContext } from "node:test";
import { type ClientOptions, WitanClient, decodeSigned, transactionId } from "../dist/index.js";
import { type Request, type Response, fakeNode, result } from "./support.js";

export interface Call {
  method: string;
  params: { tx: string; keys: string[] };
}

export const CHAIN = `0x${"00".repeat(32)}`;

/** The status of a committed transaction. Its reads are those of a lock's key. */
export function committed(tx: string): object {
  const { transaction } = decodeSigned(tx);
  const [first] = transaction.ops;
  const expiresAtMs = Date.now() + (first && "ttlMs" in first ? Number(first.ttlMs) : 0);
  const reads = transaction.ops.filter(({ op }) => op === "get").map(() => ({ key: "0x61", type: "bytes", value: "0x", version: "7", expiresAtMs }));
  return { txId: transactionId(transaction), status: "committed", sealed: true, applied: true, result: { reads } };
}

function answerTo({ method, params }: Call): object {
  if (method === "tx_submit") return committed(params.tx);
  if (method === "state_getMany") return { items: params.keys.map((key) => ({ key, type: null, value: null, version: "0" })) };
  return { chain: CHAIN, genesis: {} };
}

/** A node on a socket. `onSubmit` replaces its answer to submissions. */
export async function ledgerNode(t: TestContext, onSubmit?: (request: Request) => Response | "nothing" | "hang up") {
  const node = await fakeNode(t, (request) => (request.body.method === "tx_submit" && onSubmit?.(request)) || result(request, answerTo(request.body)));
  const sent = (): string[] => node.requests.filter(({ body }) => body.method === "tx_submit").map(({ body }) => body.params.tx);
  return { ...node, sent };
}

/** A node behind its own `fetch`. It answers probes at once, and holds back other responses until `release`. */
export function heldNode(holds = ({ method }: Call) => method !== "chain_getGenesis") {
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => (release = resolve));
  const fetch: typeof globalThis.fetch = async (_, request) => {
    const call = JSON.parse(String(request?.body));
    if (call.method === "node_version") {
      node.probes += 1;
    } else {
      node.calls.push(call);
      if (holds(call)) await new Promise((resolve, reject) => (released.then(resolve), request?.signal?.addEventListener("abort", reject)));
    }
    return globalThis.Response.json({ id: call.id, result: answerTo(call) });
  };
  const url = "http://127.0.0.1";
  const node = { url, fetch, release, probes: 0, calls: [] as Call[], client: (options?: ClientOptions) => new WitanClient(url, { ...options, fetch }) };
  return node;
}

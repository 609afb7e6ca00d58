// The results of contract ops in a receipt, and their comparison with a node's JSON.

import { base64 } from "@scure/base";
import { type Bytes, shown, toHex, utf8 } from "./bytes.js";
import { decode } from "./codec.js";
import { exact, refuse } from "./proof-error.js";
import type { CallView, Encoding, TxStatusView } from "./rpc-types.js";
import { type CallFailure, LIMITS, type Receipt, callResult } from "./wire.js";

/** The result of a deploy, an upgrade or a call. */
export interface CallResult {
  contract: string;
  /** The least fuel with which the op succeeds. */
  fuelUsed: number;
  output: Bytes;
  events: Bytes[];
  /** The sequence number of the first of `events`; 0 if there are none. */
  firstEvent: number;
}

/** The result of tx_get with `prove`. */
export type ProvedStatus = Pick<TxStatusView, "status" | "result" | "proof">;

const RESULT_KEY = /^@\/result\/\{(witan1[0-9a-z]+)\}$/;

/** A plain get of a result key has no entry, and is no result. */
function callsOf({ outcome }: Receipt): CallResult[] {
  return (outcome.status === "applied" ? outcome.reads : []).flatMap(({ key, entry }) => {
    const contract = RESULT_KEY.exec(utf8(key) ?? "")?.[1];
    if (contract === undefined || entry?.value.type !== "bytes") return [];
    const { fuelUsed, output, events, firstEvent } = decode(callResult, entry.value.value, LIMITS.callResult);
    return [{ contract, fuelUsed: exact(fuelUsed, "fuel"), output, events, firstEvent: exact(firstEvent, "event") }];
  });
}

/** Returns the contract results of a proved receipt. Throws a `ProofError` if `claimed` shows others. */
export function checkedCalls(claimed: ProvedStatus, receipt: Receipt): { calls: CallResult[]; failedCall: CallFailure | null } {
  const { outcome } = receipt;
  const failure = outcome.status === "applied" ? undefined : outcome;
  const [calls, failedCall] = [callsOf(receipt), failure?.failedCall ?? null];
  const { reason, calls: views, failedCall: failedView } = claimed.result ?? {};
  expect("status", claimed.status, failure?.status ?? "committed");
  expect("reason", reason, failure?.reason);
  expect("failedCall.cause", failedView?.cause, failedCall?.cause);
  expect("failedCall.op", failedView?.op, failedCall?.op);
  expect("failedCall.code", failedView?.code, failedCall?.cause === "REJECTED" ? failedCall.code : null);
  expect("failedCall", Boolean(failedView), failedCall !== null);
  expect("the number of calls", (views ?? []).length, calls.length);
  calls.forEach((call, index) => expectCall(`calls[${index}]`, views?.[index], call, claimed.proof?.encoding ?? "hex"));
  return { calls, failedCall };
}

function expectCall(name: string, view: CallView | undefined, call: CallResult, requested: Encoding): void {
  const text = (bytes: Bytes) => encoded(bytes, view?.encoding ?? requested);
  const proved = { ...call, output: text(call.output), events: call.events.map(text) };
  for (const field of ["contract", "fuelUsed", "output", "events", "firstEvent"] as const) {
    expect(`${name}.${field}`, view?.[field], proved[field]);
  }
}

function encoded(bytes: Bytes, encoding: Encoding): string {
  const text = encoding === "hex" ? toHex(bytes) : encoding === "base64" ? base64.encode(bytes) : encoding === "utf8" ? utf8(bytes) : undefined;
  return text ?? refuse("WRONG_RESULT", `the proved result cannot be represented in the encoding ${shown(encoding)}`);
}

function expect(name: string, claimed: unknown, proved: unknown): void {
  if (JSON.stringify(claimed ?? null) !== JSON.stringify(proved ?? null)) {
    refuse("WRONG_RESULT", `${name} is ${shown(claimed ?? null)} in the document, but ${shown(proved ?? null)} in the proof`);
  }
}

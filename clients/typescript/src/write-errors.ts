// The errors of a write that did not commit, or may not have.

import type { Answer } from "./client.js";
import type { FailedCall } from "./rpc-types.js";
import type { Signed } from "./transaction.js";

/** A transaction failed, was aborted or expired. It had no effect and never will. */
export class TransactionFailedError extends Error {
  override name = "TransactionFailedError";
  /** The status that the node reported. Its `result.failedCheck` is the index of a check that failed. */
  readonly outcome: Answer<"tx_submit">;
  /** The cause, such as `CHECK_FAILED`, or else the status, such as `expired`. */
  readonly reason: string;
  /** A contract's error code or the cause of its trap, if a contract op failed. */
  readonly failedCall: FailedCall | undefined;

  constructor(outcome: Answer<"tx_submit">) {
    super(`transaction ${outcome.txId} had no effect: ${causeOf(outcome)}`);
    this.outcome = outcome;
    this.reason = outcome.result?.reason ?? outcome.status;
    this.failedCall = outcome.result?.failedCall ?? undefined;
  }
}

/** An update had no effect: it used all its attempts, or failed for another reason than a conflict. */
export class UpdateFailedError extends TransactionFailedError {
  override name = "UpdateFailedError";

  constructor(outcome: Answer<"tx_submit">) {
    super(outcome);
    this.message = `the update had no effect: ${causeOf(outcome)}`;
  }
}

/** A transaction may have committed, or may still commit. Submit `signed` again to find out; a replacement could apply it twice. */
export class OutcomeUnknownError extends Error {
  override name = "OutcomeUnknownError";
  /** The transaction in doubt. */
  readonly signed: Signed;

  constructor(signed: Signed, cause: unknown) {
    super(`transaction ${signed.txId} may commit: submit this error's \`signed\` again to find out`, { cause });
    this.signed = signed;
  }
}

function causeOf({ result, status }: Answer<"tx_submit">): string {
  const call = result?.failedCall;
  return `${result?.reason ?? status}${call ? ` in op ${call.op}: ${call.message}` : ""}`;
}

// Verification across epoch changes. The node only supplies proofs of the missing epochs, so it is still not trusted.

import type { Bytes } from "./bytes.js";
import type { ProvedStatus } from "./call-results.js";
import type { WitanClient } from "./client.js";
import { ROOT_GROUP } from "./epochs.js";
import { WitanError } from "./errors.js";
import { rejectUnknownFields } from "./fields.js";
import { MissingEpochError, ProofError, exact, refuse } from "./proof-error.js";
import { ERROR_CODES } from "./rpc-types.js";
import type { Text } from "./transaction.js";
import type { ProofInput, Verifier } from "./verifier.js";

/** The options of an `OnlineVerifier`. */
export interface OnlineVerifierOptions {
  /** How long to wait for a node that cannot prove an epoch yet, in milliseconds. Default: 5,000. */
  waitMs?: number;
}

type Result<M extends keyof Verifier> = Promise<Verifier[M] extends (...args: never[]) => infer R ? R : never>;

const DEFAULT_WAIT_MS = 5_000;
const POLL_MS = 200;

/**
 * A `Verifier` that fetches, verifies and caches the epochs that it lacks. Its methods reject with the errors of the
 * verifier and of the client, and with the `ProofError` `ROOT_RECOVERED` if only a new checkpoint can help.
 */
export class OnlineVerifier {
  /** The verifier that holds the trust anchor and the learned epochs. */
  readonly verifier: Verifier;
  readonly #node: Pick<WitanClient, "call">;
  readonly #waitMs: number;
  /** Concurrent calls that lack the same epoch share one request. */
  readonly #pending = new Map<string, Promise<void>>();

  constructor(verifier: Verifier, node: Pick<WitanClient, "call">, options: OnlineVerifierOptions = {}) {
    rejectUnknownFields(options, ["waitMs"], "verifier options");
    const { waitMs = DEFAULT_WAIT_MS } = options;
    if (!Number.isFinite(waitMs) || waitMs < 0) {
      throw new RangeError("waitMs: expected a non-negative number of milliseconds");
    }
    [this.verifier, this.#node, this.#waitMs] = [verifier, node, waitMs];
  }

  /** Runs the synchronous `check`, and retries it once for each epoch that it lacks: an outcome may span several. */
  async verify<T>(check: (verifier: Verifier) => T): Promise<T> {
    const fetched = new Set<string>();
    for (;;) {
      try {
        return check(this.verifier);
      } catch (error) {
        if (!(error instanceof MissingEpochError)) throw error;
        const id = `${error.group}/${error.epoch}`;
        if (fetched.has(id)) throw error;
        fetched.add(id);
        const pending = this.#pending.get(id) ?? this.#learnInTime(error).finally(() => this.#pending.delete(id));
        this.#pending.set(id, pending);
        await pending;
      }
    }
  }

  /** See `Verifier.verifyState`. */
  verifyState(proof: ProofInput, key: Text): Result<"verifyState"> {
    return this.verify((verifier) => verifier.verifyState(proof, key));
  }

  /** See `Verifier.verifySlot`. */
  verifySlot(proof: ProofInput, slot: number): Result<"verifySlot"> {
    return this.verify((verifier) => verifier.verifySlot(proof, slot));
  }

  /** See `Verifier.verifyOutcome`. */
  verifyOutcome(proof: ProofInput, txId: string): Result<"verifyOutcome"> {
    return this.verify((verifier) => verifier.verifyOutcome(proof, txId));
  }

  /** See `Verifier.verifyCalls`. */
  verifyCalls(status: ProvedStatus, txId: string): Result<"verifyCalls"> {
    return this.verify((verifier) => verifier.verifyCalls(status, txId));
  }

  /** See `Verifier.verifyReceipt`. */
  verifyReceipt(encoded: Bytes | string, txId: string): Result<"verifyReceipt"> {
    return this.verify((verifier) => verifier.verifyReceipt(encoded, txId));
  }

  /** See `Verifier.verifySeal`. */
  verifySeal(encoded: Bytes | string): Result<"verifySeal"> {
    return this.verify((verifier) => verifier.verifySeal(encoded));
  }

  /** See `Verifier.verifySealedHeader`. */
  verifySealedHeader(encoded: Bytes | string): Result<"verifySealedHeader"> {
    return this.verify((verifier) => verifier.verifySealedHeader(encoded));
  }

  /** See `Verifier.verifySealedBlock`. */
  verifySealedBlock(encoded: Bytes | string): Result<"verifySealedBlock"> {
    return this.verify((verifier) => verifier.verifySealedBlock(encoded));
  }

  /** See `Verifier.verifyLightBlock`. */
  verifyLightBlock(block: Parameters<Verifier["verifyLightBlock"]>[0]): Result<"verifyLightBlock"> {
    return this.verify((verifier) => verifier.verifyLightBlock(block));
  }

  /** See `Verifier.learnEpoch`. */
  learnEpoch(proof: ProofInput): Result<"learnEpoch"> {
    return this.verify((verifier) => verifier.learnEpoch(proof));
  }

  /** A shard can seal a block before this node has executed or sealed the root block that records its epoch. */
  async #learnInTime(missing: MissingEpochError): Promise<void> {
    const deadline = performance.now() + this.#waitMs;
    for (;;) {
      try {
        return await this.#learn(missing);
      } catch (error) {
        const isUnknown = error instanceof WitanError && error.code === ERROR_CODES.NotFound;
        const mayPass = isUnknown || error instanceof MissingEpochError || (error instanceof WitanError && error.retryable);
        if (!mayPass) throw error;
        if (performance.now() >= deadline) {
          if (!isUnknown) throw error;
          refuse(missing.reason, `the node does not know epoch ${missing.epoch} of group ${missing.group}`);
        }
        await new Promise((resume) => setTimeout(resume, POLL_MS));
      }
    }
  }

  async #learn(missing: MissingEpochError): Promise<void> {
    const { group } = missing;
    const epoch = exact(missing.epoch, "epoch");
    if (group === ROOT_GROUP) return this.#followLinks(missing);
    const { proof } = await this.#node.call("chain_getEpoch", { group, epoch, prove: true });
    if (!proof) refuse("FORMAT", `the node sent epoch ${epoch} of group ${group} without a proof`);
    try {
      this.verifier.learnEpoch(proof);
    } catch (error) {
      // A proof from before the checkpoint means that the node lags, so it is asked again.
      if (!(error instanceof MissingEpochError) || error.epoch < this.verifier.rootEpochs.first) throw error;
      // A proof carries only the latest 128 links, and none from before a recovery.
      await this.#followLinks(error);
      this.verifier.learnEpoch(proof);
    }
    if (this.verifier.knownEpoch(group, epoch) === undefined) {
      refuse("ANOTHER_SUBJECT", `the node's proof is not for epoch ${epoch} of group ${group}`);
    }
  }

  /** Learns the epochs of the root group up to the missing one. */
  async #followLinks(missing: MissingEpochError): Promise<void> {
    const { verifier } = this;
    if (missing.epoch < verifier.rootEpochs.first) {
      refuse("BEFORE_THE_START", `epoch ${missing.epoch} of the root group is older than the trusted starting epoch`);
    }
    while (verifier.rootEpochs.newest < missing.epoch) {
      const from = verifier.rootEpochs.newest;
      const { links, recovered } = await this.#node.call("chain_getEpochLinks", { from });
      links.forEach((link) => verifier.learnRootEpoch(link));
      const { newest } = verifier.rootEpochs;
      if (newest < missing.epoch && typeof recovered === "number") {
        throw new ProofError(
          "ROOT_RECOVERED",
          `a new checkpoint is needed: the node reports that the root group was recovered in epoch ${recovered}, and no ` +
            "proof leads there from earlier epochs. Get a checkpoint from a source that you trust.",
        );
      }
      if (newest === from) throw missing;
    }
  }
}

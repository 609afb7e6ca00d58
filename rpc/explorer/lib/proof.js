// Proofs, judged here by the TypeScript client, so that what the node says about its state needs no belief.

import { MalformedError, ProofError, Verifier } from "../vendor/witan-client.js";
import { html } from "../vendor/preact.js";
import { call } from "./api.js";
import { date, listed, number, plural } from "./format.js";
import { memberName, network } from "./live.js";
import { BlockRef, Failure } from "./ui.js";

let kept;

/** A verifier that starts from the genesis that the node tells; its chain id is computed here. */
export function verifier() {
  const known = network.get();
  if (known === undefined) throw new Error("the genesis has not loaded yet");
  if (kept?.chain !== known.chain) kept = { chain: known.chain, verifier: new Verifier(known.genesis) };
  if (kept.verifier.chain !== known.chain) {
    throw new ProofError("WRONG_CHAIN", `the node reports chain ${known.chain}, but its genesis hashes to ${kept.verifier.chain}`);
  }
  return kept.verifier;
}

/**
 * Proves with `prove(verifier)`. Where the epoch that sealed it is not known yet, its record is proved first, from genesis on.
 */
export async function judge(prove, signal) {
  const began = performance.now();
  const judged = verifier();
  try {
    return { verified: prove(judged), tookMs: performance.now() - began };
  } catch (error) {
    if (!(error instanceof ProofError) || error.reason !== "UNKNOWN_EPOCH") throw error;
  }
  const { groups } = network.get();
  for (const { group } of groups) {
    const { proof } = await call("chain_getEpoch", { group, prove: true }, { signal });
    judged.learnEpoch(proof);
  }
  return { verified: prove(judged), tookMs: performance.now() - began };
}

const isRefusal = (error) => error instanceof ProofError || error instanceof MalformedError;

/** What came of a proof: verified or refused, and on what that rests. */
export function Judgement({ state, testid = "proof" }) {
  // What was proved before says nothing of what is refused now.
  if (state.error !== undefined) {
    if (!isRefusal(state.error)) return html`<${Failure} error=${state.error} testid=${`${testid}-error`} />`;
    return html`<div class="verdict bad" role="alert" data-testid=${testid} data-verdict="refused">
      <strong>✗ refused</strong><p>${state.error.reason ? html`<code>${state.error.reason}</code> ` : ""}${state.error.message}</p>
      <p class="faint">The node's response does not match what a quorum signed: do not trust it.</p></div>`;
  }
  if (state.data === undefined) return html`<p class="empty loading">Fetching and verifying the proof…</p>`;
  const { verified, tookMs } = state.data;
  const names = verified.signers.map((index) => memberName(verified.group, index));
  return html`<div class="verdict good" data-testid=${testid} data-verdict="verified">
    <strong>✓ verified in this browser</strong>
    <p>Valid as of block <${BlockRef} group=${verified.group} height=${verified.height} />, sealed by <b data-testid="seal-signers">${plural(verified.signers.length, "validator")}</b>${" "}
      (${listed(names)}) at ${date(verified.timeMs)}. ${verified.trust === "members"
        ? "This group runs Raft, so this holds only if none of its members is Byzantine."
        : "This holds unless more members are Byzantine than the engine tolerates."}</p>
    <p class="faint">Checked in ${Math.max(1, Math.round(tookMs))} ms: ${number(verified.signers.length)} signatures, and the Merkle path from the data shown to the sealed root.
      The trust anchor is the genesis with chain id <span class="mono whole">${network.get().chain}</span>. This node supplied it, and this browser computed its id:
      compare the id with one from a trusted source. This page also comes from the node; <code>witan verify</code> makes the same check independently.</p>
  </div>`;
}

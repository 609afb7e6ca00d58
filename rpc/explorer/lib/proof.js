// Proofs, judged here by the TypeScript client, so that what the node says about its state needs no belief.

import { MalformedError, OnlineVerifier, ProofError, Verifier } from "../vendor/witan-client.js";
import { html } from "../vendor/preact.js";
import { call } from "./api.js";
import { date, listed, number, plural } from "./format.js";
import { breaks, network } from "./live.js";
import { BlockRef, Failure } from "./ui.js";

let kept;
breaks.listen(() => (kept = undefined));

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

/** Proves with `prove(verifier)`, fetching the epochs that it lacks. The signers' names come from the proved epoch. */
export async function judge(prove) {
  const began = performance.now();
  const judged = verifier();
  const verified = await new OnlineVerifier(judged, { call }).verify(prove);
  const { members } = judged.knownEpoch(verified.group, verified.epoch);
  const names = verified.signers.map((index) => new TextDecoder().decode(members[index].name));
  return { verified, names, tookMs: performance.now() - began };
}

const isRefusal = (error) => error instanceof ProofError || error instanceof MalformedError;

/** What came of a proof: verified or refused, and on what that rests. */
export function Judgement({ state, testid = "proof" }) {
  // What was proved before says nothing of what is refused now.
  if (state.error?.reason === "ROOT_RECOVERED") {
    return html`<div class="verdict open" role="status" data-testid=${testid} data-verdict="needs-checkpoint"><strong>not verified</strong>
      <p>The node reports that the root group was recovered, and this page verifies only from genesis, which cannot prove the epochs since then.</p>
      <p>Get a checkpoint from a node that you trust: <code>witan chain epoch --group 0 --rpc URL --out checkpoint.json</code>.
        Then run <code>witan state get KEY</code> or <code>witan tx status ID</code> with <code>--prove --json</code>, and pipe the result to <code>witan verify - --checkpoint checkpoint.json</code>.</p>
      <p class="faint">For a transaction from an earlier epoch of its shard, first remove that shard from the checkpoint's <code>retiredEpochs</code>. That trusts all of the shard's past keys.</p></div>`;
  }
  if (state.error !== undefined) {
    if (!isRefusal(state.error)) return html`<${Failure} error=${state.error} testid=${`${testid}-error`} />`;
    return html`<div class="verdict bad" role="alert" data-testid=${testid} data-verdict="refused">
      <strong>✗ refused</strong><p>${state.error.reason ? html`<code>${state.error.reason}</code> ` : ""}${state.error.message}</p>
      <p class="faint">The node's response does not match what a quorum signed: do not trust it.</p></div>`;
  }
  if (state.data === undefined) return html`<p class="empty loading">Fetching and verifying the proof…</p>`;
  const { verified, names, tookMs } = state.data;
  return html`<div class="verdict good" data-testid=${testid} data-verdict="verified">
    <strong>✓ verified in this browser</strong>
    <p>Valid as of block <${BlockRef} group=${verified.group} height=${verified.height} />, sealed by <b data-testid="seal-signers">${plural(verified.signers.length, "validator")}</b>${" "}
      (${listed(names)}) at ${date(verified.timeMs)}. ${verified.trust === "members"
        ? "A crash-fault engine sealed it, so this holds only if none of the group's members is Byzantine."
        : "This holds unless more members are Byzantine than the engine tolerates."}</p>
    <p class="faint">Checked in ${Math.max(1, Math.round(tookMs))} ms: ${number(verified.signers.length)} signatures, and the Merkle path from the data shown to the sealed root.
      The trust anchor is the genesis with chain id <span class="mono whole">${network.get().chain}</span>. This node supplied it, and this browser computed its id:
      compare the id with one from a trusted source. This page also comes from the node; <code>witan verify</code> makes the same check independently.</p>
  </div>`;
}

// Verification across epoch changes, against a fake node that serves a history made here.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { sha256 } from "../dist/bytes.js";
import { encode } from "../dist/codec.js";
import { Epochs } from "../dist/epochs.js";
import {
  ERROR_CODES,
  type EpochRecord,
  OnlineVerifier,
  SecretKey,
  Verifier,
  WitanClient,
  fromHex,
  toHex,
} from "../dist/index.js";
import { rootOfReservedProof } from "../dist/merkle.js";
import * as wire from "../dist/wire.js";
import { type Request, type Response, fakeNode, refusal, result } from "./support.js";

const MAX_LINKS = 128;
const ZERO = new Uint8Array(32);

/** Every epoch has a different single member, so that no seal verifies under another epoch. */
const keyOf = (epoch: number) => new SecretKey(toHex(sha256(`validator ${epoch}`)));
const genesis = {
  name: "epochs",
  timeMs: 1,
  validators: [{ name: "v1", key: toHex(keyOf(1).publicKey), node: toHex(ZERO) }],
  groups: [0, 1, 2].map((id) => ({ id, engine: "hotstuff" })),
  balances: [],
};
const chain = fromHex(new Verifier(genesis).chain);

function record(group: number, epoch: number): EpochRecord {
  const member = { place: epoch - 1, key: keyOf(epoch).publicKey, node: ZERO, name: new TextEncoder().encode(`v${epoch}`) };
  return { group, epoch: BigInt(epoch), engine: epoch === 1 ? "hotstuff" : "pbft", members: [member], closed: null };
}

/** The only block of an epoch. */
function sealed(group: number, epoch: number, fields: Partial<wire.Outcome> = {}, key = keyOf(epoch)): wire.SealedHeader {
  const at = { chain, group, epoch: BigInt(epoch), height: BigInt(epoch) };
  const header = { ...at, tag: 0n, parent: ZERO, proposer: 0, timeMs: 1n, payloadRoot: ZERO };
  const roots = { stateRoot: ZERO, receiptsRoot: ZERO, outboxRoot: ZERO };
  const outcome = { ...at, ...roots, blockId: wire.blockId(header), nextEpoch: null, ...fields };
  const signature = key.sign(wire.signingBytes({ ...at, role: "seal" }, wire.outcome, outcome));
  return { header, seal: { outcome, signatures: { signers: 1n, signatures: [signature] } } };
}

const header = (group: number, epoch: number, key?: SecretKey) => toHex(encode(wire.sealedHeader, sealed(group, epoch, {}, key)));
const range = (from: number, to: number) => Array.from({ length: Math.max(0, to - from) }, (_, at) => from + at);
const linkHex = (link: wire.EpochLink) => toHex(encode(wire.epochLink, link));

function linkFrom(epoch: number): wire.EpochLink {
  const next = record(0, epoch + 1);
  return { closing: sealed(0, epoch, { nextEpoch: wire.epochHash(next) }), record: next };
}

/** A proof of a shard's epoch in the root group's epoch `root`, with the links from `oldest`. */
function epochProof(group: number, epoch: number, root: number, oldest: number, signer?: SecretKey): string {
  const key = Buffer.from([0, 0x45, ...new Uint8Array(12)]);
  key.writeUInt32BE(group, 2);
  key.writeBigUInt64BE(BigInt(epoch), 6);
  const entry: wire.Entry = { value: { type: "record", value: encode(wire.epochRecord, record(group, epoch)) }, version: 1n };
  const proof = { marker: null, slotSiblings: [ZERO], siblings: [], other: null };
  const stateRoot = rootOfReservedProof(proof, key, wire.entryHash(entry)) ?? assert.fail("the path has no root");
  const proved = { header: sealed(0, root, { stateRoot }, signer), key, entry, proof };
  return toHex(encode(wire.portableEpoch, { links: range(oldest, root).map(linkFrom), record: proved }));
}

function checkpoint(epoch: number): Verifier {
  const root = record(0, epoch);
  return Verifier.fromCheckpoint({
    chain: toHex(chain),
    epoch,
    hash: toHex(wire.epochHash(root)),
    record: toHex(encode(wire.epochRecord, root)),
  });
}

interface Scenario {
  /** The root group's latest epoch. */
  root: number;
  recovered?: number;
  verifier?: Verifier;
  waitMs?: number;
  /** Replaces the honest answer. */
  override?: (request: Request, count: number) => Response | undefined;
}

async function setUp(t: TestContext, { root, recovered, verifier = new Verifier(genesis), waitMs = 30_000, override }: Scenario) {
  const honest = (request: Request): Response => {
    const { group, epoch, from } = request.body.params;
    if (request.body.method === "chain_getEpoch") {
      return result(request, { proof: epochProof(group, epoch, root, recovered ?? Math.max(1, root - MAX_LINKS)) });
    }
    const isCut = recovered !== undefined && from < recovered;
    const links = range(from, Math.min(isCut ? recovered - 1 : root, from + MAX_LINKS)).map(linkFrom).map(linkHex);
    return result(request, { links, recovered: isCut ? recovered : null });
  };
  const { url, requests } = await fakeNode(t, (request, count) => override?.(request, count) ?? honest(request));
  const asked = () => requests.map(({ body }) => [body.method, ...Object.values(body.params)].join(" "));
  return { online: new OnlineVerifier(verifier, new WitanClient(url), { waitMs }), verifier, asked };
}

test("an unknown epoch is fetched once, also for concurrent calls, and a known one never", async (t) => {
  const { online, verifier, asked } = await setUp(t, { root: 3 });
  assert.throws(() => verifier.verifySealedHeader(header(1, 4)), { name: "ProofError", reason: "UNKNOWN_EPOCH" });
  const found = await Promise.all([1, 4, 4].map((epoch) => online.verifySealedHeader(header(1, epoch))));
  assert.deepEqual(found.map(({ epoch, engine }) => [epoch, engine]), [[1, "hotstuff"], [4, "pbft"], [4, "pbft"]]);
  assert.equal((await online.verifySealedHeader(header(1, 4))).epoch, 4);
  assert.deepEqual(asked(), ["chain_getEpoch 1 4 true"]);
  assert.deepEqual(verifier.rootEpochs, { first: 1, newest: 3 });
  assert.deepEqual(verifier.knownEpoch(1, 4), record(1, 4));
  assert.equal(verifier.knownEpoch(1, 3), undefined);
});

test("a check that spans groups gets the epoch of each", async (t) => {
  const { online, asked } = await setUp(t, { root: 1 });
  const epochs = await online.verify((verifier) => [header(1, 2), header(2, 3)].map((one) => verifier.verifySealedHeader(one).epoch));
  assert.deepEqual(epochs, [2, 3]);
  assert.deepEqual(asked(), ["chain_getEpoch 1 2 true", "chain_getEpoch 2 3 true"]);
});

test("links are followed when more root epochs are missing than a proof carries", async (t) => {
  const { online, asked } = await setUp(t, { root: 131 });
  assert.equal((await online.verifySealedHeader(header(1, 2))).epoch, 2);
  assert.deepEqual(asked(), ["chain_getEpoch 1 2 true", "chain_getEpochLinks 1"]);
});

test("a root block is reached over several pages of links", async (t) => {
  const { online, asked } = await setUp(t, { root: 131 });
  const light = { encoded: header(0, 131), epochs: [linkHex(linkFrom(130))] };
  assert.equal((await online.verifyLightBlock(light)).epoch, 131);
  assert.deepEqual(asked(), ["chain_getEpochLinks 1", "chain_getEpochLinks 129"]);
});

test("a node that cannot prove the epoch yet is asked again", async (t) => {
  const override = (request: Request, count: number) =>
    [
      refusal(request, ERROR_CODES.NotFound, "NOT_FOUND"),
      refusal(request, ERROR_CODES.NotReady, "NOT_READY", { retryable: true }),
    ][count - 1];
  const { online, asked } = await setUp(t, { root: 1, override });
  assert.equal((await online.verifySealedHeader(header(1, 2))).epoch, 2);
  assert.equal(asked().length, 3);
});

test("the wait is bounded, and a failure is not cached", async (t) => {
  const override = (request: Request, count: number) => (count === 1 ? refusal(request, ERROR_CODES.NotFound, "NOT_FOUND") : undefined);
  const { online } = await setUp(t, { root: 1, waitMs: 0, override });
  await assert.rejects(online.verifySealedHeader(header(1, 2)), { reason: "UNKNOWN_EPOCH", message: /node does not know epoch 2/ });
  assert.equal((await online.verifySealedHeader(header(1, 2))).epoch, 2);
  await assert.rejects(online.verifySealedHeader(header(0, 2)), { reason: "UNKNOWN_EPOCH" });
});

test("forged seals, forged epoch proofs and proofs of other epochs are rejected without a retry", async (t) => {
  for (const [proof, signer, reason] of [
    [epochProof(1, 2, 1, 1), keyOf(1), "SEAL"],
    [epochProof(1, 2, 1, 1, keyOf(2)), keyOf(2), "SEAL"],
    [epochProof(1, 3, 1, 1), keyOf(2), "ANOTHER_SUBJECT"],
    [null, keyOf(2), "FORMAT"],
  ] as const) {
    const { online, asked } = await setUp(t, { root: 1, override: (request) => result(request, { proof }) });
    await assert.rejects(online.verifySealedHeader(header(1, 2, signer)), { reason });
    assert.equal(asked().length, 1);
  }
});

test("after a recovery of the root group, later epochs need a new checkpoint", async (t) => {
  const scenario = { root: 4, recovered: 3 };
  const { online } = await setUp(t, scenario);
  assert.equal((await online.verifySealedHeader(header(0, 2))).epoch, 2);
  for (const group of [0, 1]) {
    await assert.rejects(online.verifySealedHeader(header(group, 3)), { reason: "ROOT_RECOVERED", message: /new checkpoint is needed/ });
  }
  const renewed = (await setUp(t, { ...scenario, verifier: checkpoint(3) })).online;
  assert.equal((await renewed.verifySealedHeader(header(1, 3))).epoch, 3);
  await assert.rejects(renewed.verifySealedHeader(header(0, 2)), { reason: "BEFORE_THE_START" });
});

test("a node that has not reached the checkpoint yet is asked again", async (t) => {
  const override = (request: Request, count: number) => (count === 1 ? result(request, { proof: epochProof(1, 1, 1, 1) }) : undefined);
  const { online, asked } = await setUp(t, { root: 2, verifier: checkpoint(2), override });
  assert.equal((await online.verifySealedHeader(header(1, 1))).epoch, 1);
  assert.equal(asked().length, 2);
});

test("an offline document's links are learned before its epoch proofs", () => {
  const evidence = { epochLinks: [linkHex(linkFrom(1))], epochProofs: [epochProof(1, 2, 3, 2)] };
  const verifier = new Verifier(genesis);
  verifier.learnEpochsOf({});
  assert.throws(() => verifier.learnEpochsOf({ epochProofs: evidence.epochProofs }), { reason: "EPOCH_SKIPPED" });
  assert.throws(() => verifier.learnEpochsOf(JSON.parse('{"epochLinks": "0x00"}')), { name: "MalformedError" });
  verifier.learnEpochsOf(evidence);
  assert.equal(verifier.verifySealedHeader(header(1, 2)).epoch, 2);
  assert.equal(new Verifier(genesis).verifyLightBlock({ encoded: header(1, 2), epochs: [], ...evidence }).epoch, 2);
});

test("changing a returned record does not change what the verifier trusts", () => {
  const verifier = new Verifier(genesis);
  verifier.knownEpoch(1, 1)?.members[0]?.key.set(keyOf(2).publicKey);
  assert.throws(() => verifier.verifySealedHeader(header(1, 1, keyOf(2))), { reason: "SEAL" });
});

test("the number of epochs has no limit", () => {
  const first = record(0, 1);
  const epochs = new Epochs(range(1, 66_001).map((epoch) => ({ ...first, epoch: BigInt(epoch) })));
  assert.equal(epochs.root.newest, 66_000n);
});

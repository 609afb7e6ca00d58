// What differs between the engines, in words.

import { plural } from "./format.js";

/** @typedef {import("../../../clients/typescript/src/rpc-types.js").EngineKind} EngineKind */
/** @typedef {import("../../../clients/typescript/src/rpc-types.js").FaultModel} FaultModel */

/** A group of n members tolerates f faults if n >= perFault * f + 1. */
const MODELS = {
  byzantine: { perFault: 3, one: "Byzantine fault", many: "Byzantine faults", detail: "Faulty members may crash or act maliciously." },
  crash: { perFault: 2, one: "crash", many: "crashes", detail: "Members may crash, but none may act maliciously." },
  "crash-failover": {
    perFault: 1,
    one: "crash by failover",
    many: "crashes by failover",
    detail: "The root group removes crashed members, if it has a quorum. None may act maliciously.",
  },
};

/**
 * @param {FaultModel} faults
 * @param {number} [size] The number of members, if it is known.
 * @returns {{ what: string, detail: string }} What the group tolerates, such as "1 crash".
 */
export function tolerance(faults, size) {
  const { perFault, one, many, detail } = MODELS[faults];
  if (!size) return { what: many, detail };
  const count = Math.floor((size - 1) / perFault);
  if (count === 0) return { what: "no faults", detail: `It needs ${perFault + 1} members to tolerate one ${one}.` };
  return { what: plural(count, one, many), detail };
}

/** @type {(engine: EngineKind) => string} */
export const viewName = (engine) => ({ raft: "Term", paxos: "Ballot" })[engine] ?? "View";

/** @type {(engine: EngineKind) => string} */
export const leaderTitle = (engine) => (engine === "primary-backup" ? "Primary" : "Leader");

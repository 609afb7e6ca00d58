// One action of each type, with its encoding.

import { type Action, addressOf } from "../dist/index.js";

const filled = (byte: number) => new Uint8Array(32).fill(byte);
const [AA, BB, CC] = ["aa", "bb", "cc"].map((byte) => byte.repeat(32));
const validator = { name: "n4", key: filled(0xaa), node: filled(0xbb) };
const VALIDATOR = `02000000 6e34 ${AA} ${BB}`;
const [account, log] = [addressOf(filled(0xaa)), filled(0xcc)];

export const ACTIONS: [Action, string][] = [
  [{ type: "upgrade", protocol: 2 }, "00 02000000"],
  [{ type: "addValidator", validator, shards: [1] }, `01 ${VALIDATOR} 01000000 01000000`],
  [{ type: "removeValidator", place: 3, evidence: log }, `02 0300 ${CC}`],
  [{ type: "replaceValidator", place: 3, validator }, `03 0300 ${VALIDATOR}`],
  [{ type: "setMembers", group: 1, places: [0, 2] }, "04 01000000 02000000 0000 0200"],
  [{ type: "setEngine", group: 2, engine: "pbft" }, "05 02000000 01"],
  [
    {
      type: "recover",
      recovery: { group: 1, epoch: 7n, engine: "raft", height: 9n, blockId: filled(0xbb), members: [{ place: 3, validator, log }] },
    },
    `06 01000000 0700000000000000 02 0900000000000000 ${BB} 01000000 0300 ${VALIDATOR} ${CC}`,
  ],
  [{ type: "restrictSigners", restricted: true }, "07 01"],
  [{ type: "allowSigners", accounts: [account], allowed: false }, `08 01000000 ${AA} 00`],
  [{ type: "setQuota", account, perMinute: 16 }, `09 ${AA} 10000000`],
  [{ type: "allowFollower", node: filled(0xbb), allowed: true }, `0a ${BB} 01`],
  [{ type: "enrol", group: 1, epoch: 7n, log }, `0b 01000000 0700000000000000 ${CC}`],
  [{ type: "moveSlots", ranges: [{ first: 1, last: 4095, to: 2 }] }, "0c 01000000 0100 ff0f 02000000"],
  [{ type: "cancelMove", id: 5 }, "0d 05000000"],
  [{ type: "addShard", group: 4, engine: "pbft", places: [0, 3] }, "0e 04000000 01 02000000 0000 0300"],
  [{ type: "drainShard", group: 4, ranges: [{ first: 1, last: 9, to: 2 }] }, "0f 04000000 01000000 0100 0900 02000000"],
  [{ type: "setRebalancer", account, maxSlots: 5, intervalSeconds: 6 }, `10 ${AA} 0500 06000000`],
  [{ type: "rebalance", mapVersion: 7n, ranges: [{ first: 1, last: 9, to: 2 }] }, "11 0700000000000000 01000000 0100 0900 02000000"],
  [
    { type: "suspect", group: 4, epoch: 7n, view: 2n, suspects: [1], hasBlock: true },
    "12 04000000 0700000000000000 0200000000000000 01000000 0100 01",
  ],
  [{ type: "allowWriter", prefix: Uint8Array.of(0x61, 0x2f), account, allowed: true }, `13 02000000 612f ${AA} 01`],
  [{ type: "openPrefix", prefix: Uint8Array.of(0x61, 0x2f) }, "14 02000000 612f"],
  [
    {
      type: "startGeneration",
      recovery: { group: 1, epoch: 1n << 48n, engine: "raft", height: 9n, blockId: filled(0xbb), members: [{ place: 3, validator, log }] },
      generation: 2 ** 28,
    },
    `15 01000000 0000000000000100 02 0900000000000000 ${BB} 01000000 0300 ${VALIDATOR} ${CC} 00000010`,
  ],
  [{ type: "setSpares", group: 4, limited: true, places: [3] }, "16 04000000 01 01000000 0300"],
  [{ type: "setOpenBudget", bytesPerMinute: 1n << 20n }, "17 0000100000000000"],
  [
    { type: "repairChannels", group: 1, other: 2, outgoing: 3n, incoming: 4n, commits: [] },
    "18 01000000 02000000 0300000000000000 0400000000000000 00000000",
  ],
];

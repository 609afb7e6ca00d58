// A contract's address, and its keys in the state. The counterpart of types/src/contract/keys.rs.

import { addressOf, publicKeyOf } from "./account.js";
import { type Bytes, concat, sha256, toHex } from "./bytes.js";
import { decode, encode, u64 } from "./codec.js";
import type { Text, Whole } from "./transaction.js";
import { whole } from "./whole.js";
import { type Descriptor, LIMITS, descriptor } from "./wire.js";

/** The keys of a contract. Reads, scans, checks and proofs treat them like any other. */
export interface ContractKeys {
  /** The key of its descriptor. A version check on it pins the code. */
  descriptor: string;
  /** The keys of its module. The second holds the bytes that do not fit into one value. */
  code: [string, string];
  /** The key of the number of its events, a little-endian `u64`. */
  eventCount: string;
  /** The state key of a key in its storage. With an empty name, it is the prefix of all. */
  data(name: Text): Bytes;
}

/** The address of the contract that `creator` deploys with this salt. */
export function contractAddress(creator: string, salt: Whole): string {
  return addressOf(sha256("witan contract", publicKeyOf(creator), encode(u64, whole(salt, "salt"))));
}

/** Throws a `TypeError` if `contract` is not an address. */
export function contractKeys(contract: string): ContractKeys {
  publicKeyOf(contract);
  return {
    descriptor: `@/contract/{${contract}}`,
    code: [`@/code/{${contract}}/0`, `@/code/{${contract}}/1`],
    eventCount: `@/events/{${contract}}`,
    data: (name) => concat(`@/data/{${contract}}/`, name),
  };
}

/** The hash by which a descriptor names a module, as `0x` hex. */
export function codeHash(code: Bytes): string {
  return toHex(sha256(code));
}

/** Decodes the value of a contract's descriptor key. Throws a `MalformedError`. */
export function decodeDescriptor(value: Bytes): Descriptor {
  return decode(descriptor, value, LIMITS.descriptor);
}

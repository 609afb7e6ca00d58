// Signatures: made by RFC 8032, judged by ZIP-215 (https://zips.z.cash/zip-0215), as every node does.

import { ed25519 } from "@noble/curves/ed25519.js";
import { addressOf } from "./account.js";
import { type Bytes, fixedBytes, toHex } from "./bytes.js";

/** Signs with the key of a 32-byte ed25519 seed. The seed stays in this object and is never shown. */
export class SecretKey {
  readonly #seed: Bytes;
  /** The public key. */
  readonly publicKey: Bytes;
  /** Its account: `witan1...`. */
  readonly address: string;

  /** From the seed's 32 bytes or their `0x` hex. */
  constructor(seed: Bytes | string) {
    try {
      this.#seed = fixedBytes(seed, 32, "secret");
    } catch {
      // The original error quotes the input.
      throw new TypeError("secret: expected 32 bytes, or 0x and 64 lowercase hex digits");
    }
    this.publicKey = ed25519.getPublicKey(this.#seed);
    this.address = addressOf(this.publicKey);
  }

  /** A new key, from the platform's secure randomness. */
  static random(): SecretKey {
    return new SecretKey(crypto.getRandomValues(new Uint8Array(32)));
  }

  /** The signature of `message`: 64 bytes. */
  sign(message: Bytes): Bytes {
    return ed25519.sign(message, this.#seed);
  }
}

/**
 * The y of each point of small order, little endian, without the bit for the sign of x: 0, 1, those of order 8, -1, and 0 and 1
 * once more above the field's order, which ZIP-215 takes as well.
 */
const SMALL_ORDER = [
  `0x00${"00".repeat(31)}`,
  `0x01${"00".repeat(31)}`,
  "0x26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05",
  "0xc7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a",
  `0xec${"ff".repeat(30)}7f`,
  `0xed${"ff".repeat(30)}7f`,
  `0xee${"ff".repeat(30)}7f`,
];

/** Whether a key belongs to everybody: it has no secret, and ZIP-215 takes one signature under it for any message. */
export function isOfSmallOrder(publicKey: Bytes): boolean {
  const y = publicKey.map((byte, place) => (place === 31 ? byte & 0x7f : byte));
  return SMALL_ORDER.includes(toHex(y));
}

/** Whether `signature` is `publicKey`'s on `message`, by ZIP-215. */
export function verifySignature(publicKey: Bytes, message: Bytes, signature: Bytes): boolean {
  return ed25519.verify(signature, message, publicKey, { zip215: true });
}

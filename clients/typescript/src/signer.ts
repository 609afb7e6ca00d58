// Signers that keep their key elsewhere, such as in WebCrypto, a wallet or a KMS.

import { addressOf } from "./account.js";
import { type Bytes, isBytes } from "./bytes.js";
import { SecretKey } from "./keys.js";
import { type Signed, assemble, signedWith, transactionSigningBytes } from "./transaction.js";
import type { Transaction } from "./wire.js";

/** Anything that makes Ed25519 signatures (RFC 8032, without prehashing). A `SecretKey` is one; the signatures of others are verified. */
export interface Signer {
  /** The 32 bytes of the public key. */
  readonly publicKey: Uint8Array;
  /** Returns the 64 bytes of the signature. */
  sign(message: Uint8Array): Promise<Uint8Array> | Uint8Array;
}

/** The shape of a WebCrypto `CryptoKey`, so that these declarations fit the types of both the DOM and Node.js. */
interface WebCryptoKey {
  readonly type: string;
  readonly algorithm: { name: string };
}

/** Makes a signer of a WebCrypto Ed25519 key pair, whose private key need not be extractable. */
export async function webCryptoSigner(pair: { publicKey: WebCryptoKey; privateKey: WebCryptoKey }): Promise<Signer> {
  const { publicKey, privateKey } = pair as CryptoKeyPair;
  if (publicKey?.algorithm?.name !== "Ed25519" || privateKey?.algorithm?.name !== "Ed25519") {
    throw new TypeError("expected a WebCrypto key pair of the algorithm Ed25519");
  }
  return {
    publicKey: new Uint8Array(await crypto.subtle.exportKey("raw", publicKey)),
    sign: async (message) => new Uint8Array(await crypto.subtle.sign("Ed25519", privateKey, new Uint8Array(message))),
  };
}

/** Returns a signer's account. Its error shows nothing of the value, which may be a secret passed by mistake. */
export function accountOf(signer: Signer): string {
  if (typeof signer?.sign !== "function" || !isBytes(signer.publicKey) || signer.publicKey.length !== 32) {
    throw new TypeError("signer: expected a SecretKey, or an object with a `publicKey` of 32 bytes and a function `sign`");
  }
  return addressOf(signer.publicKey);
}

let lastTurn: Promise<void> = Promise.resolve();

/**
 * Resolves in a task of its own. Signing takes milliseconds, so a burst would otherwise hold up its own first requests, and all
 * probes and renewals. A message is used because background tabs delay timers.
 */
export function ownTurn(): Promise<void> {
  if (globalThis.MessageChannel === undefined) return lastTurn;
  const nextTask = (resume: () => void) => {
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = () => {
      port1.close();
      resume();
    };
    port2.postMessage(null);
  };
  return (lastTurn = lastTurn.then(() => new Promise(nextTask)));
}

export async function signWith(built: Transaction, signer: Signer): Promise<Signed> {
  const message = transactionSigningBytes(built);
  // Verifying takes twice as long as signing, and this package's own key needs no check.
  if (signer instanceof SecretKey && signer.sign === SecretKey.prototype.sign) return assemble(built, message, signer.sign(message));
  const returned: Bytes | ArrayBuffer = await signer.sign(message);
  const signature = returned instanceof ArrayBuffer ? new Uint8Array(returned) : returned;
  if (!isBytes(signature) || signature.length !== 64) throw new TypeError("the signer did not return the 64 bytes of an Ed25519 signature");
  return signedWith(built, signature);
}

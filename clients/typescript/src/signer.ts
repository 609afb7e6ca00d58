// Signers that keep their key elsewhere, such as in WebCrypto, a wallet or a KMS.

import { addressOf } from "./account.js";
import { type Bytes, isBytes } from "./bytes.js";
import { type Signed, signedWith, transactionSigningBytes } from "./transaction.js";
import type { Transaction } from "./wire.js";

/** Anything that makes Ed25519 signatures (RFC 8032, without prehashing). A `SecretKey` is one. Each signature is verified. */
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

export async function signWith(built: Transaction, signer: Signer): Promise<Signed> {
  const returned: Bytes | ArrayBuffer = await signer.sign(transactionSigningBytes(built));
  const signature = returned instanceof ArrayBuffer ? new Uint8Array(returned) : returned;
  if (!isBytes(signature) || signature.length !== 64) throw new TypeError("the signer did not return the 64 bytes of an Ed25519 signature");
  return signedWith(built, signature);
}

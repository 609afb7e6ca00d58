// Loads secret keys: Witan's key files (node/src/keys.rs), PKCS #8 PEM, and hex. No error quotes the input.

import { xchacha20poly1305 } from "@noble/ciphers/chacha.js";
import { argon2idAsync } from "@noble/hashes/argon2.js";
import { base64, hex } from "@scure/base";
import { type Bytes, equal, isBytes, textBytes, utf8 } from "./bytes.js";
import { isObject } from "./errors.js";
import { rejectUnknownFields } from "./fields.js";
import { SecretKey } from "./keys.js";

export interface LoadKeyOptions {
  /** The password of an encrypted key file, exactly: remove the line end of one that was read from a file. */
  password?: string | Uint8Array;
}

/** A key could not be loaded. The message never quotes the key or the password. */
export class KeyFileError extends Error {
  override name = "KeyFileError";
}

const MAX_FILE_BYTES = 64 * 1024;
/** The highest Argon2id cost that a file may demand, as in the node. */
const MAX_COST = { memory_kib: 1024 * 1024, passes: 16, lanes: 16 };
const PEM = /-----BEGIN PRIVATE KEY-----([^-]*)-----END PRIVATE KEY-----/;
/** DER has one encoding of an Ed25519 key (RFC 8410): version 1 holds the seed, and version 2 also the public key. */
const PKCS8 = /^(?:302e020100300506032b657004220420(.{64})|3051020101300506032b657004220420(.{64})812100(.{64}))$/;

/**
 * Loads a key from the content of a file: a key file of `witan keys new`, an unencrypted PKCS #8 PEM, or the seed's 64 hex digits.
 * Decrypting a key file takes a few seconds. Rejects with a `KeyFileError`.
 */
export async function loadKey(content: string | Uint8Array, options: LoadKeyOptions = {}): Promise<SecretKey> {
  rejectUnknownFields(options, ["password"], "key options");
  const text = textOf(content).trim();
  if (text.startsWith("{")) return fromKeyFile(text, options.password);
  if (text.includes("-----BEGIN")) return fromPem(text);
  const digits = /^(?:0x)?([0-9a-f]{64})$/i.exec(text)?.[1];
  return new SecretKey(hex.decode(digits ?? refuse("expected the content of a Witan key file, a PEM private key, or 64 hex digits")));
}

function refuse(why: string): never {
  throw new KeyFileError(`cannot load the key: ${why}`);
}

function textOf(content: string | Bytes): string {
  if (typeof content !== "string" && !isBytes(content)) throw new TypeError("expected the content of a key file, as text or bytes");
  if (content.length > MAX_FILE_BYTES) refuse(`it has more than ${MAX_FILE_BYTES} bytes`);
  if (typeof content === "string") return content;
  // Windows PowerShell redirects output as UTF-16.
  if (content[0] === 0xff && content[1] === 0xfe) return new TextDecoder("utf-16le").decode(content);
  return utf8(content) ?? refuse("it is not text; for the 32 bytes of a seed, use `new SecretKey`");
}

function fromPem(text: string): SecretKey {
  if (text.includes("BEGIN ENCRYPTED")) refuse("the PEM key is encrypted; decrypt it with `openssl pkey`");
  const body = PEM.exec(text)?.[1]?.replace(/\s/g, "") ?? "";
  const [, plain, seed = plain, publicKey] = PKCS8.exec(orElse(() => hex.encode(base64.decode(body))) ?? "") ?? [];
  if (seed === undefined) refuse("the PEM text holds no Ed25519 private key in PKCS #8 format");
  return checked(hex.decode(seed), publicKey === undefined ? undefined : hex.decode(publicKey));
}

async function fromKeyFile(text: string, password: LoadKeyOptions["password"]): Promise<SecretKey> {
  const file = orElse((): unknown => JSON.parse(text));
  if (!isObject(file)) refuse("the key file is not valid JSON");
  const { scheme, public: publicText, seed = null, encrypted = null } = file;
  if (scheme !== "ed25519") refuse("its scheme is unknown; this release supports ed25519");
  const publicKey = bytesOf(publicText, 32, "public key");
  if ((seed === null) === (encrypted === null)) refuse("it must contain exactly one of `seed` and `encrypted`");
  return checked(seed === null ? await decrypt(encrypted, String(publicText), password) : bytesOf(seed, 32, "seed"), publicKey);
}

async function decrypt(encrypted: unknown, publicText: string, password: LoadKeyOptions["password"]): Promise<Bytes> {
  const { kdf, cipher, params, salt, nonce, ciphertext } = isObject(encrypted) ? encrypted : ({} as Record<string, unknown>);
  if (kdf !== "argon2id" || cipher !== "xchacha20poly1305") refuse("its kdf or cipher is unknown; this release supports argon2id and xchacha20poly1305");
  const cost = (name: keyof typeof MAX_COST, least: number): number => {
    const value = isObject(params) ? params[name] : undefined;
    const isValid = typeof value === "number" && Number.isInteger(value) && value >= least && value <= MAX_COST[name];
    return isValid ? value : refuse(`its kdf parameter ${name} is not an integer from ${least} to ${MAX_COST[name]}`);
  };
  const p = cost("lanes", 1);
  const stretch = { p, m: cost("memory_kib", 8 * p), t: cost("passes", 1), dkLen: 32, maxmem: 2 * 1024 * MAX_COST.memory_kib };
  const sealed = { salt: bytesOf(salt, 16, "salt"), nonce: bytesOf(nonce, 24, "nonce"), text: bytesOf(ciphertext, 48, "ciphertext") };
  if (password === undefined) refuse("it is encrypted, so it needs the option `password`");
  const secret = orElse(() => new Uint8Array(textBytes(password))) ?? refuse("the password must be text or bytes");
  const key = await argon2idAsync(secret, sealed.salt, stretch);
  const seed = orElse(() => xchacha20poly1305(key, sealed.nonce, textBytes(publicText)).decrypt(sealed.text));
  [key, secret].forEach((bytes) => bytes.fill(0));
  return seed ?? refuse("the password is wrong, or the file was modified");
}

function bytesOf(value: unknown, length: number, name: string): Bytes {
  const isValid = typeof value === "string" && value.length === 2 + 2 * length && /^0x[0-9a-fA-F]*$/.test(value);
  return isValid ? hex.decode(value.slice(2)) : refuse(`its ${name} is not 0x and ${2 * length} hex digits`);
}

function checked(seed: Bytes, publicKey: Bytes | undefined): SecretKey {
  const key = new SecretKey(seed);
  seed.fill(0);
  return publicKey === undefined || equal(key.publicKey, publicKey) ? key : refuse("its seed does not belong to its public key");
}

/** Drops the error of `work`, which may quote its input. */
function orElse<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}

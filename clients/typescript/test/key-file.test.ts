// Loading keys, and signers that keep theirs elsewhere.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { generateKeyPairSync, webcrypto } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { inspect } from "node:util";
import { KeyFileError, SecretKey, type Signer, Witan, addressOf, decodeSigned, loadKey, lock, toHex, update, webCryptoSigner } from "../dist/index.js";
import { CHAIN, ledgerNode } from "./ledger.js";

const BINARY = process.env["WITAN_BINARY"];
const SEED = "ab".repeat(32);
const key = new SecretKey(`0x${SEED}`);
const plain = { scheme: "ed25519", public: toHex(key.publicKey), seed: `0x${SEED}` };
const pemOf = (der: string) => `-----BEGIN PRIVATE KEY-----\n${Buffer.from(der, "hex").toString("base64")}\n-----END PRIVATE KEY-----\n`;
const withPublic = (publicKey: Uint8Array) => pemOf(`3051020101300506032b657004220420${SEED}812100${toHex(publicKey).slice(2)}`);

function encrypted(params: object): string {
  const [salt, nonce, ciphertext] = [16, 24, 48].map((length) => `0x${"ab".repeat(length)}`);
  const cost = { memory_kib: 8, passes: 1, lanes: 1, ...params };
  return JSON.stringify({ ...plain, seed: undefined, encrypted: { kdf: "argon2id", params: cost, salt, cipher: "xchacha20poly1305", nonce, ciphertext } });
}

test("every format loads, with a byte order mark, CRLF and padding", async () => {
  const forms = [SEED, `0x${SEED.toUpperCase()}`, JSON.stringify(plain, null, 2), pemOf(`302e020100300506032b657004220420${SEED}`), withPublic(key.publicKey)];
  for (const form of forms) {
    const edited = `\ufeff \n${form}\n\n`.replaceAll("\n", " \r\n");
    for (const content of [form, edited, Buffer.from(edited), Buffer.from(edited, "utf16le")]) assert.equal((await loadKey(content)).address, key.address);
  }
});

test("a bad key is explained, and never quoted", async () => {
  const pkcs8 = { type: "pkcs8", format: "pem" } as const;
  const cases: [string | Uint8Array, RegExp][] = [
    [SEED.slice(1), /64 hex digits/],
    [Buffer.from(SEED, "hex"), /not text/],
    [SEED.repeat(2_000), /more than 65536 bytes/],
    [JSON.stringify(plain).slice(0, -1), /not valid JSON/],
    [JSON.stringify({ ...plain, scheme: SEED }), /scheme is unknown/],
    [JSON.stringify({ ...plain, seed: SEED }), /seed is not 0x and 64/],
    [JSON.stringify({ ...plain, encrypted: {} }), /exactly one/],
    [JSON.stringify({ ...plain, public: CHAIN }), /does not belong/],
    [withPublic(new Uint8Array(32)), /does not belong/],
    [generateKeyPairSync("x25519").privateKey.export(pkcs8), /no Ed25519 private key/],
    [generateKeyPairSync("ed25519").privateKey.export({ ...pkcs8, cipher: "aes-128-cbc", passphrase: "p" }), /is encrypted/],
    [encrypted({}), /password is wrong/],
    [encrypted({ memory_kib: 1024 * 1024 + 1 }), /memory_kib/],
    [encrypted({ passes: 17 }), /passes/],
    [encrypted({ lanes: 17 }), /lanes/],
  ];
  for (const [content, why] of cases) {
    const error: unknown = await loadKey(content, { password: SEED }).catch((thrown: unknown) => thrown);
    assert.ok(error instanceof KeyFileError, String(why));
    assert.match(error.message, why);
    assert.doesNotMatch(inspect(error), /abab/);
  }
  await assert.rejects(loadKey(encrypted({})), /needs the option `password`/);
});

test("an encrypted key of the CLI, and its exports, load as one key", { skip: BINARY === undefined && "WITAN_BINARY is not set" }, async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), "witan-keys-"));
  t.after(() => rmSync(cwd, { recursive: true }));
  const password = "pässword of a test";
  writeFileSync(join(cwd, "password"), `${password}\n`);
  const keys = (command: string) => execFileSync(BINARY ?? "", `keys ${command} --password-file password`.split(" "), { cwd, stdio: "pipe" });
  keys("new --out key");
  const { public: publicKey } = JSON.parse(readFileSync(join(cwd, "key"), "utf8"));
  assert.equal((await loadKey(readFileSync(join(cwd, "key")), { password })).address, addressOf(publicKey));
  for (const format of ["pem", "hex"]) {
    keys(`export key --format ${format} --out ${format}`);
    assert.equal((await loadKey(readFileSync(join(cwd, format)))).address, addressOf(publicKey));
  }
});

test("a WebCrypto key signs writes, updates and locks", async (t) => {
  const pair = (await webcrypto.subtle.generateKey("Ed25519", false, ["sign"])) as webcrypto.CryptoKeyPair;
  const [signer, node, ops] = [await webCryptoSigner(pair), await ledgerNode(t), [{ op: "delete", key: "a" } as const]];
  const witan = new Witan({ nodes: node.url, signer });
  await witan.update(["a"], () => ops);
  await (await witan.lock("a")).release();
  await update([node.url], { chain: CHAIN, signer, keys: ["a"] }, () => ops);
  await (await lock([node.url], { chain: CHAIN, signer, key: "a", ttlMs: 10_000 })).release();
  assert.deepEqual(new Set(node.sent().map((tx) => decodeSigned(tx).transaction.signer)), new Set([addressOf(signer.publicKey)]));
  await assert.rejects(webCryptoSigner(await webcrypto.subtle.generateKey({ name: "ECDSA", namedCurve: "P-256" }, false, ["sign"])), /Ed25519/);
});

test("a signer's failure or wrong signature ends the write, and nothing is sent", async (t) => {
  const node = await ledgerNode(t);
  const cases: [Signer["sign"], RegExp][] = [
    [(message) => SecretKey.random().sign(message), /does not match/],
    [() => new Uint8Array(70), /64 bytes/],
    [() => Promise.reject(new Error("the KMS is down")), /the KMS is down/],
  ];
  for (const [sign, why] of cases) {
    const counted = t.mock.fn(sign);
    await assert.rejects(new Witan({ nodes: [node.url, node.url], signer: { publicKey: key.publicKey, sign: counted } }).put("a", "b"), why);
    assert.equal(counted.mock.callCount(), 1);
  }
  assert.deepEqual(node.sent(), []);
  assert.throws(() => new Witan({ nodes: node.url, signer: SEED as never }), (error) => error instanceof TypeError && !/abab/.test(inspect(error)));
});

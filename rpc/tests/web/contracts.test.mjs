// Contracts in the explorer: the example token on a real network, in a real browser.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { SecretKey, WitanClient, commit, deployContract, fromHex, toHex } from "../../../clients/typescript/dist/index.js";
import { assertFits } from "./page.mjs";
import { DEADLINE_MS, launch, upChanging } from "./support.mjs";

const code = readFileSync(new URL("../../../contracts/examples/wasm/token.wasm", import.meta.url));
const CODE_HASH = `0x${createHash("sha256").update(code).digest("hex")}`;
const CODE_SIZE = `${code.length.toLocaleString("en")} bytes`;
const amount = (value) => Buffer.from(BigUint64Array.of(BigInt(value), 0n).buffer);

/** Starts a network with a token, and returns the ids of one transaction of each kind. */
async function tokenNetwork(t) {
  const { rpc, witan, chain, accounts } = await upChanging(t, { name: "contracts", validators: 2 });
  await witan("chain", "upgrade");
  const [signer, friend] = accounts.map(({ secret }) => new SecretKey(secret));
  const { contract, outcome } = await deployContract([rpc], { chain, signer, code, salt: 1, admin: signer.address, input: amount(100) });
  const send = (...ops) => commit([rpc], { chain, signer }, ops);
  const transfer = (value) => ({ op: "call", contract, method: "transfer", input: Buffer.concat([friend.publicKey, amount(value)]) });
  const called = await send({ op: "get", key: "greeting" }, transfer(5), { op: "call", contract, method: "supply" });
  // The token takes no deposit.
  const failed = await send(transfer(1), { ...transfer(2), deposit: 1234 }).catch((error) => error);
  await send({ op: "transfer", to: contract, amount: 42 });
  const upgraded = await send({ op: "upgrade", contract, code, admin: null });
  return { rpc, witan, signer, contract, deployed: { outcome }, called, failed, upgraded, transfer: (value) => send(transfer(value)) };
}

async function openPage(t) {
  const browser = await launch();
  t.after(() => browser.close());
  const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
  page.setDefaultTimeout(DEADLINE_MS);
  const problems = [];
  page.on("pageerror", (error) => problems.push(error.stack));
  page.on("console", (message) => ["error", "warning"].includes(message.type()) && problems.push(message.text()));
  return { page, problems };
}

/** Takes a picture at the width of a phone and of a desktop, and checks that the page fits both. */
async function picture(page, name) {
  for (const width of [375, 1440]) {
    await page.setViewportSize({ width, height: 900 });
    await page.screenshot({ path: `${process.env.WITAN_PICTURES}/${name}-${width}.png`, fullPage: true });
    assert.ok((await page.locator("html").evaluate((root) => root.scrollWidth)) <= width, `${name} is wider than ${width} px`);
  }
}

const includes = (text, ...parts) => parts.forEach((part) => assert.ok(text.includes(part), `expected ${part} in: ${text}`));

test("the explorer shows contracts", async (t) => {
  const { rpc, witan, signer, contract, deployed, called, failed, upgraded, transfer } = await tokenNetwork(t);
  const { page, problems } = await openPage(t);
  const textOf = (id) => page.getByTestId(id).innerText();
  const hasLink = (id, href) => page.getByTestId(id).locator(`a[href="${href}"]`).first().waitFor();
  const open = async (place) => {
    await page.goto("about:blank");
    await page.goto(`${rpc}/ui#/${place}`);
  };

  await t.test("a contract's page has its code, admin, balance, transactions and new events", async () => {
    await open(`account/${contract}`);
    await hasLink("contract-events", `#/tx/${called.outcome.txId}`);
    const { outcome, calls } = await transfer(7);
    await hasLink("contract-events", `#/tx/${outcome.txId}`);
    includes(await page.getByTestId("contract-events").locator("tbody tr").first().innerText(), toHex(calls[0].events[0]));
    await page.getByTestId("event-count").getByText(String(calls[0].firstEvent + 1), { exact: true }).waitFor();
    assert.deepEqual([await page.locator("h1").innerText(), await textOf("balance")], ["Contract", "42"]);
    includes(await textOf("account-facts"), CODE_SIZE, "the code is final");
    assert.equal(await page.getByTestId("code-hash").locator("span").getAttribute("title"), CODE_HASH);
    await hasLink("account-transactions", `#/tx/${failed.outcome.txId}`);
    await picture(page, "contract");
  });

  await t.test("a plain account is no contract", async () => {
    await open(`account/${signer.address}`);
    assert.doesNotMatch(await textOf("account-facts"), /Code|Contract/);
    assert.equal(await page.locator("h1").innerText(), "Account");
  });

  for (const [name, { outcome }] of Object.entries({ deploy: deployed, upgrade: upgraded })) {
    await t.test(`the ${name} shows the contract and its code's hash, but not the code`, async () => {
      await open(`tx/${outcome.txId}`);
      await hasLink("ops", `#/account/${contract}`);
      includes(await textOf("ops"), name, CODE_SIZE, name === "deploy" ? signer.address.slice(-6) : "the code is final");
      assert.equal(await page.getByTestId("code-hash").locator("span").getAttribute("title"), CODE_HASH);
      includes(await textOf("proved-outcome"), "applied with the contract results shown");
      assert.ok(!(await page.content()).includes(code.toString("hex", 0, 16)));
      await picture(page, name);
    });
  }

  await t.test("calls show their fuel, output and events, apart from plain reads", async () => {
    await open(`tx/${called.outcome.txId}`);
    await page.getByTestId("call-results").getByText("call supply").waitFor();
    const [{ fuelUsed, events }] = called.calls;
    includes(await textOf("call-results"), "call transfer", fuelUsed.toLocaleString("en"), toHex(events[0]), toHex(amount(100)));
    includes(await textOf("proved-outcome"), "with the contract results shown");
    const reads = await page.locator("section", { hasText: "Read results" }).locator("tbody tr").allInnerTexts();
    assert.deepEqual(reads.map((row) => row.split(/\s/)[0]), ["greeting"]);
    await picture(page, "call");
  });

  await t.test("a call's method and input are in sight on a phone", async () => {
    await open(`tx/${called.outcome.txId}`);
    await page.getByTestId("ops").getByText("supply").waitFor();
    await assertFits(page, "call-ops", "ops");
  });

  await t.test("a failure shows its op and the contract's code", async () => {
    await open(`tx/${failed.outcome.txId}`);
    assert.equal(await textOf("failed-call"), "index 1, REJECTED: the contract returned error code 1000003");
    includes(await page.getByTestId("ops").locator("tr", { hasText: "failed" }).innerText(), "Deposit", "1,234");
    includes(await textOf("proved-outcome"), "it failed at the op with index 1, with error code 1000003");
    await picture(page, "failed-call");
  });

  await t.test("an altered output stays text, and its proof is refused", async () => {
    const markup = "<img src=x>";
    await page.route(`${rpc}/`, async (route) => {
      const response = await route.fetch();
      const json = await response.json();
      if (json.result?.result?.calls) json.result.result.calls[1].output = toHex(Buffer.from(markup));
      await route.fulfill({ response, json });
    });
    await open(`tx/${called.outcome.txId}`);
    includes(await textOf("proof"), "refused", "WRONG_RESULT");
    includes(await textOf("call-results"), markup);
    await page.unrouteAll({ behavior: "wait" });
  });

  const opsOf = async (txId) => {
    await open(`tx/${txId}`);
    await page.getByTestId("ops").waitFor();
    return (await page.getByTestId("ops").locator("tbody tr").allInnerTexts()).map((row) => row.replace(/\s+/g, " ").trim());
  };
  const force = async (...words) => JSON.parse((await witan("tx", "force", ...words, "--json")).stdout).txId;

  await t.test("a forced write shows each kind of value", async () => {
    assert.deepEqual(await opsOf(await force("name", "<b>alice</b>")), ["force name <b>alice</b>"]);
    includes(await textOf("proof"), "verified in this browser");
    const ops = [{ items: ["a", "b"] }, { count: "-1234" }, { value: "mine", ttlMs: 60_000 }].map((value, index) => ({ op: "force", key: `{f}${index}`, ...value }));
    const node = new WitanClient(rpc);
    const { chain } = await node.call("node_status");
    const unsigned = { chain, signer: signer.address, salt: "1", expiresAtMs: Date.now() + 60_000, checks: [], ops };
    const prepared = await node.call("tx_prepare", { unsigned, encoding: "utf8" });
    const tx = { ...unsigned, signature: toHex(signer.sign(fromHex(prepared.signingBytes))) };
    const { txId } = await node.call("tx_submit", { tx, encoding: "utf8" });
    assert.deepEqual(await opsOf(txId), ["force {f}0 a b a list of 2 items", "force {f}1 -1,234 a counter", "force {f}2 mine TTL 1 min"]);
    await assertFits(page, "force", "ops");
  });

  await t.test("a forced contract shows its code's hash and its admin", async () => {
    const [row] = await opsOf(await force("--contract", contract, "--admin", "0"));
    includes(row, "forceContract", contract.slice(-6), CODE_SIZE, signer.address.slice(-6));
    assert.equal(await page.getByTestId("code-hash").locator("span").getAttribute("title"), CODE_HASH);
    includes(await textOf("proof"), "verified in this browser");
    await assertFits(page, "force-contract", "ops");
  });

  assert.deepEqual(problems, []);
});

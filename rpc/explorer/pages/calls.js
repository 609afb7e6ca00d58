// The deploys, upgrades and calls of a transaction, with their results or their failure.

import { html } from "../vendor/preact.js";
import { codeHash, contractAddress, fromHex } from "../vendor/witan-client.js";
import { decimal, hexOf, number, plural } from "../lib/format.js";
import { AccountName, Card, Facts, Name, Value } from "../lib/ui.js";

const RESULT_PREFIX = hexOf("@/result/{");
/** An op can emit about 4,000 events. */
const LISTED_EVENTS = 50;

export const isContractOp = ({ op }) => ["deploy", "upgrade", "call"].includes(op);

/** Whether a receipt's read holds a contract op's result. A plain get of the same key has no value. */
export const isCallResult = ({ key, value }) => key.startsWith(RESULT_PREFIX) && value !== null;

export const Payload = ({ hex }) => html`<${Value} type="bytes" value=${hex} most=${162} />`;

export const codeRow = (hash, bytes) => ["Code", html`<${Name} of=${hash} testid="code-hash" /> <span class="faint num">${plural(bytes, "byte")}</span>`];

export const adminRow = (admin) => ["Admin", admin ? html`<${AccountName} account=${admin} />` : "none: the code is final"];

const amountRow = (name, amount = "0") => amount !== "0" && [name, html`<span class="num">${decimal(amount)}</span>`];

/** The target and the details of a contract op. A module appears only as its hash and size. */
export function contractOpCells(op, signer) {
  const code = op.op === "call" ? undefined : fromHex(op.code);
  const rows = [
    ...(code ? [codeRow(codeHash(code), code.length), adminRow(op.admin)] : [["Method", html`<code>${op.method}</code>`]]),
    ["Input", html`<${Payload} hex=${op.input ?? "0x"} />`],
    amountRow("Deposit", op.deposit),
    amountRow("Withdraw", op.withdraw),
    ["Fuel limit", html`<span class="num">${number(op.fuel)}</span>`],
  ];
  return [html`<${AccountName} account=${op.contract ?? contractAddress(signer, op.salt)} />`, html`<${Facts} rows=${rows} />`];
}

/** The target and the details of a forced contract, which does not run and so has no result. */
export function forcedContractCells({ contract, code, admin }) {
  const bytes = fromHex(code);
  return [html`<${AccountName} account=${contract} />`, html`<${Facts} rows=${[codeRow(codeHash(bytes), bytes.length), adminRow(admin)]} />`];
}

export const FailedCall = ({ failure: { op, cause, message } }) =>
  html`<span data-testid="failed-call"><span class="num">index ${op}</span>, <code>${cause}</code>: ${message}</span>`;

/** `ops` is empty if the node does not store the transaction's block. */
export function CallResults({ results, ops }) {
  const contractOps = ops.filter(isContractOp);
  return html`<${Card} title="Contract results" testid="call-results">${results.map(({ contract, fuelUsed, output, events, firstEvent }, index) => {
    const op = contractOps[index];
    return html`<h3>${op?.op === "call" ? `call ${op.method}` : op?.op ?? `result ${index}`}</h3><${Facts} rows=${[
      ["Contract", html`<${AccountName} account=${contract} />`],
      ["Fuel used", html`<span class="num">${number(fuelUsed)}</span>${op && html`${" "}<span class="faint num">of ${number(op.fuel)}</span>`}`],
      ["Output", html`<${Payload} hex=${output} />`],
      ...events.slice(0, LISTED_EVENTS).map((data, at) => [`Event ${number(firstEvent + at)}`, html`<${Payload} hex=${data} />`]),
      events.length > LISTED_EVENTS && ["Not shown", plural(events.length - LISTED_EVENTS, "more event")],
    ]} />`;
  })}</${Card}>`;
}

// A key: what it holds, what it held, and a proof of it that is verified here.

import { html, useState } from "../vendor/preact.js";
import { call, calls } from "../lib/api.js";
import { Breadcrumb } from "../lib/breadcrumb.js";
import { date, decimal, listed, plural, readable, textOf } from "../lib/format.js";
import { network } from "../lib/live.js";
import { fitsKey, keysHref, parseHex } from "../lib/prefixes.js";
import { Judgement, judge } from "../lib/proof.js";
import { usePoll, useStore } from "../lib/store.js";
import { fromHex, toHex } from "../vendor/witan-client.js";
import { Asked, Badge, BlockRef, Card, Copy, Expiry, Facts, Group, Heading, Table, Value, outOfTouchRow } from "../lib/ui.js";

const LOOK_MS = 2000;
const PAGE = 20;

/** A proved entry in the form that values have in answers. */
function shown(entry) {
  if (entry === null) return { type: null, value: null };
  const { type, value } = entry.value;
  if (type === "bytes") return { type, value: toHex(value) };
  return { type, value: type === "list" ? value.map(toHex) : String(value) };
}

const expiryRow = (name, entry) => Boolean(entry?.expiresAtMs) && [name, html`<span class="num">${date(Number(entry.expiresAtMs))}</span>`];

function Proof({ hex, version, asHex }) {
  const [count, setCount] = useState(0);
  const known = useStore(network);
  const state = usePoll(async (signal) => {
    if (known === undefined) return new Promise(() => {});
    const { proof } = await call("state_get", { key: hex, at: "sealed", prove: true }, { signal });
    return judge((verifier) => verifier.verifyState(proof, fromHex(hex)));
  }, 0, [hex, count, known?.chain]);
  if (state.error?.reason === "FORBIDDEN") return html`<${Card} title="Proof"><p class="empty" data-testid="no-proof">A proof needs a token that can read all keys, because it contains hashes of other entries.</p></${Card}>`;
  const proved = state.error === undefined && state.data && shown(state.data.verified.entry);
  return html`<${Card} title="Proof" side=${html`<button type="button" onClick=${() => setCount(count + 1)} data-testid="prove">Prove again</button>`}>
    <${Judgement} state=${state} />
    ${proved && version !== undefined && version !== String(state.data.verified.entry?.version ?? 0)
      && html`<p class="warn-text" data-testid="proof-outdated">The proof and the value shown have different versions. Prove again to compare them.</p>`}
    ${proved && html`<${Facts} rows=${[["Proved value", html`<${Value} ...${proved} asHex=${asHex} />`],
      ["Proved version", html`<span class="num">${state.data.verified.entry === null ? "absent" : decimal(state.data.verified.entry.version)}</span>`],
      expiryRow("Proved expiry", state.data.verified.entry)]} testid="proved" />`}
  </${Card}>`;
}

function History({ hex, asHex }) {
  const [cursors, setCursors] = useState([undefined]);
  const cursor = cursors.at(-1);
  const state = usePoll((signal) => call("state_history", { key: hex, limit: PAGE, ...(cursor && { cursor }) }, { signal }), cursor ? 0 : LOOK_MS, [hex, cursor]);
  // Said of a group that this node does not host: who does.
  const { group, nodes } = state.error?.data ?? {};
  const newer = cursors.length > 1 && html`<button type="button" onClick=${() => setCursors(cursors.slice(0, -1))}>← newer</button>`;
  if (nodes) return html`<${Card} title="History"><p class="empty" data-testid="elsewhere">This node does not host <${Group} id=${group} />. The key's ${cursor && "earlier "}history is available from ${listed(nodes)}.</p><p class="steps">${newer}</p></${Card}>`;
  return html`<${Card} title="History" side=${html`<span class="faint">newest first</span>`}>
    <${Asked} state=${state}>${({ items, nextCursor, group }) => html`
      <${Table} stacks head=${["Value", "Type", "Version", "Block", "Block time"]} testid="history" empty="No stored block changed this key."
        keys=${items.map(({ version, height }) => `${version}/${height}`)}
        rows=${items.map((item) => [html`<${Value} ...${item} most=${120} asHex=${asHex} /><${Expiry} ...${item} />`, item.type ?? "deleted", html`<span class="num"><span class="when-stacked faint">version </span>${decimal(item.version)}</span>`,
          html`<${BlockRef} group=${group} height=${item.height} />`, html`<span class="num">${date(item.timeMs)}</span>`])} />
      <p class="steps">${newer}
        ${nextCursor && html`<button type="button" onClick=${() => setCursors([...cursors, nextCursor].slice(-100))}>older →</button>`}</p>`}</${Asked}>
  </${Card}>`;
}

function KeyDetails({ hex }) {
  const [asHex, setAsHex] = useState(false);
  const state = usePoll(async (signal) => {
    const [entry, place] = await calls([{ method: "state_get", params: { key: hex } }, { method: "shard_forKey", params: { key: hex } }], { signal });
    if (entry instanceof Error) throw entry;
    return { entry, place };
  }, LOOK_MS, [hex]);
  const text = textOf(hex);
  const { type, value, version } = state.data?.entry ?? {};
  const hasText = ["bytes", "list"].includes(type) && [value].flat().some((item) => textOf(item, true) !== undefined);
  return html`<${Heading} sub=${html`<span class="mono whole">${hex}<${Copy} text=${hex} /></span>`}>Key ${text === undefined ? html`<${Badge}>bytes</${Badge}>` : html`“${readable(hex)}”`}</${Heading}>
    <${Breadcrumb} hex=${hex} />
    <div class="columns two">
      <${Card} title="Value" side=${(hasText || asHex) && html`<button type="button" onClick=${() => setAsHex(!asHex)}>Show as ${asHex ? "text" : "hex"}</button>`}>
        <${Asked} state=${state}>${({ entry, place }) => html`<p class="value-line" data-testid="value"><${Value} ...${entry} asHex=${asHex} /></p>
          ${entry.value === null && html`<p class="empty"><a href=${keysHref(hex)}>List the keys with this prefix</a></p>`}
          <${Facts} testid="key-facts" rows=${[
            ["Type", entry.type ?? "absent"],
            ["Version", html`<span class="num">${decimal(entry.version)}</span>`],
            expiryRow("Expires", entry),
            ["Group", html`<${Group} id=${entry.group} />`],
            !(place instanceof Error) && ["Slot", html`<span class="num">${place.slot}</span> <span class="faint">of 4,096</span>`],
            ["As of", html`<${BlockRef} group=${entry.group} height=${entry.height} />`],
            outOfTouchRow(entry),
            Array.isArray(entry.value) && ["Items", plural(entry.value.length, "item")],
          ]} />`}</${Asked}>
      </${Card}>
      <${Proof} hex=${hex} version=${version} asHex=${asHex} />
    </div>
    <${History} hex=${hex} asHex=${asHex} />`;
}

export function Key({ about: [address = ""] }) {
  const hex = parseHex(address);
  if (hex !== undefined && hex !== "0x" && fitsKey(hex)) return html`<${KeyDetails} hex=${hex} />`;
  return html`<p class="empty" data-testid="bad-address">A key's address has its 1 to 256 bytes in hex. <a href="#/keys">List all keys</a>.</p>`;
}

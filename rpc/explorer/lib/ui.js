// Small parts that every page uses.

import { html, useEffect, useRef, useState } from "../vendor/preact.js";
import { told } from "./api.js";
import { tolerance } from "./engines.js";
import { clip, date, number, plural, readable, short, shortAccount, textOf } from "./format.js";

export function Copy({ text }) {
  const [done, setDone] = useState(false);
  useEffect(() => {
    const timer = done ? setTimeout(() => setDone(false), 1200) : undefined;
    return () => clearTimeout(timer);
  }, [done]);
  const copy = async () => {
    await navigator.clipboard.writeText(text).then(() => setDone(true), () => {});
  };
  // Browsers give it to pages of this machine and of TLS alone.
  if (!navigator.clipboard) return null;
  const label = done ? "copied" : `copy ${text}`;
  return html`<button type="button" class="copy" onClick=${copy} aria-label=${label} title=${label}>${done
    ? html`<svg viewBox="0 0 16 16" aria-hidden="true"><path d="M3 8.5 6.5 12 13 4.5" /></svg>`
    : html`<svg viewBox="0 0 16 16" aria-hidden="true"><rect x="5.5" y="5.5" width="8" height="8" rx="1.6" /><path d="M3.5 10.5h-1v-8h8v1" /></svg>`}</button>`;
}

/** A hash, an id or an account, short, with a link if there is a page for it. */
export function Name({ of, href, whole = false, testid }) {
  const shown = whole ? of : of.startsWith("witan1") ? shortAccount(of) : short(of);
  const inner = href ? html`<a href=${href} title=${of}>${shown}</a>` : html`<span title=${of}>${shown}</span>`;
  return html`<span class=${whole ? "mono whole" : "mono"} data-testid=${testid}>${inner}<${Copy} text=${of} /></span>`;
}

export const Tx = ({ id, whole }) => html`<${Name} of=${id} href=${`#/tx/${id}`} whole=${whole} />`;
export const AccountName = ({ account, whole }) => html`<${Name} of=${account} href=${`#/account/${account}`} whole=${whole} />`;
export const BlockRef = ({ group, height, children }) =>
  html`<a class="num" href=${`#/block/${group}/${height}`}>${children ?? `${group}:${height}`}</a>`;

export function KeyName({ hex }) {
  return html`<a class="mono" href=${`#/key/${hex}`} title=${hex}>${clip(readable(hex), 48)}</a>`;
}

/** The beginning of a text, and all of it once that is asked for. */
function Long({ text, most, isHex }) {
  const [isWhole, setWhole] = useState(false);
  const kind = isHex ? "value hex" : "value";
  if (isWhole || text.length <= most) return html`<code class=${kind}>${text}</code>`;
  return html`<code class=${kind}>${clip(text, most)}</code> <button type="button" onClick=${() => setWhole(true)}>show all ${number(text.length)} characters</button>`;
}

/** Bytes as text if they are text, and otherwise, or with `asHex`, in hex. */
function Bytes({ hex, most, asHex }) {
  if (hex === "0x") return html`<span class="faint">empty</span>`;
  const text = asHex ? undefined : textOf(hex, true);
  return html`<${Long} text=${text ?? hex} most=${most} isHex=${text === undefined} />`;
}

/** A value as a node answers it in hex: bytes, a list of bytes, or decimal text. */
export function Value({ type, value, most = 400, asHex = false }) {
  const [items, setItems] = useState(50);
  if (value === null || value === undefined) return html`<span class="faint">nothing</span>`;
  if (Array.isArray(value)) {
    const before = Math.max(0, value.length - items);
    return html`<span class="list">${before > 0 && html`<button type="button" onClick=${() => setItems(Infinity)}>show ${plural(before, "earlier item")}</button>`}
      ${value.slice(before).map((item, at) => html`<${Bytes} key=${before + at} hex=${item} most=${most} asHex=${asHex} />`)}</span>`;
  }
  return type === "bytes" ? html`<${Bytes} hex=${value} most=${most} asHex=${asHex} />` : html`<${Long} text=${value} most=${most} />`;
}

export const Badge = ({ kind = "plain", children, title, testid }) =>
  html`<span class=${`badge ${kind}`} title=${title} data-testid=${testid}>${children}</span>`;

/** The row of `Facts` that warns of a read from a node without a quorum. */
export const outOfTouchRow = ({ outOfTouch }) =>
  Boolean(outOfTouch) && ["Warning", "This node is out of touch with a quorum. The value may be stale, or lost in a recovery."];

/** A group, with the colour that it has on every page. */
export const Group = ({ id }) =>
  html`<span class=${`group g${id % 8}`}><i></i>${id === 0 ? "root" : `group ${id}`}</span>`;

/** An engine, with the faults that a group of `size` members tolerates under it. */
export function Engine({ engine, faults, size }) {
  const { what, detail } = tolerance(faults, size);
  return html`<span class="engine">${engine} <${Badge} title=${detail}>tolerates ${what}</${Badge}></span>`;
}

export function Card({ title, side, children, testid, wide = false }) {
  return html`<section class=${wide ? "card wide" : "card"} data-testid=${testid}>
    ${(title || side) && html`<header><h2>${title}</h2>${side && html`<div class="side">${side}</div>`}</header>`}
    ${children}
  </section>`;
}

export const Facts = ({ rows, testid }) => html`<dl class="facts" data-testid=${testid}>
  ${rows.filter(Boolean).map(([name, value]) => html`<div key=${name}><dt>${name}</dt><dd>${value}</dd></div>`)}
</dl>`;

/** Rows under headings; on narrow screens it scrolls in itself, or with `stacks` wraps each row. */
export function Table({ head, rows, empty = "Nothing yet.", testid, keys, stacks = false }) {
  if (rows.length === 0) return html`<p class="empty">${empty}</p>`;
  return html`<div class=${stacks ? "scroll stacks" : "scroll"} tabindex="0" role="region" aria-label="table"><table data-testid=${testid}>
    <thead><tr>${head.map((name) => html`<th scope="col">${name}</th>`)}</tr></thead>
    <tbody>${rows.map((row, at) => html`<tr key=${keys?.[at] ?? at}>${row.map((cell) => html`<td>${cell}</td>`)}</tr>`)}</tbody>
  </table></div>`;
}

export function Failure({ error, testid = "error" }) {
  const { reason, text, hint } = told(error);
  return html`<div class="failure" role="alert" data-testid=${testid}><strong>${reason}</strong> ${text}${hint && html`<p>${hint}</p>`}</div>`;
}

/** What was asked: loading, failed, or drawn with what was answered. */
export function Asked({ state, children }) {
  const { data, error } = state;
  if (data === undefined) return error ? html`<${Failure} error=${error} />` : html`<p class="empty loading">Loading…</p>`;
  return html`${error && html`<${Failure} error=${error} />`}${children(data)}`;
}

export function Heading({ children, sub }) {
  const heading = useRef(null);
  return html`<div class="heading"><h1 ref=${heading} tabindex="-1">${children}</h1>${sub && html`<p>${sub}</p>`}</div>`;
}

/** One of several, by arrow keys too: the platform's own select. */
export const Choice = ({ label, value, options, onChange, testid }) => html`<label class="choice">${label}
  <select value=${value} onChange=${(event) => onChange(event.target.value)} data-testid=${testid}>
    ${options.map(([id, name]) => html`<option value=${id} selected=${String(id) === String(value)}>${name}</option>`)}
  </select></label>`;

/** A note after a value that has a TTL. */
export const Expiry = ({ expiresAtMs }) => (expiresAtMs ? html`${" "}<span class="faint num">until ${date(expiresAtMs)}</span>` : null);

// The key browser: the keys under a prefix, a page at a time.

import { html, useState } from "../vendor/preact.js";
import { Breadcrumb, KeyText } from "../lib/breadcrumb.js";
import { clip, date, decimal, hexOf, listed, plural, textOf } from "../lib/format.js";
import { listKeys } from "../lib/listing.js";
import { MAX_KEY_BYTES, fitsKey, keysHref, parseHex, readKeysAddress, segments } from "../lib/prefixes.js";
import { usePoll } from "../lib/store.js";
import { Asked, Card, Choice, Failure, Group, Heading, Table } from "../lib/ui.js";

/** @typedef {import("../lib/listing.js").Listing} Listing */
/** @typedef {import("../lib/listing.js").ScanItem} ScanItem */
/** @typedef {import("../lib/prefixes.js").Position} Position */

const RETRY_MS = 2000;
const PREVIEW_CHARACTERS = 80;
const PREVIEW_ITEMS = 3;
const MAX_SUGGESTIONS = 12;
/** The errors of a cursor whose blocks the node can no longer read. */
const STALE_CURSOR = ["CURSOR_INVALID", "PRUNED", "ABANDONED"];

/** @param {{ prefix: string, onRefresh: () => void }} props */
function PrefixForm({ prefix, onRefresh }) {
  const initial = prefix === "0x" ? "" : textOf(prefix);
  const [text, setText] = useState(initial ?? prefix);
  const [format, setFormat] = useState(initial === undefined ? "hex" : "text");
  const [problem, setProblem] = useState(undefined);
  const submit = (event) => {
    event.preventDefault();
    const wanted = format === "hex" ? parseHex(text) : hexOf(text);
    if (wanted === undefined) return setProblem("A hex prefix needs pairs of the digits 0-9 and a-f.");
    if (!fitsKey(wanted)) return setProblem(`A key has at most ${MAX_KEY_BYTES} bytes.`);
    setProblem(undefined);
    if (location.hash === keysHref(wanted)) onRefresh();
    else location.hash = keysHref(wanted);
  };
  return html`<form class="prefix" onSubmit=${submit}>
    <input type="text" class="mono" aria-label="Key prefix" placeholder=${format === "hex" ? "Prefix, such as 0x00ff" : "Prefix, such as shop/"} value=${text}
      autocomplete="off" autocapitalize="off" spellcheck=${false} onInput=${(event) => setText(event.target.value)} data-testid="prefix" />
    <${Choice} label="Format" value=${format} options=${[["text", "text"], ["hex", "hex"]]} onChange=${setFormat} testid="prefix-format" />
    <button type="submit" class="main">List</button>
    ${problem && html`<p class="bad-text" role="alert" data-testid="prefix-problem">${problem}</p>`}
  </form>`;
}

/** @type {(hex: string, most: number) => unknown} */
function excerpt(hex, most) {
  if (hex === "0x") return html`<span class="faint">empty</span>`;
  const text = textOf(hex, true);
  return html`<code class=${text === undefined ? "value hex" : "value"}>${clip(text?.replace(/\s+/g, " ") ?? hex, most)}</code>`;
}

/** @param {ScanItem} item */
function preview({ type, value }) {
  if (type === "bytes") return excerpt(value, PREVIEW_CHARACTERS);
  if (type !== "list") return html`<span class="num">${decimal(value)}</span>`;
  const first = value.slice(0, PREVIEW_ITEMS).map((item) => excerpt(item, Math.floor(PREVIEW_CHARACTERS / PREVIEW_ITEMS)));
  return html`<span class="list">${first}${value.length > PREVIEW_ITEMS && html`<span class="faint">and ${plural(value.length - PREVIEW_ITEMS, "more item")}</span>`}</span>`;
}

/**
 * Links to the longer prefixes that several keys of the page share.
 * @param {{ prefix: string, items: ScanItem[] }} props
 */
function Narrower({ prefix, items }) {
  const counts = new Map();
  for (const { key } of items) {
    const next = segments(key).find((segment) => segment.prefix.length > prefix.length);
    if (next && next.prefix !== key) counts.set(next.prefix, (counts.get(next.prefix) ?? 0) + 1);
  }
  const shared = [...counts].filter(([, count]) => count > 1).slice(0, MAX_SUGGESTIONS);
  return shared.length > 0 && html`<p class="narrower" data-testid="narrower"><span class="faint">Prefixes on this page</span>${
    shared.map(([longer]) => html`<a class="button" href=${keysHref(longer)}><${KeyText} hex=${longer} under=${prefix} /></a>`)}</p>`;
}

/** @param {{ prefix: string, isFirst: boolean }} props */
function NoKeys({ prefix, isFirst }) {
  const text = textOf(prefix);
  const asBytes = text?.startsWith("0x") && parseHex(text);
  return html`<div class="nothing" data-testid="no-keys">${!isFirst ? html`<p>There are no more keys.</p>` : html`
    <p>${prefix === "0x" ? "This network has no keys yet." : html`No key starts with <${KeyText} hex=${prefix} />`}</p>
    <p class="faint">${asBytes
      ? html`This prefix was read as text. <a href=${keysHref(asBytes)}>Read it as hex</a>.`
      : html`Prefixes are case-sensitive. To write a key, run <code>witan tx put KEY VALUE</code>.`}</p>`}</div>`;
}

/** @param {{ prefix: string, listing: Listing }} props */
function Obstacle({ prefix, listing: { error, resume, items } }) {
  const notice = (content) => html`<div class="verdict open" role="status" data-testid="keys-notice"><p>${content}</p></div>`;
  if (error.reason === "FORBIDDEN") {
    return notice(html`Your token cannot list these keys: ${error.data.detail}. If it is limited to prefixes, enter one of them above.`);
  }
  if (STALE_CURSOR.includes(error.reason)) {
    return notice(html`This page's position has expired. <a href=${keysHref(prefix)}>Start from the first page</a>.`);
  }
  const { group, nodes } = error.data;
  if (!nodes) return html`<${Failure} error=${error} />`;
  return notice(html`<b>${items.length > 0 ? "This list is incomplete." : "This node cannot list further keys."}</b> The scan stops at <${Group} id=${group} />,
    which this node does not host. To continue, open <code>/ui${keysHref(prefix, resume)}</code> on ${listed(nodes, "or")}.`);
}

/** @param {{ prefix: string, position: Position, listing: Listing }} props */
function Page({ prefix, position, listing }) {
  const { items, previous, next, error, byShard, outOfTouch } = listing;
  const isFirst = !previous && !(byShard && (position.from || position.cursor));
  const step = (to, text, rel) => html`<a class="button" rel=${rel} href=${keysHref(prefix, to)}>${text}</a>`;
  const row = (item) => [
    html`<a href=${`#/key/${item.key}`}><${KeyText} hex=${item.key} under=${prefix} /></a>`,
    html`<span class="faint">${item.type}</span>`,
    preview(item),
    item.expiresAtMs && html`<span class="num"><span class="when-stacked faint">expires </span>${date(item.expiresAtMs)}</span>`,
  ];
  return html`<${Narrower} prefix=${prefix} items=${items} />
    ${items.length > 0 && html`<${Table} stacks testid="keys" head=${["Key", "Type", "Value", "Expires"]} rows=${items.map(row)} keys=${items.map(({ key }) => key)} />
      <p class="legend" data-testid="keys-order">${plural(items.length, "key")} on this page, ${byShard
        ? "listed shard by shard. One order across all shards needs a node that hosts them all and reaches their quorums."
        : "in key order, from one snapshot of all shards."}</p>`}
    ${error ? html`<${Obstacle} prefix=${prefix} listing=${listing} />` : items.length === 0 && html`<${NoKeys} prefix=${prefix} isFirst=${isFirst} />`}
    ${outOfTouch && html`<p class="warn-text" data-testid="keys-stale">This node is out of touch with a quorum. The list may be stale.</p>`}
    <nav class="steps" aria-label="Pages of keys">${!isFirst && step({}, "First page")}${previous && step(previous, "← Previous", "prev")}${next && step(next, "Next →", "next")}</nav>`;
}

/** @param {{ prefix: string, position: Position }} props */
function Browser({ prefix, position }) {
  const [refreshes, setRefreshes] = useState(0);
  const refresh = () => setRefreshes(refreshes + 1);
  // A snapshot polls a quorum of every shard, so the page is read again only on request or after a passing failure.
  const pause = (listing) => (listing === undefined || listing.error?.retryable ? RETRY_MS : 0);
  const state = usePoll((signal) => listKeys(prefix, position, signal), pause, [refreshes]);
  return html`<${PrefixForm} prefix=${prefix} onRefresh=${refresh} />
    <${Card}><header><${Breadcrumb} hex=${prefix} /><button type="button" onClick=${refresh}>Refresh</button></header>
      <${Asked} state=${state}>${(listing) => html`<${Page} prefix=${prefix} position=${position} listing=${listing} />`}</${Asked}>
    </${Card}>`;
}

/** @param {{ about: string[], query: string }} props */
export function Keys({ about, query }) {
  const address = readKeysAddress(about, new URLSearchParams(query));
  return html`<${Heading} sub="The keys of all shards, by prefix. Open a key for its history and a proof of its value.">Keys</${Heading}>
    ${address ? html`<${Browser} ...${address} />` : html`<p class="empty" data-testid="bad-address">This address names no valid prefix or page. <a href="#/keys">List all keys</a>.</p>`}`;
}

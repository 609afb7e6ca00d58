// One box for everything: what a text can mean, the likeliest first.

import { calls } from "./api.js";
import { hexOf } from "./format.js";
import { fitsKey, keysHref } from "./prefixes.js";

const ID = /^(0x)?[0-9a-f]{64}$/i;
const HEX = /^0x([0-9a-f]{2}){1,256}$/i;
const ACCOUNT = /^witan1[02-9ac-hj-np-z]{50,70}$/;
const PLACE = /^(?:group\s*)?(\d{1,9})\s*[:/]\s*(\d{1,15})$/i;
const HEIGHT = /^\d{1,15}$/;

/** Each kind of thing: where its page is, and what asks the node for it. */
const KINDS = {
  account: (account) => ({ href: `#/account/${account}`, method: "state_account", params: { account } }),
  transaction: (txId) => ({ href: `#/tx/${txId}`, method: "tx_get", params: { txId } }),
  block: (group, at) => ({ href: `#/block/${group}/${at}`, method: "chain_getBlock", params: { group, at, txs: "none" } }),
  key: (key) => ({ href: `#/key/${key}`, method: "state_get", params: { key } }),
};

/** Everything that a text can mean: { kind, label, href, method, params }. */
export function meanings(text, groups) {
  const query = text.trim();
  const found = [];
  const add = (kind, label, ...about) => found.push({ kind, label, ...KINDS[kind](...about) });
  if (query === "") return found;
  const place = PLACE.exec(query);
  if (ACCOUNT.test(query.toLowerCase())) add("account", `account ${query}`, query.toLowerCase());
  if (ID.test(query)) {
    const id = query.toLowerCase().replace(/^(0x)?/, "0x");
    add("transaction", `transaction ${id}`, id);
  }
  if (place) add("block", `block ${place[2]} of group ${place[1]}`, Number(place[1]), Number(place[2]));
  if (HEIGHT.test(query)) {
    for (const group of groups) add("block", `block ${query} of ${group === 0 ? "the root group" : `group ${group}`}`, group, Number(query));
  }
  if (HEX.test(query)) add("key", `key with the bytes ${query}`, query.toLowerCase());
  const hex = hexOf(query);
  if (fitsKey(hex)) add("key", `key “${query}”`, hex);
  return found;
}

/** The key listings that a text can mean: { kind, label, href }. */
export function prefixes(text) {
  const query = text.trim();
  const readings = [[HEX.test(query) && query.toLowerCase(), `the bytes ${query}`], [query !== "" && hexOf(query), `“${query}”`]];
  return readings.filter(([hex]) => hex && fitsKey(hex)).map(([hex, name]) => ({ kind: "prefix", label: `keys that start with ${name}`, href: keysHref(hex) }));
}

/** Why an answer shows nothing, if so. */
function absence(answer) {
  if (answer instanceof Error) return answer.message;
  if (answer.status === "unknown") return "not found; it may be new, expired or from another network";
  return answer.value === null ? "absent" : undefined;
}

/** Adds to each meaning whether it `exists`, and a `note` if it does not. */
export async function lookUp(found, signal) {
  const answers = await calls(found.map(({ method, params }) => ({ method, params })), { signal });
  return answers.map(absence).map((note, at) => ({ ...found[at], exists: note === undefined, note }));
}

/** Where a search leads: to the one thing that there is of what it can mean; else to a page that lists all. */
export async function destination(text, groups) {
  if (text.trim() === "") return undefined;
  const found = (await lookUp(meanings(text, groups))).filter(({ exists }) => exists);
  return found.length === 1 ? found[0].href : `#/search/${encodeURIComponent(text.trim())}`;
}

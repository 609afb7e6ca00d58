// One box for everything: what a text can mean, the likeliest first.

import { calls } from "./api.js";
import { hexOf } from "./format.js";

const ID = /^(0x)?[0-9a-f]{64}$/i;
const HEX = /^0x([0-9a-f]{2}){1,256}$/i;
const ACCOUNT = /^witan1[02-9ac-hj-np-z]{50,70}$/;
const PLACE = /^(?:group\s*)?(\d{1,9})\s*[:/]\s*(\d{1,15})$/i;
const HEIGHT = /^\d{1,15}$/;
/** The most bytes of a key. */
const MAX_KEY = 256;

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
  if ((hex.length - 2) / 2 <= MAX_KEY) add("key", `key “${query}”`, hex);
  return found;
}

const isThere = (answer) => !(answer instanceof Error) && answer.status !== "unknown" && answer.value !== null;

/** Where a search leads: to the one thing that it means, or that there is of what it can mean; else to a page that lists all. */
export async function destination(text, groups) {
  if (text.trim() === "") return undefined;
  let found = meanings(text, groups);
  if (found.length > 1) {
    const answers = await calls(found.map(({ method, params }) => ({ method, params })));
    found = found.filter((_, at) => isThere(answers[at]));
  }
  return found.length === 1 ? found[0].href : `#/search/${encodeURIComponent(text.trim())}`;
}

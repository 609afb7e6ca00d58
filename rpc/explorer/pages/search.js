// What a search can mean, where that is not exactly one thing.

import { html } from "../vendor/preact.js";
import { status } from "../lib/live.js";
import { lookUp, meanings, prefixes } from "../lib/search.js";
import { usePoll, useStore } from "../lib/store.js";
import { Asked, Badge, Card, Heading } from "../lib/ui.js";

const Links = ({ items, testid }) => html`<ul class="meanings" data-testid=${testid}>${items.map(({ kind, label, href, note }) =>
  html`<li key=${href}><${Badge}>${kind}</${Badge}> <a href=${href}>${label}</a>${note && html` <span class="faint">${note}</span>`}</li>`)}</ul>`;

export function Search({ about: [query = ""] }) {
  const groups = useStore(status).data?.groups.map(({ group }) => group) ?? [];
  const state = usePoll((signal) => lookUp(meanings(query, groups), signal), (found) => (found ? 0 : 2000), [query, groups.join()]);
  const listings = prefixes(query);
  return html`<${Heading}>“${query}”</${Heading}>
    <${Asked} state=${state}>${(found) => html`<${Card} title=${found.some(({ exists }) => exists) ? "Matches" : "No exact match"}>
      ${found.length === 0 && html`<p class="empty">No matches. Search for a transaction id, a key of at most 256 bytes, an account, a height, or group:height.</p>`}
      <${Links} items=${found} testid="meanings" />
    </${Card}>`}</${Asked}>
    ${listings.length > 0 && html`<${Card} title="Browse by prefix"><${Links} items=${listings} testid="prefix-offers" /></${Card}>`}`;
}

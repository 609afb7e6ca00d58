// What a search can mean, where that is more than one thing.

import { html } from "../vendor/preact.js";
import { status } from "../lib/live.js";
import { meanings } from "../lib/search.js";
import { useStore } from "../lib/store.js";
import { Badge, Card, Heading } from "../lib/ui.js";

export function Search({ about: [query = ""] }) {
  const { data } = useStore(status);
  const found = meanings(query, data?.groups.map(({ group }) => group) ?? []);
  return html`<${Heading} sub="A transaction that this node does not know may be new, expired or from another network.">“${query}”</${Heading}>
    <${Card} title="Possible matches">
      ${found.length === 0 && html`<p class="empty">No matches. Search for a transaction id, a key of at most 256 bytes, an account, a height, or group:height.</p>`}
      <ul class="meanings" data-testid="meanings">${found.map(({ kind, label, href }) => html`<li key=${href}><${Badge}>${kind}</${Badge}> <a href=${href}>${label}</a></li>`)}</ul>
    </${Card}>`;
}

// The parts of an account's page that only a contract has.

import { html } from "../vendor/preact.js";
import { calls } from "../lib/api.js";
import { date, number } from "../lib/format.js";
import { usePoll } from "../lib/store.js";
import { Asked, Card, Table, Tx } from "../lib/ui.js";
import { Payload, adminRow, codeRow } from "./calls.js";

const LISTED_EVENTS = 10;
/** A result may approach 1 MB of JSON, and a node limits the size of a response. */
const BATCH = 5;
const RETRY_MS = 3000;

export const contractRows = ({ codeHash, codeBytes, admin, events }) => [
  codeRow(codeHash, codeBytes),
  adminRow(admin),
  ["Events", html`<span class="num" data-testid="event-count">${number(events)}</span>`],
];

/** Nodes do not index events, so they come from the transactions' receipts. */
async function eventsOf(contract, transactions, signal) {
  const found = [];
  for (let at = 0; at < transactions.length && found.length < LISTED_EVENTS; at += BATCH) {
    const batch = transactions.slice(at, at + BATCH);
    const statuses = await calls(batch.map(({ txId }) => ({ method: "tx_get", params: { txId } })), { signal });
    for (const [index, status] of statuses.entries()) {
      if (status instanceof Error) throw status;
      const own = (status.result?.calls ?? []).filter((result) => result.contract === contract);
      found.push(...own.flatMap(({ events, firstEvent }) => events.map((data, offset) => ({ ...batch[index], sequence: firstEvent + offset, data }))));
    }
  }
  return found.sort((one, other) => other.sequence - one.sequence).slice(0, LISTED_EVENTS);
}

export function RecentEvents({ contract, transactions }) {
  const committed = transactions.filter(({ status }) => status === "committed");
  const state = usePoll((signal) => eventsOf(contract, committed, signal), (events) => (events ? 0 : RETRY_MS), [contract, committed.map(({ txId }) => txId).join()]);
  const row = ({ sequence, data, txId, timeMs }) =>
    [html`<span class="num">${number(sequence)}</span>`, html`<${Payload} hex=${data} />`, html`<${Tx} id=${txId} />`, html`<span class="num">${date(timeMs)}</span>`];
  return html`<${Card} title="Recent events" side=${html`<span class="faint">up to ${LISTED_EVENTS}, from the transactions below</span>`}>
    <${Asked} state=${state}>${(events) => html`<${Table} head=${["Event", "Data", "Transaction", "Block time"]} rows=${events.map(row)}
      keys=${events.map(({ sequence }) => sequence)} empty="These transactions have no events of this contract." testid="contract-events" />`}</${Asked}>
  </${Card}>`;
}

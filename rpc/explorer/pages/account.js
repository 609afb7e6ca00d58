// An account or a contract: what it has, and its transactions.

import { html, useState } from "../vendor/preact.js";
import { ERROR_CODES } from "../vendor/witan-client.js";
import { call, calls } from "../lib/api.js";
import { date, decimal, listed } from "../lib/format.js";
import { usePoll } from "../lib/store.js";
import { Asked, BlockRef, Card, Copy, Facts, Failure, Group, Heading, Table, Tx, outOfTouchRow } from "../lib/ui.js";
import { RecentEvents, contractRows } from "./contract.js";
import { Outcome } from "./transaction.js";

const LOOK_MS = 3000;
const PAGE = 25;

export function transactionRows(items, role = (tx) => tx.role ?? "") {
  return items.map((tx) => [
    html`<${Tx} id=${tx.txId} />`,
    html`<${Outcome} status=${tx.status} reason=${tx.reason} />`,
    role(tx),
    html`<${BlockRef} group=${tx.group} height=${tx.height} />`,
    html`<span class="num">${date(tx.timeMs)}</span>`,
  ]);
}

/** What the list is without: the groups that this node does not host. */
function Missing({ covered }) {
  const shards = usePoll((signal) => call("shard_list", {}, { signal }), LOOK_MS, [0]);
  const groups = (shards.data?.items ?? []).filter(({ group }) => !covered.some((at) => at.group === group));
  const latest = usePoll((signal) => Promise.all(groups.map(({ group }) => call("chain_getEpoch", { group }, { signal }))), LOOK_MS, [groups.map(({ group }) => group).join()]);
  return groups.map(({ group }) => {
    const names = latest.data?.find((epoch) => epoch.group === group)?.members.map(({ name }) => name) ?? ["another node"];
    return html`<p class="faint" key=${group} data-testid="missing">This list omits transactions decided by <${Group} id=${group} />,
      which ${listed(names)} ${names.length === 1 ? "hosts" : "host"} and this node does not.</p>`;
  });
}

export function Account({ about: [account] }) {
  const [cursors, setCursors] = useState([undefined]);
  const cursor = cursors.at(-1);
  const state = usePoll(async (signal) => {
    const params = { account, limit: PAGE, ...(cursor && { cursor }) };
    const [balance, list, contract] = await calls([
      { method: "state_account", params: { account } }, { method: "tx_list", params }, { method: "contract_get", params: { contract: account } },
    ], { signal });
    if (balance instanceof Error) throw balance;
    return { balance, list, ...(contract instanceof Error ? { lookupError: contract } : { contract }) };
  }, cursor ? 0 : LOOK_MS, [account, cursor]);
  return html`<${Heading} sub=${html`<span class="mono whole">${account}<${Copy} text=${account} /></span>`}>${state.data?.contract ? "Contract" : "Account"}</${Heading}>
    <${Asked} state=${state}>${({ balance, list, contract, lookupError }) => html`
      <${Card}><div class="big"><span class="num" data-testid="balance">${decimal(balance.balance)}</span> <span class="faint">balance</span></div>
        <${Facts} testid="account-facts" rows=${[
          ...(contract ? contractRows(contract) : []),
          lookupError && lookupError.code !== ERROR_CODES.NotFound && ["Contract", html`<span class="faint">unknown: ${lookupError.message}</span>`],
          ["Stored in", html`<${Group} id=${balance.group} />`],
          ["As of", html`<${BlockRef} group=${balance.group} height=${balance.height} />`],
          outOfTouchRow(balance),
        ]} />
      </${Card}>
      ${contract && !(list instanceof Error) && html`<${RecentEvents} contract=${account} transactions=${list.items} />`}
      <${Card} title="Transactions" side=${html`<span class="faint">${contract ? "that use or pay this contract" : "signed by or paid to this account"}, newest first</span>`}>
        ${list instanceof Error ? html`<${Failure} error=${list} />` : html`<${Missing} covered=${list.at} />
          <${Table} head=${["Transaction", "Outcome", "Role", "Block", "Block time"]} rows=${transactionRows(list.items, contract && (() => "contract"))}
            keys=${list.items.map((tx) => tx.txId + tx.role)} empty="No transactions found on this node." testid="account-transactions" />
          <p class="steps">${cursors.length > 1 && html`<button type="button" onClick=${() => setCursors(cursors.slice(0, -1))}>← newer</button>`}
            ${list.nextCursor && html`<button type="button" onClick=${() => setCursors([...cursors, list.nextCursor].slice(-100))}>older →</button>`}</p>`}
      </${Card}>`}</${Asked}>`;
}

// One block: its header, what it carries, and who signed what came out of it.

import { html } from "../vendor/preact.js";
import { call, calls } from "../lib/api.js";
import { epochOf, memberName } from "../lib/epochs.js";
import { date, decimal, number, plural } from "../lib/format.js";
import { network, status } from "../lib/live.js";
import { usePoll, useStore } from "../lib/store.js";
import { Asked, Badge, Card, Engine, Facts, Group, Heading, Name, Table, Tx } from "../lib/ui.js";

/** The transactions of a block that are listed. */
const LISTED = 500;
const LOOK_MS = 1000;

function load(group, at, signal) {
  return async () => {
    const block = await call("chain_getBlock", { group, at, txs: "ids" }, { signal });
    // Block 0 names epoch 1, even in a shard that started in a later one.
    if (block.height === 0) {
      const next = await call("chain_getBlock", { group, at: 1, txs: "none" }, { signal })
        .catch(() => call("chain_getEpoch", { group }, { signal }))
        .catch(() => block);
      block.epoch = next.epoch;
    }
    const [seal] = block.sealed && block.height > 0
      ? await calls([{ method: "chain_getSeal", params: { group, height: block.height } }], { signal })
      : [undefined];
    return { block, seal: seal instanceof Error ? undefined : seal };
  };
}

function Seal({ block, seal }) {
  const members = epochOf(block.group, block.epoch)?.members.length;
  if (seal === undefined) {
    return html`<p class="empty">${block.height === 0 ? "Block 0 starts the chain, and needs no seal." : "This node has no seal for the block yet: validators sign once they have executed the block."}</p>`;
  }
  return html`<p data-testid="signers">${plural(seal.signers.length, "validator")}${members ? ` of ${members}` : ""} signed this block's execution result:
      ${seal.signers.map((index) => html` <${Badge} kind="good" key=${index}>${memberName(block, index)}</${Badge}>`)}</p>
    <${Facts} rows=${[
      ["State root", html`<${Name} of=${seal.stateRoot} />`],
      ["Receipts root", html`<${Name} of=${seal.receiptsRoot} />`],
      ["Outbox root", html`<${Name} of=${seal.outboxRoot} />`],
      seal.nextEpoch && ["Next epoch", html`<${Name} of=${seal.nextEpoch} />`],
    ]} />`;
}

export function Block({ about: [group, height] }) {
  useStore(network);
  const [id, at] = [Number(group), height === undefined ? "latest" : Number(height)];
  const state = usePoll((signal) => load(id, at, signal)(), (found) => (found?.seal || found?.block.height === 0 ? 0 : LOOK_MS), [id, at]);
  const { data: node } = useStore(status);
  const running = node?.groups.find((one) => one.group === id);
  // A retired shard is not in the node's status, but its blocks stay readable.
  const isRetired = node !== undefined && running === undefined;
  const last = usePoll((signal) => (isRetired ? call("chain_getBlock", { group: id, at: "latest", txs: "none" }, { signal }) : undefined), 0, [isRetired]);
  const newest = (running ?? last.data)?.height;
  return html`<${Asked} state=${state}>${({ block, seal }) => {
    const txs = block.txs ?? [];
    const epoch = epochOf(id, block.epoch);
    return html`<div class="heading row"><div><h1>Block ${number(block.height)}</h1><p><${Group} id=${id} /></p></div>
      <nav class="steps" aria-label="Adjacent blocks">
        ${block.height > 0 && html`<a class="button" href=${`#/block/${id}/${block.height - 1}`}>← ${number(block.height - 1)}</a>`}
        ${newest !== undefined && block.height < newest && html`<a class="button" href=${`#/block/${id}/${block.height + 1}`}>${number(block.height + 1)} →</a>`}
      </nav></div>
    <div class="columns two">
      <${Card} title="Header" side=${block.sealed ? html`<${Badge} kind="good">sealed</${Badge}>` : html`<${Badge}>executed</${Badge}>`}>
        <${Facts} testid="block-header" rows=${[
          ["Block id", html`<${Name} of=${block.blockId} testid="block-id" />`],
          ["Parent", html`<${Name} of=${block.parent} href=${block.height > 0 ? `#/block/${id}/${block.height - 1}` : undefined} />`],
          ["Block time", html`<span class="num">${date(block.timeMs)}</span>`],
          ["Proposer", memberName(block, block.proposer)],
          ["Epoch", number(block.epoch)],
          epoch && ["Engine", html`<${Engine} ...${epoch} size=${epoch.members.length} />`],
          ["Tag", html`<span class="num" title="HotStuff's round, Raft's term, otherwise 0">${number(block.tag)}</span>`],
          ["Payload root", html`<${Name} of=${block.payloadRoot} />`],
        ]} />
      </${Card}>
      <${Card} title="Seal"><${Seal} block=${block} seal=${seal} /></${Card}>
    </div>
    <${Card} title="Transactions" side=${html`<span class="num">${decimal(block.txCount)}</span>`}>
      <${Table} head=${["#", "Transaction"]} rows=${txs.slice(0, LISTED).map((tx, index) => [html`<span class="num">${index}</span>`, html`<${Tx} id=${tx} whole />`])}
        empty="This block has no transactions." testid="block-transactions" />
      ${txs.length > LISTED && html`<p class="faint">The first ${LISTED} of ${number(txs.length)} are listed.</p>`}
    </${Card}>`;
  }}</${Asked}>`;
}

// How every group stands, its newest blocks, and its pace.

import { html, useEffect, useMemo, useState } from "../vendor/preact.js";
import { Chart } from "../lib/chart.js";
import { leaderTitle, viewName } from "../lib/engines.js";
import { memberName } from "../lib/epochs.js";
import { age, number, roughSpan, span, time } from "../lib/format.js";
import { clockOffset, live, network, stalledForMs, status } from "../lib/live.js";
import { lately, pace, series } from "../lib/rates.js";
import { useStore } from "../lib/store.js";
import { Asked, Badge, BlockRef, Card, Engine, Facts, Group, Heading, Table } from "../lib/ui.js";

/** The blocks of a group that are listed. */
const LISTED = 10;

/** The time, as often as something about it is drawn, while somebody sees the page. */
function useClock() {
  const [now, setNow] = useState(Date.now);
  useEffect(() => {
    const timer = setInterval(() => document.hidden || setNow(Date.now()), 1000);
    return () => clearInterval(timer);
  }, []);
  return now;
}

function GroupCard({ group, blocks }) {
  const stalledMs = stalledForMs(group.group);
  const { median, high, delay, highDelay } = pace(blocks);
  const behind = group.height - group.sealedHeight;
  return html`<${Card} title=${html`<${Group} id=${group.group} />`} side=${html`<${Engine} ...${group} size=${group.validators} />`} testid=${`group-${group.group}`}>
    <div class="big"><a href=${`#/block/${group.group}/${group.height}`} class="num" data-testid=${`height-${group.group}`}>${number(group.height)}</a>
      <span class="faint">${behind > 0 ? `sealed to ${number(group.sealedHeight)}` : "sealed"}${group.syncing ? ", catching up" : ""}</span>
      ${stalledMs > 0 && html`<${Badge} kind="bad" title="Transactions are waiting, or the block of an idle group is overdue." testid=${`stalled-${group.group}`}>no block for ${roughSpan(stalledMs)}</${Badge}>`}</div>
    <${Facts} rows=${[
      ["Interval", median === undefined && blocks.length > 0 && stalledMs === undefined ? html`<span class="faint">idle</span>` : html`<span class="num">${span(median)}</span> <span class="faint">median, ${span(high)} p95</span>`],
      ["Latency", html`<span class="num">${span(delay)}</span> <span class="faint">median${highDelay === undefined ? "" : `, ${span(highDelay)} p95`}</span>`],
      [leaderTitle(group.engine), group.leader === null ? "none" : html`${group.leaderName ?? memberName(group, group.leader)} <span class="faint">${viewName(group.engine).toLowerCase()} ${number(group.view)}</span>`],
      ["Epoch", html`<a class="num" href="#/membership">${number(group.epoch ?? 1)}</a>`],
      ["Validators", html`<span class="num">${group.connectedValidators} of ${group.validators}</span> <span class="faint">connected</span>`],
      ["Waiting", html`<span class="num">${number(group.mempool)}</span> <span class="faint">transactions</span>`],
      ...(group.oldestHeight > 0 ? [["History", html`<span class="faint">pruned below</span> <span class="num">${number(group.oldestHeight)}</span>`]] : []),
      ...(group.stateSync ? [["State sync", html`${group.stateSync.phase} <span class="faint">${number(group.stateSync.keys)} of ${number(group.stateSync.totalKeys)} keys</span>`]] : []),
    ]} />
  </${Card}>`;
}

function Blocks({ id, blocks, sealedHeight, now }) {
  const rows = blocks.slice(0, LISTED).map((block) => [
    html`<${BlockRef} group=${id} height=${block.height}>${number(block.height)}</${BlockRef}>`,
    html`<a class="mono" href=${`#/block/${id}/${block.height}`} title=${block.blockId}>${block.blockId.slice(0, 10)}…</a>`,
    html`<span class="num">${number(block.txCount)}</span>`,
    memberName(block, block.proposer),
    block.height <= sealedHeight ? html`<span class="good-text">sealed</span>` : html`<span class="faint">executed</span>`,
    html`<span class="num" title=${time(block.timeMs)}>${age(block.timeMs, now)}</span>`,
  ]);
  return html`<${Card} title=${html`<${Group} id=${id} />`} side=${html`<span class="faint">newest blocks</span>`}>
    <${Table} head=${["Height", "Block", "Txs", "Proposer", "State", "Age"]} rows=${rows} testid=${`blocks-${id}`}
      keys=${blocks.slice(0, LISTED).map(({ height }) => height)} empty="Waiting for the first block." />
  </${Card}>`;
}

function Plots({ seconds, ids, now }) {
  const plotted = useMemo(() => series(seconds, ids, now - clockOffset()), [now, ids.join()]);
  const lines = ids.map((id) => ({ token: `--g${id % 8}`, label: id === 0 ? "root" : `group ${id}` }));
  const idle = lines.map(({ token }) => ({ token, label: "idle gap", rings: true }));
  const longest = Math.max(0, ...plotted.intervals.slice(1, 1 + ids.length).flat().map((value) => value ?? 0));
  const total = plotted.transactions.slice(1).reduce((sum, line) => sum + lately(line), 0);
  return html`<div class="columns three">
    <${Card} title="Throughput" side=${html`<span class="num">${number(total)}</span> <span class="faint">transactions/s recently</span>`}>
      <${Chart} data=${plotted.transactions} series=${lines} show=${number} bars label="Transactions per second in each group, over two minutes" testid="plot-throughput" />
    </${Card}>
    <${Card} title="Block interval" side=${html`<span class="faint">time between blocks, log scale</span>`}>
      <${Chart} data=${plotted.intervals} series=${[...lines, ...idle]} show=${roughSpan} log
        label=${`Mean time between blocks of each group, over two minutes. Apart from idle gaps, it peaks at ${span(longest)}.`} testid="plot-interval" />
    </${Card}>
    <${Card} title="Latency" side=${html`<span class="faint" title="This includes any clock skew between the validators and this browser.">ms from proposal to finality, as seen here</span>`}>
      <${Chart} data=${plotted.delays} series=${lines} show=${number} label="Mean time from a block's proposal until this page saw it finalized, over two minutes" testid="plot-latency" />
    </${Card}>
  </div>`;
}

export function Overview() {
  const state = useStore(status);
  const { groups, seconds } = useStore(live);
  useStore(network);
  const now = useClock();
  return html`<${Heading} sub="Each group has its own chain. Blocks appear as this node executes them.">Overview</${Heading}>
    <${Asked} state=${state}>${(node) => {
      const ids = node.groups.map(({ group }) => group);
      return html`${!node.ready && html`<div class="failure" role="status"><strong>${node.reasons.join(", ") || "NOT READY"}</strong> transactions may not commit here now; <a href="#/consensus">Consensus</a> explains why.</div>`}
        <div class="cards">${node.groups.map((group) => html`<${GroupCard} key=${group.group} group=${group} blocks=${groups.get(group.group) ?? []} />`)}</div>
        <${Plots} seconds=${seconds} ids=${ids} now=${now} />
        <div class="columns many">${node.groups.map(({ group, sealedHeight }) => html`<${Blocks} key=${group} id=${group}
          blocks=${groups.get(group) ?? []} sealedHeight=${sealedHeight} now=${now - clockOffset()} />`)}</div>`;
    }}</${Asked}>`;
}

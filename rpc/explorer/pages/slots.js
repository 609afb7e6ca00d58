// Which shard owns each slot, the moves between shards, and the load by slot.

import { html, useMemo, useState } from "../vendor/preact.js";
import { call } from "../lib/api.js";
import { describeAction } from "../lib/changes.js";
import { number, plural, slotCount, slotRanges, time } from "../lib/format.js";
import { status } from "../lib/live.js";
import { usePoll, useStore } from "../lib/store.js";
import { Asked, Badge, Card, Choice, Group, Heading, KeyName, Table } from "../lib/ui.js";

const POLL_MS = 1000;
const LOAD_POLL_MS = 10_000;
const [COLUMNS, ROWS, LISTED] = [128, 32, 10];
const SLOTS = Array.from({ length: COLUMNS * ROWS }, (_, slot) => slot);
const LINES = SLOTS.slice(1, COLUMNS).map((at) => `M${at} 0v${ROWS}${at < ROWS ? `M0 ${at}h${COLUMNS}` : ""}`).join("");
const MEASURES = { load: "Accesses per minute", keys: "Keys", bytes: "Bytes" };
const LEVELS = [1, 2, 3, 4];
const KINDS = { active: "good", done: "good", cancelled: "plain", retired: "plain" };

const isMoving = ({ stage }) => stage !== "done" && stage !== "cancelled";
const expand = (ranges) => ranges.flatMap(({ first, last }) => SLOTS.slice(first, last + 1));
const group = (id) => html`<${Group} id=${id} />`;
const stageBadge = ({ stage, obstacle }) => html`<${Badge} kind=${obstacle ? "bad" : KINDS[stage] ?? "warn"}>${stage}</${Badge}>`;
const obstacleText = ({ obstacle }) => obstacle && html`<span class="prose bad-text">${obstacle}</span>`;

/** Draws one path for each layer, because an element for each slot would triple the size of the page. */
function Grid({ layers, label, describe, children, testid }) {
  const [pointed, setPointed] = useState(undefined);
  const paths = useMemo(() => layers.map(({ name, slots, size = 1 }) => {
    const inset = (1 - size) / 2;
    const cell = (slot) => `M${(slot % COLUMNS) + inset} ${Math.floor(slot / COLUMNS) + inset}h${size}v${size}h-${size}z`;
    return html`<path class=${name} d=${slots.map(cell).join("")} />`;
  }), [layers]);
  const point = ({ currentTarget, clientX, clientY }) => {
    const { x, y, width, height } = currentTarget.getBoundingClientRect();
    setPointed(SLOTS[Math.floor(((clientY - y) / height) * ROWS) * COLUMNS + Math.floor(((clientX - x) / width) * COLUMNS)]);
  };
  return html`<svg class="slots" viewBox=${`0 0 ${COLUMNS} ${ROWS}`} role="img" aria-label=${label} data-testid=${testid}
      onPointerMove=${point} onPointerLeave=${() => setPointed(undefined)}>${paths}<path class="lines" d=${LINES} /></svg>
    <p class="legend">${pointed === undefined ? children : `Slot ${pointed}: ${describe(pointed)}`}</p>`;
}

function SlotMap({ shards, moves, owners }) {
  const moving = moves.items.filter(isMoving).flatMap(({ slots }) => expand(slots));
  const layers = shards.map((one) => ({ name: `g${one.group % 8}`, slots: expand(one.slots) }));
  // A retired shard is only among the changes, and an active one only among the shards.
  const all = new Map(shards.map((one) => [one.group, { ...one, stage: "active" }]));
  for (const change of moves.shards) all.set(change.group, { slots: [], ...all.get(change.group), ...change });
  const rows = [...all.values()].map((one) => [group(one.group), stageBadge(one), number(slotCount(one.slots)), slotRanges(one.slots), obstacleText(one)]);
  return html`<${Card} title="Slot map" side=${html`<span class="faint">version ${number(moves.mapVersion)}</span>`}>
    <${Grid} testid="slot-map" layers=${[...layers, { name: "moving", slots: moving, size: 0.5 }]} label="The owner of each slot, as listed in the table below"
      describe=${(slot) => `group ${owners[slot]}`}>Each row has ${COLUMNS} slots. A dot marks a slot that is moving.</${Grid}>
    <${Table} testid="owners" head=${["Shard", "Stage", "Slots", "Ranges", "Obstacle"]} rows=${rows} />
  </${Card}>`;
}

function Moves({ moves: { items, rebalancer } }) {
  const rows = items.toSorted((one, other) => isMoving(other) - isMoving(one) || other.id - one.id).map((move) => [
    move.id, group(move.source), group(move.target),
    html`${number(slotCount(move.slots))} <span class="faint">(${slotRanges(move.slots, 2)})</span>`,
    html`${stageBadge(move)}${move.drainAtMs && html` <span class="faint">until ${time(move.drainAtMs)}</span>`}`,
    number(move.sentEntries), obstacleText(move),
  ]);
  return html`<${Card} title="Moves" side=${html`<span class="faint">${items.filter(isMoving).length} in flight</span>`}>
    <${Table} testid="moves" head=${["Move", "From", "To", "Slots", "Stage", "Entries sent", "Obstacle"]} rows=${rows} empty="No slot has moved yet." />
    ${rebalancer && html`<p class="legend whole">Approved: ${describeAction({ type: "setRebalancer", ...rebalancer }, [])}.</p>`}
  </${Card}>`;
}

let sample;

/** `shard_getLoad` is expensive, so shards are asked in turn, and a return to the page reuses a recent sample. */
function sampleLoad(groups) {
  const ask = async () => {
    const loads = new Map();
    try {
      for (const id of groups) loads.set(id, await call("shard_getLoad", { group: id }));
      return loads;
    } finally {
      sample.until = performance.now() + LOAD_POLL_MS;
    }
  };
  if (!(performance.now() < sample?.until)) {
    sample = { until: Infinity };
    sample.loads = ask();
  }
  return sample.loads;
}

function Load({ loads, owners }) {
  const [measure, setMeasure] = useState("load");
  // Every shard counts the accesses that it admitted. A slot's keys may be in two shards, or have moved since the sample.
  const value = (name, slot) => {
    const each = [...loads.values()].map((one) => one[name][slot]);
    if (name === "load") return each.reduce((sum, count) => sum + count, 0);
    return Math.max(0, ...each) || (loads.has(owners[slot]) ? 0 : undefined);
  };
  const values = SLOTS.map((slot) => value(measure, slot) ?? 0);
  const most = Math.max(...values);
  const layers = LEVELS.map((level) => ({ name: `heat h${level}`, slots: SLOTS.filter((slot) => Math.ceil((values[slot] / most) * LEVELS.length) === level) }));
  const top = SLOTS.filter((slot) => values[slot] > 0).sort((one, other) => values[other] - values[one]).slice(0, LISTED);
  const hot = new Map();
  for (const one of [...loads.values()].flatMap(({ hotKeys }) => hotKeys)) hot.set(one.key, { ...one, load: one.load + (hot.get(one.key)?.load ?? 0) });
  const hottest = [...hot.values()].sort((one, other) => other.load - one.load).slice(0, LISTED);
  const omitted = new Set(owners.filter((id) => !loads.has(id))).size;
  return html`<${Card} title="Load by slot" side=${html`<${Choice} label="Show" value=${measure} options=${Object.entries(MEASURES)} onChange=${setMeasure} testid="measure" />`}>
      <${Grid} testid="slot-load" layers=${layers} label=${`${MEASURES[measure]} by slot. The table below lists the top slots.`} describe=${(slot) => number(value(measure, slot))}>
        0 ${LEVELS.map((level) => html`<i class=${`heat h${level}`}></i>`)} ${number(most)}. Sampled every ${LOAD_POLL_MS / 1000} s.
        ${omitted > 0 && ` The sample omits ${plural(omitted, "shard")} that this node did not host.`}</${Grid}>
    </${Card}>
    <div class="columns two">
      <${Card} title="Top slots"><${Table} testid="top-slots" head=${["Slot", "Shard", ...Object.values(MEASURES)]} empty="None."
        rows=${top.map((slot) => [slot, group(owners[slot]), ...Object.keys(MEASURES).map((name) => number(value(name, slot)))])} /></${Card}>
      <${Card} title="Hottest keys"><${Table} testid="hot-keys" head=${["Key", "Slot", "Shard", MEASURES.load]} empty="No key was used recently."
        rows=${hottest.map(({ key, slot, load }) => [html`<${KeyName} hex=${key} />`, slot, group(owners[slot]), number(load)])} /></${Card}>
    </div>`;
}

function SampledLoad({ owners }) {
  const hosted = () => status.get().data.groups.map((one) => one.group).filter((id) => id > 0);
  const state = usePoll(() => sampleLoad(hosted()), () => Math.max(POLL_MS, sample.until - performance.now()), [0]);
  return html`<${Asked} state=${state}>${(loads) => html`<${Load} loads=${loads} owners=${owners} />`}</${Asked}>`;
}

export function Slots() {
  const { data: node } = useStore(status);
  const state = usePoll(async (signal) => {
    const [{ items: shards }, moves] = await Promise.all(["shard_list", "shard_listMoves"].map((method) => call(method, {}, { signal })));
    const owners = [];
    for (const one of shards) expand(one.slots).forEach((slot) => (owners[slot] = one.group));
    return { shards, moves, owners };
  }, POLL_MS, [0]);
  return html`<${Heading} sub="Each key hashes to one of 4,096 slots, and each slot belongs to one shard.">Slots</${Heading}>
    <${Asked} state=${state}>${(found) => html`<${SlotMap} ...${found} /><${Moves} ...${found} />${node && html`<${SampledLoad} ...${found} />`}`}</${Asked}>`;
}

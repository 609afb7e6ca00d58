// Who decides in a group, and who signed which of its newest blocks.

import { html, useEffect, useRef, useState } from "../vendor/preact.js";
import { call, calls } from "../lib/api.js";
import { tolerance } from "../lib/engines.js";
import { epochOf } from "../lib/epochs.js";
import { number } from "../lib/format.js";
import { breaks, live, network, status } from "../lib/live.js";
import { usePoll, useStore } from "../lib/store.js";
import { Asked, Badge, Card, Choice, Facts, Name, Table } from "../lib/ui.js";

/** The blocks of the grid. */
const BLOCKS = 60;
const LOOK_MS = 2000;
const [CELL, GAP, NAME, TOP] = [13, 2, 64, 22];
const WIDTH = BLOCKS * (CELL + GAP);
const rowAt = (row) => TOP + row * (CELL + GAP);

/** The signers of the newest sealed blocks by height; what is known of a group is not asked for again. */
function useSeals(group) {
  const kept = useRef({ group, seals: new Map() });
  return usePoll(async (signal) => {
    if (kept.current.group !== group || kept.current.breaks !== breaks.get()) kept.current = { group, breaks: breaks.get(), seals: new Map() };
    const { seals } = kept.current;
    const newest = status.get().data?.groups.find((one) => one.group === group)?.sealedHeight ?? 0;
    const heights = Array.from({ length: BLOCKS }, (_, back) => newest - back).filter((height) => height > 0).reverse();
    const missing = heights.filter((height) => !seals.has(height));
    const answers = await calls(missing.map((height) => ({ method: "chain_getSeal", params: { group, height } })), { signal });
    for (const answer of answers) {
      if (!(answer instanceof Error)) seals.set(answer.height, { signers: new Set(answer.signers), epoch: answer.epoch });
    }
    for (const height of seals.keys()) {
      if (height < newest - BLOCKS + 1) seals.delete(height);
    }
    return { heights: heights.filter((height) => seals.has(height)), seals: new Map(seals) };
  }, LOOK_MS, [group]);
}

/** The members of a seal's epoch. Indices differ between epochs, so validators are matched by key. */
const membersOf = (group, { epoch }) => epochOf(group, epoch)?.members ?? [];
const indexIn = (group, seal, key) => membersOf(group, seal).find((member) => member.key === key)?.index;

function Grid({ group, members, data, proposers, hasViews }) {
  const { heights, seals } = data;
  const everyone = [...members, ...heights.flatMap((at) => membersOf(group, seals.get(at)))];
  const validators = [...new Map(everyone.map((one) => [one.key, one])).values()];
  const place = useRef(null);
  // On narrow screens the newest blocks are what is seen first.
  useEffect(() => {
    if (place.current) place.current.scrollLeft = place.current.scrollWidth;
  }, [heights.length === 0]);
  if (heights.length === 0) return html`<p class="empty">No block of this group is sealed yet.</p>`;
  const height = rowAt(validators.length);
  // The newest block is at the right, however few there are.
  const left = (column) => WIDTH - (heights.length - column) * (CELL + GAP);
  return html`<div class="scroll grid" ref=${place} tabindex="0" role="region" aria-label="Seal signatures by block">
    <svg class="names" viewBox=${`0 0 ${NAME} ${height}`} aria-hidden="true">
      ${validators.map(({ key, name }, row) => html`<text key=${key} x="0" y=${rowAt(row) + CELL - 3}>${name.slice(0, 8)}</text>`)}</svg>
    <svg viewBox=${`0 0 ${WIDTH} ${height}`} role="img" data-testid="votes-grid"
      aria-label=${`Signatures of ${validators.length} validators on the seals of blocks ${heights[0]} to ${heights.at(-1)}`}>
      ${heights.length > 20 && html`<text class="axis" x=${left(0)} y="12">${number(heights[0])}</text>`}
      <text class="axis end" x=${WIDTH - GAP} y="12">${number(heights.at(-1))}</text>
      ${validators.map(({ key, name }, row) => html`<g key=${key}>
        ${heights.map((at, column) => {
          const index = indexIn(group, seals.get(at), key);
          if (index === undefined) return null;
          const signed = seals.get(at).signers.has(index);
          const [x, y] = [left(column), rowAt(row)];
          return html`<a key=${at} href=${`#/block/${group}/${at}`} tabindex="-1"><rect class=${signed ? "signed" : "absent"} x=${x} y=${y} width=${CELL} height=${CELL} rx="2">
            <title>${`${name} ${signed ? "signed" : "is not in the seal of"} block ${at}${proposers.get(at) === index ? ", which it proposed" : ""}`}</title></rect>
            ${proposers.get(at) === index && html`<circle class="proposed" cx=${x + CELL / 2} cy=${y + CELL / 2} r="2.4" />`}</a>`;
        })}</g>`)}
    </svg></div>
    <p class="legend"><i class="signed"></i> in the seal <i class="absent"></i> not in it <i class="dot"></i> proposed the block. ${hasViews
      ? "One signature seals a block, because every member of the view has stored it by then."
      : "A seal contains the first quorum of signatures to arrive, so a missing validator may have signed a moment later."} A gap means that it was not a member.</p>`;
}

function GroupValidators({ group }) {
  const { groups } = useStore(live);
  const members = usePoll((signal) => call("consensus_validators", { group }, { signal }), LOOK_MS, [group]);
  const seals = useSeals(group);
  const proposers = new Map((groups.get(group) ?? []).map(({ height, proposer }) => [height, proposer]));
  return html`<${Asked} state=${members}>${(set) => {
    const engine = epochOf(group, set.epoch)?.engine;
    const hasViews = set.faults === "crash-failover";
    const { what, detail } = tolerance(set.faults, set.validators.length);
    const counted = (key) => {
      const eligible = [...(seals.data?.seals.values() ?? [])].filter((seal) => indexIn(group, seal, key) !== undefined);
      const signed = eligible.filter((seal) => seal.signers.has(indexIn(group, seal, key))).length;
      return eligible.length === 0 ? "–" : `${Math.round((signed * 100) / eligible.length)}%`;
    };
    return html`<${Card} title="Votes by block" side=${html`<span class="faint">the newest ${BLOCKS} seals</span>`}>
      <${Asked} state=${seals}>${(found) => html`<${Grid} group=${group} members=${set.validators} data=${found} proposers=${proposers} hasViews=${hasViews} />`}</${Asked}></${Card}>
    <${Card} title="Members" side=${engine}>
      <${Facts} rows=${[["Epoch", number(set.epoch)], ["Quorum", html`<span class="num" data-testid="quorum">${hasViews ? "every member of the current view" : `${set.quorum} of ${set.validators.length}`}</span>`],
        ["Tolerates", html`${what}. <span class="faint">${detail}</span>`]]} />
      <${Table} head=${["Index", "Name", "Connected", "In seals", "Signing key", "Node id"]} testid="members"
        rows=${set.validators.map((one) => [html`<span class="num">${one.index}</span>`, html`<b>${one.name}</b>`,
          one.connected ? html`<${Badge} kind="good">yes</${Badge}>` : html`<${Badge} kind="bad">no</${Badge}>`,
          html`<span class="num">${counted(one.key)}</span>`, html`<${Name} of=${one.key} />`, html`<${Name} of=${one.nodeId} />`])} />
    </${Card}>`;
  }}</${Asked}>`;
}

/** Chooses one of the node's groups; the first that holds keys at first. */
export function usePickedGroup() {
  const { data } = useStore(status);
  const [picked, setPicked] = useState(undefined);
  const ids = data?.groups.map(({ group }) => group) ?? [];
  const group = ids.find((id) => id === picked) ?? ids.find((id) => id > 0) ?? ids[0];
  const choice = html`<${Choice} label="Group" value=${group} options=${ids.map((id) => [id, id === 0 ? "root" : `group ${id}`])}
    onChange=${(value) => setPicked(Number(value))} testid="pick-group" />`;
  return { group, choice };
}

export function Validators() {
  useStore(network);
  const { group, choice } = usePickedGroup();
  return html`<div class="heading row"><div><h1>Validators</h1><p>Each group's members, and the seals that they signed.</p></div>${choice}</div>
    ${group === undefined ? html`<p class="empty loading">Loading…</p>` : html`<${GroupValidators} key=${group} group=${group} />`}`;
}

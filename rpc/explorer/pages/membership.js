// The validators, the changes under way, and each group's epochs.

import { html, useState } from "../vendor/preact.js";
import { call, calls } from "../lib/api.js";
import { describeChange } from "../lib/changes.js";
import { loadMembership, newestEpochs } from "../lib/epochs.js";
import { listed, number } from "../lib/format.js";
import { breaks, network } from "../lib/live.js";
import { usePoll, useStore } from "../lib/store.js";
import { AccountName, Asked, Badge, BlockRef, Card, Engine, Facts, Group, Heading, Name, Table } from "../lib/ui.js";

/** @typedef {import("../lib/epochs.js").MembershipView} MembershipView */
/** @typedef {import("../../../clients/typescript/src/rpc-types.js").GroupMembership} GroupMembership */
/** @typedef {import("../../../clients/typescript/src/rpc-types.js").ConfigurationView} ConfigurationView */

const POLL_MS = 2000;
const EPOCHS_PER_PAGE = 8;
const STATE_KINDS = { active: "good", joining: "warn", leaving: "warn" };

/** @param {string} text */
const wrapped = (text) => html`<span class="prose">${text}</span>`;

/** @param {{ membership: MembershipView }} props */
function Roster({ membership }) {
  const rows = membership.validators.map(({ place, validator, state, groups, connected, supportedProtocol }) => [
    html`<span class="num">${place}</span>`,
    html`<b>${validator.name}</b>`,
    html`<${Badge} kind=${STATE_KINDS[state]}>${state}</${Badge}>`,
    groups.map((group) => (group === 0 ? "root" : group)).join(", ") || "none",
    html`<${Badge} kind=${connected ? "good" : "bad"}>${connected ? "yes" : "no"}</${Badge}>`,
    number(supportedProtocol),
    html`<${Name} of=${validator.key} />`,
  ]);
  return html`<${Card} title="Validators"><${Table} testid="roster" rows=${rows}
    head=${["Place", "Name", "State", "Groups", "Connected", "Newest protocol", "Signing key"]} /></${Card}>`;
}

/** @param {{ configuration: ConfigurationView, membership?: MembershipView }} props */
function Approvals({ configuration, membership }) {
  const { approvals, actionApprovals = [], newerActionApprovals = [], protocol7Approvals = [], parameters } = configuration;
  const { threshold } = membership?.authority ?? configuration.operators;
  const validators = membership?.validators.map(({ place, validator }) => ({ place, name: validator.name })) ?? [];
  const pending = [...approvals, ...actionApprovals, ...newerActionApprovals, ...protocol7Approvals];
  const rows = pending.map(({ change, hash, operators }) => [
    wrapped(describeChange(change, parameters, validators)),
    html`<span class="num">${operators.length} of ${threshold}</span>`,
    operators.map((account) => html`<div key=${account}><${AccountName} account=${account} /></div>`),
    html`<${Name} of=${hash} />`,
  ]);
  return html`<${Card} title="Pending approvals"><${Table} testid="approvals" rows=${rows} keys=${pending.map(({ hash }) => hash)}
    head=${["Change", "Approvals", "Approved by", "Hash"]} empty="No change is waiting for approvals." /></${Card}>`;
}

/**
 * @param {GroupMembership} group
 * @returns {string[]} What the group's change is waiting for.
 */
function waits({ epoch, starting, settled, awaited }) {
  const reasons = [];
  if (starting) reasons.push(`Epoch ${epoch} is waiting for its first block.`);
  if (awaited.length > 0) reasons.push(`The members change once ${listed(awaited)} ${awaited.length === 1 ? "has" : "have"} caught up.`);
  return reasons.length === 0 && !settled ? ["The next epoch is about to start."] : reasons;
}

/** @param {{ group: number, latest?: GroupMembership }} props */
function History({ group, latest }) {
  const [skipped, setSkipped] = useState(0);
  // A node without chain_getMembership runs only the first epoch.
  const remaining = newestEpochs(latest ?? { epoch: 1 }, skipped + EPOCHS_PER_PAGE + 1).slice(skipped);
  const numbers = remaining.slice(0, EPOCHS_PER_PAGE);
  const state = usePoll(async (signal) => {
    const answers = await calls(numbers.map((epoch) => ({ method: "chain_getEpoch", params: { group, epoch } })), { signal });
    // Earlier releases do not list the gaps in the numbers.
    const failure = answers.find((answer) => answer instanceof Error && answer.reason !== "NOT_FOUND");
    if (failure) throw failure;
    // The label is fixed here, so that rows that are shown during a reload stay consistent with each other.
    const stage = (epoch) => (!latest?.starting ? "current" : epoch === latest.epoch ? "starting" : "ending");
    return answers.filter((answer) => !(answer instanceof Error)).map((one) => ({ ...one, stage: stage(one.epoch) }));
  }, (epochs) => (epochs === undefined ? POLL_MS : 0), [group, numbers.join(), latest?.starting, useStore(breaks)]);
  const lastBlock = ({ stage, lastHeight, endUnconfirmed }) => (lastHeight === null
    ? html`<${Badge} kind=${stage === "current" ? "good" : "warn"}>${stage}</${Badge}>`
    : html`<${BlockRef} group=${group} height=${lastHeight}>${number(lastHeight)}</${BlockRef}>${endUnconfirmed && " (unconfirmed)"}`);
  const row = (one) => [html`<span class="num">${number(one.epoch)}</span>`, html`<${Engine} ...${one} size=${one.members.length} />`,
    wrapped(one.members.map(({ name }) => name).join(", ")), lastBlock(one)];
  return html`<${Card} title=${html`<${Group} id=${group} />`} side=${html`<span class="faint">protocol ${latest?.protocol ?? 1}</span>`}>
    <${Asked} state=${state}>${(epochs) => html`<${Table} testid=${`epochs-${group}`} rows=${epochs.map(row)}
      head=${["Epoch", "Engine", "Members", "Last block"]} />`}</${Asked}>
    <p class="steps">${skipped > 0 && html`<button type="button" onClick=${() => setSkipped(skipped - EPOCHS_PER_PAGE)}>← newer</button>`}
      ${remaining.length > EPOCHS_PER_PAGE && html`<button type="button" onClick=${() => setSkipped(skipped + EPOCHS_PER_PAGE)}>older →</button>`}</p>
  </${Card}>`;
}

/** @param {{ configuration: ConfigurationView, membership?: MembershipView }} props */
function Summary({ configuration, membership }) {
  const { accounts, threshold } = membership?.authority ?? configuration.operators;
  const approvers = configuration.operators.accounts.length > 0 ? "operators" : "validators";
  const waiting = (membership?.groups ?? []).flatMap((one) => waits(one).map((text) => [html`<${Group} id=${one.group} />`, wrapped(text)]));
  return html`<div class="columns two">
    <${Card} title="Configuration" side=${html`<span class="faint">version ${number(configuration.version)}</span>`}><${Facts} rows=${[
      ["Protocol version", html`<span class="num" data-testid="protocol">${membership?.protocol ?? 1}</span>`],
      ["Changes need", accounts.length === 0 ? "operators, and there are none" : `${threshold} of ${accounts.length} ${approvers}`],
      ["Signers", membership?.restrictedSigners ? "only allowed accounts" : "any account"],
    ]} /></${Card}>
    <${Card} title="Changes under way"><${Table} testid="waiting" head=${["Group", "Status"]} rows=${waiting}
      empty=${membership ? "None." : "This node's release does not support changes of validators or engines."} /></${Card}>
  </div>`;
}

export function Membership() {
  const known = useStore(network);
  const state = usePoll(async (signal) => {
    const [configuration, membership] = await Promise.all([call("chain_getConfiguration", {}, { signal }), loadMembership(signal)]);
    return { configuration, membership };
  }, POLL_MS, [0]);
  return html`<${Heading} sub="A group starts a new epoch when its members, engine or protocol version change. A recovery starts one too, and may skip numbers.">Membership</${Heading}>
    <${Asked} state=${state}>${({ configuration, membership }) => html`
      <${Summary} configuration=${configuration} membership=${membership} />
      <${Approvals} configuration=${configuration} membership=${membership} />
      ${membership && html`<${Roster} membership=${membership} />`}
      <div class="columns two">${(membership?.groups ?? known?.groups ?? []).map((one) =>
        html`<${History} key=${one.group} group=${one.group} latest=${membership && one} />`)}</div>`}</${Asked}>`;
}

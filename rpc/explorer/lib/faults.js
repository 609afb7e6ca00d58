// The faults that the page can stage on its node, and what theory expects of each. A kind is one row of the table.

import { tolerance } from "./engines.js";

/**
 * What of the node the others miss while a fault lasts:
 *   voice: nothing of what it says comes to them, or nothing worth hearing.
 *   pace: it takes part, late.
 * And what becomes of the node itself: `halts` (it learns of no block), `follows` or `either`.
 *
 * `fields` are numbers that the user may choose: { name, label, unit, value, min, max, step }. `stage` makes the parameters of
 * fault_set from them and from the ids of all other nodes.
 */
export const KINDS = [
  {
    id: "isolate",
    title: "Isolate this node",
    does: "Blocks all traffic between this node and the others.",
    misses: "voice",
    self: "halts",
    fields: [],
    stage: (_values, others) => ({ kind: "network", drop: others, direction: "both" }),
  },
  {
    id: "deaf",
    title: "Block incoming traffic",
    does: "This node receives no messages, but can still send.",
    misses: "voice",
    self: "halts",
    fields: [],
    stage: (_values, others) => ({ kind: "network", drop: others, direction: "in" }),
  },
  {
    id: "mute",
    title: "Block outgoing traffic",
    does: "This node's messages are dropped, but it still receives.",
    misses: "voice",
    self: "either",
    why: "it receives blocks and votes, and may keep up until it has to request missing data",
    fields: [],
    stage: (_values, others) => ({ kind: "network", drop: others, direction: "out" }),
  },
  {
    id: "disk",
    title: "Slow its disk",
    does: "Each fsync takes longer, which delays votes because they must be durable before they are sent.",
    misses: "pace",
    self: "follows",
    fields: [{ name: "delayMs", label: "Delay", unit: "ms", value: 200, min: 1, max: 5000, step: 10 }],
    stage: ({ delayMs }) => ({ kind: "disk", delayMs }),
  },
  {
    id: "clock",
    title: "Skew its clock",
    does: "Its wall clock is wrong. It rejects blocks whose time appears too far ahead, and proposes the median of all clocks.",
    misses: "pace",
    self: "either",
    why: "it votes late or not at all, and learns what the others decide",
    fields: [{ name: "offsetMs", label: "Ahead by (behind if negative)", unit: "ms", value: -5000, min: -600000, max: 600000, step: 100 }],
    stage: ({ offsetMs }) => ({ kind: "clock", offsetMs }),
  },
  {
    id: "line",
    title: "Degrade its links",
    does: "Its outgoing messages are delayed, and some are lost. Incoming messages are unaffected.",
    misses: "pace",
    self: "either",
    why: "its retried requests eventually succeed",
    fields: [
      { name: "delayMs", label: "Delay", unit: "ms", value: 200, min: 1, max: 10000, step: 10 },
      { name: "lossPercent", label: "Lost", unit: "%", value: 10, min: 0, max: 90, step: 1 },
    ],
    stage: ({ delayMs, lossPercent }) => ({ kind: "line", line: { delayMs, lossPercent } }),
  },
];

export const kindOf = (id) => KINDS.find((kind) => kind.id === id);

/** Whether a group that decides by quorum goes on, why, and whether this node decides alone. */
function byQuorum(kind, { quorum, validators }, me) {
  const isMember = validators.some(({ nodeId }) => nodeId === me);
  const others = validators.filter(({ nodeId, runs }) => runs && nodeId !== me).length;
  const without = others >= quorum;
  const all = others + (isMember ? 1 : 0) >= quorum;
  const size = `${others} of ${validators.length} members remain without this node, and the quorum is ${quorum}`;
  const alone = !isMember ? `this node is not a member; ${others} of ${validators.length} members are running, and the quorum is ${quorum}` : size;
  // A group of this node alone goes on whatever happens to its links.
  const single = isMember && validators.length === 1;
  const goesOn = without || (single && all) ? true : kind.misses === "pace" ? (all ? undefined : false) : false;
  return { goesOn, size: single ? "this node is the only member" : alone, single };
}

/** The same under primary-backup, where a block needs every member of the view, and only the root group can change the view. */
function byFailover(kind, { validators, viewMembers }, me, root) {
  const view = validators.filter(({ index }) => viewMembers?.includes(index) ?? true);
  const others = view.filter(({ nodeId }) => nodeId !== me);
  if (others.length === 0) return { goesOn: true, size: "this node is the only member of the view", single: true };
  if (!others.some(({ runs }) => runs)) return { goesOn: kind.misses === "pace" && others.length < view.length ? undefined : false, size: "no other member of the view is running" };
  if (others.length === view.length) return { goesOn: true, size: "this node is not in the view" };
  if (kind.misses === "pace") return { goesOn: undefined, size: "every block waits for this node, unless the root group removes it from the view" };
  const rootGoesOn = root && byQuorum(kind, root, me);
  if (!rootGoesOn?.goesOn || rootGoesOn.single) return { goesOn: false, size: "every block waits for this node, and the root group has no quorum to remove it from the view" };
  if (kind.id === "deaf") return { goesOn: undefined, size: "this node can still send, so the other members may not suspect it, and it may report them first" };
  return { goesOn: true, size: "another member reports this node, and the root group names a view without it" };
}

/**
 * What theory expects in a group, whose members are `set`, one of `sets` (see `committees`), while the fault is staged on node `me`:
 * { group, goesOn: true | false | undefined, self, size, fork }.
 */
export function theory(kind, set, me, sets) {
  const { group, validators, faults } = set;
  const { goesOn, size, single } = faults === "crash-failover" ? byFailover(kind, set, me, sets.find((one) => one.group === 0)) : byQuorum(kind, set, me);
  const self = kind.self === "halts" && single ? "follows" : kind.self;
  return { group, goesOn, self, size, fork: `No, unless members are Byzantine: network, disk and clock faults alone never cause a fork. The group tolerates ${tolerance(faults, validators.length).what}.` };
}

export const GOES_ON = { true: "continues", false: "halts", undefined: "may be slow, or halt" };
export const SELF = { halts: "stops until it is healed", follows: "continues", either: "may keep up or stop" };

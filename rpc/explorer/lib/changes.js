// Configuration changes in words. The results are plain strings, because validator names come from users.

import { memberName } from "./epochs.js";
import { listed, number, plural, readable, short, slotCount } from "./format.js";

/** @typedef {import("../../../clients/typescript/src/rpc-types.js").Action} Action */
/** @typedef {import("../../../clients/typescript/src/rpc-types.js").ChangeView} ChangeView */
/** @typedef {{ place: number, name: string }[]} Validators */

/** @type {(group: number) => string} */
export const groupName = (group) => (group === 0 ? "the root group" : `group ${group}`);

const keysUnder = (prefix) => (prefix === "0x" ? "all keys" : `the keys under “${readable(prefix)}”`);

const moved = (ranges) => `${plural(slotCount(ranges), "slot")} to ${listed([...new Set(ranges.map(({ to }) => groupName(to)))])}`;

/**
 * @param {Action} action
 * @param {Validators} validators The validators at the time of the action.
 * @returns {string}
 */
export function describeAction(action, validators) {
  const nameAt = (place) => validators.find((one) => one.place === place)?.name ?? `#${place}`;
  const identity = ({ name, key }) => `${name} (key ${short(key)})`;
  switch (action.type) {
    case "upgrade":
      return `Upgrade to protocol version ${action.protocol}`;
    case "addValidator":
      return `Add validator ${identity(action.validator)} to ${listed([0, ...action.shards].map(groupName))}`;
    case "removeValidator":
      return `Remove validator ${nameAt(action.place)}${/^0x0+$/.test(action.evidence) ? "" : `, citing evidence ${short(action.evidence)}`}`;
    case "replaceValidator":
      return `Replace validator ${nameAt(action.place)} with ${identity(action.validator)}`;
    case "setMembers":
      return `Set the members of ${groupName(action.group)} to ${listed(action.places.map(nameAt))}`;
    case "setEngine":
      return `Switch ${groupName(action.group)} to ${action.engine}`;
    case "recover":
    case "startGeneration": {
      const { group, epoch, engine, height, members } = action.recovery;
      const names = listed(members.map(({ validator }) => validator.name));
      return `Recover ${groupName(group)} from block ${number(height)}: epoch ${epoch} runs ${engine} with ${names}`;
    }
    case "restrictSigners":
      return action.restricted ? "Accept transactions only from allowed accounts" : "Accept transactions from any account";
    case "allowSigners":
      return `${action.allowed ? "Add" : "Remove"} ${listed(action.accounts)} ${action.allowed ? "to" : "from"} the allowed signers`;
    case "setQuota":
      return action.perMinute === 0
        ? `Remove the quota of ${action.account}`
        : `Limit ${action.account} to ${plural(action.perMinute, "transaction")} per shard and minute`;
    case "setOpenBudget":
      return action.bytesPerMinute === 0
        ? "Remove the budget of unlisted signers"
        : `Limit unlisted signers to ${plural(action.bytesPerMinute, "byte")} per shard and minute`;
    case "repairChannels":
      return `Repair the channels between shards ${action.group} and ${action.other}`;
    case "allowFollower":
      return `${action.allowed ? "Admit" : "Remove"} follower ${short(action.node)}`;
    case "enrol":
      return `Request a vote in ${groupName(action.group)} after epoch ${action.epoch}`;
    case "suspect":
      // The suspects are indices into the shard's committee, not places.
      return `Report ${listed(action.suspects.map((index) => memberName(action, index)))} as failed in view ${action.view} of ${groupName(action.group)}`;
    case "moveSlots":
      return `Move ${moved(action.ranges)}`;
    case "cancelMove":
      return `Cancel move ${action.id}`;
    case "addShard":
      return `Add ${groupName(action.group)}, which runs ${action.engine} with ${listed(action.places.map(nameAt))}`;
    case "drainShard":
      return `Retire ${groupName(action.group)}${action.ranges.length === 0 ? "" : ` after moving ${moved(action.ranges)}`}`;
    case "setRebalancer":
      return action.maxSlots === 0
        ? "Revoke the permission to rebalance"
        : `Let ${action.account} move up to ${plural(action.maxSlots, "slot")} every ${number(action.intervalSeconds)} s`;
    case "rebalance":
      return `Move ${moved(action.ranges)}, if the slot map is at version ${action.mapVersion}`;
    case "allowWriter":
      return action.allowed
        ? `Let ${action.account} write ${keysUnder(action.prefix)}`
        : `Revoke the grant of ${action.account} on ${keysUnder(action.prefix)}`;
    case "openPrefix":
      return `Remove the write rule for ${keysUnder(action.prefix)}`;
    case "setSpares":
      if (!action.limited) return `Let ${groupName(action.group)} recruit any validator as a spare`;
      return `Let ${groupName(action.group)} recruit ${action.places.length === 0 ? "no spares" : `only ${listed(action.places.map(nameAt))}`}`;
    default:
      return JSON.stringify(action);
  }
}

/**
 * @param {ChangeView} change
 * @param {Record<string, number>} current The parameters in force. Only the differences are named.
 * @param {Validators} validators
 * @returns {string}
 */
export function describeChange({ action, operators, parameters }, current, validators) {
  if (action) return describeAction(action, validators);
  if (operators) {
    const { accounts, threshold } = operators;
    return accounts.length === 0 ? "Remove all operators" : `Set the operators to ${listed(accounts)}, with a threshold of ${threshold}`;
  }
  const changed = Object.entries(parameters).filter(([name, value]) => value !== current[name]);
  return changed.length === 0 ? "Keep the parameters" : `Set ${listed(changed.map(([name, value]) => `${name} to ${number(value)}`))}`;
}

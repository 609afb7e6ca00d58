// Keys, changes, events and outcomes as `Witan` returns them, decoded from a node's JSON.

import { type Bytes, fromHex, utf8 } from "./bytes.js";
import type { CallResult } from "./call-results.js";
import type { Answer } from "./client.js";
import { resultOf } from "./contracts.js";
import { entryOf } from "./requests.js";
import type { ScanItem } from "./rpc-types.js";
import type { Subscriptions } from "./subscription.js";
import type { Entry } from "./wire.js";

/** A key and its state. An absent key has no `type`, and the version 0. */
export interface KeyEntry {
  /** The key as text. Bytes that are not UTF-8 appear as U+FFFD, so pass `keyBytes` on if keys may be binary. */
  key: string;
  /** The exact key. */
  keyBytes: Uint8Array;
  /** The type of the value, or `undefined` if the key is absent. */
  type: "bytes" | "list" | "counter" | "balance" | undefined;
  /** The bytes that were put, or `undefined` if the key is absent or has another type. */
  value: Uint8Array | undefined;
  /** `value` as text, or `undefined` if there is none or it is not UTF-8. */
  text: string | undefined;
  /** The value of a counter or balance. */
  integer: bigint | undefined;
  /** The items of a list. */
  items: Uint8Array[] | undefined;
  /** Changes with every write. A `version` check compares it. */
  version: bigint;
  /** The block time from which a key with a TTL is absent, in Unix milliseconds. */
  expiresAtMs: number | undefined;
  /** Whether `version` and `expiresAtMs` are unconfirmed, and unfit for a check. Only outcomes and consistent scans set it. */
  provisional: boolean;
  /** Whether no quorum confirms the node's chain, so that a plain read may be stale, or lost in a recovery. */
  outOfTouch: boolean;
}

/** A key after a block that changed it. A deleted key has no `type`. */
export interface KeyChange extends KeyEntry {
  /** The shard of the block. */
  group: number;
  /** The height of the block. */
  height: number;
  /** Whether the key is gone because its TTL ended. */
  expired: boolean;
  /** The key before the block, even if it had expired. Only a watch with `previous` has it. */
  previous: KeyEntry | undefined;
}

/** An event that a contract emitted. */
export interface ContractEvent {
  /** The contract's address. */
  contract: string;
  /** Its number among the contract's events, from 0. Events that different shards decided can arrive out of order. */
  sequence: number;
  /** The bytes that the contract emitted. */
  data: Uint8Array;
  /** `data` as text, or `undefined` if it is not UTF-8. */
  text: string | undefined;
  /** The transaction that emitted it. */
  txId: string;
  /** The account that signed that transaction. */
  signer: string;
  /** The shard that decided the transaction. */
  group: number;
  /** The height of the deciding block. */
  height: number;
}

/** The result of `tx_get`, with its reads and contract results decoded. */
export interface TransactionOutcome extends Omit<Answer<"tx_get">, "proof"> {
  /** One entry for each `get` op and each contract op, in order. */
  reads: KeyEntry[];
  /** One result for each deploy, upgrade and call, in order. */
  calls: CallResult[];
}

export function keyEntry(keyBytes: Bytes, entry: Entry | null, flags: Partial<Pick<KeyEntry, "provisional" | "outOfTouch">> = {}): KeyEntry {
  const stored = entry?.value;
  const value = stored?.type === "bytes" || stored?.type === "record" ? stored.value : undefined;
  return {
    key: new TextDecoder("utf-8", { ignoreBOM: true }).decode(keyBytes),
    keyBytes,
    // Only reserved keys hold records.
    type: stored?.type === "record" ? "bytes" : stored?.type,
    value,
    text: value && utf8(value),
    integer: typeof stored?.value === "bigint" ? stored.value : undefined,
    items: stored?.type === "list" ? stored.value : undefined,
    version: entry?.version ?? 0n,
    expiresAtMs: entry?.expiresAtMs === undefined ? undefined : Number(entry.expiresAtMs),
    provisional: flags.provisional === true,
    outOfTouch: flags.outOfTouch === true,
  };
}

export function fromItem(item: Omit<ScanItem, "provisional"> & { provisional?: boolean | null }, outOfTouch = false): KeyEntry {
  const { provisional, ...rest } = item;
  return keyEntry(fromHex(item.key, "key"), item.type === null ? null : entryOf(rest), { provisional: provisional === true, outOfTouch });
}

export function changeOf(news: Subscriptions["state_subscribe"]["news"]): KeyChange {
  const { key, value, valueType, version, expiresAtMs = null, group, height, expired, previous } = news;
  const entry = fromItem({ key, value, type: valueType as ScanItem["type"], version, expiresAtMs });
  return { ...entry, group, height, expired: expired === true, previous: previous ? fromItem(previous) : undefined };
}

export function eventOf({ contract, sequence, data, txId, signer, group, height }: Subscriptions["contract_subscribeEvents"]["news"]): ContractEvent {
  const bytes = fromHex(data, "data");
  return { contract, sequence, data: bytes, text: utf8(bytes), txId, signer, group, height };
}

export function outcomeOf(status: Answer<"tx_get">): TransactionOutcome {
  return { ...status, reads: (status.result?.reads ?? []).map((read) => fromItem(read)), calls: (status.result?.calls ?? []).map(resultOf) };
}

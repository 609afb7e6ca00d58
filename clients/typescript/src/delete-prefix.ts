// Deletion of a prefix, as a loop of scans and ordinary deletes.

import { copied, fromHex, textBytes, toHex } from "./bytes.js";
import type { Nodes, Request } from "./cluster.js";
import { TransportError } from "./errors.js";
import { rejectUnknownFields } from "./fields.js";
import type { CheckInput, OpInput, Text } from "./transaction.js";
import { MAX_OPS } from "./wire.js";
import { WRITER_OPTIONS, Writer, type WriterOptions } from "./writer.js";

export interface DeletePrefixOptions extends WriterOptions {
  /** At least one byte. */
  prefix: Text;
  /** Checks for every transaction, such as a lease's guard. */
  checks?: CheckInput[];
  /** Gets the number of keys deleted so far, after each transaction. */
  onProgress?: (deleted: number) => void;
}

const OPTIONS: (keyof DeletePrefixOptions)[] = [...WRITER_OPTIONS, "prefix", "checks", "onProgress"];
const MAX_PAGE = 1000;

/**
 * Deletes the keys with a prefix, and resolves to their number. It is not atomic: each transaction deletes at most 128 keys.
 * Keys that are created meanwhile, or that a lagging node does not list yet, may remain. Call it again to resume after an error.
 */
export async function deletePrefix(nodes: Nodes, options: DeletePrefixOptions): Promise<number> {
  rejectUnknownFields(options, OPTIONS, "deletePrefix options");
  const { prefix, checks = [], onProgress, ...ofWriter } = options;
  const [writer, guards] = [Writer.of(nodes, ofWriter), copied(checks)];
  return deleteAll(prefix, (request) => writer.ask(request), (ops) => writer.send(guards, ops, "applied"), onProgress);
}

export async function deleteAll(
  given: Text,
  ask: <T>(request: Request<T>) => Promise<T>,
  commit: (ops: OpInput[]) => Promise<unknown>,
  onProgress?: (deleted: number) => void,
): Promise<number> {
  const prefix = toHex(textBytes(given));
  if (prefix === "0x") throw new RangeError("prefix: expected at least one byte");
  for (let from = {}, deleted = 0; ; ) {
    const { items, nextCursor } = await ask((client, call) => client.call("state_scan", { prefix, limit: MAX_PAGE, ...from }, call));
    // A node must not obtain a signature for the deletion of other keys.
    if (items.some(({ key }) => !key.startsWith(prefix))) throw new TransportError("the node listed a key outside the prefix");
    // An account's prefix includes its balance, which only transfers change.
    const deletable = items.filter(({ type }) => type !== "balance");
    for (let start = 0; start < deletable.length; start += MAX_OPS) {
      const batch = deletable.slice(start, start + MAX_OPS);
      await commit(batch.map(({ key }) => ({ op: "delete", key: fromHex(key) })));
      deleted += batch.length;
      onProgress?.(deleted);
    }
    if (nextCursor === null) return deleted;
    from = { cursor: nextCursor };
  }
}

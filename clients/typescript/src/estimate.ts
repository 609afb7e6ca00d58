// Fills in the fuel and the withdrawals that contract ops leave unset, from a node's dry run.

import { copied, isBytes, shown, toHex } from "./bytes.js";
import { type Answer, CLIENT_OPTIONS, type ClientOptions } from "./client.js";
import { Cluster, type Nodes, type Request, type RunOptions } from "./cluster.js";
import { declaredFuel, isContractOp } from "./contract-ops.js";
import { TransportError } from "./errors.js";
import { rejectUnknownFields } from "./fields.js";
import type { TransactionOp } from "./rpc-types.js";
import { type OpInput, type TransactionInput, transaction } from "./transaction.js";
import { MAX_FUEL, type Op, type Transaction } from "./wire.js";

type Estimate = Answer<"contract_estimate">["items"][number];

/** The wait for each further node's estimate. It counts against the transaction's lifetime. */
const FURTHER_NODE_TIMEOUT_MS = 2_000;

/**
 * Like `transaction`, but a node estimates the `fuel` and `withdraw` that contract ops leave unset. A predicted failure is
 * not an error, because the node's state may be stale.
 */
export async function estimatedTransaction(nodes: Nodes, input: TransactionInput, options: ClientOptions = {}): Promise<Transaction> {
  rejectUnknownFields(options, CLIENT_OPTIONS, "client options");
  const own = copied(input);
  return transaction({ ...own, ops: await estimateOps(own, Cluster.of(nodes, options)) });
}

const lacksFuel = (op: OpInput) => isContractOp(op) && op.fuel === undefined;
const lacksWithdrawal = (op: OpInput) => op.op === "call" && op.withdraw === undefined;
const isMeasured = ({ fuelUsed }: Estimate) => typeof fuelUsed === "number";
const isFuel = (fuel: number) => Number.isSafeInteger(fuel) && fuel >= 0;

/** Returns the completed ops. Makes requests only if something is unset, and only for a well-formed transaction. */
export async function estimateOps(input: TransactionInput, cluster: Cluster, options: RunOptions = {}): Promise<OpInput[]> {
  const { ops } = input;
  if (!ops.some((op) => lacksFuel(op) || lacksWithdrawal(op))) return ops;
  const draft = transaction({ ...input, ops: ops.map((op) => (lacksFuel(op) ? { ...op, fuel: 0 } : op)) });
  // Plain ops are sent too, because a contract may inspect its neighbours.
  const unsigned = { chain: toHex(draft.chain), signer: draft.signer, salt: "0", expiresAtMs: Number(draft.expiresAtMs), ops: draft.ops.map(opJson) };
  const ask: Request<{ client: unknown; view: Answer<"contract_estimate"> }> = async (client, call) => ({
    client,
    view: await client.call("contract_estimate", { unsigned }, call),
  });
  const first = await cluster.run(ask, options);
  let items = ops.flatMap((op, index) => (isContractOp(op) ? [estimateOf(first.view.items, index)] : []));
  const timeoutMs = Math.min(options.timeoutMs ?? Infinity, FURTHER_NODE_TIMEOUT_MS);
  // A node measures only the contracts that it hosts.
  for (const client of cluster.clients.filter((other) => other !== first.client)) {
    if (isComplete(items)) break;
    try {
      items = merge(items, (await cluster.attempt(client, ask, { ...options, timeoutMs })).view.items);
    } catch {
      options.signal?.throwIfAborted();
    }
  }
  const unfuelled = ops.flatMap((op, index) => (lacksFuel(op) ? [estimateOf(items, index)] : []));
  const fuel = allocate(unfuelled, MAX_FUEL - Number(declaredFuel(draft.ops)));
  return ops.map((op, index) => ({
    ...op,
    ...(lacksFuel(op) && { fuel: fuel.get(index) ?? 0 }),
    ...(lacksWithdrawal(op) && { withdraw: estimateOf(items, index).withdraw ?? 0 }),
  }));
}

function estimateOf(items: Estimate[], index: number): Estimate {
  const item = Array.isArray(items) ? items.find((one) => one?.op === index) : undefined;
  if (item === undefined || !isFuel(item.fuel) || !isFuel(item.fuelUsed ?? 0) || !/^[0-9]+$/.test(item.withdraw ?? "0")) {
    throw new TransportError(`contract_estimate returned no valid estimate for op ${index}: ${shown(items)}`);
  }
  return item;
}

/** Whether every op is measured, up to the first predicted failure. */
function isComplete(items: Estimate[]): boolean {
  const unmeasured = items.find((item) => !isMeasured(item));
  return unmeasured === undefined || Boolean(unmeasured.failedCall);
}

function merge(items: Estimate[], others: Estimate[]): Estimate[] {
  return items.map((item) => {
    const other = estimateOf(others, item.op);
    return !isMeasured(item) && (isMeasured(other) || other.failedCall) ? other : item;
  });
}

/** The fuel by op index, at most `left` in all. Measured fuel comes first, and the margins shrink in proportion to fit. */
function allocate(estimates: Estimate[], left: number): Map<number, number> {
  const shares = estimates.map(({ op, fuel, fuelUsed }) => {
    const used = Math.min(fuelUsed ?? 0, left);
    left -= used;
    return { op, used, margin: Math.max(Math.min(fuel, MAX_FUEL) - used, 0) };
  });
  const wanted = shares.reduce((sum, { margin }) => sum + margin, 0);
  return new Map(shares.map(({ op, used, margin }) => [op, used + (wanted > left ? Math.floor((margin * left) / wanted) : margin)]));
}

/** The JSON form of any op but an approval or a forced write, which never share a transaction with a contract op. */
function opJson(op: Op): TransactionOp {
  const json = (name: string, value: unknown) =>
    isBytes(value) ? toHex(value) : name === "fuel" || name === "ttlMs" ? Number(value) : String(value);
  // Only an admin is null in JSON; other absent fields are omitted.
  const fields = Object.entries(op).filter(([name, value]) => value !== null || name === "admin");
  return Object.fromEntries(fields.map(([name, value]) => [name, value === null ? null : json(name, value)])) as TransactionOp;
}

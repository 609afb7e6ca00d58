// Fills in the fuel and the withdrawals that contract ops leave unset, from a node's dry run.

import { isBytes, shown, toHex } from "./bytes.js";
import { type Answer, CLIENT_OPTIONS, type ClientOptions, type Params } from "./client.js";
import { declaredFuel, isContractOp } from "./contract-ops.js";
import { TransportError } from "./errors.js";
import { rejectUnknownFields } from "./fields.js";
import { type Nodes, clientsOf, fromAnyNode } from "./requests.js";
import type { TransactionOp } from "./rpc-types.js";
import { type OpInput, type TransactionInput, transaction } from "./transaction.js";
import { MAX_FUEL, type Op, type Transaction } from "./wire.js";

type Estimate = Answer<"contract_estimate">["items"][number];
type Ask = (params: Params<"contract_estimate">) => Promise<Answer<"contract_estimate">>;

/**
 * Like `transaction`, but a node estimates the `fuel` and `withdraw` that contract ops leave unset. A predicted failure is
 * not an error, because the node's state may be stale.
 */
export async function estimatedTransaction(nodes: Nodes, input: TransactionInput, options: ClientOptions = {}): Promise<Transaction> {
  rejectUnknownFields(options, CLIENT_OPTIONS, "client options");
  const clients = clientsOf(nodes, options);
  const ops = await estimateOps(input, (params) => fromAnyNode(clients, (client) => client.call("contract_estimate", params)));
  return transaction({ ...input, ops });
}

const lacksFuel = (op: OpInput) => isContractOp(op) && op.fuel === undefined;
const lacksWithdrawal = (op: OpInput) => op.op === "call" && op.withdraw === undefined;

/** Returns the completed ops. Calls `ask` only if something is unset, and only for a well-formed transaction. */
export async function estimateOps(input: TransactionInput, ask: Ask): Promise<OpInput[]> {
  const { ops } = input;
  if (!ops.some((op) => lacksFuel(op) || lacksWithdrawal(op))) return ops;
  const draft = transaction({ ...input, ops: ops.map((op) => (lacksFuel(op) ? { ...op, fuel: 0 } : op)) });
  // Plain ops are sent too, because a contract may inspect its neighbours.
  const unsigned = { chain: toHex(draft.chain), signer: draft.signer, salt: "0", expiresAtMs: Number(draft.expiresAtMs), ops: draft.ops.map(opJson) };
  const { items } = await ask({ unsigned });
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
  if (item === undefined || !Number.isSafeInteger(item.fuel) || item.fuel < 0 || !/^[0-9]+$/.test(item.withdraw ?? "0")) {
    throw new TransportError(`contract_estimate returned no valid estimate for op ${index}: ${shown(items)}`);
  }
  return item;
}

/** The fuel by op index, at most `left` in all. Measured ops come first, because the estimates of the others are only shares. */
function allocate(estimates: Estimate[], left: number): Map<number, number> {
  const isMeasured = ({ fuelUsed }: Estimate) => typeof fuelUsed === "number";
  const ordered = [...estimates.filter(isMeasured), ...estimates.filter((estimate) => !isMeasured(estimate))];
  const allocated = new Map<number, number>();
  for (const [position, estimate] of ordered.entries()) {
    const fuel = Math.min(estimate.fuel, isMeasured(estimate) ? left : Math.floor(left / (ordered.length - position)));
    allocated.set(estimate.op, fuel);
    left -= fuel;
  }
  return allocated;
}

/** The JSON form of any op but an approval, which never shares a transaction. */
function opJson(op: Op): TransactionOp {
  const json = (name: string, value: unknown) =>
    isBytes(value) ? toHex(value) : name === "fuel" || name === "ttlMs" ? Number(value) : String(value);
  // Only an admin is null in JSON; other absent fields are omitted.
  const fields = Object.entries(op).filter(([name, value]) => value !== null || name === "admin");
  return Object.fromEntries(fields.map(([name, value]) => [name, value === null ? null : json(name, value)])) as TransactionOp;
}

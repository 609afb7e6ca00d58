// Deploying, upgrading, calling and querying contracts. These functions trust the node's results; `verifyCalls` proves them.

import { publicKeyOf } from "./account.js";
import { type Bytes, fromHex, textBytes, toHex } from "./bytes.js";
import type { CallResult } from "./call-results.js";
import { type Answer, CLIENT_OPTIONS, type ClientOptions, type Params } from "./client.js";
import { Cluster, type Nodes } from "./cluster.js";
import type { CallInput, ContractOpInput, DeployInput, UpgradeInput } from "./contract-ops.js";
import { TransportError, WitanError } from "./errors.js";
import { rejectUnknownFields } from "./fields.js";
import { type CallView, ERROR_CODES, type FailedCall } from "./rpc-types.js";
import { accountOf } from "./signer.js";
import { type CheckInput, type CommitProtocol, type OpInput, type Text, type Whole, commitChecks } from "./transaction.js";
import { randomSalt } from "./whole.js";
import { UpdateFailedError } from "./write-errors.js";
import { WRITER_OPTIONS, Writer, type WriterOptions } from "./writer.js";

export interface CommitOptions extends WriterOptions {
  checks?: CheckInput[];
  /** Default: `two-phase`. */
  commit?: CommitProtocol;
  /** The stage to wait for. Default: `applied`. */
  wait?: "committed" | "sealed" | "applied";
}

export interface DeployContractOptions extends CommitOptions, Omit<DeployInput, "op" | "salt"> {
  /** Determines the contract's address, together with the signer. Default: random. */
  salt?: Whole;
}

export interface UpgradeContractOptions extends CommitOptions, Omit<UpgradeInput, "op" | "admin"> {
  /** The admin from now on. `null` makes the code final. Default: the signer, who is the current admin. */
  admin?: string | null;
}

export interface CallContractOptions extends CommitOptions, Omit<CallInput, "op"> {}

export interface QueryContractOptions extends ClientOptions, Pick<Params<"contract_query">, "contract" | "method" | "at"> {
  /** Default: empty. */
  input?: Text;
  /** The address that the contract sees as the signer. It is not authenticated. */
  signer?: string;
}

/** A committed transaction. */
export interface Committed {
  outcome: Answer<"tx_submit">;
  /** One result for each deploy, upgrade and call, in order. */
  calls: CallResult[];
}

/** A committed deploy, upgrade or call. */
export interface Called extends CallResult {
  outcome: Answer<"tx_submit">;
}

/** A query's output, and the block after which it ran. */
export interface QueryResult {
  output: Bytes;
  fuelUsed: number;
  group: number;
  height: number;
  blockId: string;
}

/** A contract returned an error code or trapped, or could not run. Nothing changed. */
export class CallFailedError extends Error {
  override name = "CallFailedError";

  constructor(
    /** The op's index, the cause, and with the cause `REJECTED` the contract's code. */
    readonly failedCall: FailedCall,
    /** The transaction's outcome; `null` for a query. */
    readonly outcome: Answer<"tx_submit"> | null,
  ) {
    super(`${outcome ? `op ${failedCall.op}` : "the query"} failed with ${failedCall.cause}: ${failedCall.message}`);
  }
}

const COMMIT_OPTIONS = [...WRITER_OPTIONS, "checks", "commit", "wait"];

/**
 * Signs and commits any ops as one transaction, and estimates the `fuel` and `withdraw` that they leave unset. Throws a
 * `CallFailedError` if a contract op fails, and otherwise the errors of `update`.
 */
export async function commit(nodes: Nodes, options: CommitOptions, ops: OpInput[]): Promise<Committed> {
  rejectUnknownFields(options, COMMIT_OPTIONS, "commit options");
  const { checks = [], commit: protocol, wait = "applied", ...ofWriter } = options;
  if (!["committed", "sealed", "applied"].includes(wait)) throw new RangeError("wait must be committed, sealed or applied");
  const outcome = await Writer.of(nodes, ofWriter).send([...checks, ...commitChecks(protocol)], ops, wait).catch((error: unknown) => {
    const failedCall = error instanceof UpdateFailedError && error.outcome.result?.failedCall;
    throw failedCall ? new CallFailedError(failedCall, error.outcome) : error;
  });
  return { outcome, calls: (outcome.result?.calls ?? []).map(resultOf) };
}

export function resultOf({ contract, fuelUsed, output, events, firstEvent }: CallView): CallResult {
  return { contract, fuelUsed, output: fromHex(output, "output"), events: events.map((event) => fromHex(event, "event")), firstEvent };
}

/** Deploys a module and runs its `_init`. The result's `contract` is its address. Throws like `commit`. */
export async function deployContract(nodes: Nodes, options: DeployContractOptions): Promise<Called> {
  rejectUnknownFields(options, [...COMMIT_OPTIONS, "code", "salt", "admin", "input", "fuel"], "deploy options");
  const { code, salt = randomSalt(), admin = null, input = "", fuel, ...rest } = options;
  return commitOne(nodes, rest, { op: "deploy", salt, code, admin, input, ...(fuel !== undefined && { fuel }) });
}

/** Replaces a contract's code and runs its `_migrate`. Throws like `commit`. */
export async function upgradeContract(nodes: Nodes, options: UpgradeContractOptions): Promise<Called> {
  rejectUnknownFields(options, [...COMMIT_OPTIONS, "contract", "code", "admin", "input", "fuel"], "upgrade options");
  const { contract, code, admin = accountOf(options.signer), input = "", fuel, ...rest } = options;
  return commitOne(nodes, rest, { op: "upgrade", contract, code, admin, input, ...(fuel !== undefined && { fuel }) });
}

/** Calls a method in a transaction. Throws like `commit`. */
export async function callContract(nodes: Nodes, options: CallContractOptions): Promise<Called> {
  rejectUnknownFields(options, [...COMMIT_OPTIONS, "contract", "method", "input", "fuel", "deposit", "withdraw"], "call options");
  const { contract, method, input = "", fuel, deposit = 0, withdraw, ...rest } = options;
  const declared = { ...(fuel !== undefined && { fuel }), ...(withdraw !== undefined && { withdraw }) };
  return commitOne(nodes, rest, { op: "call", contract, method, input, deposit, ...declared });
}

async function commitOne(nodes: Nodes, options: CommitOptions, op: ContractOpInput): Promise<Called> {
  const { outcome, calls } = await commit(nodes, options, [op]);
  return { ...(calls[0] as CallResult), outcome };
}

/** Runs a read-only method on a node that hosts the contract's shard. The state may be stale. Throws a `CallFailedError` if it fails. */
export async function queryContract(nodes: Nodes, options: QueryContractOptions): Promise<QueryResult> {
  rejectUnknownFields(options, [...CLIENT_OPTIONS, "contract", "method", "input", "signer", "at"], "query options");
  const { contract, method, input, signer, at, ...ofClient } = options;
  return query(Cluster.of(nodes, ofClient), { contract, method, input, signer, at });
}

type Query = Pick<QueryContractOptions, "contract" | "method"> & { [F in "input" | "signer" | "at"]?: QueryContractOptions[F] | undefined };

export async function query(cluster: Cluster, { contract, method, input = "", signer, at }: Query): Promise<QueryResult> {
  // The other functions take a secret key as `signer`, which must never be sent.
  if (signer !== undefined && typeof signer !== "string") throw new TypeError("signer: expected an address (witan1...)");
  publicKeyOf(contract);
  const params = { contract, method, input: toHex(textBytes(input)), ...(signer !== undefined && { signer }), ...(at !== undefined && { at }) };
  const view = await cluster.run((client, call) => client.call("contract_query", params, call));
  const { failedCall, output, fuelUsed, group, height, blockId } = view;
  if (failedCall) throw new CallFailedError(failedCall, null);
  if (typeof output !== "string" || typeof fuelUsed !== "number") throw new TransportError("contract_query returned neither an output nor a failure");
  return { output: fromHex(output, "output"), fuelUsed, group, height, blockId };
}

/** Returns a contract's code hash, admin, balance and event count, or `null` if there is no contract at the address. */
export async function getContract(nodes: Nodes, contract: string, options: ClientOptions = {}): Promise<Answer<"contract_get"> | null> {
  rejectUnknownFields(options, CLIENT_OPTIONS, "client options");
  return describe(Cluster.of(nodes, options), contract);
}

export function describe(cluster: Cluster, contract: string): Promise<Answer<"contract_get"> | null> {
  publicKeyOf(contract);
  const nullIfAbsent = (error: unknown) => {
    if (error instanceof WitanError && error.code === ERROR_CODES.NotFound) return null;
    throw error;
  };
  return cluster.run((client, call) => client.call("contract_get", { contract }, call).catch(nullIfAbsent));
}

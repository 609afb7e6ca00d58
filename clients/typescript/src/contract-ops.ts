// The ops that deploy, upgrade and call contracts, and their limits. The counterpart of types/src/contract.rs.

import { type Bytes, isBytes, shown, textBytes } from "./bytes.js";
import type { OpInput, Text, Whole } from "./transaction.js";
import { whole } from "./whole.js";
import { MAX_CODE_BYTES, MAX_CONTRACT_OPS, MAX_FUEL, MAX_INPUT_BYTES, MAX_METHOD_BYTES, MAX_OPS, type Op } from "./wire.js";

interface Execution {
  /** The input of the method, of `_init` or of `_migrate`. Default: empty. */
  input?: Text;
  /** The most fuel that the op may use. Functions that take nodes estimate it by default; `transaction` requires it. */
  fuel?: Whole;
}

export interface DeployInput extends Execution {
  op: "deploy";
  /** Determines the contract's address, together with the signer. */
  salt: Whole;
  /** The WebAssembly module. */
  code: Bytes;
  /** The account that may upgrade the contract. Without one, the code is final. */
  admin?: string | null;
}

export interface UpgradeInput extends Execution {
  op: "upgrade";
  contract: string;
  /** The new WebAssembly module. */
  code: Bytes;
  /** The admin from now on. `null` makes the code final. */
  admin: string | null;
}

export interface CallInput extends Execution {
  op: "call";
  contract: string;
  method: string;
  /** The amount that moves from the signer to the contract. Default: 0. */
  deposit?: Whole;
  /** The exact amount that the method pays the signer. Functions that take nodes estimate it by default; `transaction` uses 0. */
  withdraw?: Whole;
}

export type ContractOpInput = DeployInput | UpgradeInput | CallInput;
type ContractOp = Extract<Op, { op: ContractOpInput["op"] }>;

export function isContractOp<O extends Op | OpInput>(op: O): op is Extract<O, { op: ContractOpInput["op"] }> {
  return ["deploy", "upgrade", "call"].includes(op.op);
}

export function buildContractOp(given: ContractOpInput): ContractOp {
  if (given.fuel === undefined) {
    throw new TypeError(`the ${given.op} op has no fuel: set it, or build the transaction with estimatedTransaction`);
  }
  const execution = { input: limited(textBytes(given.input ?? ""), MAX_INPUT_BYTES, "an input"), fuel: whole(given.fuel, "fuel") };
  if (given.op === "call") {
    const amounts = { deposit: whole(given.deposit ?? 0, "deposit"), withdraw: whole(given.withdraw ?? 0, "withdraw") };
    return { op: given.op, contract: given.contract, method: methodName(given.method), ...execution, ...amounts };
  }
  const installation = { code: checkedCode(given.code), admin: given.admin ?? null, ...execution };
  if (given.op === "deploy") return { op: given.op, salt: whole(given.salt, "salt"), ...installation };
  // A forgotten admin must not freeze the code for good.
  if (given.admin === undefined) throw new TypeError("the upgrade op has no admin: name one, or pass null to make the code final");
  return { op: given.op, contract: given.contract, ...installation };
}

export function checkedCode(code: Bytes): Bytes {
  if (!isBytes(code)) throw new TypeError(`code: expected the bytes of a WebAssembly module, got ${shown(code)}`);
  return limited(code, MAX_CODE_BYTES, "the code");
}

function limited(bytes: Bytes, limit: number, what: string): Bytes {
  if (bytes.length > limit) throw new RangeError(`${what} has ${bytes.length} bytes, above the limit of ${limit}`);
  return bytes;
}

function methodName(name: string): string {
  if (typeof name !== "string" || !/^[A-Za-z0-9]\w*$/.test(name) || name.length > MAX_METHOD_BYTES) {
    throw new TypeError(`${shown(name)} is not a method name: use up to ${MAX_METHOD_BYTES} letters, digits and _, not starting with _`);
  }
  return name;
}

export function declaredFuel(ops: Op[]): bigint {
  return ops.filter(isContractOp).reduce((sum, { fuel }) => sum + fuel, 0n);
}

/** Checks the limits on all contract ops of a transaction together. */
export function checkContractOps(ops: Op[]): void {
  const [count, fuel] = [ops.filter(isContractOp).length, declaredFuel(ops)];
  if (count > MAX_CONTRACT_OPS) throw new RangeError(`the transaction has ${count} contract ops, above the limit of ${MAX_CONTRACT_OPS}`);
  if (fuel > MAX_FUEL) throw new RangeError(`the transaction declares ${fuel} fuel, above the limit of ${MAX_FUEL}`);
  if (ops.length + count > MAX_OPS) {
    throw new RangeError(`the transaction has ${ops.length + count} ops, above the limit of ${MAX_OPS}: a contract op counts twice`);
  }
}

// A client of Witan: typed JSON-RPC, transactions signed locally, and proofs that need no trust in any node.

export { addressOf, publicKeyOf } from "./account.js";
export { fromHex, toHex, utf8 } from "./bytes.js";
export type { CallResult, ProvedStatus } from "./call-results.js";
export {
  type Answer,
  type BatchCall,
  type BatchResult,
  type CallOptions,
  type ClientOptions,
  type MethodName,
  type Params,
  WitanClient,
} from "./client.js";
export { MalformedError } from "./codec.js";
export { type ContractKeys, codeHash, contractAddress, contractKeys, decodeDescriptor } from "./contract-keys.js";
export {
  CallFailedError,
  type Called,
  type CallContractOptions,
  type CommitOptions,
  type Committed,
  type DeployContractOptions,
  type QueryContractOptions,
  type QueryResult,
  type UpgradeContractOptions,
  callContract,
  commit,
  deployContract,
  getContract,
  queryContract,
  upgradeContract,
} from "./contracts.js";
export { type DeletePrefixOptions, deletePrefix } from "./delete-prefix.js";
export { TransportError, WitanError } from "./errors.js";
export type { Engine } from "./epochs.js";
export { estimatedTransaction } from "./estimate.js";
export { GenesisError } from "./genesis.js";
export type { ContractEvent, KeyChange, KeyEntry, TransactionOutcome } from "./key-entry.js";
export { KeyFileError, type LoadKeyOptions, loadKey } from "./key-file.js";
export { SecretKey, verifySignature } from "./keys.js";
export { type Lease, LeaseLostError } from "./lease.js";
export { ClockSkewError } from "./lock-attempt.js";
export { type Holder, type LockOptions, holder, lock, tryLock } from "./lock.js";
export { slotOf } from "./merkle.js";
export { OnlineVerifier, type OnlineVerifierOptions } from "./online.js";
export type { Position } from "./positions.js";
export { ProofError, type ProofReason } from "./proof-error.js";
export type * as Rpc from "./rpc-types.js";
export { ERROR_CODES } from "./rpc-types.js";
export { type ScanEntry, ScanExpiredError } from "./scan-pages.js";
export { type ConsistentScan, type Scan, type ScanOptions, scan } from "./scan.js";
export { type Signer, webCryptoSigner } from "./signer.js";
export { type SubmitOptions, submit } from "./submit.js";
export {
  type Subscription,
  SubscriptionError,
  type SubscriptionName,
  type Subscriptions,
  type WebSocketLike,
} from "./subscription.js";
export {
  type CheckInput,
  type CommitProtocol,
  type OpInput,
  type Signed,
  type Text,
  type TransactionInput,
  type Whole,
  decodeSigned,
  sign,
  signedWith,
  transaction,
  transactionId,
  transactionSigningBytes,
} from "./transaction.js";
export { type Modify, type UpdateOptions, update } from "./update.js";
export {
  type Checkpoint,
  type EpochEvidence,
  type ProofInput,
  Verifier,
  type Verified,
  type VerifiedCalls,
  type VerifiedEntry,
  type VerifiedEpoch,
  type VerifiedHeader,
  type VerifiedOutcome,
  type VerifiedReceipt,
  type VerifiedSlot,
} from "./verifier.js";
export type {
  Action,
  CallFailure,
  Change,
  Descriptor,
  Entry,
  EpochRecord,
  Outcome,
  Receipt,
  SignedTransaction,
  SlotEntry,
  Transaction,
} from "./wire.js";
export type { Watch } from "./watch.js";
export { type ContractResult, type KeyScan, type ProvedEntry, Witan } from "./witan.js";
export type * from "./witan-options.js";
export { OutcomeUnknownError, TransactionFailedError, UpdateFailedError } from "./write-errors.js";
export type { Wait } from "./writer.js";

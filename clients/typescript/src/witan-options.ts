// The options of `Witan` and of its methods.

import type { ClientOptions } from "./client.js";
import type { Position } from "./positions.js";
import type { Signer } from "./signer.js";
import type { CheckInput, CommitProtocol, Text, Whole } from "./transaction.js";
import type { Verifier } from "./verifier.js";
import type { Wait } from "./writer.js";

/** A node with a token of its own. */
export interface NodeAddress {
  /** The node's RPC address: `http://host:port`. */
  url: string;
  /** The bearer token for this node alone. Default: the client's `token`. */
  token?: string | undefined;
}

/** The options of `new Witan`. */
export interface WitanOptions {
  /** One node, or several of the same network in the order in which they are tried. */
  nodes: string | NodeAddress | readonly (string | NodeAddress)[];
  /** The key that signs. Without it, the client only reads, and submits what others have signed. */
  signer?: Signer | undefined;
  /** Needed by the `prove` methods. It also pins the chain that transactions are signed for. */
  verifier?: Verifier | undefined;
  /** The bearer token for the nodes that have none of their own. */
  token?: string | undefined;
  /** The longest wait for the signer, and for one response on top of a submission's 10 seconds at the node. Default: 15,000. */
  timeoutMs?: number | undefined;
  /** How long new rounds over all nodes may start. For a transaction in doubt, it counts from the expiry. Default: 30,000. */
  retryForMs?: number | undefined;
  /** Opens a WebSocket. Default: the package `ws` in Node.js, and otherwise the platform's. */
  webSocket?: ClientOptions["webSocket"] | undefined;
  /** Replaces the platform's `fetch`, for example to trust another certificate authority. */
  fetch?: ClientOptions["fetch"] | undefined;
}

/** The options of a read. */
export interface ReadOptions {
  /** Whether the read is linearizable. A plain read may be stale. */
  strict?: boolean | undefined;
}

/** The options of a submission. */
export interface WaitOptions {
  /** The stage to wait for. Default: `applied`. */
  wait?: Wait | undefined;
}

/** The options of a write. */
export interface WriteOptions extends WaitOptions {
  /** The conditions under which the transaction applies, such as a lease's `guard`. */
  checks?: readonly CheckInput[] | undefined;
  /** The protocol of a transaction that spans shards. Default: `two-phase`. */
  commit?: CommitProtocol | undefined;
}

/** The options of `Witan.put`. */
export interface PutOptions extends WriteOptions {
  /** The key's lifetime. Without it, the key is permanent. */
  ttlMs?: Whole;
}

/** The options of `Witan.sign`. */
export interface SignOptions extends Omit<WriteOptions, "wait"> {
  /** The time until the transaction expires. Default: a minute (more on a slow network), at most half of the network's limit. */
  lifetimeMs?: number | undefined;
}

/** The options of `Witan.update`. */
export interface ModifyOptions {
  /** The maximum number of transactions. Default: 16. */
  attempts?: number | undefined;
  /** The stage to wait for. Default: `applied`. */
  wait?: Exclude<Wait, "accepted"> | undefined;
}

/** The options of `Witan.scan`. */
export interface KeyScanOptions {
  /** Whether to read one fresh, atomic view of all shards, in global key order. A node must host them all. */
  consistent?: boolean;
  /** Whether keys descend: within each shard or, in a consistent scan, across all. */
  reverse?: boolean;
  /** The entries per request, 1 to 1,000. Default: 100. */
  pageSize?: number;
}

/** The options of a subscription. */
export interface FollowOptions {
  /** The `positions` of an earlier watch or of a consistent scan. Default: the next block. */
  since?: readonly Position[] | undefined;
  /** The only shard to follow. Without it, a node must host all shards. */
  group?: number | undefined;
}

/** The options of `Witan.watch`. */
export interface WatchOptions extends FollowOptions {
  /** Whether each change also has the key's entry before its block. */
  previous?: boolean | undefined;
}

/** The options of `Witan.lock` and `Witan.tryLock`. */
export interface LeaseOptions {
  /** Tells others who holds the lock. Default: empty. */
  value?: Text;
  /** The time after which the lock of a dead holder is free. It should cover several commits. Default: 10,000. */
  ttlMs?: number;
  /** The time after which `lock` rejects with a `TimeoutError`. Default: no limit. An attempt in progress is finished. */
  waitMs?: number;
  /** Ends the wait, but not the lease. */
  signal?: AbortSignal;
}

/** The options that all contract ops share. */
export interface ExecuteOptions extends Omit<WriteOptions, "wait"> {
  /** The input of the method, of `_init` or of `_migrate`. Default: empty. */
  input?: Text;
  /** The most fuel that the op may use. Default: a node's estimate. */
  fuel?: Whole;
  /** The stage to wait for. Default: `applied`. */
  wait?: Exclude<Wait, "accepted"> | undefined;
}

/** The options of `Witan.deployContract`. */
export interface DeployOptions extends ExecuteOptions {
  /** The account that may upgrade the contract. Without one, the code is final. */
  admin?: string | null;
  /** Determines the contract's address, together with the signer. Default: random. */
  salt?: Whole;
}

/** The options of `Witan.upgradeContract`. */
export interface UpgradeOptions extends ExecuteOptions {
  /** The admin from now on. `null` makes the code final. Default: the signer. */
  admin?: string | null;
}

/** The options of `Witan.callContract`. */
export interface InvokeOptions extends ExecuteOptions {
  /** The amount that moves from the signer to the contract. Default: 0. */
  deposit?: Whole;
  /** The exact amount that the method pays the signer. Default: a node's estimate. */
  withdraw?: Whole;
}

/** The options of `Witan.queryContract`. */
export interface QueryOptions {
  /** The input of the method. Default: empty. */
  input?: Text;
  /** The address that the contract sees as the signer. It is not authenticated. Default: the client's. */
  signer?: string;
}

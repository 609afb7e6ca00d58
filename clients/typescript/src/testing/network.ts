// A private network for a test, with its accounts and clients.

/// <reference lib="esnext.disposable" preserve="true" />

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { type ClientOptions, WitanClient } from "../client.js";
import { scopes } from "../endpoint.js";
import { unsent } from "../errors.js";
import { rejectUnknownFields } from "../fields.js";
import { SecretKey } from "../keys.js";
import { OnlineVerifier } from "../online.js";
import { Verifier } from "../verifier.js";
import type { WitanOptions } from "../witan-options.js";
import { Witan } from "../witan.js";
import { NetworkError, findBinary, run } from "./command.js";
import { type Description, Supervisor } from "./supervisor.js";

export interface NetworkOptions {
  /** The number of validators. Default: 1. */
  nodes?: number;
  /** Default: 1. */
  shards?: number;
  /** Default: `hotstuff`. */
  engine?: string;
  /** Required for the engines that are not BFT. */
  permissioned?: boolean;
  /** Further arguments of `witan testnet up`. */
  args?: string[];
  /** Default: `WITAN_BINARY`, or else `witan` on the PATH. */
  binary?: string;
  /** Limits the start and each command. Default: 120,000. */
  timeoutMs?: number;
}

/** A running network. Its functions need no `this`, so `t.after(network.stop)` works. */
export interface TemporaryNetwork extends AsyncDisposable {
  /** The nodes' RPC URLs, for every function that takes `nodes`. */
  readonly urls: string[];
  /** The content of genesis.json. */
  readonly genesis: unknown;
  /** The keys of the funded accounts. */
  readonly keys: SecretKey[];
  readonly directory: string;
  readonly description: Description;
  /** The options with which `lock`, `update`, `callContract` and the like sign as `keys[index]`. Default: 0. */
  account(index?: number): { chain: string; signer: SecretKey };
  /** A new `Witan` of all nodes that signs as `keys[index]`, with a verifier. Default: 0. `revert` and `stop` close it. */
  connect(index?: number, options?: Partial<WitanOptions>): Witan;
  /** A client of the first node. */
  client(options?: ClientOptions): WitanClient;
  /** A new verifier that trusts only the genesis. */
  verifier(): OnlineVerifier;
  /** Runs `witan` with these arguments on this network, and resolves to its output. Rejects with a `NetworkError`. */
  cli(args: string[], stdin?: string | Uint8Array): Promise<string>;
  /** Saves the state, replacing any of this label. The nodes restart at the same URLs. */
  save(label: string): Promise<void>;
  /**
   * Returns to a saved state. The nodes restart at the same URLs. It first ends all that this process has under way at `urls`:
   * every `Witan` is closed, and calls, retries and leases end.
   */
  revert(label: string): Promise<void>;
  /** Resolves once the nodes and their files are gone. It may be called again. */
  stop(): Promise<void>;
}

const OPTIONS: (keyof NetworkOptions)[] = ["nodes", "shards", "engine", "permissioned", "args", "binary", "timeoutMs"];
const DEFAULT_TIMEOUT_MS = 120_000;

/**
 * Starts a network at the newest protocol version, with funded accounts, on free ports and in its own directory. `stop` or
 * `await using` removes it, and so does the end of this process, even by SIGKILL. Rejects with a `NetworkError`.
 */
export async function startNetwork(options: NetworkOptions = {}): Promise<TemporaryNetwork> {
  rejectUnknownFields(options, OPTIONS, "network options");
  const [binary, timeoutMs] = [findBinary(options.binary), options.timeoutMs ?? DEFAULT_TIMEOUT_MS];
  if (!Number.isSafeInteger(timeoutMs) || timeoutMs <= 0) throw new RangeError("timeoutMs must be a positive integer");
  const supervisor = new Supervisor(binary, argumentsOf(options));
  try {
    const description = await supervisor.started(timeoutMs);
    const genesis: unknown = JSON.parse(await readFile(join(description.dir, description.name, "genesis.json"), "utf8"));
    return networkOf(supervisor, description, genesis, (args, stdin) => run(binary, args, description, timeoutMs, stdin));
  } catch (error) {
    await supervisor.stop();
    throw error;
  }
}

function argumentsOf({ nodes, shards, engine, permissioned, args = [] }: NetworkOptions): string[] {
  if (!Array.isArray(args)) throw new TypeError("args must be an array of arguments");
  const named = Object.entries({ nodes, shards, engine }).filter(([, value]) => value !== undefined);
  return [...named.map(([name, value]) => `--${name}=${value}`), ...(permissioned ? ["--permissioned"] : []), ...args];
}

/** Ties the work that begins at these URLs to a new signal. Returns a function that ends it. */
function openScope(urls: string[]): (why: string) => void {
  const [scope, origins] = [new AbortController(), urls.map((url) => new URL(url).origin)];
  origins.forEach((origin) => scopes.set(origin, scope.signal));
  return (why) => {
    origins.filter((origin) => scopes.get(origin) === scope.signal).forEach((origin) => scopes.delete(origin));
    scope.abort(unsent(why, false));
  };
}

function networkOf(supervisor: Supervisor, description: Description, genesis: unknown, execute: TemporaryNetwork["cli"]): TemporaryNetwork {
  const urls = description.nodes.map((node) => node.rpc);
  const keys = description.accounts.map((account) => new SecretKey(account.secret));
  let stopping: Promise<void> | undefined;
  let endScope = openScope(urls);
  const stop = () => {
    endScope("the network is stopped");
    return (stopping ??= supervisor.stop());
  };
  const account = (index = 0) => {
    const signer = keys[index];
    if (signer === undefined) throw new RangeError(`there is no account ${index}: the network has ${keys.length}`);
    return { chain: description.chain, signer };
  };
  const client = (options?: ClientOptions) => new WitanClient(urls[0] ?? "", options);
  const cli: TemporaryNetwork["cli"] = async (args, stdin) => {
    if (stopping) throw new NetworkError("the network is stopped");
    if (!Array.isArray(args)) throw new TypeError("cli takes an array of arguments");
    return execute(args, stdin);
  };
  return {
    urls,
    genesis,
    keys,
    directory: description.dir,
    description,
    account,
    connect: (index, options) => new Witan({ nodes: urls, signer: account(index).signer, verifier: new Verifier(genesis), ...options }),
    client,
    verifier: () => new OnlineVerifier(new Verifier(genesis), client()),
    cli,
    save: async (label) => void (await cli(["testnet", "save", "--force", "--", label])),
    async revert(label) {
      endScope("the network was reverted: create a new client");
      if (!stopping) endScope = openScope(urls);
      await cli(["testnet", "revert", "--", label]);
    },
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

// The process `witan testnet up --temporary`, which removes its network once its standard input closes.

import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import type { Socket } from "node:net";
import { isObject } from "../errors.js";
import { until } from "../timer.js";
import { NetworkError, type Target, isolatedEnvironment, run } from "./command.js";

const TERMINATE_AFTER_MS = 5_000;
const STOP_TIMEOUT_MS = 60_000;
const MAX_ERROR_CHARACTERS = 16_384;

/** The network's testnet.json at its start, with its directory. */
export interface Description extends Target {
  chain: string;
  explorer: string;
  nodes: { name: string; rpc: string; ws: string; metrics: string; home: string; pid: number }[];
  accounts: { address: string; secret: string }[];
  groups: { id: number; engine: string; validators: string[] }[];
}

export class Supervisor {
  readonly #binary: string;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<true>;
  #errors = "";
  #description: Description | undefined;

  constructor(binary: string, options: string[]) {
    this.#binary = binary;
    // In a session of its own, it survives a kill of the test's process group and can clean up.
    this.#child = spawn(binary, ["testnet", "up", "--temporary", "--json", ...options], { detached: true, env: isolatedEnvironment() });
    this.#closed = new Promise((resolve) => this.#child.once("close", () => resolve(true)));
    this.#child.stderr.setEncoding("utf8").on("data", (text: string) => (this.#errors = (this.#errors + text).slice(-MAX_ERROR_CHARACTERS)));
  }

  /** Waits for the network. From then on, the supervisor does not keep this process alive. */
  async started(timeoutMs: number): Promise<Description> {
    const line = await within(timeoutMs, this.#firstLine());
    if (line === null) throw new NetworkError(`the network did not start within ${timeoutMs} ms`);
    const document = parsed(line);
    if (typeof document["error"] === "string") throw new NetworkError(`the network did not start: ${document["error"]}`);
    if (typeof document["dir"] !== "string") {
      // Its last words are complete only after it has exited.
      await this.stop();
      const status = this.#child.exitCode ?? this.#child.signalCode;
      throw new NetworkError(`${this.#binary} exited with status ${status} and no network: ${(line + this.#errors).trim()}`);
    }
    this.#child.unref();
    for (const pipe of this.#child.stdio) (pipe as Socket).unref();
    return (this.#description = document as unknown as Description);
  }

  /** Resolves once the nodes and their files are gone. */
  async stop(): Promise<void> {
    this.#child.stdin.destroy();
    for (const [timeoutMs, signal] of [[TERMINATE_AFTER_MS, "SIGTERM"], [STOP_TIMEOUT_MS, "SIGKILL"]] as const) {
      if (!(await within(timeoutMs, this.#closed))) this.#child.kill(signal);
    }
    // A supervisor that was killed has left its nodes running.
    if (this.#description !== undefined && existsSync(this.#description.dir)) {
      await run(this.#binary, ["testnet", "down"], this.#description, STOP_TIMEOUT_MS);
      await rm(this.#description.dir, { recursive: true, force: true });
    }
  }

  #firstLine(): Promise<string> {
    return new Promise((resolve, reject) => {
      let line = "";
      this.#child.on("error", (cause) => {
        reject(new NetworkError(`cannot run ${this.#binary}: ${cause.message}; put \`witan\` on the PATH, or set WITAN_BINARY`, { cause }));
      });
      this.#child.stdout.setEncoding("utf8").on("data", (text: string) => {
        if (!line.includes("\n")) line += text;
        if (line.includes("\n")) resolve(line);
      });
      void this.#closed.then(() => resolve(line));
    });
  }
}

/** Resolves to `null` after the timeout. Its timer keeps this process alive meanwhile. */
function within<T>(timeoutMs: number, work: Promise<T>): Promise<T | null> {
  return until(performance.now() + timeoutMs, undefined, () => work);
}

function parsed(line: string): Record<string, unknown> {
  try {
    const document: unknown = JSON.parse(line);
    return isObject(document) ? document : {};
  } catch {
    return {};
  }
}

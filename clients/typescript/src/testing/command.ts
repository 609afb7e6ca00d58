// Finds and runs the `witan` binary.

import { execFile } from "node:child_process";
import { resolve } from "node:path";
import { MAX_TIMER_MS } from "../timer.js";

const MAX_OUTPUT_BYTES = 256 * 1024 * 1024;

/** A test network did not start or stop, or a command on it failed. */
export class NetworkError extends Error {
  override name = "NetworkError";
}

/** The directory and the name of a local network. */
export interface Target {
  dir: string;
  name: string;
}

/** A path becomes absolute, because tests change the working directory. */
export function findBinary(given: string | undefined): string {
  const name = given || process.env["WITAN_BINARY"] || "witan";
  return name.includes("/") ? resolve(name) : name;
}

/** Omits Witan's variables, which could direct a test's commands to a real network or change its nodes. */
export function isolatedEnvironment(): Record<string, string | undefined> {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("WITAN_")));
}

/** Resolves to the standard output of a command that succeeds. */
export function run(binary: string, args: string[], target: Target, timeoutMs: number, stdin: string | Uint8Array = ""): Promise<string> {
  const env = { ...isolatedEnvironment(), WITAN_DIR: target.dir, WITAN_NAME: target.name };
  const limits = { timeout: Math.min(timeoutMs, MAX_TIMER_MS), killSignal: "SIGKILL", maxBuffer: MAX_OUTPUT_BYTES } as const;
  return new Promise((succeed, fail) => {
    const child = execFile(binary, args, { env, ...limits }, (error, stdout, stderr) => {
      if (error === null) return succeed(stdout);
      const reason = error.killed ? `did not end within ${timeoutMs} ms` : `failed with status ${error.code ?? error.signal}`;
      fail(new NetworkError(`\`${[binary, ...args].join(" ")}\` ${reason}: ${(stdout + stderr).trim()}`, { cause: error }));
    });
    // A command need not read its input.
    child.stdin?.on("error", () => undefined).end(stdin);
  });
}

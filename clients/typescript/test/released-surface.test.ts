// The package keeps the entry points and exports of every release in compat/surface.

import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { type Facts, breaks, factsOf } from "./surface.js";

const PACKAGE = fileURLToPath(new URL("..", import.meta.url));
const RELEASES = join(PACKAGE, "../../compat/surface");
const FILE = "typescript.json";

/** The facts of a built package, without the values that `export type` hides at run time. */
async function surfaceOf(folder: string): Promise<Facts> {
  const built = (await import(pathToFileURL(join(folder, "dist/index.js")).href)) as object;
  const isVisible = (subject: string) => {
    const value = /^value (\w+)/.exec(subject)?.[1];
    return value === undefined || value in built;
  };
  return Object.fromEntries(Object.entries(factsOf(folder)).filter(([subject]) => isVisible(subject)));
}

test("the package keeps every released export", async () => {
  const recording = process.env["WITAN_SURFACE_RECORD"];
  if (recording) {
    const source = process.env["WITAN_SURFACE_SOURCE"];
    const facts = Object.entries(await surfaceOf(source ? join(source, "clients/typescript") : PACKAGE));
    const lines = facts.map(([subject, facts]) => `${JSON.stringify(subject)}: ${JSON.stringify(facts)}`);
    return writeFileSync(join(recording, FILE), `{\n${lines.sort().join(",\n")}\n}\n`, { flag: "wx" });
  }
  const current = await surfaceOf(PACKAGE);
  const releases = readdirSync(RELEASES, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  assert.ok(releases.length > 0, "compat/surface holds no release");
  for (const { name } of releases) {
    const released = JSON.parse(readFileSync(join(RELEASES, name, FILE), "utf8")) as Facts;
    const found = breaks(released, current);
    assert.ok(
      found.length === 0,
      `${found.length} break(s) of the released surface in compat/surface/${name}/${FILE}:\n  ${found.slice(0, 40).join("\n  ")}\n` +
        'Keep what was released and add beside it: see "The released surface" in CONTRIBUTING.md.',
    );
  }
});

const SAMPLE = `
export interface Options { token?: string }
export interface View { id: string; kind: "a" | "b" }
export class Client { get(key: string, options?: Options): View { throw [key, options]; } }
export const LIMIT: number = 1;
`;

/** The facts of a package with this source. */
function factsOfSource(source: string, entry = "./index.js"): Facts {
  const folder = mkdtempSync(join(tmpdir(), "witan-surface-"));
  try {
    mkdirSync(join(folder, "src"));
    writeFileSync(join(folder, "src/index.ts"), source);
    writeFileSync(join(folder, "package.json"), JSON.stringify({ name: "p", type: "module", exports: { ".": entry } }));
    copyFileSync(join(PACKAGE, "tsconfig.json"), join(folder, "tsconfig.json"));
    return factsOf(folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

test("additions to the exports pass", () => {
  const grown = SAMPLE.replace("token?", "retries?: number; token?")
    .replace('"b"', '"b" | "c"; height: number')
    .replace("options?: Options", "options?: Options, more?: number")
    .replace("{ get", "{ close(): void {} get");
  assert.deepEqual(breaks(factsOfSource(SAMPLE), factsOfSource(`${grown}export type New = string;`)), []);
});

test("removals and changes of the exports break", () => {
  const released = factsOfSource(SAMPLE);
  for (const [from, to, expected] of [
    ["LIMIT", "MAX", "value LIMIT: removed"],
    ["export interface View", "interface View", "type View: removed"],
    ["get(", "read(", "type Client.get: removed"],
    ["id: string", "id: number", "type View.id: lost `is string`"],
    ["id: string", "id?: string", "type View.id: now requires handling absence"],
    [' | "b"', ' | "c"', 'type View.kind: lost `is "b"`'],
    ["token?", "url: string; token?", "type Options: now requires url"],
    ["options?", "options", "type Client.get(): now requires parameter 1"],
  ] as const) {
    const found = breaks(released, factsOfSource(SAMPLE.replace(from, to)));
    assert.ok(found.includes(expected), `expected ${expected}, found ${found.join("; ")}`);
  }
  assert.deepEqual(breaks(released, factsOfSource(SAMPLE, "./other.js")), ["package.json exports .: lost `is ./index.js`"]);
});

// A user's project, in which scripts/testing/test-clients.sh has installed the packed package.

import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";

const PROJECT = process.env["WITAN_PROJECT"];

export const WITHOUT_PROJECT = PROJECT === undefined && "WITAN_PROJECT is not set; scripts/testing/test-clients.sh sets it";

/** A new folder, which is removed with the project. */
export function folderInProject(name: string): string {
  return mkdtempSync(join(PROJECT ?? assert.fail(), `${name}-`));
}

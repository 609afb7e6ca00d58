// The explorer behind real nginx, over https and wss and under a path.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { DEADLINE_MS, first, launch } from "./support.mjs";

const SCRIPT = fileURLToPath(new URL("../../../scripts/testing/nginx.py", import.meta.url));
const PICTURES = process.env.WITAN_PICTURES;

let nginx, proxy, browser;

before(async () => {
  nginx = spawn("python3", [SCRIPT, `${PICTURES}/../nginx`, first.rpc], { stdio: ["pipe", "pipe", "inherit"] });
  const line = await createInterface({ input: nginx.stdout })[Symbol.asyncIterator]().next();
  assert.ok(!line.done, "nginx starts");
  proxy = JSON.parse(line.value);
  browser = await launch();
});
after(async () => {
  nginx?.stdin.end();
  await browser?.close();
});

for (const [base, path] of [["/witan/", "ui"], ["/witan/", "ui/"], ["/deep/prefix/", "ui/index.html"]]) {
  test(`the explorer works at ${base}${path}`, async (t) => {
    const root = proxy.https + base;
    const context = await browser.newContext({ viewport: { width: 1440, height: 900 }, ignoreHTTPSErrors: true });
    context.setDefaultTimeout(DEADLINE_MS);
    t.after(() => context.close());
    const page = await context.newPage();
    const problems = [];
    page.on("pageerror", (error) => problems.push(error.stack));
    page.on("console", (message) => message.type() === "error" && problems.push(message.text()));
    page.on("request", (request) => request.url().startsWith(root) || problems.push(request.url()));
    const notified = page.waitForEvent("websocket").then(async (socket) => {
      await socket.waitForEvent("framereceived", ({ payload }) => payload.includes('"seq"'));
      return socket.url();
    });

    const [socketUrl] = await Promise.all([notified, page.goto(root + path)]);
    assert.equal(socketUrl, `${root.replace("https:", "wss:")}ws`);
    await page.locator('a[href^="#/block/"]').first().waitFor();
    await page.screenshot({ path: `${PICTURES}/behind-a-proxy.png` });

    const links = await page.locator("footer a").evaluateAll((all) => all.map((link) => link.href));
    assert.ok(links.includes(`${root}openrpc.json`), links.join(" "));
    for (const link of links) {
      assert.equal((await context.request.get(link)).status(), 200, link);
    }
    assert.deepEqual(problems, []);
  });
}

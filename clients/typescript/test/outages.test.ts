// Short programs, built on the packed package, meet frozen, killed and busy nodes in Node.js and in Chromium.
// They have no timeout, so only a probe can take them off a node.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type RequestListener, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { json } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { build } from "esbuild";
import { type Page, chromium } from "playwright-core";
import { type TemporaryNetwork, startNetwork } from "../dist/testing/index.js";
import { WITHOUT_PROJECT, folderInProject } from "./project.js";

const IN_NODE = `import { createInterface } from "node:readline";
import { Witan, loadKey } from "witan-client";
const witan = new Witan({ nodes: process.argv.slice(2), signer: await loadKey(process.env.SECRET!), timeoutMs: Infinity });
const changes = await witan.watch("step");
for await (const step of createInterface({ input: process.stdin })) {
  await witan.put("step", step);
  const [entry, change] = [await witan.get("step", { strict: true }), await changes.next()];
  console.log(\`read \${entry.text}, saw \${change.value.text}\`);
}
await witan.close();`;

const IN_BROWSER = `import { Witan, webCryptoSigner } from "witan-client";
const signer = await webCryptoSigner(await crypto.subtle.generateKey("Ed25519", false, ["sign"]));
const witan = new Witan({ nodes: await (await fetch("/nodes")).json(), signer, timeoutMs: Infinity });
const changes = await witan.watch("step");
export async function run(step: string) {
  await Promise.all([witan.put("step", step), ...[..."abcdefghijkl"].map((key) => witan.put(key, step))]);
  const [entry, change] = [await witan.get("step", { strict: true }), await changes.next()];
  return \`read \${entry.text}, saw \${change.value.text}\`;
}`;

const options = { skip: WITHOUT_PROJECT, timeout: 300_000 };

async function bundle(contents: string, resolveDir: string, more: object): Promise<string> {
  const { outputFiles } = await build({ stdin: { contents, resolveDir, loader: "ts" }, format: "esm", target: "es2022", ...more, write: false });
  return outputFiles[0]?.text ?? assert.fail();
}

/** Opens an empty page on localhost in Chromium. Its server has the program at /program.js, and passes other requests to `serve`. */
async function openPage(t: TestContext, source: string, serve: RequestListener): Promise<Page> {
  const program = await bundle(source, folderInProject("page"), { bundle: true, platform: "browser" });
  const server = createServer((request, response) => {
    if (request.url === "/program.js") response.writeHead(200, { "content-type": "text/javascript" }).end(program);
    else if (["/", "/favicon.ico"].includes(request.url ?? "")) response.writeHead(200, { "content-type": "text/html" }).end("<!doctype html>");
    else serve(request, response);
  }).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const executablePath = execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim();
  const browser = await chromium.launch({ executablePath, timeout: 0 });
  t.after(() => browser.close());
  const page = await browser.newPage();
  await page.goto(`http://localhost:${(server.address() as AddressInfo).port}/`, { timeout: 0 });
  return page;
}

async function fourNodes(t: TestContext): Promise<TemporaryNetwork> {
  const network = await startNetwork({ nodes: 4 });
  t.after(network.stop);
  return network;
}

/** Four validators tolerate one fault, so the frozen node thaws before the one that took over is killed. */
async function assertSurvives({ description: { nodes } }: TemporaryNetwork, run: (step: string) => Promise<unknown>): Promise<void> {
  const signal = (index: number, name: string) => process.kill(nodes[index]?.pid ?? assert.fail(), name);
  const check = async (step: string) => assert.equal(await run(step), `read ${step}, saw ${step}`);
  await check("healthy");
  signal(0, "SIGSTOP");
  await check("frozen").finally(() => signal(0, "SIGCONT"));
  signal(1, "SIGKILL");
  await check("killed");
}

test("a program in Node.js survives a frozen and a killed node", options, async (t) => {
  const [network, cwd] = [await fourNodes(t), folderInProject("node")];
  writeFileSync(join(cwd, "program.mjs"), await bundle(IN_NODE, cwd, {}));
  const env = { SECRET: network.description.accounts[0]?.secret };
  const child = spawn(process.execPath, ["program.mjs", ...network.urls], { cwd, env, stdio: ["pipe", "pipe", "inherit"] });
  t.after(() => child.kill("SIGKILL"));
  const [exit, lines] = [once(child, "exit"), createInterface(child.stdout)[Symbol.asyncIterator]()];
  await assertSurvives(network, async (step) => (child.stdin.write(`${step}\n`), (await lines.next()).value));
  child.stdin.end();
  assert.deepEqual(await exit, [0, null]);
});

test("a page of another origin survives them too, with a WebCrypto key and a token for each node", options, async (t) => {
  const network = await fourNodes(t);
  const tokenOf = async (home: string) => (await network.cli(["token", "add", "page", "--home", home])).trim();
  const nodes = await Promise.all(network.description.nodes.map(async ({ rpc, home }) => ({ url: rpc, token: await tokenOf(home) })));
  const page = await openPage(t, IN_BROWSER, (_, response) => response.end(JSON.stringify(nodes)));
  const urls: string[] = [];
  page.on("request", (request) => urls.push(request.url())).on("websocket", (socket) => urls.push(socket.url()));
  await assertSurvives(network, (step) => page.evaluate(`import("/program.js").then(({ run }) => run("${step}"))`));
  assert.ok(urls.some((url) => url.startsWith("ws:")));
  assert.deepEqual(urls.filter((url) => !/^\w+:\/\/[\w.:]+\/(ws|nodes|program\.js|favicon\.ico)?$/.test(url)), []);
});

test("a page's probes do not queue behind its calls to a busy node", options, async (t) => {
  const source = `import { Witan } from "witan-client";
    const witan = new Witan({ nodes: [origin + "/busy", origin + "/spare"], timeoutMs: Infinity });
    await Promise.all(Array.from({ length: 12 }, () => witan.call("node_status")));`;
  const [held, paths] = [[] as (() => void)[], new Set<unknown>()];
  let probes = 0;
  const page = await openPage(t, source, async (request, response) => {
    const { id, method } = (await json(request)) as { id: number; method: string };
    const answer = () => void response.end(JSON.stringify({ id, result: {} }));
    paths.add(request.url);
    if (method === "node_version") probes += 1;
    if (method === "node_version" || request.url === "/spare") answer();
    else held.push(answer);
    if (probes >= 3) held.splice(0).forEach((release) => release());
  });
  await page.evaluate(`import("/program.js")`);
  assert.deepEqual([...paths], ["/busy"]);
});

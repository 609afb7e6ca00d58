// The explorer on a network that runs all five engines.

import assert from "node:assert/strict";
import { test } from "node:test";
import { WitanClient } from "../../../clients/typescript/dist/index.js";
import { assertFits, openExplorer } from "./page.mjs";
import { launch, until, upChanging } from "./support.mjs";

const ENGINES = ["--permissioned", "--engine", "paxos", "--group-engines", "1=hotstuff,2=pbft,3=raft,4=primary-backup", "--group-nodes", "2=n1,4=n1+n2"];
const LABELS = ["paxos tolerates 1 crash", "hotstuff tolerates 1 Byzantine fault", "pbft tolerates no faults", "raft tolerates 1 crash", "primary-backup tolerates 1 crash by failover"];

test("the explorer knows every engine", async (t) => {
  const browser = await launch();
  t.after(() => browser.close());
  const { rpc, node, nodes, witan } = await upChanging(t, { name: "engines", shards: 4, options: ENGINES });

  await t.test("each group says what it tolerates", async (t) => {
    const { page, at, go, fact, assertClean } = await openExplorer(t, browser, rpc);
    const labelled = (expected) => until("the engines are labelled", () => page.locator(".engine").allInnerTexts(), (labels) => labels.join() === expected.join());
    await go("");
    await labelled(LABELS);
    assert.match(await fact("group-3", "Leader").innerText(), /^n\d term \d+$/);
    assert.match(await fact("group-4", "Primary").innerText(), /^n\d view \d+$/);
    await assertFits(page, "engines");
    await go("consensus");
    await at("consensus-4").waitFor();
    await labelled(LABELS);
    await go("network");
    await labelled(LABELS.slice(1));
    assertClean();
  });

  await t.test("the Network page names all five", async (t) => {
    const { go, fact } = await openExplorer(t, browser, rpc);
    await go("network");
    assert.equal(await fact("page-network", "Engines").innerText(), "hotstuff, pbft, raft, paxos, primary-backup");
  });

  await t.test("a primary-backup shard needs its whole view", async (t) => {
    const { page, at, go, assertClean } = await openExplorer(t, browser, rpc);
    await go("validators");
    await at("pick-group").selectOption("4");
    await at("quorum").getByText("every member of the current view").waitFor();
    await page.getByText("One signature seals a block").waitFor();
    assertClean();
  });

  await t.test("the predictions for primary-backup depend on the view and on the root group", async (t) => {
    const { page, at, go, rewrite, assertClean } = await openExplorer(t, browser, rpc);
    const predicts = (kind, text) => at(`expect-${kind}`).locator("tr", { hasText: "group 4" }).filter({ hasText: text }).waitFor({ state: "attached" });
    await go("faults");
    await predicts("isolate", /continues.*the root group names a view without it/);
    await predicts("deaf", /may be slow, or halt.*can still send/);
    await predicts("disk", /may be slow, or halt.*every block waits for this node/);
    await assertFits(page, "engines-faults");
    let viewMembers = [0, 1];
    await rewrite(({ method, params }, { result }) => {
      if (method === "consensus_status") return { result: { ...result, viewMembers } };
      return method === "consensus_validators" && params.group === 0 && { result: { ...result, quorum: 4 } };
    });
    await predicts("isolate", /halts.*the root group has no quorum/);
    viewMembers = [1];
    await predicts("isolate", /continues.*not in the view/);
    viewMembers = [0];
    await predicts("isolate", /continuescontinues.*the only member of the view/);
    assertClean();
  });

  await t.test("a failover is as predicted, and its report is shown in words", async (t) => {
    for (const operator of ["0", "1"]) await witan("tx", "approve", "--set", "idleIntervalMs=1000", "--from", operator);
    const { page, at, go, cells, assertClean } = await openExplorer(t, browser, rpc);
    const before = (await node.call("node_status")).groups;
    await go("faults");
    await at("isolate-seconds").fill("120");
    await at("stage-isolate").click();
    await at("heal").waitFor();
    const peer = new WitanClient(nodes[2].rpc);
    const heights = async () => (await peer.call("node_status")).groups;
    const start = await heights();
    await until("the other nodes continue", heights, (groups) => groups.every(({ height }, index) => height >= start[index].height + 5));
    await at("heal").click();
    assert.equal(await at("verdict").getAttribute("data-verdict"), "good", await at("findings").innerText());

    const { items } = await node.call("chain_listBlocks", { group: 0, from: before[0].height, order: "asc" });
    const blocks = await Promise.all(items.filter(({ txCount }) => txCount > 0).map(({ height }) => node.call("chain_getBlock", { group: 0, at: height, txs: "full" })));
    const report = blocks.flatMap(({ txs }) => txs).find(({ ops }) => ops[0].change?.action?.type === "suspect");
    await go(`tx/${report.txId}`);
    await at("ops").getByText(/^Report n\d as failed in view \d+ of group 4$/).waitFor();
    assert.deepEqual((await cells("ops"))[0].slice(0, 2), ["suspect", "group 4"]);
    await page.locator('[data-testid="proof"][data-verdict="verified"]').waitFor();
    assertClean();
  });
});

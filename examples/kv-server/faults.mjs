// Tests documents.mjs while nodes die and links break: node faults.mjs [SEED]
import assert from "node:assert/strict";
import { PlogError, simulate } from "plogdb/sim";
import { documentsAt } from "./documents.mjs";

const seed = Number(process.argv[2] ?? 1);
const TAGS = ["red", "green", "blue"];

const { faults } = await simulate({ seed, faultEveryMs: 150 }, async (sim) => {
  const services = sim.nodes.map(documentsAt);
  const any = (all) => all[sim.random(all.length)];
  const insist = (run) =>
    run().catch(async (error) => {
      if (!(error instanceof PlogError && (error.retryable || error.code === "UNKNOWN"))) throw error;
      await sim.sleep(50);
      return insist(run);
    });
  const readAll = async (tag, from) => {
    const { items, cursor } = await insist(() => any(services).page({ tag, cursor: from, limit: 4 }));
    return [...items.map(({ id, document }) => [id, document]), ...(cursor === null ? [] : await readAll(tag, cursor))];
  };

  const copy = new Map();
  insist(async () => {
    copy.clear(); // after an error, the feed begins anew
    for await (const { id, document } of services[0].changes()) {
      if (document === null) copy.delete(id);
      else copy.set(id, document);
    }
  });

  const written = new Map();
  const write = async (writer) => {
    for (let step = 0; step < 25; step++) {
      const [id, document] = [`${writer}${sim.random(6)}`, sim.random(4) === 0 ? null : { step, tags: [any(TAGS)] }];
      await insist(() => any(services).put(id, document));
      written.set(id, document);
      await sim.sleep(sim.random(100));
    }
  };
  await Promise.all(["a", "b", "c"].map(write));
  await sim.calm();
  await sim.sleep(15_000); // the nodes complete what killed ones have left

  const right = [...written].filter(([, document]) => document !== null).sort();
  assert.deepEqual(await readAll(), right);
  for (const tag of TAGS)
    assert.deepEqual(
      await readAll(tag),
      right.filter(([, { tags }]) => tags.includes(tag)),
    );
  assert.equal(await any(services).count(), right.length);
  assert.deepEqual(copy, new Map(right));
});
console.log(`seed ${seed}: pages, index, count and feed are right after ${JSON.stringify(faults)}`);

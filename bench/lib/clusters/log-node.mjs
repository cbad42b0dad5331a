// A node of `openNode` with its callers, in one process. It answers each message of library-system.mjs with a measurement.
import { openNode } from "../../../src/index.ts";
import { until } from "../../../test/support/processes.mjs";
import { liveKey } from "../live-key.mjs";
import { medianOf } from "../table.mjs";
import { closedLoop } from "../loops.mjs";

const FILL_AT_ONCE = 1000;

process.on("disconnect", () => process.exit());
const node = await openNode(JSON.parse(process.argv[2]));
await until("the node serves", async () => (await node.status()).ready);

const TASKS = {
  async append({ callers, seconds, logs, value }) {
    let errors = 0;
    const load = await closedLoop(callers, seconds, (done) => {
      void node.logs
        .append(`many:${Math.floor(Math.random() * logs)}`, value)
        .catch(() => errors++)
        .then(done);
    });
    return { writes: load.count - errors, errors, ...load.latencies.summary() };
  },

  async batch({ callers, seconds, ids, value }) {
    const anyId = () => String(Math.floor(Math.random() * ids)).padStart(9, "0");
    const load = await closedLoop(callers, seconds, (done) => {
      const index = { type: "sortedSet.set", key: "index", member: anyId(), score: 0 };
      void node.batch([{ type: "put", key: `doc/${anyId()}`, value }, index]).then(done);
    });
    return { writes: load.count };
  },

  /** The median times of a `get` and of a page, in turns and at random places. */
  async page({ keys, limit, seconds }) {
    const anyKey = () => liveKey(Math.floor(Math.random() * (keys - limit)));
    const [gets, pages] = [[], []];
    for (const endMs = performance.now() + 1000 * seconds; performance.now() < endMs;) {
      const beganMs = performance.now();
      const value = await node.get(anyKey());
      const gotMs = performance.now();
      const entries = await node.range({ gte: anyKey(), limit }).toArray();
      pages.push(performance.now() - gotMs);
      gets.push(gotMs - beganMs);
      if (value === null || entries.length !== limit) throw new Error("keys are missing");
    }
    return { getUs: 1000 * medianOf(gets), pageUs: 1000 * medianOf(pages) };
  },

  settle: () => node.settled,
  close: () => node.close(),

  async fill({ entities, entries, value }) {
    for (const entity of entities) {
      for (let left = entries; left > 0; left -= FILL_AT_ONCE) {
        await Promise.all(Array.from({ length: Math.min(left, FILL_AT_ONCE) }, () => node.logs.append(entity, value)));
      }
    }
  },

  /** A new state machine without a limit of its rate. It finds the logs by its scan. */
  async catchUp({ prefix, total }) {
    const applied = new Map();
    let [machine, writes] = [null, 0];
    await new Promise((resolve, onError) => {
      const apply = (entity, index, _entry, logId) => {
        applied.set(entity, { index, logId });
        if (++writes === total) resolve();
      };
      machine = node.logs.stateMachine({
        prefix,
        appliedIndex: (entity) => applied.get(entity) ?? 0,
        apply,
        onError,
        entriesPerSecond: 1e9,
        logsPerSecond: 1e9,
      });
    });
    await machine.close();
    return { writes, errors: 0 };
  },
};

process.on("message", async ({ task, ...job }) => {
  const [beganMs, usage] = [performance.now(), process.cpuUsage()];
  const result = await TASKS[task](job);
  const { user, system } = process.cpuUsage(usage);
  process.send({ ...result, seconds: (performance.now() - beganMs) / 1000, cpuSeconds: (user + system) / 1e6 });
});
process.send({});

// A function of the user runs in the async context of the call that got it, and no call keeps a caller's buffer.
import { AsyncLocalStorage } from "node:async_hooks";
import { describe, expect, it, onTestFinished } from "vitest";
import { PlogLevel } from "../../src/api/level.ts";
import { simulate } from "../../src/api/simulation.ts";
import { type KvStore, openStore } from "../../src/api/storage.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { STORAGE } from "./real-nodes.ts";

const NUMBERS = Array.from({ length: 12 }, (_, at) => at + 1);
const BUFFERS = { keyEncoding: "buffer", valueEncoding: "buffer" };

async function newStore(): Promise<KvStore> {
  const store = await openStore({ path: temporaryDirectory(), ...STORAGE });
  onTestFinished(() => store.close());
  return store;
}

function newContext(): AsyncLocalStorage<number> {
  const context = new AsyncLocalStorage<number>();
  onTestFinished(() => context.disable());
  return context;
}

describe("the context of a caller", () => {
  it("is that of each run of a store's transaction, and of a listener", async () => {
    const [store, user] = [await newStore(), newContext()];
    const heard = new Set<unknown>();
    user.run(99, () => store.on("change", () => heard.add(user.getStore())));
    const order = () =>
      store.transaction(async (tx) => {
        tx.put("last", `${(await tx.get("last"))?.length}`);
        return user.getStore();
      });
    expect(await Promise.all(NUMBERS.map((one) => user.run(one, order)))).toEqual(NUMBERS);
    const update = async () => (await store.update("last", () => Uint8Array.of(user.getStore() ?? 0)))?.[0];
    expect(await Promise.all(NUMBERS.map((one) => user.run(one, update)))).toEqual(NUMBERS);
    expect([...heard]).toEqual([99]);
  });

  it("is that of each run of a node's transaction, and of a state machine", async () => {
    const user = newContext();
    await simulate({ faults: [] }, async ({ nodes: [node] }) => {
      const order = () => node?.transaction((tx) => tx.increment("last").then(() => user.getStore()));
      expect(await Promise.all(NUMBERS.map(async (one) => user.run(one, order)))).toEqual(NUMBERS);
      const seen: unknown[] = [];
      const note = (): number => seen.push(user.getStore());
      let applied = 0;
      const machine = user.run(99, () =>
        node?.logs.stateMachine({
          prefix: "log",
          appliedIndex: () => ({ index: note() && applied, logId: 0 }),
          apply: () => {
            note();
            applied++;
          },
        }),
      );
      const events = user.run(99, () => node?.logs.follow("log", { from: () => Math.min(1, note()) }));
      await user.run(1, () => node?.logs.append("log", "a").then(() => machine?.sync("log")));
      await user.run(2, () => events?.next());
      expect(seen.length).toBeGreaterThan(2);
      expect(new Set(seen)).toEqual(new Set([99]));
    });
  });
});

describe("a buffer that its caller fills again", () => {
  const scratch = Buffer.alloc(1);
  const rows = NUMBERS.map((one) => [Buffer.of(one), Buffer.of(one)]);

  it("is copied when the function of an update returns it", async () => {
    const store = await newStore();
    await Promise.all(NUMBERS.map((one) => store.update(`k${one}`, () => scratch.fill(one))));
    expect(NUMBERS.map((one) => store.peek(`k${one}`)?.[0])).toEqual(NUMBERS);
  });

  it.each(["database", "sublevel"])("is copied by each call of a Level %s", async (kind) => {
    const root = new PlogLevel<Buffer, Buffer>(temporaryDirectory(), { ...STORAGE, ...BUFFERS });
    onTestFinished(() => root.close());
    const db = kind === "database" ? root : (root.sublevel("a").sublevel("b", BUFFERS) as unknown as typeof root);
    await Promise.all(NUMBERS.map((one) => db.put(scratch.fill(one), scratch))); // while it opens
    expect(await db.iterator().all()).toEqual(rows);
    await db.clear();
    const batch = db.batch();
    for (const one of NUMBERS) batch.put(scratch.fill(one), scratch);
    await batch.write();
    expect(await db.iterator().all()).toEqual(rows);
    const iterator = db.keys({ lte: scratch.fill(2) });
    const values = db.getMany(Array.from({ length: 1100 }, () => scratch));
    scratch.fill(9);
    iterator.seek(Buffer.of(2));
    expect(await iterator.all()).toEqual([Buffer.of(2)]);
    expect((await values).at(-1)).toEqual(Buffer.of(2));
  });
});

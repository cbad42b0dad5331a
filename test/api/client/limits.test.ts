// What a client can leave at a node: no call of an earlier run, and no more memory than its limits allow.
import { expect, it, onTestFinished, vi } from "vitest";
import { checkCallLimits } from "../../../src/api/client/call-limits.ts";
import { ruleOf } from "../../../src/api/calls/rules.ts";
import { Connection } from "../../../src/api/client/connection.ts";
import { Dispatcher } from "../../../src/api/client/dispatcher.ts";
import { Drafts, MOST_DRAFT_BYTES } from "../../../src/api/sessions/drafts.ts";
import { simulate } from "../../../src/api/simulation.ts";
import { connect } from "../../../src/index.ts";
import { openCluster } from "../real-nodes.ts";

it.each([40, 600])("commits none of the %i calls that a failed run has left behind", async (count) => {
  await simulate({ faults: [] }, async (sim) => {
    const [db, other] = [await sim.connect(), await sim.connect()];
    let runs = 0;
    await db.transaction(async (tx) => {
      await tx.getMany(["state", "other"]);
      if (++runs > 1) return tx.set("result", "of the second run");
      await other.set("state", "changed");
      for (let at = 0; at < count; at++) void tx.set(`stale/${at}`, "of the first run");
      throw new Error("what it has read was outdated");
    });
    expect([runs, await db.has("result"), (await db.keys({ prefix: "stale/" }).toArray()).length]).toEqual([
      2,
      true,
      0,
    ]);
  });
});

it("copies the value of a repeated key of getMany itself, and a node refuses to", () =>
  simulate({ faults: [] }, async (sim) => {
    const db = await sim.connect();
    await db.set("a", "1");
    const [keys, one] = [["a", "none", "a", "none"], Buffer.of(49)];
    for (const found of [await db.getMany(keys), await db.transaction((tx) => tx.getMany(keys))]) {
      expect(found).toEqual([one, null, one, null]);
      expect(found[0]?.buffer).not.toBe(found[2]?.buffer);
    }
    const [first, , second] = await db.getMany(keys, { versions: true });
    expect([first, second]).toMatchObject([{ value: one, version: 1 }, first]);
    expect(first?.value.buffer).not.toBe(second?.value.buffer);
    expect(ruleOf("getMany").shape.safeParse([["ua", "ua"], false]).success).toBe(false);
  }));

it("counts the requests and the loads of all open runs, until they end", () => {
  const [drafts, half] = [new Drafts(), MOST_DRAFT_BYTES / 2];
  const [reader, writer] = [drafts.share(() => half), drafts.share(() => 0)];
  reader.update();
  expect(() => writer.admit(half)).toThrow(expect.objectContaining({ code: "BUSY" }));
  reader.release();
  reader.update();
  writer.admit(half);
  expect(() => writer.admit(half)).toThrow(expect.objectContaining({ code: "TOO_LARGE" }));
});

it("refuses a transaction that writes without end, and has room again after it", { tags: "slow" }, async () => {
  const { peers } = await openCluster(1);
  const db = await connect({ cluster: "test", nodes: peers, requestMs: 20_000 });
  onTestFinished(() => db.close());
  const value = Buffer.alloc(128 << 10);
  const endless = db.transaction(async (tx) => {
    for (let bytes = 0; bytes <= MOST_DRAFT_BYTES; bytes += value.length) await tx.set("k", value);
  });
  await expect(endless).rejects.toMatchObject({ code: "TOO_LARGE", outcome: "not-applied" });
  expect(await db.transaction((tx) => tx.set("k", value, { when: "absent" }))).toBe(true);
});

it("fetches the large value that ends a wait through its window, and a small one with the wait", () =>
  simulate({ faults: [] }, async (sim) => {
    const db = await sim.connect();
    const requests = vi.spyOn(Dispatcher.prototype, "submit");
    onTestFinished(() => requests.mockRestore());
    const requestsFor = async (key: string, bytes: number): Promise<string[]> => {
      requests.mockClear();
      const [found] = await Promise.all([db.waitForChange(key, 0), db.set(key, Buffer.alloc(bytes))]);
      expect([found?.version, found?.value.length]).toEqual([1, bytes]);
      return requests.mock.calls.map(([name]) => name);
    };
    expect(await requestsFor("small", 100)).toEqual(["waitForChange", "set"]);
    expect(await requestsFor("large", 20_000)).toEqual(["waitForChange", "set", "get"]);
  }));

it("refuses a call beyond the limits of the nodes before it is sent", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const db = await sim.connect();
    const sent = vi.spyOn(Connection.prototype, "send");
    onTestFinished(() => sent.mockRestore());
    const puts = Array.from({ length: 2 ** 18 + 1 }, (_, at) => ({ type: "put", key: `k${at}`, value: "" }) as const);
    await expect(db.batch(puts)).rejects.toMatchObject({ code: "TOO_LARGE", outcome: "not-applied" });
    expect(sent).not.toHaveBeenCalled();
  });
});

it("counts each key of a call once, and its last value", () => {
  const check = (name: "batch" | "getMany", items: readonly unknown[]) => () =>
    checkCallLimits({ name, values: [items, false], bytes: 100 }, { keys: 2, bytes: 5 }, 4);
  const put = (key: string, value: string) => ({ type: "put", key, value });
  expect(check("getMany", ["ua", "ub", "uc"])).toThrow("at most 2 keys");
  expect(check("batch", [put("a", "123"), put("b", "456")])).toThrow("limits.maxCallSize");
  expect(check("batch", [put("a", "123"), put("b", "456"), put("a", "7")])).not.toThrow();
});

it("closes as the handler of a signal", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const db = await sim.connect();
    await Reflect.apply(db.close.bind(db), undefined, ["SIGTERM", 15]);
    await expect(db.get("key")).rejects.toThrow("closed");
  });
});

// What a client can leave at a node: no call of an earlier run, and no more memory than its limits allow.
import { expect, it } from "vitest";
import { ruleOf } from "../../../src/api/calls/rules.js";
import { simulate } from "../../../src/api/simulation.js";

it.each([40, 600])("commits none of the %i calls that a failed run has left behind", (count) =>
  simulate({ faults: [] }, async (sim) => {
    const [db, other] = [await sim.connect(), await sim.connect()];
    let runs = 0;
    await db.transaction(async (tx) => {
      await tx.get("state");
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
  }),
);

it("copies the value of a repeated key of getMany itself, and a node refuses to", () =>
  simulate({ faults: [] }, async (sim) => {
    const db = await sim.connect();
    await db.set("a", "1");
    const [keys, one] = [["a", "none", "a", "none"], Uint8Array.of(49)];
    for (const found of [await db.getMany(keys), await db.transaction((tx) => tx.getMany(keys))]) {
      expect(found).toEqual([one, null, one, null]);
      expect(found[0]?.buffer).not.toBe(found[2]?.buffer);
    }
    const [first, , second] = await db.getMany(keys, { versions: true });
    expect([first, second]).toMatchObject([{ value: one, version: 1 }, first]);
    expect(first?.value.buffer).not.toBe(second?.value.buffer);
    expect(ruleOf("getMany").shape.safeParse([["ua", "ua"], false]).success).toBe(false);
  }));

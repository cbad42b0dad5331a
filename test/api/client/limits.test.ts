// What a client can leave at a node: no call of an earlier run, and no more memory than its limits allow.
import { expect, it } from "vitest";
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

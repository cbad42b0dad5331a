/**
 * Goal: what a node does when its store finds a damaged record (D19, P30). Method: scripted scenarios on the simulated
 * cluster. Records are damaged on one disk, and a scrub finds them.
 */
import { describe, expect, it } from "vitest";
import { type Key, nodeKey, userKey } from "../../src/base/key.ts";
import { IDENTITY_KEYS } from "../../src/replica/peers/identity-record.ts";
import type { SimulatedCluster } from "../verification/group/cluster.ts";
import { breakRecords, memoryDisk, read, restart, set, started, textOf, viewsOf, write } from "./harness.ts";

const KEY = userKey("k");

function isDamaged(cluster: SimulatedCluster, replica: number, key: Key): boolean {
  return (memoryDisk(cluster, replica).keys.get(key) ?? []).some((record) => record.corrupt);
}

function votes(cluster: SimulatedCluster, replica: number): boolean {
  return viewsOf(cluster, KEY)[replica]?.votes ?? false;
}

describe("a damaged record", () => {
  it("of the note about expiry times is replaced if a start finds it", () => {
    const cluster = started(60);
    const note = nodeKey("deadlines");
    write(cluster, 0, KEY, set("v"));
    cluster.run(100);
    cluster.kill(0);
    const { keys } = memoryDisk(cluster, 0);
    keys.set(
      note,
      (keys.get(KEY) ?? []).map((record) => ({ ...record, corrupt: true })),
    );
    expect(isDamaged(cluster, 0, note)).toBe(true);
    cluster.start(0);
    cluster.run(5000);
    expect(isDamaged(cluster, 0, note)).toBe(false);
  });

  it("of a key at rest is replaced by the fetched value, and the key has no vote here until all others were polled", () => {
    const cluster = started(61);
    write(cluster, 0, KEY, set("v"));
    cluster.run(3000);
    expect(cluster.node(0)?.stats().lanes).toBe(0);
    cluster.kill(2);
    breakRecords(cluster, 0, KEY);
    cluster.store(0)?.scrubAll();
    cluster.run(500);
    expect(isDamaged(cluster, 0, KEY), "the record was replaced").toBe(false);
    expect(cluster.alarms.some((text) => text.startsWith("damaged record: "))).toBe(true);
    cluster.run(3000);
    expect([votes(cluster, 0), votes(cluster, 1), votes(cluster, 2)]).toEqual([false, true, false]);
    cluster.start(2);
    cluster.run(5000);
    expect([votes(cluster, 0), votes(cluster, 1), votes(cluster, 2)]).toEqual([true, true, true]);
    cluster.store(0)?.scrubAll();
    for (let replica = 0; replica < 3; replica++) expect(textOf(read(cluster, replica, KEY))).toBe("v");
    expect(write(cluster, 0, KEY, set("w")).status).toBe("ok");
    expect(textOf(read(cluster, 0, KEY))).toBe("w");
  });

  it("of a key in flight does not disturb the instance in memory, which keeps all its promises", () => {
    const cluster = started(62);
    write(cluster, 0, KEY, set("v"));
    cluster.run(3000);
    cluster.kill(1);
    cluster.kill(2);
    let outcome = "";
    cluster.write(0, KEY, set("w"), (answer) => {
      outcome = answer.status;
    });
    cluster.run(50);
    expect(outcome, "it cannot be decided yet").toBe("");
    breakRecords(cluster, 0, KEY);
    cluster.store(0)?.scrubAll();
    cluster.startAll();
    expect(cluster.runUntilServing(2000)).toBe(true);
    cluster.run(3000);
    expect(outcome).toBe("ok");
    for (let replica = 0; replica < 3; replica++) expect(textOf(read(cluster, replica, KEY))).toBe("w");
    for (let i = 0; i < 3; i++) expect(write(cluster, i, KEY, set(`x${i}`)).status).toBe("ok");
    cluster.run(3000);
    cluster.kill(0);
    restart(cluster, 0);
    for (let replica = 0; replica < 3; replica++) expect(textOf(read(cluster, replica, KEY))).toBe("x2");
  });

  it("of the node's identity is written again from memory, and the node can restart", () => {
    const cluster = started(63);
    for (const key of IDENTITY_KEYS) breakRecords(cluster, 0, key);
    cluster.store(0)?.scrubAll();
    cluster.run(200);
    for (const key of IDENTITY_KEYS) expect(isDamaged(cluster, 0, key)).toBe(false);
    expect(cluster.alarms).toHaveLength(2);
    cluster.kill(0);
    restart(cluster, 0);
    expect(write(cluster, 0, KEY, set("v")).status).toBe("ok");
    expect(cluster.fatal).toEqual([]);
  });

  it("is reported once", () => {
    const cluster = started(64);
    write(cluster, 0, KEY, set("v"));
    cluster.run(3000);
    cluster.kill(1);
    cluster.kill(2);
    breakRecords(cluster, 0, KEY);
    for (let i = 0; i < 5; i++) cluster.store(0)?.scrubAll();
    expect(cluster.alarms.filter((text) => text.startsWith("damaged record: "))).toHaveLength(1);
  });
});

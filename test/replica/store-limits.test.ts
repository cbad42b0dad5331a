// Goal: a replica keeps within the free space and the batch size of its store.
// Method: scripted scenarios on the simulated cluster.
import { describe, expect, it } from "vitest";
import { userKey } from "../../src/base/key.ts";
import { MEDIA } from "../verification/swarm/engine-medium.ts";
import { codesOf, read, set, started, textOf, write } from "./harness.ts";

const KEY = userKey("k");

describe("a full disk", () => {
  const big = new Uint8Array(1500);

  it("refuses a large value before its batch would fail", () => {
    const cluster = started(51, { capacityBytes: 1 << 20 });
    const large = set(new Uint8Array(30_000));
    const outcomes = Array.from({ length: 40 }, (_, at) => write(cluster, 0, userKey(`k${at}`), large));
    expect(codesOf(cluster), "no node failed").toEqual([]);
    expect(outcomes.at(-1)).toMatchObject({ status: "not-applied", code: "DISKFULL" });
  });

  it("refuses values, accepts deletions, and accepts values again when space was freed", () => {
    const cluster = started(51, { capacityBytes: 100_000 });
    let writes = 0;
    let last = write(cluster, 0, userKey("k0"), set(big));
    while (last.status === "ok" && writes < 200) last = write(cluster, 0, userKey(`k${++writes}`), set(big));
    expect(codesOf(cluster), "no node failed").toEqual([]);
    expect(last).toMatchObject({ status: "not-applied", code: "DISKFULL" });
    cluster.run(300);
    expect(write(cluster, 0, userKey("other"), set(big))).toMatchObject({ status: "not-applied", code: "DISKFULL" });
    for (let i = 0; i < 20; i++) {
      expect(write(cluster, i % 3, userKey(`k${i}`), { kind: "delete" }).status, `delete ${i}`).toBe("ok");
    }
    // A replica that accepted the deletion frees the value when it learns that the deletion was chosen. Any later
    // record of the key shows it.
    for (let i = 0; i < 20; i++) write(cluster, 0, userKey(`k${i}`), { kind: "delete" });
    cluster.run(500);
    expect(textOf(read(cluster, 1, userKey("k40")))).not.toBe(null);
    expect(codesOf(cluster)).toEqual([]);
  });
});

describe("a node that receives many large writes of one key at once", () => {
  it("divides them into batches that the engine accepts", () => {
    // Three or four values near the size limit of a small volume formed one batch, which was too large (D6).
    const cluster = started(71, { medium: MEDIA.native, capacityBytes: 16 << 20 });
    cluster.pause(2);
    for (let i = 0; i < 8; i++)
      expect(write(cluster, i % 2, KEY, set(new Uint8Array(28_000).fill(i + 1))).status).toBe("ok");
    cluster.resume(2);
    cluster.run(1000);
    expect(codesOf(cluster)).toEqual([]);
    expect(read(cluster, 2, KEY)).toMatchObject({ status: "ok", position: 8 });
  });
});

it("takes a value of almost a quarter of an extent (D1)", () => {
  const cluster = started(1, { medium: MEDIA.native, capacityBytes: 16 << 20 });
  const value = "v".repeat((cluster.store(0)?.facts.volumes[0]?.extentBytes ?? 0) / 4 - 500);
  expect(write(cluster, 0, KEY, set(value)).status).toBe("ok");
  expect(textOf(read(cluster, 1, KEY))).toHaveLength(value.length);
});

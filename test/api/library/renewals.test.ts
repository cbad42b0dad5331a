// Each way to renew a long value soon stops writing that value, as PEXPIRE does (C40).
import { randomBytes } from "node:crypto";
import { expect, it, onTestFinished } from "vitest";
import { connect, type PlogDatabase } from "../../../src/index.ts";
import { startCluster } from "../../server/gate/entrances.ts";
import { PATIENT_MS } from "../../support/patience.mjs";

const FORMS: Record<string, (db: PlogDatabase, ttlMs: number) => Promise<unknown>> = {
  expire: (db, ttlMs) => db.expire("file", { ttlMs }),
  batch: (db, ttlMs) => db.batch([{ type: "expire", key: "file", ttlMs }]),
  transaction: (db, ttlMs) => db.transaction((tx) => tx.expire("file", { ttlMs })),
};

it.each(Object.entries(FORMS))("a renewal by %s writes little, and keeps the value", async (_, renew) => {
  const cluster = await startCluster(1, { store: "files" });
  const db = await connect({ cluster: "test", nodes: cluster.peers, requestMs: PATIENT_MS });
  onTestFinished(() => db.close());
  const written = (): number => cluster.node(0).service.stats().bytesWritten;
  const value = randomBytes(90_000);
  await db.set("file", value, { ttlMs: 600_000 });
  for (const ttlMs of [700_000, 800_000]) await renew(db, ttlMs);
  const before = written();
  for (let at = 1; at <= 10; at++) expect(await renew(db, at * 1_000_000)).toBe(true);
  expect((written() - before) / 10).toBeLessThan(value.length / 4);
  expect([await db.get("file"), Math.round((((await db.expiresAt("file")) ?? 0) - db.now()) / 1e6)]).toEqual([
    value,
    10,
  ]);

  // Later writes keep their order behind it.
  await Promise.all([db.expire("file", { ttlMs: 600_000 }), db.set("file", "short")]);
  expect(await db.getWithVersion("file")).toMatchObject({ value: Buffer.from("short"), expiresAtMs: undefined });
});

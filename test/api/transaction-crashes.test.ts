// Goal: after a power failure at any call of a disk, a transaction or batch is there completely or not at all, and an
// acknowledged one is there. This also holds if the opening that completes it loses power too. Method: the native engine on simulated
// disks, which lose, tear and reorder what was not flushed.
import { expect, it, onTestFinished, vi } from "vitest";
import { Batches } from "../../src/kv/batches.ts";
import { replayJournal } from "../../src/kv/journal.ts";
import { KvStore } from "../../src/api/storage.ts";
import { CallBatch } from "../../src/kv/call-batch.ts";
import { PresentView } from "../../src/kv/views.ts";
import { Writer } from "../../src/kv/writer.ts";
import { headerOf, JOURNAL_CLASS, JOURNAL_KEY, putOf } from "../../src/kv/values.ts";
import { StoreOpenError } from "../../src/storage/errors.ts";
import { DEFAULT_MERGE, NO_SCRUB } from "../../src/storage/store.ts";
import { EngineDisk } from "../verification/swarm/engine-disk.ts";
import { openEngineStore } from "../verification/swarm/engine-store.ts";

const BOUNDS = {
  maxValueBytes: 32 << 10,
  maxBatchBytes: 16 << 10,
  maxTransactionBytes: 1 << 20,
  maxSnapshotBytes: 1 << 20,
};
const keysOf = (round: number): string[] => Array.from({ length: 6 }, (_, i) => `${round}:${i}`);

/** Runs a process until `body` ends or the power fails. Then the disk loses what was not flushed. */
async function runProcess(
  disk: EngineDisk,
  seed: number,
  body: (store: KvStore, writer: Writer) => Promise<void>,
): Promise<void> {
  const { promise: lost, resolve: onPowerLost }: PromiseWithResolvers<void> = Promise.withResolvers();
  const engine = openEngineStore(
    { disk, nodeId: "kv", nowUs: () => 0, schedule: setImmediate, onPowerLost },
    {
      onDurable: (...event) => turn.onDurable(...event),
      onRead: (...event) => turn.onRead(...event),
      onFailed: () => undefined,
      onDamaged: () => undefined,
    },
  );
  if (engine instanceof StoreOpenError) throw engine;
  const turn = new CallBatch(engine, { atomicBytes: BOUNDS.maxBatchBytes, maxPendingBytes: 1 << 20 });
  const writer = new Writer(engine, turn, BOUNDS, () => undefined);
  await Promise.race([
    lost,
    body(new KvStore(new PresentView(writer), { merge: DEFAULT_MERGE, scrub: NO_SCRUB }), writer),
  ]);
  engine.crash();
  engine.isOutOfSpace = () => false; // a batch of the dead process can still be scheduled
  disk.disarm();
  disk.losePower(seed);
}

/** Replaces all keys by those of the round. */
function advance(store: KvStore, round: number, repeats = 500): Promise<void> {
  return store.transaction(async (tx) => {
    for await (const key of tx.keys()) tx.delete(key);
    for (const key of keysOf(round)) tx.put(key, key.repeat(repeats));
  });
}

async function contentOf(store: KvStore, repeats = 500): Promise<string> {
  const entries = await store.range().toArray();
  for (const { key, value } of entries) expect(Buffer.from(value).toString()).toBe(String(key).repeat(repeats));
  return entries.map(({ key }) => String(key)).join();
}

it.each([
  [1, 500, 3],
  [2, 500, 3],
  [1, 9000, 1],
] as const)(
  "transactions on %i volumes, with values of %i keys, are atomic at every power failure",
  async (volumes, repeats, rounds) => {
    let [torn, complete] = [0, 0];
    for (let seed = 0; complete < 3; seed++) {
      const disk = new EngineDisk({ seed: seed + 1, volumes });
      const when = (["before", "within", "after"] as const)[seed % 3] ?? "before";
      let acknowledged = 0;
      await runProcess(disk, seed, async (store) => {
        await advance(store, 0, repeats);
        disk.armPowerCut({ in: 1 + Math.floor(seed / 6), when, seed });
        for (; acknowledged < rounds; acknowledged++) await advance(store, acknowledged + 1, repeats);
        complete++;
      });
      const allowed = [acknowledged, acknowledged + 1].map((round) => keysOf(round).join());
      await runProcess(disk, seed, async (store, writer) => {
        if (!allowed.includes(await contentOf(store, repeats))) torn++;
        disk.armPowerCut({ in: 1 + (seed % 5), when, seed });
        await replayJournal(writer, false);
      });
      await runProcess(disk, seed, async (store, writer) => {
        await replayJournal(writer, false);
        expect(allowed, `seed ${seed}`).toContain(await contentOf(store, repeats));
        expect(store.stats().keys).toBe(keysOf(0).length);
      });
      disk.discard();
    }
    expect(torn > 0, "without the journal, only several volumes or runs show parts of transactions").toBe(
      volumes > 1 || repeats > 500,
    );
  },
);

/** Each kind of operation, with keys on both volumes. The round is in every value and position. */
function batchOf(store: KvStore, round: number): Promise<void> {
  const value = String(round);
  return store.batch(
    keysOf(0).flatMap((key) => [
      { type: "put", key: `plain ${key}`, value },
      { type: "delete", key: `${round - 1} ${key}` },
      { type: "put", key: `${round} ${key}`, value },
      { type: "record", key: `log ${key}`, record: { position: round + 1, value } },
      { type: "record", key: `log ${key}`, record: { position: round + 2, floor: round + 1, value } },
    ]),
  );
}

/** Cuts the power at every call of two batches, and of the next opening. Resolves with the first mixed content, or null. */
async function findTornBatch(hasJournal: boolean): Promise<string | null> {
  let torn: string | null = null;
  for (let seed = 0, complete = 0; complete < 3 && torn === null; seed++) {
    const disk = new EngineDisk({ seed: seed + 1, volumes: 2 });
    const when = (["before", "within", "after"] as const)[seed % 3] ?? "before";
    let acknowledged = 0;
    await runProcess(disk, seed, async (store, writer) => {
      if (!hasJournal) vi.spyOn(Batches.prototype, "write").mockImplementation((writes) => writer.write(writes));
      await batchOf(store, 0);
      disk.armPowerCut({ in: 1 + Math.floor(seed / 3), when, seed });
      for (; acknowledged < 2; acknowledged++) await batchOf(store, acknowledged + 1);
      complete++;
    });
    await runProcess(disk, seed, async (_store, writer) => {
      disk.armPowerCut({ in: 1 + (seed % 5), when, seed });
      await replayJournal(writer, false);
    });
    await runProcess(disk, seed, async (store, writer) => {
      await replayJournal(writer, false);
      const values = (await store.range().toArray()).map(({ value }) => Buffer.from(value).toString());
      const positions = keysOf(0).map((key) => store.records(`log ${key}`).map(({ position }) => position));
      const found = `${values.join("")} ${positions.join(" ")}`;
      const whole = (round: number): string => `${String(round).repeat(18)}${` ${round + 1},${round + 2}`.repeat(6)}`;
      if (found !== whole(acknowledged) && found !== whole(acknowledged + 1)) torn = `seed ${seed}: ${found}`;
    });
    disk.discard();
  }
  return torn;
}

it("batches on two volumes are atomic at every power failure, records included", async () => {
  expect(await findTornBatch(true)).toBeNull();
});

it("power failures catch batches that bypass the journal", async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  expect(await findTornBatch(false)).not.toBeNull();
});

it("gives a damaged journal up only if the loss is accepted", async () => {
  const disk = new EngineDisk({ seed: 1, volumes: 2 });
  await runProcess(disk, 1, async (store, writer) => {
    await writer.apply([putOf(JOURNAL_KEY, Uint8Array.of(1, 200), headerOf(Uint8Array.of(JOURNAL_CLASS)))]);
    const message = expect.stringMatching(/only in part.*acceptLoss/);
    await expect(replayJournal(writer, false)).rejects.toMatchObject({ code: "corrupt", message });
    await replayJournal(writer, true);
    expect(store.stats().keys).toBe(0);
  });
  disk.discard();
});

it("shows no part of a transaction after one of two volumes has failed", async () => {
  let unreadable = 0;
  for (const volume of [0, 1]) {
    const disk = new EngineDisk({ seed: 1, volumes: 2 });
    await runProcess(disk, 1, async (store) => {
      await advance(store, 0);
      disk.arm({ kind: "flush-error", in: 1, seed: 1, volume });
      await expect(advance(store, 1)).rejects.toMatchObject({ code: "failed" });
      const content = await contentOf(store).catch(() => null);
      if (content === null) unreadable++;
      else expect(content).toBe(keysOf(0).join());
    });
    disk.discard();
  }
  expect(unreadable, "reads continue if the volume of the journal fails first").toBe(1);
});

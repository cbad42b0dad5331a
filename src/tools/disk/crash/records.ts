/** The crash test through the engine: which records it writes, and how it surveys a store. */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { KvStore } from "../../../kv/kv-store.ts";
import { openStore } from "../../../kv/open-store.ts";
import { StoreError } from "../../../storage/errors.ts";
import { type Key, userKey } from "../../../base/key.ts";
import { Random } from "../../../base/random.ts";
import { MEDIUM, QUIET } from "../../../storage/native/disk-tools.ts";
import { VOLUME_FILE } from "../../../storage/native/open-native.ts";
import { CommandError, EXIT } from "../../common/exit.ts";
import { isBlockDevice } from "../target.ts";
import type { Place, Plan, Survey, Writer, WriterOptions } from "./rounds.ts";

const BATCH = 32;
const DEPTH = 4;
/** A put begins only when all puts this far below it are acknowledged. */
export const IN_FLIGHT = BATCH * DEPTH;
const STORE = { name: "bench", cache: 16 << 20 };
const SMALL_BYTES = 600;
const LARGE_BYTES = 40_000;
const LARGE_IN = 64;
const HASH_BYTES = 6;
const READERS = 16;

export interface HeldRecord {
  readonly serial: number;
  readonly hash: number;
}

/** A survey with the details that are too large for the log. */
export interface FullSurvey extends Survey {
  readonly held?: ReadonlyMap<string, HeldRecord | "damaged">;
}

function randomOf(seed: number, serial: number): Random {
  return new Random(Math.imul(seed + 1, 0x9e3779b1) ^ (serial >>> 0) ^ Math.imul(Math.floor(serial / 2 ** 32), 40_503));
}

export function keyOf(plan: Plan, serial: number): Key {
  return userKey(`v${String(randomOf(plan.seed, serial).below(plan.keys)).padStart(14, "0")}`);
}

export function valueOf(plan: Plan, serial: number): Uint8Array {
  const random = randomOf(plan.seed, serial);
  random.next32(); // skips the random number that `keyOf` uses
  const bytes = random.below(LARGE_IN) === 0 ? random.below(LARGE_BYTES) : random.below(SMALL_BYTES);
  const words = new Uint32Array(Math.ceil(bytes / 4));
  for (let i = 0; i < words.length; i++) words[i] = random.next32();
  return new Uint8Array(words.buffer, 0, bytes);
}

export function hashOf(key: string, serial: number, value: Uint8Array): number {
  return createHash("sha256").update(`${key} ${serial} `).update(value).digest().readUIntLE(0, HASH_BYTES);
}

export function addHash(digests: Record<string, number>, round: number, hash: number): void {
  digests[round] = ((digests[round] ?? 0) + hash) % 256 ** HASH_BYTES;
}

/** The header of a record has three doubles: serial, round and time. Version 0.1.0 wrote only the first. */
async function surveyOf(store: KvStore): Promise<{ survey: Survey; held: Map<string, HeldRecord | "damaged"> }> {
  const held = new Map<string, HeldRecord | "damaged">();
  const digests: Record<string, number> = {};
  let newest = { highest: -1, round: 0, ms: 0 };
  let damaged = store.facts.unknownLosses;
  const read = async (key: string): Promise<void> => {
    if (!/^.v\d{14}$/s.test(key))
      throw new CommandError(EXIT.data, "the store holds other data than those of this test");
    try {
      const record = await store.getRecord(key);
      if (record === null) return;
      const [serial = 0, round = 0, ms = 0] = new Float64Array(Uint8Array.from(record.header).buffer);
      const hash = hashOf(key, serial, record.value);
      held.set(key, { serial, hash });
      addHash(digests, round, hash);
      if (serial > newest.highest) newest = { highest: serial, round, ms };
    } catch (error) {
      if (!(error instanceof StoreError) || error.code !== "corrupt") throw error;
      held.set(key, "damaged");
      damaged++;
    }
  };
  const keys: string[] = [];
  for await (const key of store.keys()) keys.push(Buffer.from(key).toString());
  while (keys.length > 0) await Promise.all(keys.splice(-READERS).map(read));
  const recent = [...held.values()].flatMap((one) =>
    one !== "damaged" && one.serial > newest.highest - IN_FLIGHT ? [one.serial] : [],
  );
  return { survey: { store: store.facts.storageId, ...newest, digests, recent, damaged }, held };
}

/** Changes nothing on the disk. A text says why there is no store. */
export async function inspectRecords({ dir, size }: Place): Promise<FullSurvey | string> {
  const path = isBlockDevice(dir) ? dir : join(dir, VOLUME_FILE);
  if (!existsSync(path)) return `the store was empty: there is no ${path}`;
  const options = { ...STORE, path, size, merge: { paused: true }, acceptLoss: true, [MEDIUM]: "copy-on-write" };
  let store: KvStore;
  try {
    store = await openStore(options);
  } catch (error) {
    if (!(error instanceof StoreError) || ["locked", "no-access", "no-addon", "bad-options", "io"].includes(error.code))
      throw error;
    return `the store does not open: ${error.message}`;
  }
  try {
    if (store.facts.fresh) return "the store was empty";
    const { survey, held } = await surveyOf(store);
    return { ...survey, held };
  } finally {
    await store.close();
  }
}

export async function openRecordWriter({ dir, size, durability, keys }: WriterOptions): Promise<Writer> {
  // The survey counts losses.
  const options = { ...STORE, path: dir, size, durability, acceptLoss: true, [QUIET]: true };
  const store = await openStore(options);
  return {
    found: (await surveyOf(store)).survey,
    keys,
    batch: BATCH,
    depth: DEPTH,
    async write(plan, first, ms) {
      const puts = Array.from({ length: BATCH }, (_, i) => {
        const header = new Uint8Array(Float64Array.of(first + i, plan.round ?? 0, ms).buffer);
        return store.putRecord(keyOf(plan, first + i), { position: 0, header, value: valueOf(plan, first + i) });
      });
      await Promise.all(puts);
    },
    close: () => store.close(),
  };
}

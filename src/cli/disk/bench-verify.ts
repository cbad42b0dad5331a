/**
 * `plogdb bench disk --verify`: writes until the power fails, then checks that all acknowledged data are there.
 *
 * The content of a put follows from the seed and the put's serial number. So the check needs only the progress log,
 * which records the acknowledged puts. With `--state -` the log goes to stdout, so that another machine can keep it.
 */
import { type Key, userKey } from "../../base/key.js";
import { Random } from "../../base/random.js";
import { type KvStore, openStore, StoreError } from "../../api/storage.js";
import { CommandError, EXIT, type ExitCode } from "../exit.js";
import type { Output } from "../output.js";
import {
  isOnTestedDisk,
  openProgressLog,
  type Plan,
  type ProgressLog,
  readProgressLog,
  type Session,
  stateOf,
} from "./progress-log.js";
import { exitNow, watchStopSignals } from "../stop-signal.js";

export type Durability = "flush" | "device";

export interface VerifyOptions {
  readonly dir: string;
  readonly sizeBytes: number;
  readonly durability: Durability;
  readonly seed: number;
  /** Progress log: a file, or "-" for stdout and stdin. Undefined: a file beside the data. */
  readonly state: string | undefined;
  readonly keys: number;
  /** 0: until the process is stopped or killed. */
  readonly seconds: number;
}

const BATCH = 32;
const CONCURRENT_BATCHES = 4;
const CACHE_BYTES = 16 << 20;
const SMALL_BYTES = 600;
const LARGE_BYTES = 40_000;
const LARGE_IN = 64;
const MAX_PRINTED = 20;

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

function openIn(
  { dir, sizeBytes, durability }: VerifyOptions,
  onDamaged: () => void = () => undefined,
): Promise<KvStore> {
  return openStore({ path: dir, size: sizeBytes, durability, cache: CACHE_BYTES, name: "bench", onDamaged });
}

/** The header of a record contains the serial of its put. */
function headerOf(serial: number): Uint8Array {
  const header = Buffer.alloc(8);
  header.writeDoubleLE(serial);
  return header;
}

function serialIn(header: Uint8Array): number {
  return Buffer.from(header).readDoubleLE();
}

/** -1: the store is empty. */
async function highestSerial(store: KvStore): Promise<number> {
  let highest = -1;
  for await (const key of store.keys()) {
    for (const { header } of store.records(key)) highest = Math.max(highest, serialIn(header));
  }
  return highest;
}

export async function verifyWrite(options: VerifyOptions, output: Output): Promise<ExitCode> {
  const stop = watchStopSignals(exitNow);
  const state = stateOf(options);
  const { durability } = options;
  if (durability === "device" && isOnTestedDisk(state, options.dir)) {
    const why = "flushing the log there would also flush data of the store";
    throw new CommandError(
      EXIT.usage,
      `--state: ${state} is on the disk that is tested: ${why}; keep it on another machine`,
    );
  }
  const store = await openIn(options);
  const log = openProgressLog(state, { flushed: durability === "flush" });
  const plan: Plan = { event: "plan", seed: options.seed, keys: options.keys, first: (await highestSerial(store)) + 1 };
  log.append(plan);
  if (state !== "-")
    output.line(
      `writing from put ${plan.first} on; the progress log is ${state}. Kill this process, then run --verify check`,
    );
  const ended = await writeOn(store, plan, log, deadlineOf(options, stop.isWanted));
  await store.close();
  log.close();
  if (ended !== "ok") throw new CommandError(EXIT.failed, `a batch ended with ${ended}: nothing more can be written`);
  return EXIT.ok;
}

function deadlineOf(options: VerifyOptions, isWanted: () => boolean): () => boolean {
  const end = options.seconds === 0 ? Number.POSITIVE_INFINITY : performance.now() + options.seconds * 1000;
  return () => isWanted() || performance.now() >= end;
}

/** Keeps several batches in progress, until `isOver` or until a batch fails. */
async function writeOn(store: KvStore, plan: Plan, log: ProgressLog, isOver: () => boolean): Promise<string> {
  let next = plan.first;
  let result = "ok";
  const instance = async (): Promise<void> => {
    while (result === "ok" && !isOver()) {
      const first = next;
      next += BATCH;
      const puts = Array.from({ length: BATCH }, (_, i) => {
        const record = { position: 0, header: headerOf(first + i), value: valueOf(plan, first + i) };
        return store.putRecord(keyOf(plan, first + i), record);
      });
      try {
        await Promise.all(puts);
        // Puts complete in order, so this acknowledges all earlier ones too.
        if (result === "ok") log.append({ event: "acknowledged", through: first + BATCH - 1 });
      } catch (error) {
        if (!(error instanceof StoreError)) throw error;
        result = error.code;
      }
    }
  };
  await Promise.all(Array.from({ length: CONCURRENT_BATCHES }, instance));
  return result;
}

/** The newest acknowledged put of each key. */
function expectedOf(sessions: readonly Session[]): Map<Key, number> {
  const expected = new Map<Key, number>();
  for (const { plan, through } of sessions) {
    for (let serial = plan.first; serial <= through; serial++) expected.set(keyOf(plan, serial), serial);
  }
  return expected;
}

export async function verifyCheck(options: VerifyOptions, output: Output): Promise<ExitCode> {
  const state = stateOf(options);
  const sessions = readProgressLog(state);
  if (sessions.length === 0) throw new CommandError(EXIT.usage, `${state} contains no plan: run --verify write first`);
  const expected = expectedOf(sessions);
  let damaged = 0;
  const store = await openIn(options, () => damaged++);
  const wrong: string[] = [];
  if (store.facts.fresh) wrong.push("the store was empty; all acknowledged data are lost");
  if (store.facts.unknownLosses > 0) wrong.push(`${store.facts.unknownLosses} places lost acknowledged data`);
  let newer = 0;
  for (const [key, serial] of expected) {
    const found = await problemOf(store, sessions, key, serial);
    if (found === "newer") newer++;
    else if (found !== "same") wrong.push(found);
  }
  await store.close();
  if (damaged > 0) wrong.push(`${damaged} current records are damaged`);
  const acknowledged = sessions.reduce((sum, { plan, through }) => sum + through + 1 - plan.first, 0);
  output.event("verified", {
    sessions: sessions.length,
    acknowledged,
    keys: expected.size,
    newer,
    wrong: wrong.length,
  });
  for (const what of wrong.slice(0, MAX_PRINTED)) {
    output.event("wrong", { what });
    output.line(what);
  }
  output.line(
    `${acknowledged} acknowledged puts in ${sessions.length} sessions, ${expected.size} keys: ${wrong.length} wrong, ` +
      `${newer} newer than the last acknowledgement`,
  );
  return wrong.length === 0 ? EXIT.ok : EXIT.data;
}

/** Returns "same", "newer" (a put that became durable without an acknowledgement), or a description of the error. */
async function problemOf(store: KvStore, sessions: readonly Session[], key: Key, expected: number): Promise<string> {
  const name = `${key.slice(1)}: put ${expected} was acknowledged`;
  try {
    const record = await store.getRecord(key);
    if (record === null) return `${name}, the key is absent`;
    const serial = serialIn(record.header);
    if (serial < expected) return `${name}, the older put ${serial} is there`;
    const plan = sessions.findLast((session) => session.plan.first <= serial)?.plan;
    if (plan === undefined || keyOf(plan, serial) !== key)
      return `${name}, put ${serial} is there, which is another key's`;
    if (Buffer.compare(record.value, valueOf(plan, serial)) !== 0)
      return `${name}, the bytes of put ${serial} are wrong`;
    return serial === expected ? "same" : "newer";
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    return `${name}, reading it fails: ${error.message}`;
  }
}

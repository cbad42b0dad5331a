// Goal: the two protocols by which a backup keeps up with writers are right in any order of events. Method: the real
// readers and notes against members that are objects in memory, driven by seeds.
import { syncBuiltinESMExports } from "node:module";
import timers, { setImmediate as nextTurn } from "node:timers/promises";
import * as fc from "fast-check";
import { beforeAll, expect, it, vi } from "vitest";
import { answerShape, type AskGroup, type ShortAnswer } from "../../src/backup/cluster/calls.ts";
import { Corrections } from "../../src/backup/cluster/corrections.ts";
import { ReportsLost } from "../../src/backup/cluster/change-reports.ts";
import { KeyCopies } from "../../src/backup/cluster/key-copies.ts";
import { MemberLink, NotNow } from "../../src/backup/cluster/members.ts";
import { Spool } from "../../src/backup/spool.ts";
import { partsOf, readPart } from "../../src/backup/structure-parts.ts";
import { ByteWriter } from "../../src/base/cursor.ts";
import { type Key, userKey } from "../../src/base/key.ts";
import { Random } from "../../src/base/random.ts";
import { writeKeyValue } from "../../src/codec/key-value.ts";
import { SystemClock } from "../../src/node/system-clock.ts";
import { ChangeNotes } from "../../src/services/backup/change-notes.ts";
import { itemOf } from "../../src/services/backup/items.ts";
import { decodePage, PageNames, Tree, treeLimits } from "../../src/values/structures/tree.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

// Pauses take one turn of the event loop, so that a seed determines the order of events.
beforeAll(() => {
  const spy = vi.spyOn(timers, "setTimeout").mockImplementation(() => nextTurn());
  syncBuiltinESMExports();
  return () => {
    spy.mockRestore();
    syncBuiltinESMExports();
  };
});

const SEED = Number(process.env.PLOGDB_SEED ?? 1);
const answerOf = (short: ShortAnswer) => ({
  ...answerShape.parse(short),
  format: 2,
  bytes: Buffer.from(short.bytes ?? []),
});

it("copies one state of a structure whose pages are freed meanwhile, and reads no page twice", async () => {
  const [random, owner, names] = [new Random(SEED), userKey("k"), new PageNames("twelve bytes")];
  const stored = new Map<Key, Uint8Array>();
  const source = { get: (name: Key) => decodePage(stored.get(name) as Uint8Array) };
  const [roots, model]: [Uint8Array[], [key: string, stamp: number][]] = [[], []];
  const write = (count: number): void => {
    const tree = Tree.open(roots.at(-1) ?? null, source);
    for (let i = 0; i < count; i++) {
      const key = `${random.next32()} ${model.length}`;
      model.push([key, roots.length + 1]);
      tree.add(key, key.padEnd(2000));
    }
    const { root, pages, garbage } = tree.seal({ owner, base: roots.length, names, limits: treeLimits(1 << 20) });
    for (const { name, bytes } of pages) stored.set(name, bytes);
    for (const { name } of garbage) stored.delete(name);
    roots.push(root);
  };
  const present = () =>
    itemOf(owner, 0, roots.length, { kind: "hash", value: roots.at(-1) as Uint8Array, expiryMs: 0 });
  const read: Key[] = [];
  const ask: AskGroup = async (request) => {
    const out = new ByteWriter();
    if (roots.length < 12) write(8);
    if (request.call !== "pages") writeKeyValue(out, present());
    for (const name of request.call === "pages" ? request.keys : []) {
      read.push(name);
      out.blob(stored.get(name) ?? new Uint8Array(0));
    }
    return answerOf({ bytes: out.view() });
  };
  write(2500);
  const spool = new Spool(temporaryDirectory());
  const copies = new KeyCopies(ask, spool);
  const { version = 0, value = new Uint8Array(0) } = (await copies.complete(present())) ?? {};
  const elements = [...partsOf(copies.treeOf(value))].flatMap((part) => readPart(part)?.elements ?? []);
  expect(version).toBeGreaterThan(1);
  expect(elements.map(([, text]) => text.trim())).toEqual(
    model.flatMap(([key, at]) => (at <= version ? key : [])).sort(),
  );
  expect(new Set(read).size).toBe(read.length);
  while (roots.length < 12) write(1);
  stored.delete([...stored.keys()][0] as Key);
  expect(await new KeyCopies(ask, spool).complete(present()), "a lost page").toBeNull();
  spool.close();
});

it("reads a part of a structure, or refuses it", async () => {
  const text = fc.uint8Array().map((bytes) => Buffer.from(bytes).toString("latin1"));
  const property = fc.property(text, fc.array(fc.tuple(text, text)), (meta, elements) => {
    const tree = Tree.open(null, new Map());
    tree.meta = meta;
    for (const [key, value] of elements) tree.set(key, value);
    const [part = new Uint8Array(0)] = partsOf(tree);
    expect(readPart(part)).toEqual({ isLast: true, meta, elements: tree.range(0, tree.size) });
    expect(readPart(part.subarray(0, -1))).toBeNull();
  });
  await fc.assert(property, { seed: SEED });
});

const MUTANTS = ["only-new-intents", "only-present-intents", "no-records", "hidden-restarts"] as const;

/** Three members of one group. A transaction places an intent, and is committed when a majority has its record (T3). */
async function backUpInModel(seed: number, mutant?: (typeof MUTANTS)[number]): Promise<string> {
  const random = new Random(seed);
  const wait = async (most = 3): Promise<void> => {
    for (let left = random.below(most); left > 0; left--) await nextTurn();
  };
  const members = [0, 1, 2].map(() => {
    const [keys, listeners] = [new Set<Key>(), new Set<(key: Key) => void>()];
    const watch = (listener: (key: Key) => void) => {
      if (mutant !== "only-present-intents") listeners.add(listener);
      return () => listeners.delete(listener);
    };
    const changing = { prepare: () => true, watch, list: () => new Set(mutant === "only-new-intents" ? [] : keys) };
    return { keys, listeners, source: { isComplete: true, changing }, notes: new ChangeNotes(new SystemClock()) };
  });
  const stamps = new Map<Key, number>();
  const pairs = ["a", "b", "c"].map((name) => [userKey(`${name}1`), userKey(`${name}2`)] as const);
  const pinAtMajority = async (key: Key): Promise<void> => {
    for (const { keys, listeners } of members.toSpliced(random.below(3), 1)) {
      await wait(15);
      keys.add(key);
      for (const listener of listeners) listener(key);
    }
  };
  const transactions = pairs.map(async ([one, other]) => {
    for (let stamp = 1; stamp <= 2; stamp++) {
      const [secondary, primary] = random.chance(0.5) ? [one, other] : [other, one];
      await pinAtMajority(secondary);
      await (mutant === "no-records" ? wait(30) : pinAtMajority(primary));
      stamps.set(secondary, stamp).set(primary, stamp);
      for (const key of [secondary, primary]) {
        await wait();
        for (const { keys } of members) keys.delete(key);
      }
    }
  });
  const link = async (id: string) =>
    new MemberLink(async (request) => {
      const member = members[Number(id)] as (typeof members)[number];
      await wait();
      if (random.chance(0.05)) member.notes = new ChangeNotes(new SystemClock()); // a restart
      const out = new ByteWriter();
      for (const key of request.call === "read" ? request.keys : []) {
        writeKeyValue(out, itemOf(key, 0, stamps.get(key) ?? 0, null));
        await wait();
      }
      const answer = request.call === "intents" ? member.notes.report(member.source, request) : { bytes: out.view() };
      await wait();
      if (random.chance(0.1)) throw new NotNow("the answer is lost");
      return answerOf(mutant === "hidden-restarts" ? { ...answer, status: "ok" } : answer);
    });
  const corrections = new Corrections({ link, sparesClients: true }, [{ number: 0, members: ["0", "1", "2"] }], "");
  const saved = new Map<Key, number>();
  try {
    await wait(40);
    await corrections.begin();
    for (const key of pairs.flat()) {
      saved.set(key, stamps.get(key) ?? 0);
      await wait(20);
    }
    await corrections.settle();
  } catch (error) {
    if (error instanceof ReportsLost) return "begins again";
    throw error;
  } finally {
    await Promise.all([corrections.release(), ...transactions]);
  }
  for (const [{ key, version }] of corrections.items()) saved.set(userKey(key), version);
  return pairs.every(([one, other]) => saved.get(one) === saved.get(other)) ? "whole" : `torn with PLOGDB_SEED=${seed}`;
}

it("saves no half transaction while members restart and answers are lost", async () => {
  const outcomes = new Set<string>();
  for (let seed = SEED; seed < SEED + 500; seed++) outcomes.add(await backUpInModel(seed));
  expect(outcomes).toEqual(new Set(["whole", "begins again"]));
});

it.each(MUTANTS)("finds half a transaction with %s", async (mutant) => {
  let seed = 0;
  while (!(await backUpInModel(++seed, mutant)).startsWith("torn")) expect(seed).toBeLessThan(2000);
});

it("keeps one correction of a key that its old group reports too, with the newest stamp", async () => {
  const key = userKey("moved");
  let stamp = 1;
  const notes = [new ChangeNotes(new SystemClock()), new ChangeNotes(new SystemClock())];
  // The key changes before the second round. By then its old group, number 1, has deleted its record.
  const sources = notes.map((_, group) => {
    const list = (): Set<Key> => new Set(group === 0 || stamp === 1 ? [key] : []);
    return { isComplete: true, changing: { prepare: () => true, watch: () => () => undefined, list } };
  });
  const link = async (id: string) =>
    new MemberLink(async (request) => {
      const group = Number(id);
      await nextTurn();
      if (request.call === "intents") {
        if (request.round === 2) stamp = 2;
        return answerOf(notes[group]?.report(sources[group] as (typeof sources)[number], request) ?? {});
      }
      const out = new ByteWriter();
      if (request.call === "read") writeKeyValue(out, itemOf(key, 0, stamp, null));
      return answerOf({ bytes: out.view() });
    });
  const groups = [0, 1].map((number) => ({ number, members: [String(number)] }));
  const corrections = new Corrections({ link, sparesClients: true }, groups, "");
  await corrections.begin();
  await corrections.settle();
  await corrections.release();
  expect([...corrections.items()].map(([{ version }]) => version)).toEqual([2]);
});

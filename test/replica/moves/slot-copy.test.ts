// Goal: a replica imports slots only if its records are what the map names, whatever it has copied before. Method: one SlotCopy
// with the records in memory, and sources that answer at once.
import { describe, expect, it, vi } from "vitest";
import { type Key, userKey } from "../../../src/base/key.ts";
import type { HeldKey, Member, MoveMessage } from "../../../src/replica/moves/exchange.ts";
import type { SlotHorizon, SlotInterval, SlotRange } from "../../../src/map/cluster-map.ts";
import { type CopyHost, SlotCopy } from "../../../src/replica/moves/slot-copy.ts";
import { SlotDigest } from "../../../src/replica/moves/slot-digest.ts";
import { type Entry, makeEntry } from "../../../src/paxos/entry.ts";

const TOKEN = 77;
const SLOTS = { first: 0, last: 99 };
const SOURCES: readonly Member[] = [0, 1, 2].map((replica) => ({ group: 0, replica }));
const key = userKey("k");

type Records = ReadonlyMap<Key, Entry>;

const entry = (position: number, text: string): Entry =>
  makeEntry(
    { position, tombstone: false, version: position, expiryMs: 0, leader: 0, coveredFrom: 1, value: Buffer.from(text) },
    [],
  );

const held = (records: Records, of: Key): HeldKey | null => {
  const found = records.get(of);
  return found === undefined ? null : { key: of, position: found.position, hash: found.hash };
};

function digestOf(records: Records): string {
  const digest = new SlotDigest(TOKEN);
  for (const one of records.keys()) {
    const listed = held(records, one);
    if (listed !== null) digest.add(listed);
  }
  return digest.text;
}

/** A replica of group 1 that copies from frozen replicas of group 0 with these records. */
class Copier implements CopyHost {
  readonly self = { group: 1, replica: 0 };
  readonly records = new Map<Key, Entry>();
  readonly imported: (readonly SlotHorizon[])[] = [];
  readonly copy: SlotCopy;
  readonly #sources: readonly Records[];
  readonly #later: { readonly tick: number; readonly answer: () => void }[] = [];
  readonly #unsaved: (() => void)[] = [];
  /** The disk takes its time: writes do not become durable. */
  isSlow = false;
  /** So many writes find space only for their first entry. */
  refusals = 0;
  /** Replicas that no connection leads to. */
  readonly dead = new Set<number>();
  /** Answers arrive this much later. */
  answerTicks = 0;
  #numbers = 0;
  tick = 0;

  constructor(sources: readonly Records[]) {
    this.#sources = sources;
    const range = { ...SLOTS, group: 0, stage: "copy", to: 1, wasMoved: false } as const;
    this.copy = new SlotCopy(this, range, SLOTS);
  }

  follow(range: Partial<SlotRange>): void {
    this.copy.follow({ ...SLOTS, group: 0, stage: "close", to: 1, wasMoved: false, token: TOKEN, ...range }, SOURCES);
    this.#settle();
  }

  /** Beats until the condition holds. */
  runUntil(isOver: () => boolean): void {
    for (let beats = 0; beats < 1000 && !isOver(); beats++) {
      this.tick += 5;
      this.copy.beat(this.tick);
      this.#settle();
    }
    expect(isOver()).toBe(true);
  }

  #settle(): void {
    while ((this.#later[0]?.tick ?? Infinity) <= this.tick) this.#later.shift()?.answer();
    if (!this.isSlow) for (const done of this.#unsaved.splice(0)) done();
  }

  readonly held = (keys: readonly Key[]): (HeldKey | null)[] => keys.map((one) => held(this.records, one));
  readonly keysOf = ({ first }: SlotInterval): Key[] => (first === SLOTS.first ? [...this.records.keys()] : []);
  readonly isEmpty = (): boolean => this.records.size === 0;
  readonly digestOf = (): string => digestOf(this.records);
  readonly hasOpenLoss = (): boolean => false;
  readonly isWriting = (): boolean => this.#unsaved.length > 0;
  readonly prepare = (): void => undefined;
  readonly pageKeys = (): number => 4;
  readonly mayFetch = (): boolean => true;
  readonly newNumber = (): number => ++this.#numbers;

  write(
    entries: readonly { key: Key; entry: Entry }[],
    dropped: readonly Key[],
    done: () => void,
    areNew: boolean,
  ): readonly { key: Key; entry: Entry }[] {
    if (areNew) expect(entries.filter((one) => this.records.has(one.key))).toEqual([]);
    const fits = this.refusals-- <= 0 || entries.length <= 1;
    for (const one of entries.slice(0, fits ? undefined : 1)) this.records.set(one.key, one.entry);
    if (!fits) return entries.slice(1);
    for (const one of dropped) this.records.delete(one);
    this.#unsaved.push(done);
    return [];
  }

  import(horizons: readonly SlotHorizon[]): void {
    this.imported.push(horizons);
  }

  send(to: Member, message: MoveMessage): boolean {
    if (this.dead.has(to.replica)) return false;
    const records = this.#sources[to.replica] ?? new Map<Key, Entry>();
    const answer = (): void => {
      if (message.type === "keys-query") {
        const keys = [...records.keys()].flatMap((one) => held(records, one) ?? []);
        const all = { keys, next: null, changes: null };
        this.copy.onKeys({ type: "keys", query: message.query, isListed: true, isFinal: true, ...all });
      } else if (message.type === "entries-query") {
        const entries = message.keys.flatMap((one) => {
          const found = records.get(one.key);
          return found === undefined ? [] : [{ key: one.key, entry: found }];
        });
        this.copy.onEntries({ type: "entries", query: message.query, entries });
      }
    };
    this.#later.push({ tick: this.tick + this.answerTicks, answer });
    return true;
  }
}

it("copies a range although every source needs over a second for each answer", () => {
  const records: Records = new Map([[key, entry(5, "chosen")]]);
  const copier = new Copier([records, records, records]);
  copier.answerTicks = 1300;
  copier.follow({ stage: "copy" });
  copier.runUntil(() => copier.records.has(key));
});

describe("a range that stays closed", () => {
  const newest: Records = new Map([[key, entry(5, "chosen")]]);
  const late: Records = new Map([[key, entry(4, "older")]]);
  const content = { digest: digestOf(newest), horizon: 3 };

  it("is imported with the records that the map names", () => {
    const copier = new Copier([newest, newest, newest]);
    copier.follow({});
    copier.runUntil(() => copier.copy.digest === content.digest);
    copier.follow({ stage: "take", content });
    expect(copier.imported).toEqual([[{ ...SLOTS, horizon: 3 }]]);
  });

  it("is copied whole after a write that found space only for a part", () => {
    const two: Records = new Map([...newest, [userKey("other"), entry(1, "v")]]);
    const copier = new Copier([two, two, two]);
    copier.refusals = 1;
    copier.follow({});
    copier.runUntil(() => copier.copy.digest === digestOf(two));
  });

  it("is copied whole into a store that never has space for a whole page at once", () => {
    const many: Records = new Map(Array.from({ length: 20 }, (_, at) => [userKey(`k${at}`), entry(1, `v${at}`)]));
    const copier = new Copier([many, many, many]);
    copier.refusals = Infinity;
    copier.follow({});
    copier.runUntil(() => copier.copy.digest === digestOf(many));
  });

  it("is copied with several pages on their way to the disk", () => {
    const many: Records = new Map(Array.from({ length: 50 }, (_, at) => [userKey(`k${at}`), entry(1, `v${at}`)]));
    const copier = new Copier([many, many, many]);
    copier.isSlow = true;
    copier.follow({});
    expect([copier.records, copier.copy.digest]).toEqual([many, ""]);
  });

  it("is copied again if another replica's records have replaced them since", () => {
    const copier = new Copier([newest, late, newest]);
    copier.follow({});
    copier.runUntil(() => copier.copy.digest === content.digest);
    // The next comparison is with a replica that has missed the last write.
    copier.isSlow = true;
    copier.runUntil(() => copier.records.get(key)?.position === 4);
    copier.follow({ stage: "take", content });
    expect(copier.imported).toEqual([]);
    copier.isSlow = false;
    copier.runUntil(() => copier.imported.length > 0);
    expect(copier.records.get(key)?.position).toBe(5);
  });

  it("deletes the keys that the source lacks a page at a time", () => {
    const copier = new Copier([newest, newest, newest]);
    for (let at = 0; at < 30; at++) copier.records.set(userKey(`old${at}`), entry(1, "v"));
    const write = vi.spyOn(copier, "write");
    copier.follow({ stage: "take", content });
    copier.runUntil(() => copier.imported.length > 0);
    expect(copier.records).toEqual(newest);
    expect(Math.max(...write.mock.calls.map(([, dropped]) => dropped.length))).toBe(copier.pageKeys());
  });

  it("is copied from another replica soon if the first one is dead", () => {
    const copier = new Copier([newest, newest, newest]);
    copier.dead.add(0);
    copier.follow({});
    copier.runUntil(() => copier.copy.digest === content.digest);
    expect(copier.tick).toBeLessThan(150);
  });
});

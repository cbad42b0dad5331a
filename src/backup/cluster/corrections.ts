/**
 * Makes a backup one moment (C28). After the copy of all keys, it reads again those that may have changed meanwhile, round
 * after round. When a round finds no new stamp, the backup has exactly the state from when that round began. The keys that
 * were read again are the backup's *corrections*. Steady writes would never allow such a round, so they are held for the
 * last ones. Safety does not depend on that hold.
 *
 * Each round first reads the register of flushes. In the last round, that read is the *moment* of the backup (E7): all saved
 * values are older, and no key has changed since it was read. So flushes cannot keep the rounds from ending.
 */
import { assert } from "../../base/assert.ts";
import { ByteWriter } from "../../base/cursor.ts";
import { databaseKey, type Key } from "../../base/key.ts";
import { type KeyValue, readKeyValue, writeKeyValue } from "../../codec/key-value.ts";
import { clearTimeout, elapsedMs, setTimeout } from "../../storage/real-timers.ts";
import { Spool } from "../spool.ts";
import { SpooledMap } from "../spooled-map.ts";
import type { BackupWriter } from "../writer.ts";
import { type AskGroup, MOST_NAMES, PAUSE_MS } from "./calls.ts";
import { ChangeReports } from "./change-reports.ts";
import { KeyCopies, readKeys } from "./key-copies.ts";
import { askerOf, type MemberGroup, type Members } from "./members.ts";
import { Outpaced } from "./retry-limit.ts";
import { inLots, shareWork } from "./share-work.ts";
import { flushesOf } from "./shared-parts.ts";

const POLL_MS = 500;
const MOST_PAUSES = 30;
/** Writes are held when a round has more than this share of the changes of the round before. */
const SHRINKING = 0.7;
/**
 * A round of more keys takes only the time that clients leave (B2). But it lasts at most this share of the time in which its
 * keys were written, so that the next one is smaller.
 */
const PATIENCE = { leastKeys: 2000, share: 0.5 } as const;
/** With more reads at a time, the clients of a node would wait behind them. */
const WORKERS_PER_MEMBER = 2;
/** The pages of so many structures are read together by each worker. */
const STRUCTURES_AT_ONCE = 4;
/** A backup that begins again is quicker than one that saves more flushed keys as absent. */
const MOST_FLUSHED = 1_000_000;
const ABSENT = { kind: "absent", expiryMs: 0, value: new Uint8Array(0) } as const;

interface Group {
  readonly nodes: MemberGroup;
  readonly reports: ChangeReports;
  readonly ask: AskGroup;
  /** Each begins at another member. */
  readonly askers: readonly AskGroup[];
  readonly copies: KeyCopies;
  /** The items that were read again, with their stamps as versions. */
  readonly items: SpooledMap;
}

export class TooManyFlushed extends Error {}

function itemIn(bytes: Uint8Array): KeyValue {
  const item = readKeyValue(bytes);
  assert(item !== null, "a spool returns what it was given");
  return item;
}

export class Corrections {
  readonly #pages: Spool;
  readonly #groups: readonly Group[];
  readonly #out = new ByteWriter();
  #timer: NodeJS.Timeout | undefined;
  /** When the keys of the last round were taken. */
  #takenMs = elapsedMs();
  /** False once a patient round has not shrunk the next one. */
  #isPatient = true;
  #pausedMs = Number.NEGATIVE_INFINITY;
  /** By database, the version up to which all values are flushed: before the first key was read, and in the latest round. */
  #flushedBefore: readonly number[] = [];
  #flushed: readonly number[] = [];
  /** Structures that lack pages. They are saved as absent. */
  readonly damaged = new Set<Key>();

  /** `directory` gets temporary files. */
  constructor(nodes: Members, groups: readonly MemberGroup[], directory: string) {
    this.#pages = new Spool(directory);
    this.#groups = groups.map((group) => {
      const ask = askerOf(nodes, group, "corrections");
      const askers = group.members.map((_, first) => askerOf(nodes, group, "corrections", first));
      const reports = new ChangeReports(nodes, group, directory);
      return {
        nodes: group,
        reports,
        ask,
        askers,
        copies: new KeyCopies(ask, this.#pages),
        items: new SpooledMap(directory),
      };
    });
  }

  get size(): number {
    return this.#groups.reduce((sum, { items }) => sum + items.size, 0);
  }

  has(key: Key): boolean {
    return this.#groups.some(({ items }) => items.has(key));
  }

  /** Call it before the first key is read. */
  async begin(): Promise<void> {
    await this.readFlushes();
    this.#flushedBefore = this.#flushed;
    await this.#eachGroup((reports) => reports.begin());
    // Regular reports keep the members' notes small, and give a restarted member a new session. A failure that lasts
    // occurs again in `settle`.
    this.#timer = setTimeout(() => {
      void Promise.allSettled(this.#groups.map(({ reports }) => reports.cover())).then(() => this.#timer?.refresh());
    }, POLL_MS);
  }

  /**
   * Call it for each item of the copy. A member that has missed a flush can learn an older write late, and list its key. No
   * majority reports that key, so it is read again here (E7).
   */
  onCopied(group: number, bytes: Uint8Array): void {
    const item = this.#flushedBefore.some((version) => version > 0) ? readKeyValue(bytes) : null;
    if (item === null || item.version > (this.#flushedBefore[item.database] ?? 0)) return;
    this.#groups[group]?.reports.add(databaseKey(item.database, item.key));
  }

  /** Call it after the last key was read. Throws ReportsLost, Outpaced or NotServed. */
  async settle(): Promise<void> {
    try {
      for (let [before, pauses, wasLastPatient] = [Number.POSITIVE_INFINITY, 0, false]; ;) {
        const { changed, wasPatient } = await this.#round(before);
        if (changed === 0) return;
        const isStuck = !wasLastPatient && !wasPatient && changed > before * SHRINKING;
        if (isStuck && elapsedMs() > this.#pausedMs + 2 * PAUSE_MS) {
          if (++pauses > MOST_PAUSES) throw new Outpaced("clients change keys");
          this.#pausedMs = elapsedMs();
          await this.#groups[0]?.reports.pause(PAUSE_MS);
        }
        // Only rounds at full speed show whether the writes must be held.
        [before, wasLastPatient] = [changed, wasPatient];
      }
    } finally {
      if (elapsedMs() < this.#pausedMs + PAUSE_MS) await this.#groups[0]?.reports.pause(0);
    }
  }

  /** Throws NotServed. */
  async readFlushes(): Promise<void> {
    const [group] = this.#groups;
    if (group !== undefined) this.#flushed = await flushesOf(group.nodes, group.ask);
  }

  /** Makes all keys absent that flushes before the moment of the backup have removed (E7). Throws TooManyFlushed. */
  async applyFlushes(saved: Pick<BackupWriter, "visitKeys">): Promise<void> {
    const [versions, [first]] = [this.#flushed, this.#groups];
    const hasFlushes = versions.some((version, database) => version > (this.#flushedBefore[database] ?? 0));
    if (first === undefined || !hasFlushes) return;
    const most = this.size + MOST_FLUSHED;
    const apply = (group: Group, { database, key, version }: KeyValue): void => {
      if (version > (versions[database] ?? 0)) return;
      this.#keep(group, { bucket: 0, database, key, version, ...ABSENT });
      if (this.size > most) throw new TooManyFlushed();
    };
    for (const group of this.#groups) for (const bytes of group.items.values()) apply(group, itemIn(bytes));
    await saved.visitKeys((item) => {
      if (!this.has(databaseKey(item.database, item.key))) apply(first, item);
    });
  }

  /** Ends the reports. */
  async release(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    await this.#eachGroup((reports) => reports.end());
  }

  *items(): Generator<readonly [KeyValue, KeyCopies]> {
    for (const { items, copies } of this.#groups) for (const bytes of items.values()) yield [itemIn(bytes), copies];
  }

  close(): void {
    this.#pages.close();
    for (const { items } of this.#groups) items.close();
  }

  async #eachGroup(run: (reports: ChangeReports) => Promise<void>): Promise<void> {
    await Promise.all(this.#groups.map(({ reports }) => run(reports)));
  }

  #keep({ items }: Group, item: KeyValue): void {
    this.#out.reset();
    writeKeyValue(this.#out, item);
    items.set(databaseKey(item.database, item.key), this.#out.view());
  }

  /** `before`: the changes that the last round has found. Returns the number of keys with a new stamp. */
  async #round(before: number): Promise<{ readonly changed: number; readonly wasPatient: boolean }> {
    await this.readFlushes();
    await this.#eachGroup((reports) => reports.cover());
    const all = this.#groups.map((group) => ({ group, reported: group.reports.take() }));
    const size = all.reduce((sum, { reported }) => sum + reported.size, 0);
    const sinceMs = elapsedMs() - this.#takenMs;
    this.#takenMs = elapsedMs();
    this.#isPatient &&= size >= PATIENCE.leastKeys && size <= before * SHRINKING;
    let changed = 0;
    try {
      await shareWork(all, all.length, async (one) => {
        const earlier = all.slice(0, all.indexOf(one)).map(({ reported }) => reported);
        const mostMs = this.#isPatient ? sinceMs * PATIENCE.share : 0;
        const count = await this.#readAgain(one.group, one.reported, earlier, mostMs);
        changed += count;
      });
    } finally {
      for (const { reported } of all) reported.close();
    }
    return { changed, wasPatient: this.#isPatient };
  }

  /**
   * The nodes may delay the reads, as long as all end within `mostMs`. The old group of moved slots can still report their keys.
   * Such a key is left to the `earlier` groups, because the later one of two reads need not end last.
   */
  async #readAgain(group: Group, keys: SpooledMap, earlier: readonly SpooledMap[], mostMs: number): Promise<number> {
    const [askers, startedMs] = [group.askers.filter((_, member) => group.reports.isReporting(member)), elapsedMs()];
    let [begun, changed] = [0, 0];
    const read = async (lot: readonly Key[], worker: number): Promise<void> => {
      const dueMs = startedMs + (mostMs * begun) / keys.size;
      begun += lot.length;
      const ask: AskGroup = (request) => {
        const waitMs = Math.max(0, Math.floor(dueMs - elapsedMs()));
        return (askers[worker % askers.length] ?? group.ask)(
          request.call === "read" ? { ...request, waitMs } : request,
        );
      };
      const own = lot.filter((key) => !earlier.some((reported) => reported.has(key)));
      for await (const some of readKeys(ask, own)) {
        const news = some.filter((item) => this.#isNew(this.#keeperOf(item, group), item));
        changed += news.length;
        await shareWork(news, STRUCTURES_AT_ONCE, (item) => this.#correct(this.#keeperOf(item, group), item));
      }
    };
    await shareWork(inLots(keys.keys(), MOST_NAMES), WORKERS_PER_MEMBER * Math.max(1, askers.length), read);
    return changed;
  }

  /** A key has one correction, whichever groups report it. */
  #keeperOf({ database, key }: KeyValue, reporter: Group): Group {
    const name = databaseKey(database, key);
    return this.#groups.find(({ items }) => items.has(name)) ?? reporter;
  }

  #isNew({ items }: Group, { database, key, version }: KeyValue): boolean {
    const known = items.get(databaseKey(database, key));
    return known === undefined || itemIn(known).version !== version;
  }

  async #correct(group: Group, read: KeyValue): Promise<void> {
    const key = databaseKey(read.database, read.key);
    const whole = await group.copies.complete(read);
    if (whole === null) this.damaged.add(key);
    else this.damaged.delete(key);
    this.#keep(group, whole ?? { ...read, ...ABSENT });
  }
}

/**
 * Keeps half transactions out of a backup (C28). After the copy of all keys, it reads again those that transactions have
 * changed meanwhile, round after round. When a round finds no new stamp, the backup has exactly the transactions that
 * committed before that round began. The keys that were read again are the backup's *corrections*.
 *
 * Each round first reads the register of flushes. In the last round, that read is the *moment* of the backup (E7): all saved
 * values are older, and no transaction has committed since they were read. So flushes cannot keep the rounds from ending.
 */
import { databaseKey, type Key } from "../../base/key.js";
import type { KeyValue } from "../../codec/key-value.js";
import { Spool, type Spooled } from "../spool.js";
import { type AskGroup, PAUSE_MS } from "./calls.js";
import type { BackupWriter } from "../writer.js";
import { ChangeReports } from "./change-reports.js";
import { KeyCopies, readKeys } from "./key-copies.js";
import { askerOf, type MemberGroup, type Members } from "./members.js";
import { Outpaced } from "./retry-limit.js";
import { shareWork } from "./share-work.js";
import { flushesOf } from "./shared-parts.js";
import { clearTimeout, elapsedMs, setTimeout } from "../../storage/real-timers.js";

const POLL_MS = 500;
const MOST_PAUSES = 30;
/** Transactions are paused when a round has more than this share of the changes of the round before. */
const SHRINKING = 0.7;
const WORKERS = 8;
const KEYS_PER_TASK = 512;

interface Group {
  readonly nodes: MemberGroup;
  readonly reports: ChangeReports;
  readonly ask: AskGroup;
  readonly copies: KeyCopies;
}

type Correction = Omit<KeyValue, "value"> & { readonly value: Spooled; readonly group: Group };

/** Corrections are held in memory, also by a restore. */
const MOST_FLUSHED = 1_000_000;

export class TooManyFlushed extends Error {}

export class Corrections {
  readonly #spool: Spool;
  readonly #groups: readonly Group[];
  readonly #keys = new Map<Key, Correction>();
  #timer: NodeJS.Timeout | undefined;
  #pausedMs = Number.NEGATIVE_INFINITY;
  /** By database, the version up to which all values are flushed: before the first key was read, and in the latest round. */
  #flushedBefore: readonly number[] = [];
  #flushed: readonly number[] = [];
  /** Structures that lack pages. They are saved as absent. */
  readonly damaged = new Set<Key>();

  /** `directory` gets a temporary file. */
  constructor(nodes: Members, groups: readonly MemberGroup[], directory: string) {
    this.#spool = new Spool(directory);
    this.#groups = groups.map((group) => {
      const ask = askerOf(nodes, group, "corrections");
      return { nodes: group, reports: new ChangeReports(nodes, group), ask, copies: new KeyCopies(ask, this.#spool) };
    });
  }

  get size(): number {
    return this.#keys.size;
  }

  has(key: Key): boolean {
    return this.#keys.has(key);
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

  /** Call it after the last key was read. Throws ReportsLost, Outpaced or NotServed. */
  async settle(): Promise<void> {
    for (let [before, pauses] = [Number.POSITIVE_INFINITY, 0]; ; ) {
      const changed = await this.#round();
      if (changed === 0) return;
      if (changed > before * SHRINKING && elapsedMs() > this.#pausedMs + 2 * PAUSE_MS) {
        if (++pauses > MOST_PAUSES) throw new Outpaced("transactions change keys");
        this.#pausedMs = elapsedMs();
        await this.#eachGroup((reports) => reports.pause(PAUSE_MS));
      }
      before = changed;
    }
  }

  /** Throws NotServed. */
  async readFlushes(): Promise<void> {
    const [group] = this.#groups;
    if (group !== undefined) this.#flushed = await flushesOf(group.nodes, group.ask);
  }

  /** Makes all keys absent that flushes before the moment of the backup have removed (E7). Throws TooManyFlushed. */
  async applyFlushes(saved: Pick<BackupWriter, "visitKeys">): Promise<void> {
    const versions = this.#flushed;
    if (!versions.some((version, database) => version > (this.#flushedBefore[database] ?? 0))) return;
    const [group] = this.#groups;
    const [value, most] = [this.#spool.put(new Uint8Array(0)), this.size + MOST_FLUSHED];
    const apply = ({ database, key, version }: Omit<KeyValue, "value">): void => {
      if (group === undefined || version > (versions[database] ?? 0)) return;
      this.#keys.set(databaseKey(database, key), {
        bucket: 0,
        database,
        key,
        version,
        expiryMs: 0,
        kind: "absent",
        value,
        group,
      });
      if (this.size > most) throw new TooManyFlushed();
    };
    for (const corrected of this.#keys.values()) apply(corrected);
    await saved.visitKeys((item) => {
      if (!this.has(databaseKey(item.database, item.key))) apply(item);
    });
  }

  /** Ends the reports, and any pause. */
  async release(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (elapsedMs() < this.#pausedMs + PAUSE_MS) await this.#eachGroup((reports) => reports.pause(0));
    await this.#eachGroup((reports) => reports.end());
  }

  *items(): Generator<readonly [KeyValue, KeyCopies]> {
    for (const { group, ...item } of this.#keys.values()) {
      yield [{ ...item, value: this.#spool.get(item.value) }, group.copies];
    }
  }

  close(): void {
    this.#spool.close();
  }

  async #eachGroup(run: (reports: ChangeReports) => Promise<void>): Promise<void> {
    await Promise.all(this.#groups.map(({ reports }) => run(reports)));
  }

  /** Returns the number of keys with a new stamp. */
  async #round(): Promise<number> {
    await this.readFlushes();
    await this.#eachGroup((reports) => reports.cover());
    const tasks = this.#groups.flatMap((group) => {
      const keys = group.reports.take();
      const length = Math.ceil(keys.length / KEYS_PER_TASK);
      return Array.from({ length }, (_, i) => ({
        group,
        keys: keys.slice(i * KEYS_PER_TASK, (i + 1) * KEYS_PER_TASK),
      }));
    });
    let changed = 0;
    await shareWork(tasks, WORKERS, async ({ group, keys }) => {
      for await (const read of readKeys(group.ask, keys)) {
        const key = databaseKey(read.database, read.key);
        if (this.#keys.get(key)?.version === read.version) continue;
        changed++;
        const whole = await group.copies.complete(read);
        if (whole === null) this.damaged.add(key);
        else this.damaged.delete(key);
        const item = whole ?? { ...read, kind: "absent", value: new Uint8Array(0) };
        this.#keys.set(key, { ...item, value: this.#spool.put(item.value), group });
      }
    });
    return changed;
  }
}

/**
 * Serves the pages of backups that follow the order of this node's disk (D30). Such an order has no cursor that a
 * caller could keep, so each reader has a session here. It reads some pages ahead, which the disk merges.
 */
import type { PageRequest } from "../../backup/cluster/calls.ts";
import type { Clock, TimerHandle } from "../../base/clock.ts";
import type { DiskPage, DiskPager, GroupKeys } from "../../replica/group-keys.ts";

const PAGES_AHEAD = 8;
const IDLE_MS = 600_000;
/** A further session ends the one that was used longest ago. */
const MOST_SESSIONS = 64;

interface Session {
  /** Identifies the running replica. */
  readonly replica: object;
  readonly next: DiskPager;
  /** From the page `number` on. That one stays, because its request can be repeated. */
  readonly pages: Promise<DiskPage>[];
  number: number;
  timer: TimerHandle | null;
}

type Order = NonNullable<PageRequest["order"]>;

export class DiskPages {
  readonly #clock: Clock;
  readonly #sessions = new Map<string, Session>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Pages count from 0. Null: the session is lost. */
  page(held: GroupKeys, first: number, { session: id, buckets }: Order, number: number): Promise<DiskPage> | null {
    const session = this.#take(id) ?? (number === 0 && buckets !== "" ? begin(held, first, buckets) : null);
    if (session?.replica !== held.changing) return null;
    if (number === session.number + 1) {
      void session.pages.shift();
      session.number++;
    }
    if (number !== session.number) return null;
    // Two at a time, so that no request takes long.
    for (let added = 0; added < 2 && session.pages.length < PAGES_AHEAD; added++)
      session.pages.push(new Promise((resolve) => session.next(resolve)));
    const [oldest] = this.#sessions.keys();
    if (oldest !== undefined && this.#sessions.size === MOST_SESSIONS) this.#take(oldest);
    this.#sessions.set(id, session);
    session.timer = this.#clock.after(IDLE_MS, () => this.#take(id));
    return session.pages[0] ?? null;
  }

  #take(id: string): Session | undefined {
    const session = this.#sessions.get(id);
    this.#sessions.delete(id);
    session?.timer?.cancel();
    return session;
  }
}

function begin(held: GroupKeys, first: number, buckets: string): Session {
  const next = held.inDiskOrder(first, first + buckets.length, (bucket) => buckets[bucket - first] === "1");
  return { replica: held.changing, next, pages: [], number: 0, timer: null };
}
